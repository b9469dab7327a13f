/** Formats a rotation's progress, blockers and next step. */

import { disabledBy, disablings } from '@rollcall/core/auth-methods';
import { AUTHORITY, isRehearsal, keepFairly, type Phase, phases } from '@rollcall/core/rotation';
import {
  countOf,
  describeUsageGap,
  formatAge,
  formatClock,
  formatInstant,
  formatSpan,
  nameOf,
  printable,
} from '@rollcall/core/wording';
import { networkOf, type RotationRow, type RotationStatus } from '@rollcall/protocol';
import { formatHostsAhead } from './hosts-ahead.ts';
import { formatFields, formatNames, type View, wrap } from './page.ts';
import { formatProblems } from './problems.ts';
import { formatRefusedCallers } from './refused-callers.ts';
import { formatReverted } from './reverted.ts';
import { formatUnassigned } from './scan.ts';
import { type Cell, formatTable } from './table.ts';
import { formatUnconfirmed } from './unconfirmed.ts';

/** The phases of a rotation in order, without those of a rollback. */
export const phaseOrder: readonly Phase[] = phasesFrom('planned');

/** An unknown phase, from a newer hub, counts as running. */
export function isEnded(phase: Phase): boolean {
  return Object.hasOwn(phases, phase) && phases[phase].next === null;
}

export function formatRotation(status: RotationStatus, view: View): string[] {
  const { rotation, asleep = [] } = status;
  const { style } = view;
  const fields: (readonly [string, Cell])[] = [
    ['phase', formatPhase(rotation)],
    ['started', `${formatInstant(rotation.startedAt, view.nowMs)}, reason: ${rotation.reason}`],
    ...(isEnded(rotation.phase) ? [] : [['progress', formatProgress(status)] as const]),
    [isDisabling(rotation) ? 'auth method' : 'old version', formatWindow(status, view)],
    // The hub drops usage counts when a rotation ends, so showing zero would be misleading.
    ...(isEnded(rotation.phase)
      ? []
      : [...formatUses(status, view), ...formatUsageGap(status, view), ...formatCallersBehind(status, view)]),
    ...formatCutOff(status, view),
    ...(asleep.length === 0 ? [] : [['asleep', `${formatNames(asleep)} (will update on return)`] as const]),
    ...rotation.excluded
      .slice(0, 1)
      .map(() => ['excluded', { text: rotation.excluded.join(', '), paint: style.warn }] as const),
    ...(rotation.pausedBecause === null
      ? []
      : ([
          ['paused', { text: formatPause(rotation.pausedBecause), paint: style.bad }],
          ['', `to continue: \`rollcall rotation resume ${printable(rotation.secret)}\``],
        ] as const)),
    ['id', rotation.id],
  ];
  return [
    style.bold(`${titleOf(rotation)}: ${resultOf(status)}`),
    ...formatFields(fields, view),
    ...formatHostsAhead(rotation.secret, status, view),
    ...formatUnassigned(rotation.secret, status.unassignedHosts, view),
    ...formatBlocked(status, view),
    ...formatUnconfirmed(status.unconfirmed, view),
    ...formatReverted(status.reverted, view),
    ...formatRefusedCallers(rotation.secret, status.refusedCallers, view),
  ];
}

/** Only agents use the master key and auth methods, so other programs are not at risk in those rotations. */
export function formatReturnWarning({ rotation }: Pick<RotationStatus, 'rotation'>, { style, width }: View): string[] {
  if (rotation.excluded.length === 0 || rotation.secret === 'master' || isDisabling(rotation)) return [];
  const warning =
    'When an excluded host returns, its token files are out of date until its agent reaches the hub, and requests can fail. Start its programs after `rollcall agent wait`: see docs/guides/token-files.md.';
  return ['', ...wrap(warning, width).map(style.warn)];
}

/** A bare "done" would hide that hosts missed the deadline, or that hosts may still accept an old version. */
function resultOf({ rotation, cutOff, unconfirmed = [] }: RotationStatus): string {
  const open = isEnded(rotation.phase) ? new Set(unconfirmed.flatMap(({ hosts }) => hosts)).size : 0;
  const phase = `${printable(rotation.phase)}${open === 0 ? '' : `, ${countOf(open, 'host')} unconfirmed`}`;
  return cutOff.length === 0 ? phase : `${phase}, ${countOf(cutOff.length, 'host')} missed the deadline`;
}

/** Lists the hosts that the deadline will lock out, and those that missed it. The latter may have caught up since. */
function formatCutOff({ rotation, cutOff, wouldCutOff }: RotationStatus, { style }: View): (readonly [string, Cell])[] {
  const named = (names: readonly string[]) => names.map(printable).join(', ');
  const isMaster = rotation.terms === undefined;
  return [
    ...(wouldCutOff.length === 0 ? [] : [['will lock out', { text: named(wouldCutOff), paint: style.warn }] as const]),
    ...(cutOff.length === 0 ? [] : [['missed deadline', { text: named(cutOff), paint: style.bad }] as const]),
    ...(cutOff.length === 0 || !isMaster
      ? []
      : [['', 'agents recover when they return; `rollcall status` lists any that need approval'] as const]),
  ];
}

/** Disabling an auth method involves no versions. */
export function titleOf(rotation: RotationRow): string {
  const { secret, from, to } = rotation;
  if (isDisabling(rotation)) return `disabling ${printable(secret)}`;
  return `${isRehearsal(rotation) ? 'rehearsal of ' : ''}${printable(secret)} ${from} → ${to}`;
}

export function isDisabling({ secret }: RotationRow): boolean {
  return disablings.includes(secret);
}

function formatProgress({ rotation, progress: { switched, proven, total, accepting } }: RotationStatus): string {
  if (isDisabling(rotation)) {
    const stronger = disabledBy(rotation) === 'host-token' ? 'a certificate' : 'a host token';
    return `${proven} of ${total} seen with ${stronger}; ${accepting} may use one`;
  }
  const who = countOf(accepting, rotation.secret === AUTHORITY ? 'host' : 'verifier');
  const accepts = accepting === 1 ? 'accepts' : 'accept';
  return `${proven} of ${countOf(total, 'host')} switched (${switched} told to); ${who} ${accepts} both`;
}

/** Lists the callers that used the old version, such as a forgotten cron job. */
function formatUses({ rotation, oldUses, callersBehind }: RotationStatus, view: View): (readonly [string, Cell])[] {
  // The hub does not count uses of certificates.
  if (rotation.secret === AUTHORITY) return [];
  const { count, lastAt } = oldUses;
  const isBehind = ({ address, userAgent }: Source) =>
    callersBehind.some((caller) => caller.address === address && caller.userAgent === userAgent);
  const isAgent = ({ proven, verifier = '' }: Source) => proven === true && verifier.startsWith('replica:');
  const sources = oldUses.sources.filter((source) => !isBehind(source));
  const agents = formatSources(sources.filter(isAgent), view);
  const programs = sources.filter((source) => !isAgent(source));
  const heading = agents.length === 0 ? [] : ['the agents’ own requests, such as heartbeats:'];
  const what = isDisabling(rotation) ? 'usage' : 'old usage';
  if (count === 0 && oldUses.hasGap === true) return [[what, 'none recorded']];
  if (count === 0) return [[what, isDisabling(rotation) ? 'none since counting began' : 'none since the start']];
  return [
    [what, `${countOf(count, 'time')}, last ${formatAge(lastAt, view.nowMs)}`],
    ...[...formatSources(programs, view), ...heading, ...agents].map((line) => ['', line] as const),
  ];
}

function formatUsageGap(status: RotationStatus, { style }: View): (readonly [string, Cell])[] {
  const gap = describeUsageGap(status);
  return gap === null ? [] : [['', { text: gap.toLowerCase(), paint: style.warn }]];
}

/** Lists programs that the disable phase would lock out. The quiet window misses jobs that run rarely. */
function formatCallersBehind({ callersBehind }: RotationStatus, view: View): (readonly [string, Cell])[] {
  return formatSources(callersBehind, view).map((text, at) => {
    return [at === 0 ? 'not switched' : '', { text, paint: view.style.warn }] as const;
  });
}

/** One line per caller, followed by the number of omitted ones. */
export function formatSources(sources: readonly Source[], view: View): string[] {
  const more = sources.length - SHOWN_SOURCES;
  return [
    ...keepFairly(sources, SHOWN_SOURCES, ({ address }) => networkOf(address)).map(
      (source) => `${formatSource(source)}, ${formatAge(source.at, view.nowMs)}`,
    ),
    ...(more > 0 ? [`… and ${more} more (see --json)`] : []),
  ];
}

type Source = RotationStatus['oldUses']['sources'][number];

/** `CALLER from ADDRESS to VERIFIER`. A host name that was not authenticated is marked. */
function formatSource({ host, proven, address, userAgent, verifier }: Source): string {
  const named = proven === true ? host : host === null ? null : `${host} (unverified)`;
  const who = named ?? (userAgent || 'unknown caller');
  return `${who} from ${address}${verifier === undefined ? '' : ` to ${nameOf(verifier)}`}`;
}

const SHOWN_SOURCES = 5;

function formatPause(because: NonNullable<RotationRow['pausedBecause']>): string {
  return 'reason' in because ? because.reason : `${because.host} rejected its delivery (${because.problem})`;
}

/** Lists the blockers of the current phase with their fixes. */
export function formatBlocked(status: RotationStatus, view: View): string[] {
  const { rotation, blockers } = status;
  if (isEnded(rotation.phase)) return [];
  const [first] = blockers;
  if (first === undefined) return formatUnblocked(status, view);
  // All blockers have the phase's start as `since`. The local clock may be behind the hub's.
  const span = formatSpan(Math.max(0, view.nowMs - Date.parse(first.since)));
  const problems = blockers.map(({ who, ...blocker }) => ({ ...blocker, names: [who] }));
  return [
    view.style.warn(
      `Waiting in ${printable(rotation.phase)} for ${span}, with ${countOf(blockers.length, 'blocker')}:`,
    ),
    ...formatProblems(problems, rotation.secret, view),
  ];
}

/** The command gets a separate, unwrapped line so that it can be copied. */
function formatUnblocked(
  { rotation, callersBehind, advancesAutomatically }: RotationStatus,
  { style, width }: View,
): string[] {
  const { secret, phase, pausedBecause } = rotation;
  const unblocked = `The ${printable(phase)} phase has no blockers`;
  if (pausedBecause !== null) return [style.warn(`${unblocked}, but the rotation is paused.`)];
  if (isRehearsal(rotation) || advancesAutomatically === true)
    return [style.good(`${unblocked}. The hub continues by itself.`)];
  const command = `  rollcall rotation advance ${printable(secret)} --from ${printable(phase)}`;
  if (phase !== 'observe' || callersBehind.length === 0) return [style.good(`${unblocked}. Continue:`), command];
  const behind = `${countOf(callersBehind.length, 'caller')} ${callersBehind.length === 1 ? 'has' : 'have'} not switched`;
  return [...wrap(`${unblocked}, but ${behind}. If that is expected, continue:`, width).map(style.warn), command];
}

export function formatRotations(rotations: readonly RotationRow[], view: View): string[] {
  if (rotations.length === 0) return ['No rotations yet. Start one: rollcall rotation start SECRET'];
  const rows = rotations.map((rotation) => ({
    cells: [
      rotation.id,
      rotation.secret,
      isDisabling(rotation) ? '-' : `${rotation.from} → ${rotation.to}`,
      rotation.pausedBecause === null ? rotation.phase : { text: `${rotation.phase}, paused`, paint: view.style.bad },
      rotation.reason === 'leak' ? { text: 'leak', paint: view.style.bad } : rotation.reason,
      formatAge(rotation.startedAt, view.nowMs),
    ],
    below: rotation.excluded.length === 0 ? [] : [view.style.warn(`  excluded: ${rotation.excluded.length}`)],
  }));
  const columns = [
    // Never truncate the id or the secret, because operators copy them into commands.
    { title: 'ID' },
    { title: 'SECRET' },
    { title: 'VERSION' },
    { title: 'PHASE', elastic: 7 },
    { title: 'REASON', elastic: 6 },
    { title: 'STARTED', elastic: 7 },
  ];
  return formatTable(columns, rows, view.width);
}

/** One line for a log or a pipe. */
export function formatBrief(status: RotationStatus): string {
  const { rotation, progress, blockers, cutOff } = status;
  const { phase } = rotation;
  // Without nouns, so that the line fits 80 columns after a time.
  const summary =
    phase === 'accept' ? `${progress.accepting} accept both` : `${progress.proven} of ${progress.total} switched`;
  const running = isEnded(phase) ? '' : `, ${summary}, ${countOf(blockers.length, 'blocker')}`;
  const paused = rotation.pausedBecause === null ? '' : ', paused';
  const names = cutOff.length === 0 ? '' : `: ${cutOff.join(', ')}`;
  return printable(`${titleOf(rotation)} ${resultOf(status)}${names}${running}${paused}`);
}

function phasesFrom(phase: Phase): Phase[] {
  const { next } = phases[phase];
  return next === null ? [phase] : [phase, ...phasesFrom(next)];
}

const rehearsalOrder: readonly Phase[] = ['accept', 'switch', 'observe', ...phasesFrom('reverting')];

function formatPhase(rotation: RotationRow): string {
  const { phase } = rotation;
  const order = isRehearsal(rotation) ? rehearsalOrder : phaseOrder;
  return order.includes(phase) ? order.map((each) => (each === phase ? `[${each}]` : each)).join(' → ') : `[${phase}]`;
}

function formatWindow({ rotation, verifyUntil, ahead, oldRevoked }: RotationStatus, view: View): string {
  if (oldRevoked === true && isOldAccepted(rotation)) return `${rotation.from} is no longer accepted by the hub`;
  if (ahead !== undefined && isOldAccepted(rotation)) return `${rotation.from} may be rejected by hosts that are ahead`;
  if (isDisabling(rotation)) return formatAcceptance(rotation, verifyUntil, view);
  if (isRehearsal(rotation)) return `${rotation.from} stays accepted`;
  // A token's old version can be disabled before its deadline.
  if (rotation.terms !== undefined && !isOldAccepted(rotation))
    return `${rotation.from} is no longer accepted${rotation.secret === AUTHORITY ? '' : ' by the hub'}`;
  if (verifyUntil === null && rotation.terms !== undefined) {
    if (rotation.secret === AUTHORITY) return `${rotation.from} is trusted until the disable phase`;
    return `${rotation.from} is accepted until callers stop sending it`;
  }
  if (verifyUntil === null) return `${rotation.from} is no longer accepted`;
  const isOver = Date.parse(verifyUntil) <= view.nowMs;
  return `${rotation.from} ${isOver ? 'expired at' : 'is accepted until'} ${formatInstant(verifyUntil, view.nowMs)}`;
}

function formatAcceptance(rotation: RotationRow, until: string | null, view: View): string {
  if (!isOldAccepted(rotation)) return 'denied for the fleet';
  if (until === null) return 'accepted until callers stop using it';
  return `accepted until ${formatClock(until)} (${formatAge(until, view.nowMs)})`;
}

/** In an unknown phase, assume that the old version is still accepted. */
function isOldAccepted({ phase }: RotationRow): boolean {
  return !Object.hasOwn(phases, phase) || phases[phase].verifierAccepts.includes('old');
}
