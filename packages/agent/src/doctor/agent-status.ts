/**
 * Builds the response of the agent's status socket, which `rollcall agent status` and `rollcall doctor` read. It
 * describes the agent's state and lists its problems, each with a hint. It contains no secret values.
 */
import { type ErrorCode, errorTable } from '@rollcall/core/errors';
import { attributeProblem } from '@rollcall/core/liveness';
import { isDrop } from '@rollcall/core/seal';
import type { AgentStatusAnswer, HeldToken, ListenerStatus, PinState } from '@rollcall/protocol';
import { assignmentsInUse } from '../deliveries/assignments-in-use.ts';
import { alarmCode, describeAudit } from '../hub/witness-audit.ts';
import { incarnationOf, wantedCertificates } from '../identities/certificates.ts';
import type { AgentState, Moment } from '../state/agent-state.ts';

/** The token files and problems of those parts of the agent that run outside its main loop (`tick`). */
interface Surroundings extends Pick<Moment, 'tokenFiles'> {
  readonly problems?: readonly ErrorCode[];
}

/** Returns the agent's status. The problems are ordered from most to least severe. */
export function describeAgent(
  state: AgentState,
  listener?: ListenerStatus,
  around: Surroundings = {},
): AgentStatusAnswer {
  const { durable, fleet, lastAnswer } = state;
  const master = durable.assignments.get('master');
  const client = durable.certificates.get('client')?.current;
  return {
    host: durable.host,
    // The incarnation is the counter that invalidates a host's earlier credentials. Until the hub delivers keys, report
    // the one that the operator configured.
    incarnation: incarnationOf(durable) ?? fleet?.incarnation ?? durable.incarnation ?? null,
    fingerprint: durable.hostKeys[0]?.public.fingerprint ?? '',
    held: Object.fromEntries(
      [...durable.assignments].map(([secret, { epoch, revision }]) => [secret, { epoch, revision }]),
    ),
    honorsPlaces: true,
    hubReachable: state.hubReachable,
    ...(state.clock.state === 'unknown' ? {} : { skewMs: state.clock.skewMs }),
    problems: problemCodes(state, around, listener).map((code) => ({ code, hint: errorTable[code].hint })),
    sends: master === undefined && fleet === undefined ? null : { secret: 'master', version: versionToSend(state) },
    pin: lastAnswer?.pin ?? null,
    lastAnswerAt: lastAnswer === undefined ? null : new Date(lastAnswer.wallMs).toISOString(),
    heartbeats: Object.fromEntries(state.heartbeats),
    tokens: heldTokens(state),
    audit: describeAudit(state.audit),
    ...(client === undefined ? {} : { certificateExpiresAt: new Date(client.notAfterMs).toISOString() }),
    ...(listener === undefined ? {} : { listener }),
  };
}

/**
 * Returns the status with `token_file_drifted` and `service_probe_failed` replaced by `state_unconfirmed` if the hub
 * has not responded yet. Until then, the agent's own state may be the outdated side of such a mismatch.
 */
export function withAttributedProblems(status: AgentStatusAnswer): AgentStatusAnswer {
  const { problems, tokenFiles, services, lastAnswerAt } = status;
  const attribute = (code: string) => attributeProblem(code, lastAnswerAt !== null);
  const attributed = <T extends { problem: string | null }>(of: T): T => ({
    ...of,
    problem: of.problem === null ? null : attribute(of.problem),
  });
  const codes = new Set(problems.map(({ code }) => attribute(code) as ErrorCode));
  return {
    ...status,
    problems: [...codes].map((code) => ({ code, hint: errorTable[code].hint })),
    ...(tokenFiles && { tokenFiles: tokenFiles.map(attributed) }),
    ...(services && { services: services.map(attributed) }),
  };
}

/** Lists the versions that the host accepts and sends for each secret, except the master key and removed secrets. */
function heldTokens(state: AgentState): HeldToken[] {
  return [...assignmentsInUse(state).values()]
    .filter((held) => held.secret !== 'master' && !isDrop(held))
    .map(({ secret, accept, send, isKey }) => ({
      secret,
      accepts: accept.map(({ version }) => version),
      sends: send,
      ...(isKey && { isKey }),
    }));
}

/**
 * Returns the version of the master key with which the agent currently authenticates. Returns `null` for a bearer that
 * is derived from an existing fleet's master key, whose version only the hub knows.
 */
function versionToSend({ durable, bearer }: AgentState): number | null {
  const master = durable.assignments.get('master');
  if (master === undefined) return null;
  const other = master.accept.find(({ version }) => version !== master.send);
  return bearer.otherUntilMs !== undefined && other !== undefined ? other.version : master.send;
}

/** Returns the codes of the agent's current problems, most severe first and without duplicates. */
function problemCodes(state: AgentState, around: Surroundings, listener?: ListenerStatus): readonly ErrorCode[] {
  const { alarm } = state.audit.witness;
  // If the host is out of its pool, certificate requests fail too. Omit those problems, because their hint about the
  // pinned key would mislead.
  const isOutOfPool = ['host_forgotten', 'return_refused', 'pool_full'].includes(state.keyProof?.problem ?? '');
  const codes: (ErrorCode | undefined)[] = [
    alarm && alarmCode(alarm.reason),
    state.diskProblem,
    state.problem,
    state.clock.state === 'clock_unsynchronized' ? state.clock.state : undefined,
    state.keyProof?.problem,
    state.joiningRefused ? 'join_refused' : undefined,
    ...(isOutOfPool ? [] : wantedCertificates(state, around)).map((use) => state.renewals.get(use)?.problem),
    ...[...state.refused.values()].map(({ reason }) => reason),
    state.lastAnswer === undefined ? undefined : pinProblems[state.lastAnswer.pin],
    listenerProblem(listener),
    ...(around.problems ?? []),
    ...state.warnings,
  ];
  return [...new Set(codes.filter((code) => code !== undefined))];
}

/** Returns why the listener (the agent's HTTPS port) is closed, if that is an error. Having none configured is not. */
function listenerProblem(listener: ListenerStatus | undefined): ErrorCode | undefined {
  const reason = listener === undefined || listener.address === null ? null : listener.reason;
  return reason !== null && Object.hasOwn(errorTable, reason) ? (reason as ErrorCode) : undefined;
}

/** The problem, if any, for each state of the pin, which is the hub's record of this host's public key. */
const pinProblems: Readonly<Record<PinState, ErrorCode | undefined>> = {
  pinned: undefined,
  none: 'pin_missing',
  unknown: undefined,
  not_accepted: 'pin_missing',
  pending: 'pin_contested',
  unusable: 'pin_unusable',
};
