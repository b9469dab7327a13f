/**
 * Formats the status of a rotation for the `rollcall rotation` commands and `rollcall status`: as a summary, a full
 * page, a single line, a progress bar or a table row.
 * A rotation replaces version `from` of a secret with version `to` through the phases accept, switch, observe and
 * disable. The hub also models two other things as rotations: a rehearsal, which always rolls back, and the "disabling"
 * of an auth method for the fleet, which has no versions.
 */

import { disabledBy, disablings } from '@rollcall/core/auth-methods';
import { withPathOf } from '@rollcall/core/internal/dependents';
import { citeCommand } from '@rollcall/core/internal/fixes';
import { chooseProfile } from '@rollcall/core/internal/kind-profiles';
import { describeEarlierDeadline } from '@rollcall/core/internal/leak-wording';
import type { OldValue } from '@rollcall/core/internal/old-values';
import { formatInterruption } from '@rollcall/core/internal/plan-wording';
import { AUTHORITY, isRehearsal, type Phase, phases } from '@rollcall/core/rotation';
import {
  countOf,
  describeVerdict,
  formatAge,
  formatClock,
  formatInstant,
  judgePhase,
  nameOf,
  printable,
} from '@rollcall/core/wording';
import type { RotationRow, RotationStatus } from '@rollcall/protocol';
import { unverifiedOf } from '../legacy/old-hubs.ts';
import { formatLikelyKey } from './declaration.ts';
import { formatHostsAhead } from './hosts-ahead.ts';
import { formatInnerTokens } from './inner-tokens.ts';
import { formatIssuer, formatIssuerProgress, formatIssuerWarnings, isRefusedAtIssuer } from './issuer.ts';
import { formatOldUses } from './old-uses.ts';
import { formatReverted, formatUnconfirmed, formatUnrevoked } from './old-versions.ts';
import { formatFields, formatNames, type View, wrap } from './page.ts';
import { formatOutlook } from './policy.ts';
import { formatRefusedCallers } from './refused-callers.ts';
import { formatUnassigned } from './scan.ts';
import { formatSettlingRules } from './settling-rules.ts';
import { staleFields } from './stale-variables.ts';
import { type Cell, formatTable } from './table.ts';
import { unreadFields } from './unread-files.ts';
import { type Detail, formatVerdict } from './verdict.ts';

/** The phases of a rotation in order, without those of a rollback. */
export const phaseOrder: readonly Phase[] = phasesFrom('planned');

/** Returns whether the phase is final. An unknown phase, from a newer hub, counts as still running. */
export function isEnded(phase: Phase): boolean {
  return Object.hasOwn(phases, phase) && phases[phase].next === null;
}

type Field = readonly [string, Cell];

/**
 * Returns the short status: a headline, the most important fields, and what the operator must do. `copies` are
 * preformatted lines about the copies that a scan found.
 */
export function formatSummary(
  status: RotationStatus,
  view: View,
  copies: readonly string[] = [],
  detail: Detail = {},
): string[] {
  const { rotation, verifyUntil } = status;
  const fields = [
    ...(verifyUntil !== null || isEnded(rotation.phase) || status.oldRevoked ? [windowField(status, view)] : []),
    ...formatExceptions(status, view),
  ];
  return formatPage(status, fields, view, { ...detail, copies });
}

/**
 * Returns the full status, which adds the progress and the evidence to the summary. `isVerbose` also explains each item
 * that only requires waiting.
 */
export function formatRotation(
  status: RotationStatus,
  view: View,
  { isVerbose = false, copies = [] }: Detail = {},
): string[] {
  const { rotation, asleep = [], assumedSenders = [] } = status;
  const assumed = `${formatNames(assumedSenders.map((id) => nameOf(withPathOf(id, status.managedFiles))))} (assumed to send the secret, but not to verify it)`;
  const fields: Field[] = [
    ['phase', formatPhase(rotation)],
    ['started', `${formatInstant(rotation.startedAt, view.nowMs)}, reason: ${rotation.reason}`],
    ...(isAdvancing(rotation.phase) ? [['progress', formatProgress(status)] as const] : []),
    ...(isVerbose && chooseProfile(status).isSent && assumedSenders.length > 0
      ? [['not probed', assumed] as const]
      : []),
    ...formatIssuer(status.issuer, view),
    windowField(status, view),
    // The hub drops usage counts when a rotation ends, so showing zero would be misleading.
    ...(isEnded(rotation.phase) || !chooseProfile(status).isSent ? [] : formatOldUses(status, view)),
    ...(asleep.length === 0
      ? []
      : [['asleep', `${formatNames(asleep)} (each will update when it is back online)`] as const]),
    ...formatExceptions(status, view),
    ...(status.policy?.owner === undefined ? [] : [['owner', status.policy.owner] as const]),
    ['id', rotation.id],
  ];
  return formatPage(status, fields, view, { isVerbose, copies });
}

function formatPage(answer: RotationStatus, fields: readonly Field[], view: View, detail: Detail): string[] {
  const status = { ...answer, unverified: unverifiedOf(answer) };
  const { rotation } = status;
  return [
    ...wrap(headlineOf(status), view.width).map(view.style.bold),
    ...formatFields(
      [
        ...verificationFields(status, view),
        ...cutoverFields(status, view),
        ...unreadFields(status, view),
        ...staleFields(status, view),
        ...fields,
        ...formatIssuerProgress(status),
        ...reportField(rotation),
        ...undoField(status),
      ],
      view,
    ),
    ...formatHostsAhead(rotation.secret, status, view),
    ...(isAdvancing(rotation.phase) ? formatLikelyKey(rotation.secret, status, view) : []),
    ...formatVerdict(status, view, detail),
    ...(detail.isBrief ? [] : formatSettlingRules(status, view)),
    ...formatEarlierDeadline(rotation, view),
    ...formatUnassigned(rotation.secret, status.unassignedHosts, view),
    ...(isEnded(rotation.phase) ? [] : formatOutlook(status, view)),
    ...formatUnrevoked(rotation.secret, status.oldValues, view),
    ...formatUnconfirmed(status.unconfirmed, view),
    ...formatInnerTokens(
      rotation.secret,
      status.innerTokens?.filter(({ isRetired }) => isRetired || rotation.phase === 'observe'),
      view,
    ),
    ...formatReverted(status.reverted, view),
    ...formatRefusedCallers(rotation.secret, status.refusedCallers, view),
    ...formatFields(formatIssuerWarnings(status, view), view, 0),
  ];
}

/** A deadline that is closer than this will pass before the operator can type a command. */
const TIME_TO_TYPE_MS = 5_000;

/**
 * Returns the advice on disabling a leaked version immediately. Returns no lines unless a rotation after a leak is in
 * the observe phase, or if its deadline is about to pass anyway.
 */
export function formatEarlierDeadline(rotation: RotationRow, view: View): readonly string[] {
  const deadline = rotation.terms?.deadline ?? null;
  const isDue = deadline !== null && Date.parse(deadline) - view.nowMs < TIME_TO_TYPE_MS;
  const advice = isDue ? undefined : describeEarlierDeadline(rotation);
  return advice === undefined ? [] : wrap(advice, view.width);
}

/** Returns whether the rotation's result is verified, and the reasons if not. Hubs before 0.7.0 do not report this. */
function verificationFields({ verification }: RotationStatus, { style }: View): Field[] {
  if (verification === undefined) return [];
  if (verification.verified) return [['result', 'verified']];
  return [
    ['result', { text: 'not verified', paint: style.warn }],
    ...verification.reasons.map(
      ({ text, nextStep }): Field => ['', printable(nextStep ? `${text} ${nextStep}` : text)],
    ),
  ];
}

function cutoverFields({ cutover }: RotationStatus, { style }: View): Field[] {
  if (cutover?.failure !== undefined) return [['rolled back', { text: printable(cutover.failure), paint: style.warn }]];
  if (cutover?.interruptionMs === undefined) return [];
  return [['interruption', `about ${formatInterruption(cutover.interruptionMs)}, until the slowest program was ready`]];
}

function reportField(rotation: RotationRow): Field[] {
  if (!isEnded(rotation.phase) || isRehearsal(rotation)) return [];
  return [['report', `\`rollcall rotation report ${rotation.id} > report.html\``]];
}

/** Returns the command that undoes a finished rotation, if the hub reports that it would allow the rollback. */
function undoField({ rotation, actions }: RotationStatus): Field[] {
  if (rotation.phase !== 'done' || actions?.rollBack !== true) return [];
  return [['to undo', citeCommand('rotation rollback', printable(rotation.secret), '--reason', 'TEXT')]];
}

const ROLLBACK_PHASES: readonly Phase[] = ['reverting', 'withdrawing', 'rolled_back'];

/**
 * Returns whether the rotation is running toward the new version. Progress counts are shown only then, because they
 * would mislead during a rollback.
 */
function isAdvancing(phase: Phase): boolean {
  return !isEnded(phase) && !ROLLBACK_PHASES.includes(phase);
}

function headlineOf(status: RotationStatus): string {
  const { rotation, progress } = status;
  if (isEnded(rotation.phase)) return `${titleOf(rotation)}: ${resultOf(status)}`;
  const state = rotation.pausedBecause === null ? describeVerdict(status) : 'is paused';
  const hasProgress = rotation.phase === 'switch' || rotation.phase === 'observe';
  const switched = hasProgress ? `; ${progress.proven} of ${countOf(progress.total, 'host')} switched` : '';
  return `${titleOf(rotation)}: ${rotation.phase} ${state}${switched}.`;
}

/** Returns the field that says whether, and until when, the old version or auth method is accepted. */
function windowField(status: RotationStatus, view: View): Field {
  return [isDisabling(status.rotation) ? 'auth method' : 'old version', formatWindow(status, view)];
}

/** Extra advice for a pause caused by a check command, because the agent does not repeat a check by itself. */
const CHECK_AGAIN =
  '. After you have fixed the server, run `rollcall service check` on that host. If you need to know the new value to fix the server, roll back this rotation, and start a new one with --value-file.';

/** Returns the fields for hosts that are locked out or excluded, and for why the rotation is paused. */
function formatExceptions(status: RotationStatus, view: View): Field[] {
  const { excluded, pausedBecause, secret } = status.rotation;
  const fields = formatCutOff(status, view);
  if (excluded.length > 0) fields.push(['excluded', { text: excluded.join(', '), paint: view.style.warn }]);
  if (pausedBecause === null) return fields;
  return [
    ...fields,
    ['paused', { text: formatPause(pausedBecause), paint: view.style.bad }],
    [
      '',
      'refusedBy' in pausedBecause
        ? `resumes automatically once that server accepts the new version again${pausedBecause.refusedBy.endsWith('-check') ? CHECK_AGAIN : ''}`
        : `to continue: \`rollcall rotation resume ${printable(secret)}\``,
    ],
  ];
}

/**
 * Returns a warning that the programs on an excluded host may use an outdated token when the host comes back online.
 * Returns no lines if no host is excluded, or for the master key and auth methods, which only agents use.
 */
export function formatReturnWarning({ rotation }: Pick<RotationStatus, 'rotation'>, { style, width }: View): string[] {
  if (rotation.excluded.length === 0 || rotation.secret === 'master' || isDisabling(rotation)) return [];
  const warning =
    'When an excluded host comes back online, its token files are out of date until its agent reaches the hub, so requests can fail. Start its programs only after `rollcall agent wait` succeeds. See docs/guides/special-cases.md.';
  return ['', ...wrap(warning, width).map(style.warn)];
}

/**
 * Returns the phase, with the number of hosts that missed the deadline or may still accept an old version. A bare
 * "done" would hide both.
 */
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
      : [['', 'agents recover when they reconnect; `rollcall status` lists any that need approval'] as const]),
  ];
}

/** Returns the rotation's title, such as `api-token 1 → 2`. The disabling of an auth method has no versions to show. */
export function titleOf(rotation: RotationRow): string {
  const { secret, from, to } = rotation;
  if (isDisabling(rotation)) return `disabling ${printable(secret)}`;
  return `${isRehearsal(rotation) ? 'rehearsal of ' : ''}${printable(secret)} ${from} → ${to}`;
}

/** Returns whether this "rotation" disables an auth method, rather than replacing a secret. */
export function isDisabling({ secret }: RotationRow): boolean {
  return disablings.includes(secret);
}

function formatProgress(status: RotationStatus): string {
  const { rotation, progress, unverified = [] } = status;
  const { switched, proven, total, accepting } = progress;
  if (isDisabling(rotation)) {
    const stronger = disabledBy(rotation) === 'host-token' ? 'a certificate' : 'a host token';
    return `${proven} of ${total} seen with ${stronger}; ${accepting} allowed to use one`;
  }
  const who = countOf(accepting, rotation.secret === AUTHORITY ? 'host' : 'verifier');
  const accepts = accepting === 1 ? 'accepts' : 'accept';
  const probed = unverified.some(({ code }) => code === 'no_service')
    ? 'no service is probed'
    : `${who} ${accepts} both`;
  return `${proven} of ${countOf(total, 'host')} switched (${switched} told to switch)${chooseProfile(status).isSent ? `; ${probed}` : ''}`;
}

function formatPause(because: NonNullable<RotationRow['pausedBecause']>): string {
  return 'reason' in because ? because.reason : `${because.host} rejected its delivery (${because.problem})`;
}

/** Returns a table with one row per rotation, or a hint if there are none. */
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

/** Returns the status as one line, for a log or a pipe. */
export function formatBrief(status: RotationStatus): string {
  const { rotation, progress, cutOff } = status;
  const { phase } = rotation;
  // The counts omit their nouns, so that the line fits in 80 columns after a timestamp.
  const summary =
    phase === 'accept' ? `${progress.accepting} accept both` : `${progress.proven} of ${progress.total} switched`;
  const { verdict, unverified } = judgePhase(status);
  const canEnd = verdict === 'proven' || (verdict === 'unverified' && unverified.length === 0);
  // Signing and encryption keys are not probed, so their accept phase has nothing to count.
  const counts = isAdvancing(phase) && !(phase === 'accept' && !chooseProfile(status).isSent) ? `, ${summary}` : '';
  const running = isEnded(phase) ? '' : `${counts}, ${canEnd ? 'can end' : verdict}`;
  const paused = rotation.pausedBecause === null ? '' : ', paused';
  const names = cutOff.length === 0 ? '' : `: ${cutOff.join(', ')}`;
  return printable(`${titleOf(rotation)} ${resultOf(status)}${names}${running}${paused}`);
}

function phasesFrom(phase: Phase): Phase[] {
  const { next } = phases[phase];
  return next === null ? [phase] : [phase, ...phasesFrom(next)];
}

const rehearsalOrder: readonly Phase[] = ['accept', 'switch', 'observe', ...phasesFrom('reverting')];

/** Returns the sequence of phases with the current one in brackets. A phase outside that sequence is shown alone. */
function formatPhase(rotation: RotationRow): string {
  const { phase } = rotation;
  const order = isRehearsal(rotation) ? rehearsalOrder : phaseOrder;
  return order.includes(phase) ? order.map((each) => (each === phase ? `[${each}]` : each)).join(' → ') : `[${phase}]`;
}

/** Describes until when the old version is accepted, for a rotation without a deadline. */
function describeEnd({ rotation, use }: RotationStatus): string {
  if (rotation.secret === AUTHORITY) return 'is trusted until the disable phase';
  return `is accepted until ${chooseProfile({ use }).words.acceptedUntil}`;
}

const OLD_VALUE_WORDS: Readonly<Record<OldValue['state'], string>> = {
  unrevoked: 'may work until you revoke it',
  rejected: 'is rejected by each tested server',
  revoked: 'is revoked',
};

/** Describes whether, and until when, the old version still works. The first case that applies wins. */
function formatWindow(status: RotationStatus, view: View): string {
  const { rotation, verifyUntil, ahead, oldRevoked, issuer } = status;
  if (oldRevoked === true && isOldAccepted(rotation)) return `${rotation.from} is no longer accepted by the hub`;
  if (ahead !== undefined && isOldAccepted(rotation))
    return `${rotation.from} may be rejected by hosts that have a newer version than the hub`;
  if (isDisabling(rotation)) return formatAcceptance(rotation, verifyUntil, view);
  if (isRehearsal(rotation)) return `${rotation.from} stays accepted`;
  if (rotation.phase === 'planned' && issuer?.requestedAt !== undefined && verifyUntil !== null)
    return `${rotation.from} is accepted until ${formatInstant(verifyUntil, view.nowMs)}, or longer if the new version is late`;
  if (isRefusedAtIssuer(status)) return `${rotation.from} was refused in the issuer’s test`;
  if (status.blockers.some(({ code }) => code === 'return_pending'))
    return `${rotation.from} is being enabled again, and callers still send ${rotation.to}`;
  if (ROLLBACK_PHASES.includes(rotation.phase)) return `${rotation.from} stays accepted`;
  const old =
    rotation.phase === 'done' ? status.oldValues?.find(({ version }) => version === rotation.from) : undefined;
  if (old !== undefined) return `${rotation.from} ${OLD_VALUE_WORDS[old.state]}`;
  if (issuer === undefined && status.expires !== undefined)
    return `${rotation.from} works until you revoke it at its vendor`;
  if (issuer !== undefined && !isOldAccepted(rotation))
    return `${rotation.from} works until the issuer has disabled it`;
  // A token's old version can be disabled before its deadline.
  if (rotation.terms !== undefined && !isOldAccepted(rotation))
    return `${rotation.from} is no longer accepted${rotation.secret === AUTHORITY ? '' : ' by the hub'}`;
  if (verifyUntil === null && rotation.terms !== undefined) return `${rotation.from} ${describeEnd(status)}`;
  if (verifyUntil === null) return `${rotation.from} is no longer accepted`;
  const isOver = Date.parse(verifyUntil) <= view.nowMs;
  return `${rotation.from} ${isOver ? 'expired at' : 'is accepted until'} ${formatInstant(verifyUntil, view.nowMs)}`;
}

/** Describes until when an auth method that is being disabled is still accepted. */
function formatAcceptance(rotation: RotationRow, until: string | null, view: View): string {
  if (!isOldAccepted(rotation)) return 'denied for the fleet';
  if (until === null) return 'accepted until callers stop using it';
  return `accepted until ${formatClock(until)} (${formatAge(until, view.nowMs)})`;
}

/** Returns whether the old version is accepted in the current phase. For an unknown phase, assumes that it is. */
function isOldAccepted({ phase }: RotationRow): boolean {
  return !Object.hasOwn(phases, phase) || phases[phase].verifierAccepts.includes('old');
}

const BAR_CELLS = 32;
const forward: readonly Phase[] = ['accept', 'switch', 'observe', 'disable'];
const back: readonly Phase[] = ['reverting', 'withdrawing'];

/**
 * Returns a line with a progress bar, or no lines before the accept phase or after the rotation has finished. Each
 * phase fills an equal share. Only the switch phase shows partial progress, by the hosts seen with the new version.
 */
export function formatProgressBar({ rotation, progress }: RotationStatus): string[] {
  const { phase } = rotation;
  const order = isRehearsal(rotation) ? [...forward.slice(0, -1), ...back] : back.includes(phase) ? back : forward;
  const completedPhases = order.indexOf(phase);
  if (completedPhases < 0) return [];
  const part = phase === 'switch' && progress.total > 0 ? progress.proven / progress.total : 0;
  const filled = '#'.repeat(Math.floor((BAR_CELLS * (completedPhases + part)) / order.length));
  return [`[${filled.padEnd(BAR_CELLS, '-')}] ${phase}, phase ${completedPhases + 1} of ${order.length}`];
}
