/**
 * Converts the state of token files (the directories, stores and files to which the agent writes secrets for programs)
 * into two forms: the reports in heartbeats, from which the hub learns which version each program has, and the entries
 * in `rollcall agent status`. Neither form contains a token.
 *
 * A gap is a reason why the agent cannot be sure that an update reaches every reader of a token file.
 */
import { errorTable } from '@rollcall/core/errors';
import { programIdOfUnit } from '@rollcall/core/internal/units';
import { SecretBytes } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Assignment } from '@rollcall/core/seal';
import { shorten } from '@rollcall/platforms/internal/error-text';
import {
  type AgentStatusAnswer,
  type HeartbeatBody,
  isIdentity,
  isStoreUri,
  type StoreReport,
  type TokenFileReport,
  type TokenFileStatus,
} from '@rollcall/protocol';
import { useOf } from '../identities/held-identities.ts';
import { type FindIdentity, stampOf } from '../identities/svid.ts';
import { memoize } from '../reports/memoize.ts';
import type { AgentState } from '../state/agent-state.ts';
import type { TokenFileState } from '../state/token-file-state.ts';
import { gapErrors } from '../state/token-file-state.ts';
import { isCurrent } from './is-current.ts';
import { valueDigest } from './value-digest.ts';

export interface ReportedState extends TokenFileState {
  /** The token file has a probe, but the probe does not reach every program that may check the token. */
  readonly hasUnprobedReaders?: boolean;
}

/**
 * Returns the `tokenFiles` field of a heartbeat, or an empty object if there is nothing to report. Omits the files of
 * service identities and of the master key. Digests are keyed with `key`, so that a heartbeat reveals nothing about a
 * token.
 */
export function reportTokenFiles(
  states: readonly ReportedState[],
  key: SecretBytes<'host-key'>,
  assignments: ReadonlyMap<string, Assignment>,
): Pick<HeartbeatBody, 'tokenFiles'> {
  // A rotation of the master key does not wait for files with keys that were derived from it.
  const tokens = states.filter(({ secret }) => secret !== 'master' && !isIdentity(secret));
  if (tokens.length === 0) return {};
  return { tokenFiles: tokens.map((state) => reportOnce(state, key, assignments.get(state.secret))) };
}

/** Whether the program of any token file may still use an older certificate or trust bundle than the agent has. */
export function hasStaleFiles(states: readonly TokenFileState[], find: FindIdentity): boolean {
  const isStale = ({ secret, state, stamp }: TokenFileState) => {
    if (!isIdentity(secret)) return false;
    const identity = find(secret);
    if (identity === 'unassigned') return false;
    return identity === undefined || state !== 'reloaded' || stamp !== stampOf(identity);
  };
  return states.some(isStale);
}

/**
 * Whether the token file of any assigned service identity has a problem, so that renewals may not reach its program.
 * The program's certificate would then expire, although the agent has a valid one.
 */
export function hasBlockedRenewal(states: readonly TokenFileState[]): boolean {
  return states.some(
    ({ secret, problem }) => problem !== undefined && isIdentity(secret) && problem !== 'identity_not_assigned',
  );
}

/** Returns the agent's status with the token files added, and with their problems appended to its list of problems. */
export function withTokenFiles(
  status: AgentStatusAnswer,
  states: readonly TokenFileState[],
  agent: AgentState,
): AgentStatusAnswer {
  if (states.length === 0) return status;
  const known = new Set(status.problems.map(({ code }) => code));
  const shown = states.map((state) => withExpiry(state, agent, Date.parse(status.now ?? '')));
  const found = shown.flatMap(({ problem, gaps = [] }) =>
    [problem ?? [], gaps.map(({ code }) => gapErrors[code])].flat(),
  );
  const codes = new Set(found.filter((code) => !known.has(code)));
  return {
    ...status,
    problems: [...status.problems, ...[...codes].map((code) => ({ code, hint: errorTable[code].hint }))],
    tokenFiles: shown.map((tokenFile) => statusOf(tokenFile, agent)),
  };
}

/** Sets the problem `token_file_expired` if the file's certificate has expired, unless it has another problem. */
function withExpiry(tokenFile: TokenFileState, { durable }: AgentState, nowMs: number): TokenFileState {
  const certificate = isIdentity(tokenFile.secret)
    ? durable.certificates.get(useOf(tokenFile.secret))?.current
    : undefined;
  const hasExpired = certificate !== undefined && certificate.notAfterMs < nowMs;
  return hasExpired ? { problem: 'token_file_expired', ...tokenFile } : tokenFile;
}

/** Returns a token file's entry in the agent's status. It never includes a token or its digest. */
function statusOf(tokenFile: TokenFileState, agent: AgentState): TokenFileStatus {
  const { name, secret, path, version, state, gaps: [gap] = [] } = tokenFile;
  // A problem takes precedence over a gap, except `path_shared`: a second agent on the path explains the problem.
  const showsGap = gap !== undefined && (tokenFile.problem === undefined || gap.code === 'path_shared');
  const { problem = null, cause } = showsGap ? { problem: gapErrors[gap.code], cause: gap.place } : tokenFile;
  // While a write hangs, the state still describes the previous assignment.
  const isBehind = (agent.durable.assignments.get(secret)?.revision ?? null) !== tokenFile.revision;
  const crashed = tokenFile.programs?.flatMap(({ id, state }) => (state === 'crashed' ? id : [])) ?? [];
  const crashedUnits = tokenFile.units?.filter((unit) => crashed.includes(programIdOfUnit(unit))) ?? [];
  const hasCause = cause !== undefined && cause !== problem && (cause !== path || problem === 'service_paused');
  return {
    name,
    secret,
    path,
    version,
    state: isBehind && state === 'reloaded' ? 'unwritten' : state,
    current: problem !== 'token_file_expired' && isCurrent(agent, tokenFile),
    problem,
    ...(tokenFile.storeVersion === undefined ? {} : { storeVersion: tokenFile.storeVersion }),
    ...(tokenFile.inPlace && { inPlace: true }),
    ...(tokenFile.units && { units: tokenFile.units }),
    ...(crashedUnits.length > 0 && { crashedUnits }),
    ...(hasCause ? { cause } : {}),
  };
}

const reportOnce = memoize(report);

/**
 * Builds the heartbeat report of one token file. Its `version` is `null` if the token read back is not that version.
 */
function report(
  tokenFile: ReportedState,
  key: SecretBytes<'host-key'>,
  assignment: Assignment | undefined,
): TokenFileReport {
  const { name, path, secret, version: written, revision, state, problem, live, checksTokens = false } = tokenFile;
  const unprobed = tokenFile.hasUnprobedReaders ? [{ code: 'probe_missing' }] : [];
  const gaps = tokenFile.isWriteOnly ? [{ code: 'store_unread' }] : [...(tokenFile.gaps ?? []), ...unprobed];
  const store = isStoreUri(path) && { store: reportStore(tokenFile) };
  const digestOf = (token: SecretBytes) => valueDigest(key, secret, token);
  const digest = live === null ? null : digestOf(live);
  // The owner of the files can replace `send` right after the agent has checked them. That must not make the agent
  // report the version with another value.
  const assignedValue = assignment?.accept.find((accepted) => accepted.version === written)?.value;
  const version = assignedValue instanceof SecretBytes && digest !== digestOf(assignedValue) ? null : written;
  // The second accepted version is taken from the assignment, because the owner of the files can edit them. A hub that
  // was restored from a backup adopts only versions that a report confirms.
  const other = version === null ? undefined : assignment?.accept.find((accepted) => accepted.version !== version);
  const secondVersion = other?.value instanceof SecretBytes && {
    alsoAccepts: { version: other.version, digest: digestOf(other.value) },
  };
  const findings = { ...(problem === undefined ? {} : { problem }), ...(gaps.length === 0 ? {} : { gaps }) };
  const sharesCause = (tokenFile.isRun ?? tokenFile.inPlace) === true || problem === 'service_paused';
  const cause = sharesCause && tokenFile.cause && { cause: forHub(tokenFile.cause) };
  const programs = tokenFile.programs && {
    programs: tokenFile.programs.map(({ cause: ending, obstacle, ...one }) => ({
      ...one,
      ...(ending !== undefined && { cause: forHub(ending) }),
      ...(obstacle && { obstacle: { ...obstacle, cause: forHub(obstacle.cause) } }),
    })),
    ...(tokenFile.skipsTurns && { skipsTurns: true as const }),
  };
  const list = tokenFile.hasList !== undefined && { hasList: tokenFile.hasList };
  const program = {
    checksTokens,
    ...list,
    ...(tokenFile.inPlace && { inPlace: true, path: forHub(path) }),
    ...(tokenFile.hasSecondary && { hasSecondary: true }),
    ...(tokenFile.onlySigns && { onlySigns: true }),
    // `reads` is omitted for a file with connected units, because tracking their restarts is better evidence.
    ...(tokenFile.reads !== undefined && tokenFile.units === undefined && { reads: tokenFile.reads }),
    ...cause,
    restartsAtSwitch: tokenFile.restartsAtSwitch === true,
    ...programs,
  };
  return { name, secret, version, revision, digest, ...secondVersion, state, ...program, ...findings, ...store };
}

/** Shortens a text and replaces all but printable ASCII. The hub refuses a whole heartbeat if a text is too long. */
function forHub(text: string): string {
  return shorten(text, limits.placeCharacters).replaceAll(/[^\x20-\x7e]/g, '?');
}

function reportStore({ path: uri, storeVersion, cause, sendOnly, site }: TokenFileState): StoreReport {
  return {
    uri,
    ...(storeVersion && { storeVersion: forHub(storeVersion) }),
    ...(cause && { cause: forHub(cause) }),
    ...(sendOnly && { sendOnly }),
    ...(site && { site }),
  };
}
