/**
 * Recovery and host key rotation: writes the request to the disk, asks for a challenge, sends the answer, and writes the
 * result. After a crash or a lost response, the agent repeats the stored request, and the hub counts it once.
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

/** Returns `undefined` if nothing is due. Attempts alternate with heartbeats, so that failures cannot stop those. */
export function proveKeyIfDue(before: AgentState, now: Moment, logs: readonly LogAction[]): TickResult | undefined {
  const purpose = neededProof(before);
  if (purpose === undefined) return undefined;
  const last = before.keyProof?.purpose === purpose ? before.keyProof : undefined;
  const isJustWritten = last?.written === before.durable;
  if (last !== undefined && !isJustWritten && (last.seq === before.seq || now.monotonicMs < last.nextAtMs)) {
    return undefined;
  }
  const next = withRequest(before, purpose, now);
  const memory = { purpose, failures: 0, successes: 0, nextAtMs: 0, ...last, seq: before.seq, written: undefined };
  if (next !== before.durable) {
    // If the write fails and the proof is no longer needed, only another write shows that the disk works again.
    const state: AgentState = { ...before, checksDisk: true, keyProof: { ...memory, written: next } };
    return write(state, { ...writing(now), next }, logs);
  }
  const request = challengeRequest(before, purpose);
  return send({ ...before, keyProof: memory }, { route: 'keyChallenge' }, { type: 'post_challenge', request }, logs);
}

/** Throws `hub_answer_unusable`, or `challenge_unopenable` if this host does not have the pinned key. */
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

/** Stores the counter together with the new key or the deliveries. Throws `hub_answer_unusable`. */
export function onKeyProof(before: AgentState, now: Moment, body: Uint8Array): TickResult {
  const { attempt, nextKey, memory } = requestOf(before);
  const { fingerprint, deliveries, attempt: answered, membership } = parseKeyProofAnswer(body);
  if (!equalBytes(answered, attempt) || (nextKey !== undefined && nextKey.fingerprint !== fingerprint)) {
    throw new RollcallError('hub_answer_unusable', { reason: 'attempt' });
  }
  const { proving: _proving, counter = 0, ...durable } = withCurrentKey(before.durable, nextKey?.fingerprint);
  const { next, applied, refused, logs } = applyDeliveries(
    { ...asReturned(durable), ...(membership && { membership }), counter: counter + 1 },
    deliveries,
    before.refused,
  );
  // Each success is an audit record. Slow down if it does not help, for example because an auth method is denied.
  const successes = memory.successes + 1;
  const nextAtMs = now.monotonicMs + certificateRetryMs(successes, now);
  const { lastAnswer, confirmation } = before;
  const state: AgentState = {
    ...before,
    // The hub refused certificates until the host had recovered.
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
  return write(state, { ...writing(now), next, secrets, refusedBefore: before.refused }, [
    { type: 'log', level: 'info', message, fields: { fingerprint } },
    ...logs,
  ]);
}

/** Keeps the request and all keys, because the hub may have acted on it. The next heartbeat waits only briefly. */
export function onKeyProofFailure(before: AgentState, now: Moment, failure: ErrorCode, cause: string): TickResult {
  const { memory } = requestOf(before);
  const { membership } = before.durable;
  const isKeptOut =
    membership !== undefined &&
    memory.purpose === 'recovery' &&
    (failure === 'challenge_unopenable' || failure === 'unauthenticated');
  const code = isKeptOut ? 'return_refused' : failure;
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
  // `agent join` reads from the disk that a pool token is needed.
  const next: DurableState = { ...before.durable, membership: { ...membership, away: 'forgotten' } };
  return write(joinAgain(state, now), { ...writing(now), next, wakeAtMs }, logs);
}

/** Call after an accepted heartbeat. Forgets the backoff and the problem of a proof that is no longer needed. */
export function settleKeyProof(state: AgentState): AgentState {
  const { keyProof, ...settled } = state;
  return keyProof?.purpose === neededProof(state) ? state : settled;
}

function neededProof(state: AgentState): Purpose | undefined {
  const { durable, bearer, lastAnswer, failures } = state;
  // Recover only after the hub has refused every bearer. The first refusal may be due to a shared token.
  const otherBearers = (durable.assignments.get('master')?.accept.length ?? 1) - 1;
  if (bearer.refusals >= limits.refusedBearersBeforeOther + otherBearers) return 'recovery';
  if (durable.membership?.away !== undefined) return 'recovery';
  if (failures > 0) return undefined;
  // The hub has pinned another key of this host if a response was lost, or if the hub was restored.
  // Publish that key first, because only a response with the state `pinned` names the suite of the next key.
  const isOtherPinned = lastAnswer?.pin === 'pinned' && keyToPublish(state) !== currentHostKey(durable);
  // An agent on trial stops at its first response, so it never stores a key that the previous release cannot read.
  const isOutdated = lastAnswer?.nextSuite !== undefined && currentHostKey(durable).suite !== lastAnswer.nextSuite;
  return lastAnswer?.rotateKey === true || isOutdated || isOtherPinned ? 'continuity' : undefined;
}

/** Both purposes share the attempt: if the hub has counted it for one, the other must not look like a copied disk. */
function withRequest(state: AgentState, purpose: Purpose, { random }: Moment): DurableState {
  const { durable } = state;
  const { proving } = durable;
  if (proving !== undefined && (purpose === 'recovery' || proving.nextKey !== undefined)) return durable;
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

function writing(now: Moment) {
  return { ...nothingDelivered, continueImmediately: true, wakeAtMs: now.monotonicMs };
}
