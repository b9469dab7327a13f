/**
 * Formats the hub's verdict on the current phase of a rotation: what an operator must do, which risks have been
 * accepted, and the next step. A "blocker" must be resolved before the phase can finish. An "unverified" item is
 * something that Rollcall cannot observe. It stops the rotation unless an operator accepts it or the hub treats it as a
 * warning.
 */
import { withPathOf } from '@rollcall/core/internal/dependents';
import { formatFix } from '@rollcall/core/internal/fixes';
import { groupBlockers } from '@rollcall/core/internal/group-blockers';
import { formatInstant, judgePhase, printable } from '@rollcall/core/wording';
import type {
  BlockerRow,
  HubStatusAnswer,
  RotationStatus,
  StartRotationAnswer,
  UnverifiedRow,
} from '@rollcall/protocol';
import { lenienceOf, outlookOf } from '../legacy/old-hubs.ts';
import { firstOf, formatNames, indented, type View, wrap } from './page.ts';
import { formatProblems } from './problems.ts';
import { formatRemedies } from './remedies.ts';
import type { Cell } from './table.ts';

export interface Detail {
  /** Whether to explain each blocker that only requires waiting. */
  readonly isVerbose?: boolean;
  /** Whether to list unverified items only by their codes. */
  readonly isBrief?: boolean;
  /** Preformatted lines to show instead of the blockers about copies of the secret that a scan found. */
  readonly copies?: readonly string[];
}

/** Returns the blockers and unverified items with their remedies, followed by the warnings and the accepted risks. */
export function formatVerdict(
  status: RotationStatus,
  page: View,
  { isVerbose = false, isBrief = false, copies = [] }: Detail = {},
): string[] {
  const view = { ...page, managedFiles: status.managedFiles };
  const { secret } = status.rotation;
  const { blocked, unverified, accepted: passed } = judgePhase(status);
  const accepted = passed.filter(({ isWarning }) => isWarning !== true);
  // A caller that already appears in a blocker is not listed again as unverified.
  const blockedCallers = new Set(blocked.map(callerOf));
  const others = unverified.filter(
    (item) => item.code !== 'caller_not_switched' || !blockedCallers.has(callerOf(item)),
  );
  const decisions = [...Map.groupBy(accepted, (item) => `${item.code} ${item.accepted?.at}`).values()].flatMap(
    (same) =>
      same[0]?.accepted === undefined
        ? []
        : { ...same[0].accepted, code: same[0].code, who: same.map(({ who }) => who) },
  );
  return [
    ...formatRemedies(
      { blockers: status.blockers, unverified: isBrief ? [] : others, copies, isVerbose },
      secret,
      view,
    ),
    ...(isBrief ? formatUnverifiedCodes(others, secret, view) : []),
    ...formatWarnings(passed, secret, view),
    ...formatAcceptances(decisions, view),
    // A new job can share an accepted address and user agent, so their uses of the old version stay visible.
    ...formatProblems(groupBlockers(accepted.filter(({ address }) => address !== undefined)), secret, view),
  ];
}

/**
 * Lists unverified items only by their codes, with a reference to `rotation status`. A caller that was seen with the
 * old version is shown in full, because the next step would cut it off.
 */
export function formatUnverifiedCodes(items: readonly UnverifiedRow[], secret: string, view: View): string[] {
  const codes = listCodes(items.filter(({ address }) => address === undefined));
  const explain = formatFix({ command: 'rotation status', args: [secret] });
  return [
    ...formatRemedies({ unverified: items.filter(({ address }) => address !== undefined) }, secret, view),
    ...(codes === '' ? [] : wrap(`Unverified: ${codes}. See \`${explain}\`.`, view.width).map(view.style.warn)),
  ];
}

function listCodes(items: readonly UnverifiedRow[]): string {
  return [...new Set(items.map(({ code }) => code))].join(', ');
}

/** Formats those items that the hub treats as warnings, and so lets pass without an operator's decision. */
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

/** Returns the warnings, for the hub's status, about checks that the hub is set to only warn about. */
export function formatWarnOnly(status: HubStatusAnswer, { style }: View): Cell[] {
  return lenienceOf(status).map((text) => ({ text, paint: style.warn }));
}

/** An operator's acceptance of an unverified item. */
interface Decision {
  readonly code: string;
  readonly who: readonly string[];
  readonly inAdvance?: boolean;
  readonly by: string;
  readonly reason: string;
}

/** Lists the accepted risks, with who accepted each and why. Returns no lines if there are none. */
export function formatAcceptances(decisions: readonly Decision[], view: View): string[] {
  if (decisions.length === 0) return [];
  const format = ({ code, who, inAdvance, by, reason }: Decision) =>
    indented(
      `${formatNames([...new Set(who)].map((name) => withPathOf(name, view.managedFiles)))} (${code}${inAdvance ? ', in advance' : ''}), by ${by}: ${reason}`,
      view,
      2,
    );
  return ['Unverified, but accepted:', ...firstOf(decisions, format)];
}

const SELF_REPORTED =
  'The hub waits for you or for a deadline, because agents ran some of the probes and the hub cannot verify their reports.';

/**
 * For a rotation that has just started, warns where it will stop for an operator despite `--auto`. Returns no lines if
 * the hub predicts no stop.
 */
export function formatStop({ willStop, rotation }: StartRotationAnswer, { width }: View): string[] {
  if (willStop === undefined) return [];
  const codes = listCodes(willStop.unverified);
  // `rotation status` shows only the items of the current phase, and `rotation plan` also shows later ones.
  const explain = formatFix({
    command: willStop.phase === rotation.phase ? 'rotation status' : 'rotation plan',
    args: [rotation.secret],
  });
  const notices = [
    codes !== '' &&
      `Despite --auto, ${rotation.secret} will stop in the ${willStop.phase} phase because of these unverified items: ${codes}. See \`${explain}\`.`,
    willStop.isSelfReported && `You must end the observe phase with \`rollcall rotation advance\`. ${SELF_REPORTED}`,
  ];
  return notices.flatMap((notice) => (notice ? wrap(printable(notice), width) : []));
}

const AWAITING =
  'You only need to wait for these callers. `rollcall rotation advance` would skip the wait, without proof that this is safe.';

/**
 * Returns how a running rotation continues: by itself, after waiting, or through `rotation advance`. Returns no lines
 * if it cannot continue now. The command is on its own unwrapped line, so that it can be copied.
 */
export function formatNextStep(status: RotationStatus, { style, width, nowMs }: View): string[] {
  const { rotation, advancesAutomatically } = status;
  const outlook = outlookOf(status);
  if (outlook === 'automatic') return [style.good('The hub continues by itself.')];
  if (outlook === 'awaiting') return wrap(AWAITING, width);
  const isUnproven = outlook === 'unverified' || outlook === 'publishing';
  if (!isUnproven && outlook !== 'ready') return [];
  const keyKnownAt = status.unverified?.find(({ code }) => code === 'jwt_key_recent')?.until;
  const next = rotation.terms?.auto === 'off' ? 'Wait' : 'The hub waits';
  const isHeldBack = !isUnproven && advancesAutomatically === false && rotation.terms?.auto === 'all';
  return [
    ...(isHeldBack ? wrap(SELF_REPORTED, width) : []),
    ...(keyKnownAt === undefined
      ? []
      : wrap(`${next} for verifiers to fetch the new JWT key, until ${formatInstant(keyKnownAt, nowMs)}.`, width)),
    isUnproven ? style.warn('To continue without proof:') : style.good('Continue:'),
    `  rollcall rotation advance ${printable(rotation.secret)} --from ${printable(rotation.phase)}`,
  ];
}

function callerOf({ address, userAgent }: BlockerRow): string {
  return `${address} ${userAgent}`;
}
