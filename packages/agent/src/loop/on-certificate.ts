/**
 * Obtains a certificate from the hub, as part of `tick`. `next-action.ts` starts the sequence when a certificate is
 * due:
 * 1. Generate a private key and a signing request, and write them to disk.
 * 2. Ask the hub for a challenge, which is encrypted to the host key that the hub has on record (the pinned key).
 * 3. Send the answer to the challenge together with the signing request.
 * 4. Validate the certificate, and write it to disk.
 */
import type { ErrorCode } from '@rollcall/core/errors';
import type { CsrUse } from '@rollcall/core/keys';
import { answerChallenge } from '@rollcall/core/seal';
import { waitMs } from '../hub/failures.ts';
import { parseCertificateAnswer, parseChallengeAnswer } from '../hub/hub-answers.ts';
import { certificateRequest, challengeRequest } from '../hub/hub-requests.ts';
import {
  acceptCertificate,
  certificateRetryMs,
  isOverdue,
  memoryOf,
  remember,
  withSlot,
} from '../identities/certificates.ts';
import type { AgentState, LogAction, Moment, TickResult } from '../state/agent-state.ts';
import type { PendingCertificate } from '../state/certificates.ts';
import { assertActivity, nothingDelivered, send, wait, write } from './step.ts';

/**
 * Returns the next step toward a certificate for `use`: writing a new private key if none is pending, and otherwise
 * requesting a challenge.
 */
export function requestCertificate(
  state: AgentState,
  use: CsrUse,
  now: Moment,
  logs: readonly LogAction[],
): TickResult {
  if (state.durable.certificates.get(use)?.asked === undefined) return writeKey(state, use, now, logs);
  const asking = remember(state, use, { seq: state.seq });
  return send(asking, { route: 'challenge', use }, { type: 'post_challenge', request: challengeRequest(state) }, logs);
}

/**
 * Answers the hub's challenge, and sends the signing request. Throws `hub_answer_unusable` for a malformed response, or
 * `challenge_unopenable` if this host's key is not the pinned one.
 */
export function onChallenge(before: AgentState, now: Moment, body: Uint8Array): TickResult {
  const { host, hostKeys } = before.durable;
  const { csr, use } = pendingRequestOf(before);
  const { id, answer } = answerChallenge(parseChallengeAnswer(body), {
    host,
    hostKeys,
    subject: { purpose: 'certificate', csr, csrUse: use },
  });
  const request = certificateRequest(before, { id, answer, csr, use }, now);
  return send(
    { ...before, hubReachable: true },
    { route: 'certificate', use },
    { type: 'post_certificate', request },
    [],
  );
}

/**
 * Validates the issued certificate, and writes it to disk as the current one. Throws `hub_answer_unusable` or
 * `certificate_unusable`, in which case the previous certificate stays in use.
 */
export function onCertificate(before: AgentState, now: Moment, body: Uint8Array): TickResult {
  const { privateKey, use } = pendingRequestOf(before);
  const chain = parseCertificateAnswer(body);
  const current = acceptCertificate(before.durable, privateKey, { use, chain, nowMs: now.wallMs });
  const next = withSlot(before.durable, use, { current });
  const notAfter = new Date(current.notAfterMs).toISOString();
  return write({ ...before, hubReachable: true }, { ...renewalWrite(now), next }, [
    { type: 'log', level: 'info', message: 'a certificate was issued', fields: { use, notAfter } },
  ]);
}

/**
 * Logs a failed challenge or certificate request, as an error if the certificate is overdue, and schedules a retry.
 * Each certificate has its own backoff, so the next heartbeat waits only for the first backoff interval. If the hub did
 * not respond, the agent moves to the next hub address.
 */
export function onCertificateFailure(
  before: AgentState,
  now: Moment,
  failure: { readonly code: ErrorCode; readonly cause: string; readonly hasAnswered: boolean },
): TickResult {
  const { code, cause, hasAnswered } = failure;
  const { use } = pendingRequestOf(before);
  const failures = memoryOf(before, use).failures + 1;
  const delayMs = certificateRetryMs(failures, now, use);
  const state: AgentState = {
    ...remember(before, use, { failures, nextAtMs: now.monotonicMs + delayMs, problem: code }),
    // The CA root may have changed while the hub refused this host's heartbeats. Clearing `askedAt` triggers a time
    // check, whose response includes the current trust bundle.
    ...(code === 'certificate_unusable' ? { askedAt: undefined } : {}),
    hubReachable: hasAnswered,
    hubIndex: before.hubIndex + (hasAnswered ? 0 : 1),
  };
  const level = isOverdue(before, use, now) ? 'error' : 'warn';
  const fields = { use, code, cause, failures, delayMs };
  return wait(state, now.monotonicMs + waitMs(1, undefined, now), [
    { type: 'log', level, message: 'the agent failed to obtain a certificate; see `rollcall agent status`', fields },
  ]);
}

function writeKey(state: AgentState, use: CsrUse, now: Moment, logs: readonly LogAction[]): TickResult {
  const { durable } = state;
  const asked = now.makeCertificateRequest?.(durable.host);
  if (asked === undefined) throw new TypeError('agent: no port to generate a key');
  const next = withSlot(durable, use, { ...durable.certificates.get(use), asked });
  return write(state, { ...renewalWrite(now), next }, logs);
}

function renewalWrite(now: Moment) {
  return { ...nothingDelivered, isRenewal: true, continueImmediately: true, wakeAtMs: now.monotonicMs };
}

function pendingRequestOf(state: AgentState): PendingCertificate & { readonly use: CsrUse } {
  const { use } = assertActivity(state, 'asking');
  const asked = use === undefined ? undefined : state.durable.certificates.get(use)?.asked;
  if (use === undefined || asked === undefined) throw new TypeError('agent: no certificate request is pending');
  return { ...asked, use };
}
