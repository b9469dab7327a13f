/**
 * Decides whether a finished rotation is "verified", which means that its evidence shows that the old version no longer
 * works. If not, it lists the reasons, such as a forced phase, an excluded host, or a server that was not seen to
 * refuse the old version. It reads the evidence that the hub writes to the audit log at the end of each phase, so its
 * reasons use the same codes as the gaps in the rotation's report.
 */
import type { Phase, Rotation } from '../rotation/model/phases.ts';
import { findUnrefused, hasTestedService, isRegularEnd } from './find-gaps.ts';
import { type Bounded, type Group, groupOf, type PhaseEvidence, type RefusalRow } from './phase-evidence.ts';
import type { Leg } from './report.ts';

/** The part of a phase's evidence that the decision needs. The hub keeps it until the rotation ends. */
export interface PhaseEnd {
  readonly phase: Phase;
  readonly next: Phase;
  /** Why the phase ended, as in its audit record. */
  readonly because: string;
  /** The unverified items that remained when the phase ended. */
  readonly risks: Bounded<Group & { readonly code: string }>;
  readonly refusals: Bounded<RefusalRow> | null;
  readonly evicted: Group;
}

export interface FinishedRotation extends Pick<Rotation, 'reason' | 'excluded'> {
  /**
   * What was rotated. A `token`, which includes a login, is checked by servers. A `key` signs or encrypts. The other
   * kinds are used by agents and the hub.
   */
  readonly kind: 'token' | 'key' | Exclude<Leg['kind'], 'secret'>;
  /** The ends of the phases, in order. `null` stands for phases whose record is damaged. */
  readonly phases: readonly (PhaseEnd | null)[];
  /** The hosts that had not switched when the old version stopped being accepted. */
  readonly cutOff: readonly string[];
  /** The programs that were paused at any time during the rotation, as `HOST/NAME`. */
  readonly paused?: readonly string[];
  /** The services whose check also succeeds with a wrong value. */
  readonly healthOnly?: readonly string[];
  /** Whether its deadline had passed when it finished. */
  readonly isPastDeadline: boolean;
  /**
   * For the second pass of a database rotation, which returns to the original login: the reasons why the first pass is
   * not verified. They count because the first pass disabled the old password.
   */
  readonly inherited?: readonly VerificationGap[];
}

type GroupCode = 'refusal_unseen' | 'excluded' | 'evicted' | 'cut_off' | 'paused' | 'health_only';

/** One reason why a rotation is not verified. The hub stores these, so a later release must still read them. */
export type VerificationGap =
  | { readonly code: 'not_recorded' | 'rows_omitted' | 'no_service' }
  | { readonly code: 'phase_forced'; readonly phase: Phase; readonly because: string }
  | { readonly code: GroupCode; readonly who: Group }
  | { readonly code: 'risks'; readonly risk: string; readonly who: Group };

export const NOT_RECORDED: readonly VerificationGap[] = [{ code: 'not_recorded' }];

/**
 * Risks that do not count against verification. They mean that callers may be unknown or may fail, but they do not
 * weaken the tests of servers. A code that is in none of the three lists always counts against verification.
 */
const ABOUT_CALLERS: ReadonlySet<string> = new Set([
  'caller_ambiguous',
  'caller_not_switched',
  'caller_unseen',
  'callers_dropped',
  'callers_forgotten',
  'edit_pending',
  'hosts_vanished',
  'log_lost',
  'log_truncated',
  'login_untested',
  'logins_forgotten',
  'logins_unlogged',
  'logins_unseen',
  // Callers fail during the switch, but the check tests both versions afterward.
  'one_version',
  'pods_lost',
  'pooler_unseen',
  'requests_unread',
  'token_misplaced',
  'usage_incomplete',
  'usage_unreported',
  'usage_unsupported',
]);

/**
 * Risks that a connection outlasts the old version. They count only after a leak: such a connection belongs to a
 * caller, and after a leak that caller may be the attacker.
 */
const ABOUT_CONNECTIONS: ReadonlySet<string> = new Set(['connections_open', 'connections_unknown', 'sessions_unseen']);

/**
 * Risks that the search has missed a copy. They count only for a key: tested servers reject a copy of a token, but
 * nothing rejects a copy of a key.
 */
const ABOUT_COPIES: ReadonlySet<string> = new Set([
  'link_unfinished',
  'more_gaps',
  'mount_skipped',
  'mounts_hidden',
  'namespace_empty',
  'nothing_searched',
  'path_hidden',
  'path_missing',
  'path_unreadable',
  'process_missing',
  'processes_hidden',
  'token_not_held',
]);

/** Reduces the evidence of a phase to the part that `findVerificationGaps` needs. */
export function toPhaseEnd(step: Pick<PhaseEnd, 'phase' | 'next' | 'because'>, evidence: PhaseEvidence): PhaseEnd {
  const { items, refusals, evicted } = evidence;
  // Blockers are left out. They remain only if the phase was forced to end, which is reported as its own reason.
  const rows = items.rows
    .filter(({ state }) => state !== 'blocker')
    .map(({ code, names, count }) => ({ code, names, count }));
  return { ...step, risks: { rows, omitted: items.omitted }, refusals, evicted };
}

/** Returns the reasons why a rotation that has reached `done` is not verified. It is verified if there are none. */
export function findVerificationGaps(rotation: FinishedRotation): VerificationGap[] {
  const phases = rotation.phases.filter((one) => one !== null);
  // Only the risks of the last two phases count. A risk of an earlier phase either appears in them again, or was fixed.
  const beforeDisable = phases.findLast(({ next }) => next === 'disable');
  const last = phases.findLast(({ next }) => next === 'done');
  const decisive = [beforeDisable, last].filter((one) => one !== undefined);
  const hasServers = rotation.kind === 'token' || rotation.kind === 'key';
  const isRecorded = decisive.length === 2 && phases.length === rotation.phases.length;
  const refusals = last?.refusals ?? null;
  const isUntested = rotation.kind === 'token' && refusals !== null && !hasTestedService(refusals.rows);
  const hasOmittedRows = decisive.some((one) => one.risks.omitted + (one.refusals?.omitted ?? 0) > 0);
  const lacksRefusals = hasServers && refusals === null;
  const gaps: VerificationGap[] = [
    ...(isRecorded && !lacksRefusals ? [] : NOT_RECORDED),
    ...(isUntested ? [{ code: 'no_service' } as const] : []),
    ...gapIfAny('health_only', groupOf(isUntested ? [] : (rotation.healthOnly ?? []))),
    ...gapIfAny('paused', groupOf(rotation.paused ?? [])),
    ...listForced(rotation, phases),
    ...gapIfAny('cut_off', groupOf(rotation.cutOff)),
    ...gapIfAny('excluded', groupOf(rotation.excluded.filter((name) => !name.startsWith('caller:')))),
    ...gapIfAny('evicted', last?.evicted ?? groupOf([])),
    ...gapIfAny('refusal_unseen', findUnrefused(refusals?.rows ?? [])),
    ...listRisks(rotation, decisive, isUntested),
    ...(hasOmittedRows ? [{ code: 'rows_omitted' } as const] : []),
    ...(rotation.inherited ?? []),
  ];
  return [...new Map(gaps.map((gap) => [JSON.stringify(gap), gap])).values()];
}

function gapIfAny(code: GroupCode, who: Group): VerificationGap[] {
  return who.count === 0 ? [] : [{ code, who }];
}

/** Returns a reason for each phase that ended without waiting for its evidence. */
function listForced(
  { kind, reason, isPastDeadline }: FinishedRotation,
  phases: readonly PhaseEnd[],
): VerificationGap[] {
  const forced = phases
    .filter(({ phase, because }) => !isRegularEnd(kind === 'master_key', phase, because))
    .map(({ phase, because }): VerificationGap => ({ code: 'phase_forced', phase, because }));
  // After the deadline of a leak, the disable phase waits for no host. The tests of a token show who has not confirmed,
  // but a program may still have the old version of a key unnoticed.
  const isCutShort = reason === 'leak' && isPastDeadline && kind === 'key';
  return isCutShort && forced.length === 0 ? [{ code: 'phase_forced', phase: 'disable', because: 'deadline' }] : forced;
}

/**
 * Returns a reason for each kind of risk that weakens the proof. If `isUntested` is set, the caller already lists the
 * reason `no_service`, so risks that say the same are left out.
 */
function listRisks(rotation: FinishedRotation, phases: readonly PhaseEnd[], isUntested: boolean): VerificationGap[] {
  const rows = phases
    .flatMap(({ risks }) => risks.rows)
    .filter(({ code }) => weakensProof(code, rotation) && !(isUntested && ['no_service', 'no_program'].includes(code)));
  return [...Map.groupBy(rows, ({ code }) => code)].map(([risk, same]) => {
    const { names, count } = groupOf(same.flatMap((row) => row.names));
    // Rows can overlap, and list only their first names, so this count is a lower bound.
    return { code: 'risks', risk, who: { names, count: Math.max(count, ...same.map((row) => row.count)) } };
  });
}

function weakensProof(code: string, { kind, reason }: FinishedRotation): boolean {
  if (ABOUT_CONNECTIONS.has(code)) return reason === 'leak';
  return ABOUT_COPIES.has(code) ? kind === 'key' : !ABOUT_CALLERS.has(code);
}
