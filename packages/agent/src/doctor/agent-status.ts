/** Builds the response of the status socket: the agent's state, and its problems with hints. Contains no secrets. */
import { type ErrorCode, errorTable } from '@rollcall/core/errors';
import { attributeProblem } from '@rollcall/core/liveness';
import { isDrop } from '@rollcall/core/seal';
import type { AgentStatusAnswer, HeldToken, ListenerStatus, PinState } from '@rollcall/protocol';
import { assignmentsInUse } from '../deliveries/assignments-in-use.ts';
import { alarmCode, describeAudit } from '../hub/witness-audit.ts';
import { incarnationOf, wantedCertificates } from '../identities/certificates.ts';
import type { AgentState, Moment } from '../state/agent-state.ts';

/** What the parts of an agent outside `tick` add to its problems. */
interface Surroundings extends Pick<Moment, 'tokenFiles'> {
  readonly problems?: readonly ErrorCode[];
}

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
    // Until the hub delivers keys, use the incarnation that the operator configured.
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

/** Until the hub has answered, the status blames no file or service for differing from the agent's state. */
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

/** Returns `null` for a bearer derived from an existing fleet's master key, whose version only the hub knows. */
function versionToSend({ durable, bearer }: AgentState): number | null {
  const master = durable.assignments.get('master');
  if (master === undefined) return null;
  const other = master.accept.find(({ version }) => version !== master.send);
  return bearer.otherUntilMs !== undefined && other !== undefined ? other.version : master.send;
}

/** Most severe first, without duplicates. */
function problemCodes(state: AgentState, around: Surroundings, listener?: ListenerStatus): readonly ErrorCode[] {
  const { alarm } = state.audit.witness;
  // Certificate requests then fail too, but their hint about the pinned key would mislead.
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

/** Having no listener configured is not a problem. */
function listenerProblem(listener: ListenerStatus | undefined): ErrorCode | undefined {
  const reason = listener === undefined || listener.address === null ? null : listener.reason;
  return reason !== null && Object.hasOwn(errorTable, reason) ? (reason as ErrorCode) : undefined;
}

const pinProblems: Readonly<Record<PinState, ErrorCode | undefined>> = {
  pinned: undefined,
  none: 'pin_missing',
  unknown: undefined,
  not_accepted: 'pin_missing',
  pending: 'pin_contested',
  unusable: 'pin_unusable',
};
