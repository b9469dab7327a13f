/**
 * Handles the hub's responses and failed requests for `tick`. Each handler is pure, and returns the next state with one
 * effect: wait, write the state to disk, or send another request. Heartbeats, joins and the trust bundle are handled
 * here, and the other routes in the neighboring `on-*.ts` files.
 *
 * A delivery is the hub's encrypted message with the versions of a secret for this host. A statement is a signed
 * message from the hub. The bearer is the token with which this host authenticates, and arrives as the secret `master`.
 * `state.durable` is the part of the state that is stored on disk.
 */

import { type ErrorCode, errorTable, isRollcallError } from '@rollcall/core/errors';
import type { CsrUse } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { backoffFailures } from '@rollcall/core/liveness';
import type { TransportAnswer } from '@rollcall/core/ports';
import { keepStatedTime, measureClock } from '../clock/clock.ts';
import { applyDeliveries, withIssued } from '../deliveries/apply-deliveries.ts';
import { withCurrentKey, withoutFormerKeys } from '../host-keys/host-keys.ts';
import { applyStatements } from '../hub/apply-statements.ts';
import { freshBearerMemory, recordAccepted, recordRefused } from '../hub/bearer.ts';
import { describeAnswer, failureOf, isBodyRejected, waitMs } from '../hub/failures.ts';
import { hubAddress, knownHubs, withProvenAddress } from '../hub/hub-addresses.ts';
import { parseHeartbeatAnswer, parseJoinAnswer, parseTrustBundle } from '../hub/hub-answers.ts';
import { isJoiningByJwt } from '../hub/join-by-jwt.ts';
import { renewLease } from '../hub/lease.ts';
import { keepLists, showCertificates } from '../hub/show-lists.ts';
import { witnessAudit } from '../hub/witness-audit.ts';
import {
  acceptCertificate,
  isCertificateRoute,
  isReissuing,
  rememberAccepted,
  withClock,
} from '../identities/certificates.ts';
import { withoutUnassigned } from '../identities/held-identities.ts';
import { isOutdated, noteNames } from '../identities/outdated-certificate.ts';
import { applyRevocations } from '../identities/revocations.ts';
import type { Activity, AgentRoute, AgentState, LogAction, Moment, TickResult } from '../state/agent-state.ts';
import type { CertificateSlot, Certificates } from '../state/certificates.ts';
import type { DurableState, PendingJoin } from '../state/durable-state.ts';
import { nextAction } from './next-action.ts';
import { onCertificate, onCertificateFailure, onChallenge } from './on-certificate.ts';
import { onKeyChallenge, onKeyProof, onKeyProofFailure, settleKeyProof } from './on-key-proof.ts';
import { onTime, onTimeFailure } from './on-time.ts';
import { asReturned } from './return-to-pool.ts';
import { assertActivity, nothingDelivered, wait, write } from './step.ts';

/**
 * Handles the response to the pending request. A status other than 200, or a body for which the route's handler throws
 * a `RollcallError`, is passed to `onFailure`.
 */
export function onAnswer(state: AgentState, now: Moment, answer: TransportAnswer): TickResult {
  const asking = assertActivity(state, 'asking');
  if (answer.status !== 200) {
    return onFailure(state, now, {
      code: failureOf(asking.route, answer),
      cause: describeAnswer(answer),
      hasAnswered: true,
      answer,
    });
  }
  try {
    return handlers[asking.route](state, now, answer.body, asking);
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    // Continue from the previous state, so that no part of an invalid response is kept.
    return onFailure(state, now, { code: error.code, cause: String(error.details['reason'] ?? ''), hasAnswered: true });
  }
}

export interface Failure {
  readonly code: ErrorCode;
  readonly cause: string;
  /** Whether a verified hub sent any response. */
  readonly hasAnswered: boolean;
  readonly answer?: TransportAnswer;
}

/**
 * Handles a failed request: logs a warning, and waits with a backoff. The next attempt goes to the next hub address,
 * unless every replica would return the same error. Time checks, certificate requests and key proofs have their own
 * handlers. All other failures share one backoff, and none makes the agent discard a credential.
 */
export function onFailure(
  before: AgentState,
  now: Moment,
  { code, cause, hasAnswered, answer }: Failure,
  logs: readonly LogAction[] = [],
): TickResult {
  const { route, bearerVersion } = assertActivity(before, 'asking');
  if (route === 'time') return onTimeFailure(before, now, code, cause);
  if (isCertificateRoute(route)) return onCertificateFailure(before, now, { code, cause, hasAnswered });
  if (route === 'keyChallenge' || route === 'keyProof') return onKeyProofFailure(before, now, code, cause);
  const failures = before.failures + 1;
  const failsOver = !sameOnEveryReplica.has(code);
  const addresses = failsOver ? (before.hubs ?? knownHubs(before.durable)).length : 1;
  const delayMs = waitMs(backoffFailures(failures, addresses), answer, now);
  const master = before.durable.assignments.get('master');
  const state: AgentState = {
    ...before,
    failures,
    problem: code,
    sentEarly: false,
    hubReachable: hasAnswered || code === 'jwt_refused',
    hubIndex: before.hubIndex + (failsOver ? 1 : 0),
    joiningRefused: before.joiningRefused || code === 'join_refused',
    ...(route === 'heartbeat' && refusals.has(code) ? { isRefused: true } : {}),
    ...(route === 'heartbeat' && isBodyRejected(answer) ? { omitsDetails: true } : {}),
    bearer: code === 'unauthenticated' ? recordRefused(master, before.bearer, bearerVersion) : before.bearer,
    heartbeats:
      route === 'heartbeat' ? countHeartbeat(before, unreachable.has(code) ? 'unreachable' : code) : before.heartbeats,
  };
  const hub = hubAddress(before, route === 'join' ? before.durable.joining?.hubs : undefined);
  const fields = { route, hub, code, hint: errorTable[code].hint, cause, failures, delayMs };
  return wait(state, now.monotonicMs + delayMs, [
    ...logs,
    { type: 'log', level: 'warn', message: errorTable[code].text, fields },
  ]);
}

type Asking = Extract<Activity, { kind: 'asking' }>;
type Handler = (before: AgentState, now: Moment, body: Uint8Array, asking: Asking) => TickResult;

const handlers: Readonly<Record<AgentRoute, Handler>> = {
  time: onTime,
  heartbeat: onHeartbeat,
  join: onJoin,
  trustBundle: onTrustBundle,
  challenge: onChallenge,
  keyChallenge: onKeyChallenge,
  keyProof: onKeyProof,
  certificate: onCertificate,
};

/**
 * Applies a heartbeat response: its deliveries, statements, revocations, audit checkpoint, time, lease and
 * instructions. Writes the durable state if it has changed, or if `checksDisk` requests a write. The next heartbeat
 * follows at the hub's interval, or early if the hub needs more information or a change must be confirmed.
 */
function onHeartbeat(before: AgentState, now: Moment, body: Uint8Array, asking: Asking): TickResult {
  const parsed = parseHeartbeatAnswer(body);
  const { durable } = before;
  const deliveries = applyDeliveries(durable, parsed.deliveries, before.refused);
  const statements = applyStatements(
    deliveries.next,
    before.statements,
    parsed.statements,
    before.confirmation !== undefined,
  );
  const { inForce } = statements;
  const revoked = applyRevocations(statements.next, parsed.revocations);
  const witnessed = witnessAudit(before, keepLists(revoked.next, parsed), parsed.audit, now);
  const { membership } = parsed;
  const marked = withIssued(asReturned(membership ? { ...witnessed.next, membership } : witnessed.next), parsed.issued);
  const measured = measureClock(before, now, parsed.time);
  const master = durable.assignments.get('master');
  const { isRefused: _isRefused, omitsDetails: _omitsDetails, ...accepted } = withoutFailures(before);
  const state = settleKeyProof({
    ...accepted,
    clock: measured.clock,
    statedTimes: keepStatedTime(before, now, parsed.time),
    lease: renewLease(before, parsed.lease),
    certify: parsed.certify,
    renewals: rememberAccepted(withClock(before, measured.clock), parsed.certify),
    refused: deliveries.refused,
    statements: statements.seen,
    audit: witnessed.audit,
    names: noteNames(before, parsed.names, now.monotonicMs),
    restart: parsed.restart,
    urgentRestart: parsed.urgentRestart,
    turns: parsed.turns ?? 'ungranted',
    reencrypt: parsed.reencrypt,
    variables: parsed.variables,
    issued: marked.issued,
    ...(parsed.identities === undefined ? {} : { identities: parsed.identities }),
    ...(inForce === undefined ? {} : { confirmation: { ...inForce, monotonicMs: now.monotonicMs } }),
    lastAnswer: {
      wallMs: now.wallMs,
      monotonicMs: now.monotonicMs,
      pin: parsed.pin,
      pinned: parsed.pinned,
      rotateKey: parsed.rotateKey,
      nextSuite: parsed.nextSuite,
      sendInventory: parsed.sendInventory,
      sendPods: parsed.sendPods,
      stores: parsed.stores,
      issuers: parsed.issuers,
      lostTokens: parsed.lostTokens,
      adoptions: parsed.adoptions,
      showLists: parsed.showLists,
      ...(parsed.showCertificates === true && { shownCertificates: showCertificates(durable.certificates) }),
      ...(parsed.issued === undefined && { needsValues: true }),
      ...(parsed.turnHolders && { turnHolders: parsed.turnHolders }),
      ...(parsed.trials && { trials: parsed.trials }),
      ...(parsed.cutovers && { cutovers: parsed.cutovers }),
      ...(parsed.testLogins && { testLogins: parsed.testLogins }),
      ...(parsed.scan === undefined ? {} : { scan: parsed.scan, leaked: parsed.leaked }),
      ...(parsed.upgrade === undefined ? {} : { upgrade: parsed.upgrade }),
    },
    bearer: recordAccepted(master, before.bearer, asking.bearerVersion, now.monotonicMs),
    heartbeats: countHeartbeat(before, 'ok'),
  });
  const logs = [
    ...recoveryLine(before),
    ...measured.logs,
    ...deliveries.logs,
    ...statements.logs,
    ...revoked.logs,
    ...witnessed.logs,
  ];
  const wakeAtMs = now.monotonicMs + parsed.nextHeartbeatMs;
  const keyed = parsed.eraseFormerKeys === true ? withoutFormerKeys(marked, parsed.pinned) : marked;
  const next = withProvenAddress(withoutUnassigned(keyed, parsed.identities), hubAddress(before));
  const hubAsksForMore = parsed.pin === 'unknown' || parsed.showLists !== undefined || parsed.showCertificates === true;
  const hasNewNames =
    state.names !== before.names &&
    [...next.certificates.keys()].some((use) => isOutdated(state, use, now.monotonicMs));
  if (next === durable && state.checksDisk !== true) {
    // Send only one early heartbeat in a row. A hub that keeps asking gets its answer at the normal interval.
    const wantsEarlyHeartbeat = hubAsksForMore || hasNewNames;
    if (wantsEarlyHeartbeat && !before.sentEarly) return nextAction({ ...state, sentEarly: true }, now, logs);
    return wait({ ...state, sentEarly: false }, wakeAtMs, logs);
  }
  const secrets = deliveries.applied.map(({ secret }) => secret);
  const delivered = { ...nothingDelivered, secrets, refusedBefore: before.refused };
  const hasNewIssuer = next.bundle !== durable.bundle && isReissuing({ ...state, durable: next }, now);
  const continueImmediately =
    secrets.length > 0 || hubAsksForMore || hasNewIssuer || hasNewNames || revoked.next !== statements.next;
  return write(state, { ...delivered, next, continueImmediately, wakeAtMs }, logs);
}

/**
 * Completes a join: writes the delivered secrets, the CA roots and the certificate, and records the join token as used.
 * The join fails if the response is for another trust domain, or contains no usable bearer.
 */
function onJoin(before: AgentState, now: Moment, body: Uint8Array): TickResult {
  const parsed = parseJoinAnswer(body);
  const {
    joining,
    bundle: _bundle,
    advertised: _advertised,
    membership: _membership,
    ...durable
  } = withCurrentKey(before.durable, before.durable.joining?.hostKey);
  if (joining === undefined) throw new TypeError('agent: join response without a pending join');
  if (parsed.trustDomain !== durable.trustDomain) return failAsUnusable(before, now, 'trustDomain');
  const host = (isJoiningByJwt(before.durable) ? parsed.host : undefined) ?? durable.host;
  const {
    next: withDeliveries,
    refused,
    applied,
    logs,
  } = applyDeliveries({ ...durable, host }, parsed.deliveries, before.refused);
  // The join is complete only once it yields a bearer. Retrying is safe: the hub accepts the same request for a while.
  const refusal = refused.get('master');
  if (refusal !== undefined) {
    return onFailure({ ...before, refused }, now, { code: refusal.reason, cause: 'delivery', hasAnswered: true }, logs);
  }
  if (!withDeliveries.assignments.has('master')) return failAsUnusable(before, now, 'deliveries');
  const certified = certificatesAfter({ ...withDeliveries, roots: parsed.roots }, joining, parsed.certificate, now);
  const next: DurableState = {
    ...withDeliveries,
    certificates: certified.certificates,
    roots: parsed.roots,
    hubs: joining.hubs,
    ...(parsed.membership && { membership: parsed.membership }),
    redeemed: [...durable.redeemed, joining.token].slice(-limits.redeemedTokensKept),
  };
  // Forget the last heartbeat's response, because it describes the host key from before the join.
  const { lastAnswer: _lastAnswer, ...joined } = withoutFailures(before);
  const state: AgentState = {
    ...joined,
    refused,
    certify: parsed.certify,
    renewals: new Map(),
    joiningRefused: false,
    bearer: freshBearerMemory,
  };
  const writing = {
    ...nothingDelivered,
    next,
    secrets: applied.map(({ secret }) => secret),
    refusedBefore: before.refused,
    continueImmediately: true,
    wakeAtMs: now.monotonicMs + waitMs(before.failures + 1, undefined, now),
  };
  return write(state, writing, [...recoveryLine(before), ...logs, ...certified.logs]);
}

/**
 * Returns the host's certificates after a join. It drops those from before the join, which the hub now rejects, and
 * adds the listener certificate from the response. A missing or invalid certificate does not fail the join: the agent
 * requests one later with the same key.
 */
function certificatesAfter(
  durable: DurableState,
  { csr }: PendingJoin,
  chain: readonly Uint8Array[] | undefined,
  now: Moment,
): { readonly certificates: Certificates; readonly logs: readonly LogAction[] } {
  const asked = durable.certificates.get('listener')?.asked;
  const kept = new Map<CsrUse, CertificateSlot>();
  for (const [use, { current: _current, ...rest }] of durable.certificates) kept.set(use, rest);
  if (chain === undefined || asked === undefined || csr === undefined) return { certificates: kept, logs: [] };
  try {
    const current = acceptCertificate(durable, asked.privateKey, { use: 'listener', chain, nowMs: now.wallMs });
    return { certificates: kept.set('listener', { current }), logs: [] };
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    const fields = { code: error.code, cause: String(error.details['reason'] ?? '') };
    const message = 'the agent rejected the certificate in the join response; see `rollcall agent status`';
    return { certificates: kept, logs: [{ type: 'log', level: 'error', message, fields }] };
  }
}

function onTrustBundle(before: AgentState, now: Moment, body: Uint8Array): TickResult {
  const next = { ...before.durable, roots: parseTrustBundle(body) };
  const wakeAtMs = now.monotonicMs + waitMs(before.failures + 1, undefined, now);
  return write(
    withoutFailures(before),
    { ...nothingDelivered, next, continueImmediately: true, wakeAtMs },
    recoveryLine(before),
  );
}

/** Errors that every replica would return, so switching replicas does not help. */
const sameOnEveryReplica: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'unauthenticated',
  'join_refused',
  'host_mismatch',
  'too_many_requests',
]);

/** Errors that mean the hub rejects this host's identity. */
const refusals: ReadonlySet<ErrorCode> = new Set<ErrorCode>(['unauthenticated', 'host_mismatch']);

const unreachable: ReadonlySet<ErrorCode> = new Set<ErrorCode>(['hub_unreachable', 'hub_timeout']);

function failAsUnusable(before: AgentState, now: Moment, cause: string): TickResult {
  return onFailure(before, now, { code: 'hub_answer_unusable', cause, hasAnswered: true });
}

function withoutFailures({ problem: _problem, ...state }: AgentState): AgentState {
  return { ...state, failures: 0, hubReachable: true };
}

function countHeartbeat({ heartbeats }: AgentState, result: string): ReadonlyMap<string, number> {
  return new Map(heartbeats).set(result, (heartbeats.get(result) ?? 0) + 1);
}

/** Returns a log line if this success follows failures. */
function recoveryLine({ failures }: AgentState): readonly LogAction[] {
  return failures === 0
    ? []
    : [{ type: 'log', level: 'info', message: 'requests to the hub are succeeding again', fields: { failures } }];
}
