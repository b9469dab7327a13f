/**
 * Proves to the hub that this host has its host key, the key pair whose public half the hub has on record (pinned). A
 * proof has one of two purposes: `recovery` obtains new credentials when the hub refuses the host's bearer tokens, and
 * `continuity` replaces the host key. The steps run as part of `tick`:
 * 1. Write the request to disk, with a random attempt id and, for `continuity`, the next key.
 * 2. Ask the hub for a challenge.
 * 3. Send the answer, with the attempt id and a counter of completed proofs, from which the hub detects a copied disk.
 * 4. Write the result to disk.
 *
 * After a crash or a lost response, the agent repeats the stored request, and the hub counts it only once.
 */

import { encodeBase64url, equalBytes } from '@rollcall/core/bytes';
import { type ErrorCode, errorTable, RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { answerChallenge, keyProofSubject } from '@rollcall/core/seal';
import { applyDeliveries } from '../deliveries/apply-deliveries.ts';
import {
  currentHostKey,
  findHostKey,
  generateNextKey,
  keyToPublish,
  withCurrentKey,
  withNewKey,
} from '../host-keys/host-keys.ts';
import { waitMs } from '../hub/failures.ts';
import { parseChallengeAnswer, parseKeyProofAnswer } from '../hub/hub-answers.ts';
import { challengeRequest, keyProofRequest } from '../hub/hub-requests.ts';
import { certificateRetryMs, withoutBackoff } from '../identities/certificates.ts';
import { confirmRecovered } from '../listener/decide-listener.ts';
import type { AgentState, KeyProofMemory, LogAction, Moment, TickResult } from '../state/agent-state.ts';
import type { DurableState } from '../state/durable-state.ts';
import { asReturned, describeReturn, joinAgain } from './return-to-pool.ts';
import { nothingDelivered, send, wait, write } from './step.ts';

type Purpose = KeyProofMemory['purpose'];

/**
 * Returns the next step of a proof: writing the request, or asking for the challenge. Returns `undefined` if no proof
 * is needed, or if the next attempt must wait. Attempts alternate with heartbeats, so that a failing proof cannot stop
 * the heartbeats.
 */
export function proveKeyIfDue(before: AgentState, now: Moment, logs: readonly LogAction[]): TickResult | undefined {
  const purpose = neededProof(before);
  if (purpose === undefined) return undefined;
  const last = before.keyProof?.purpose === purpose ? before.keyProof : undefined;
  const isJustWritten = last?.written === before.durable;
  const awaitsHeartbeat = last !== undefined && last.seq === before.seq;
  const isBackingOff = last !== undefined && now.monotonicMs < last.nextAtMs;
  if (!isJustWritten && (awaitsHeartbeat || isBackingOff)) return undefined;
  const next = withRequest(before, purpose, now);
  const memory = { purpose, failures: 0, successes: 0, nextAtMs: 0, ...last, seq: before.seq, written: undefined };
  if (next !== before.durable) {
    // If the write fails and the proof is no longer needed, only another write shows that the disk works again.
    const state: AgentState = { ...before, checksDisk: true, keyProof: { ...memory, written: next } };
    return write(state, { ...immediateWrite(now), next }, logs);
  }
  const request = challengeRequest(before, purpose);
  return send({ ...before, keyProof: memory }, { route: 'keyChallenge' }, { type: 'post_challenge', request }, logs);
}

/**
 * Answers the hub's challenge, and sends the proof. Throws `hub_answer_unusable` for a malformed response, or
 * `challenge_unopenable` if this host does not have the pinned key.
 */
export function onKeyChallenge(state: AgentState, _now: Moment, body: Uint8Array): TickResult {
  const { host, hostKeys, counter = 0 } = state.durable;
  const { attempt, nextKey } = requestOf(state);
  const subject = keyProofSubject({ counter, attempt }, nextKey);
  const { id, answer } = answerChallenge(parseChallengeAnswer(body), { host, hostKeys, subject });
  const request = keyProofRequest(state, {
    host,
    id: encodeBase64url(id),
    answer: encodeBase64url(answer),
    counter,
    attempt: encodeBase64url(attempt),
    ...(nextKey === undefined ? describeReturn(state.durable) : { nextKey: nextKey.published }),
  });
  return send(state, { route: 'keyProof' }, { type: 'post_key_proof', request }, []);
}

/**
 * Handles an accepted proof: writes the incremented counter together with the new host key or the delivered secrets.
 * Throws `hub_answer_unusable` if the response is malformed, or is for another attempt or key.
 */
export function onKeyProof(before: AgentState, now: Moment, body: Uint8Array): TickResult {
  const { attempt, nextKey, memory } = requestOf(before);
  const { fingerprint, deliveries, attempt: answered, membership } = parseKeyProofAnswer(body);
  const isForOtherKey = nextKey !== undefined && nextKey.fingerprint !== fingerprint;
  if (!equalBytes(answered, attempt) || isForOtherKey) {
    throw new RollcallError('hub_answer_unusable', { reason: 'attempt' });
  }
  const { proving: _proving, counter = 0, ...durable } = withCurrentKey(before.durable, nextKey?.fingerprint);
  const { next, applied, refused, logs } = applyDeliveries(
    { ...asReturned(durable), ...(membership && { membership }), counter: counter + 1 },
    deliveries,
    before.refused,
  );
  // Each successful proof adds an audit record. Back off after successes too, in case they do not help, for example
  // because an auth method is denied.
  const successes = memory.successes + 1;
  const nextAtMs = now.monotonicMs + certificateRetryMs(successes, now);
  const { lastAnswer, confirmation } = before;
  const state: AgentState = {
    ...before,
    // The hub refused certificates until the host had recovered, so request them again without a backoff.
    ...(nextKey === undefined ? { refused, renewals: withoutBackoff(before) } : {}),
    ...(lastAnswer === undefined ? {} : { lastAnswer: { ...lastAnswer, pinned: fingerprint } }),
    ...(confirmation && { confirmation: confirmRecovered(confirmation, durable.assignments, next.assignments) }),
    keyProof: { purpose: memory.purpose, seq: memory.seq, failures: 0, successes, nextAtMs },
  };
  const message =
    nextKey === undefined
      ? 'the agent recovered its credentials by proving that it has the host key'
      : 'the host key was rotated';
  const secrets = applied.map(({ secret }) => secret);
  return write(state, { ...immediateWrite(now), next, secrets, refusedBefore: before.refused }, [
    { type: 'log', level: 'info', message, fields: { fingerprint } },
    ...logs,
  ]);
}

/**
 * Logs a failed proof, and schedules a retry with a backoff. The next heartbeat waits only for the first backoff
 * interval. The stored request and all keys are kept, because the hub may have acted on the request. If the hub has
 * forgotten a pool host (`host_forgotten`), the agent records that on disk and tries to join again.
 */
export function onKeyProofFailure(before: AgentState, now: Moment, failure: ErrorCode, cause: string): TickResult {
  const { memory } = requestOf(before);
  const { membership } = before.durable;
  const isReturnToPoolRefused =
    membership !== undefined &&
    memory.purpose === 'recovery' &&
    (failure === 'challenge_unopenable' || failure === 'unauthenticated');
  const code = isReturnToPoolRefused ? 'return_refused' : failure;
  const failures = memory.failures + 1;
  const nextAtMs = now.monotonicMs + waitMs(failures, undefined, now);
  const message =
    memory.purpose === 'recovery'
      ? 'the agent could not recover its credentials; retrying'
      : 'the agent failed to rotate the host key';
  const state = { ...before, keyProof: { ...memory, failures, nextAtMs, problem: code } };
  const wakeAtMs = now.monotonicMs + waitMs(1, undefined, now);
  const fields = { code, hint: errorTable[code].hint, cause, failures, ...(membership && { pool: membership.pool }) };
  const logs: LogAction[] = [{ type: 'log', level: 'warn', message, fields }];
  if (code !== 'host_forgotten' || membership === undefined) return wait(state, wakeAtMs, logs);
  if (membership.away === 'forgotten') return wait(joinAgain(state, now), wakeAtMs, logs);
  // Store the mark, so that `rollcall agent join` can see that a pool token is needed.
  const next: DurableState = { ...before.durable, membership: { ...membership, away: 'forgotten' } };
  return write(joinAgain(state, now), { ...immediateWrite(now), next, wakeAtMs }, logs);
}

/**
 * Returns the state without the backoff and the problem of a proof that is no longer needed. Call it after each
 * accepted heartbeat.
 */
export function settleKeyProof(state: AgentState): AgentState {
  const { keyProof, ...settled } = state;
  return keyProof?.purpose === neededProof(state) ? state : settled;
}

/** Returns the purpose of the proof that the host needs, or `undefined` if it needs none. */
function neededProof(state: AgentState): Purpose | undefined {
  const { durable, bearer, lastAnswer, failures } = state;
  // Recover only after the hub has refused every bearer. The first refusal may be due to a shared token.
  const otherBearers = (durable.assignments.get('master')?.accept.length ?? 1) - 1;
  if (bearer.refusals >= limits.refusedBearersBeforeOther + otherBearers) return 'recovery';
  if (durable.membership?.away !== undefined) return 'recovery';
  if (failures > 0) return undefined;
  // The hub may have pinned another of this host's keys, if a response was lost or the hub was restored. The agent
  // publishes that key first, because only a response with the state `pinned` specifies the algorithm (suite) of the
  // next key.
  const isOtherPinned = lastAnswer?.pin === 'pinned' && keyToPublish(state) !== currentHostKey(durable);
  // During an upgrade, the trial run of a new release exits at its first response. So it never stores a key that the
  // previous release cannot read.
  const isOutdated = lastAnswer?.nextSuite !== undefined && currentHostKey(durable).suite !== lastAnswer.nextSuite;
  return lastAnswer?.rotateKey === true || isOutdated || isOtherPinned ? 'continuity' : undefined;
}

/**
 * Returns the durable state with a stored request for `purpose`, or the same object if it already has one. Both
 * purposes share the attempt id: if the hub has counted it for one purpose, a request for the other must not look like
 * it came from a copied disk.
 */
function withRequest(state: AgentState, purpose: Purpose, { random }: Moment): DurableState {
  const { durable } = state;
  const { proving } = durable;
  const hasRequest = proving !== undefined && (purpose === 'recovery' || proving.nextKey !== undefined);
  if (hasRequest) return durable;
  const attempt = proving?.attempt ?? random(ATTEMPT_BYTES);
  if (purpose === 'recovery') return { ...durable, proving: { attempt } };
  const key = generateNextKey(durable.hostKeys, state.lastAnswer?.nextSuite, random);
  return { ...withNewKey(state, key), proving: { attempt, nextKey: key.public.fingerprint } };
}

const ATTEMPT_BYTES = 16;

function requestOf({ durable, keyProof: memory }: AgentState) {
  const { proving } = durable;
  if (proving === undefined || memory === undefined) throw new TypeError('agent: key proof without a stored request');
  const nextKey = memory.purpose === 'recovery' ? undefined : findHostKey(durable, proving.nextKey)?.public;
  return { attempt: proving.attempt, nextKey, memory };
}

function immediateWrite(now: Moment) {
  return { ...nothingDelivered, continueImmediately: true, wakeAtMs: now.monotonicMs };
}
