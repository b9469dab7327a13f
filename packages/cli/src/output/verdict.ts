/** What an operator must do about a phase: one entry for each cause, and one line for all that needs only time. */
import { formatFix } from '@rollcall/core/internal/fixes';
import { groupBlockers } from '@rollcall/core/internal/group-blockers';
import { lastingScope } from '@rollcall/core/internal/risks';
import { describeWaiting, formatInstant, judgePhase, printable } from '@rollcall/core/wording';
import type {
  BlockerRow,
  HubStatusAnswer,
  RotationStatus,
  StartRotationAnswer,
  UnverifiedRow,
} from '@rollcall/protocol';
import { lenienceOf, outlookOf } from '../legacy/old-hubs.ts';
import { formatCopies } from './copies.ts';
import { firstOf, formatNames, indented, type View, wrap } from './page.ts';
import { formatProblems } from './problems.ts';
import type { Cell } from './table.ts';

export interface Detail {
  readonly isVerbose?: boolean;
  /** Only names what is unverified. */
  readonly isBrief?: boolean;
  /** Lines that replace the blockers about copies. */
  readonly copies?: readonly string[];
}

export function formatVerdict(
  status: RotationStatus,
  view: View,
  { isVerbose = false, isBrief = false, copies = [] }: Detail = {},
): string[] {
  const { secret } = status.rotation;
  const { blocked, waiting, unverified, accepted: passed } = judgePhase(status);
  const accepted = passed.filter(({ isWarning }) => isWarning !== true);
  const named = new Set(blocked.map(callerOf));
  const others = unverified.filter((item) => item.code !== 'caller_not_switched' || !named.has(callerOf(item)));
  const decisions = [...Map.groupBy(accepted, (item) => `${item.code} ${item.accepted?.at}`).values()].flatMap(
    (same) =>
      same[0]?.accepted === undefined
        ? []
        : { ...same[0].accepted, code: same[0].code, who: same.map(({ who }) => who) },
  );
  return [
    ...formatToFix(blocked, copies, secret, view),
    ...(isBrief ? formatUnverifiedCodes : formatUnverified)(others, secret, view),
    ...formatWarnings(passed, secret, view),
    ...formatAcceptances(decisions, view),
    // An accepted address and user agent can hide a new job, so its old uses stay visible.
    ...formatProblems(groupBlockers(accepted.filter(({ address }) => address !== undefined)), secret, view),
    ...(isVerbose || waiting.length === 0
      ? formatCauses(`Waiting since ${formatInstant(waiting[0]?.since ?? null, view.nowMs)}:`, waiting, secret, view)
      : wrap(describeWaiting(waiting, view.nowMs), view.width)),
  ];
}

export function formatToFix(
  blocked: readonly BlockerRow[],
  copies: readonly string[],
  secret: string,
  view: View,
): string[] {
  const groups = groupBlockers(blocked);
  const isCopy = ({ code }: { readonly code: string }): boolean => code === 'copy_found';
  const found = groups.filter(isCopy);
  const isList = copies.length > 0 ? found.length > 0 : blocked.some(({ others }) => others !== undefined);
  if (!isList) return formatCauses('To fix:', blocked, secret, view);
  // All copies are listed together, at the rank of the most unusual one.
  const rank = groups.findIndex(isCopy);
  const later = groups.slice(rank).filter((group) => !isCopy(group));
  return [
    view.style.warn('To fix:'),
    ...formatProblems(groups.slice(0, rank), secret, view),
    ...(copies.length > 0 ? copies : formatCopies(found, secret, view)),
    ...formatProblems(later, secret, view),
    ...formatLastingHints(blocked, secret, view),
  ];
}

export function formatCauses(heading: string, rows: readonly BlockerRow[], secret: string, view: View): string[] {
  return rows.length === 0
    ? []
    : [
        view.style.warn(heading),
        ...formatProblems(groupBlockers(rows), secret, view),
        ...formatLastingHints(rows, secret, view),
      ];
}

/** One command for each code that can be accepted in advance. It is not wrapped, so that it can be copied. */
function formatLastingHints(rows: readonly BlockerRow[], secret: string, view: View): string[] {
  const commands = [...Map.groupBy(rows, ({ code }) => code)].flatMap(([code, same]) => {
    const scopes = [...new Set(same.flatMap((row) => lastingScope(row) ?? []))].slice(0, SCOPES_IN_HINT).join(' ');
    return scopes === ''
      ? []
      : `    rollcall rotation accept ${printable(secret)} ${code} --for ${scopes} --reason TEXT`;
  });
  return commands.length === 0
    ? []
    : [...indented('To accept the risk for all rotations, also on later hosts:', view, 2), ...commands];
}

const SCOPES_IN_HINT = 5;

/** Their own advice ends these items, while an acceptance would keep them listed. */
const retirable: ReadonlySet<string> = new Set(['service_vanished', 'store_orphaned', 'dependents_forgotten']);

export function formatUnverified(items: readonly UnverifiedRow[], secret: string, view: View): string[] {
  if (items.length === 0) return [];
  // A caller that was seen with the old version needs a check in each rotation, so accepting it is not suggested.
  const acceptable = items.filter(
    ({ code, address, until }) => (address ?? until) === undefined && !retirable.has(code),
  );
  const present = [
    ...new Set(acceptable.filter((item) => lastingScope(item) === undefined).map(({ code }) => code)),
  ].map(
    (code) => `    ${printable(formatFix({ command: 'rotation accept', args: [secret, code, '--reason', 'TEXT'] }))}`,
  );
  const lasting = formatLastingHints(acceptable, secret, view);
  const pools = new Set(
    items.flatMap(({ code, who }) => (code === 'service_vanished' && /^pool:([^/]+)/.exec(who)?.[1]) || []),
  );
  const causes = groupBlockers(items).map((cause) => ({ ...cause, label: cause.code }));
  return [
    view.style.warn('Unverified:'),
    ...formatProblems(causes, secret, view),
    ...(present.length === 0 ? lasting : ['  To accept the risk for all rotations:', ...lasting.slice(1), ...present]),
    ...[...pools].flatMap((pool) =>
      indented(`To let rotations pass vanished hosts: \`rollcall pool set ${pool} --vanished-hosts warn\``, view, 2),
    ),
  ];
}

/** `plan` and `status` explain the codes. A caller that was seen with the old version is named, because the next step would cut it off. */
export function formatUnverifiedCodes(items: readonly UnverifiedRow[], secret: string, view: View): string[] {
  const codes = listCodes(items.filter(({ address }) => address === undefined));
  const explain = formatFix({ command: 'rotation status', args: [secret] });
  return [
    ...formatUnverified(
      items.filter(({ address }) => address !== undefined),
      secret,
      view,
    ),
    ...(codes === '' ? [] : wrap(`Unverified: ${codes}. See \`${explain}\`.`, view.width).map(view.style.warn)),
  ];
}

function listCodes(items: readonly UnverifiedRow[]): string {
  return [...new Set(items.map(({ code }) => code))].join(', ');
}

/** Shows those of the items that the hub lets pass without an operator's decision. */
export function formatWarnings(items: readonly UnverifiedRow[] | undefined, secret: string, view: View): string[] {
  const warnings = items?.filter(({ isWarning }) => isWarning) ?? [];
  if (warnings.length === 0) return [];
  const byReason = [...Map.groupBy(warnings, ({ accepted }) => accepted?.reason ?? '')];
  return [
    view.style.warn('Unverified, but only a warning:'),
    ...byReason.flatMap(([reason, same]) => [
      ...formatProblems(groupBlockers(same), secret, view),
      ...indented(reason, view, 2),
    ]),
  ];
}

/** For the status of a hub. */
export function formatWarnOnly(status: HubStatusAnswer, { style }: View): Cell[] {
  return lenienceOf(status).map((text) => ({ text, paint: style.warn }));
}

interface Decision {
  readonly code: string;
  readonly who: readonly string[];
  readonly inAdvance?: boolean;
  readonly by: string;
  readonly reason: string;
}

export function formatAcceptances(decisions: readonly Decision[], view: View): string[] {
  if (decisions.length === 0) return [];
  const format = ({ code, who, inAdvance, by, reason }: Decision) =>
    indented(
      `${formatNames([...new Set(who)])} (${code}${inAdvance ? ', in advance' : ''}), by ${by}: ${reason}`,
      view,
      2,
    );
  return ['Unverified, but accepted:', ...firstOf(decisions, format)];
}

const SELF_REPORTED =
  'The hub waits for you, or for a deadline: agents ran some of the probes, and it cannot check their reports.';

/** For a rotation that has just started. */
export function formatStop({ willStop, rotation }: StartRotationAnswer, { width }: View): string[] {
  if (willStop === undefined) return [];
  const codes = listCodes(willStop.unverified);
  // The status has only the items of the present phase.
  const explain = formatFix({
    command: willStop.phase === rotation.phase ? 'rotation status' : 'rotation plan',
    args: [rotation.secret],
  });
  const notices = [
    codes !== '' &&
      `Despite --auto, ${rotation.secret} will stop in the ${willStop.phase} phase for what is unverified: ${codes}. See \`${explain}\`.`,
    willStop.isSelfReported && `You must end the observe phase with \`rollcall rotation advance\`. ${SELF_REPORTED}`,
  ];
  return notices.flatMap((notice) => (notice ? wrap(printable(notice), width) : []));
}

const AWAITING = 'These callers need only time. `rollcall rotation advance` would skip that wait, without proof.';

/** For a running rotation. The command gets a separate, unwrapped line so that it can be copied. */
export function formatNextStep(status: RotationStatus, { style, width, nowMs }: View): string[] {
  const { rotation, advancesAutomatically } = status;
  const outlook = outlookOf(status);
  if (outlook === 'automatic') return [style.good('The hub continues by itself.')];
  if (outlook === 'awaiting') return wrap(AWAITING, width);
  const isOpen = outlook === 'unverified' || outlook === 'publishing';
  if (!isOpen && outlook !== 'ready') return [];
  const keyKnownAt = status.unverified?.find(({ code }) => code === 'jwt_key_recent')?.until;
  const next = rotation.terms?.auto === 'off' ? 'Wait' : 'The hub waits';
  const isHeldBack = !isOpen && advancesAutomatically === false && rotation.terms?.auto === 'all';
  return [
    ...(isHeldBack ? wrap(SELF_REPORTED, width) : []),
    ...(keyKnownAt === undefined
      ? []
      : wrap(`${next} for verifiers to fetch the new JWT key, until ${formatInstant(keyKnownAt, nowMs)}.`, width)),
    isOpen ? style.warn('To continue without proof:') : style.good('Continue:'),
    `  rollcall rotation advance ${printable(rotation.secret)} --from ${printable(rotation.phase)}`,
  ];
}

function callerOf({ address, userAgent }: BlockerRow): string {
  return `${address} ${userAgent}`;
}
