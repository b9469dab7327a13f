/**
 * Lists what keeps a rotation from advancing under three headings: "To fix", "To decide" and "Waiting for". A "blocker"
 * is a problem that must be resolved before a phase can finish. An "unverified" item is something that the phase
 * depends on but Rollcall cannot observe, and that an operator can accept as a risk.
 */
import { withPathOf } from '@rollcall/core/internal/dependents';
import { type Fix, formatCommand } from '@rollcall/core/internal/fixes';
import { groupBlockers } from '@rollcall/core/internal/group-blockers';
import { adviceOf, listWaits, type Remedy } from '@rollcall/core/internal/remedies';
import { lastingScope } from '@rollcall/core/internal/risks';
import { printable } from '@rollcall/core/wording';
import type { BlockerRow, UnverifiedRow } from '@rollcall/protocol';
import { formatCopies } from './copies.ts';
import { indented, type View } from './page.ts';
import { formatProblems, type Problem } from './problems.ts';

export interface Findings {
  readonly blockers?: readonly BlockerRow[];
  readonly unverified?: readonly UnverifiedRow[];
  /** Preformatted lines to show instead of the blockers about copies of the secret that a scan found. */
  readonly copies?: readonly string[];
  /** The command that starts the rotation, if none is running. */
  readonly start?: Fix | undefined;
  /** Whether to explain each blocker that only requires waiting, instead of summarizing them. */
  readonly isVerbose?: boolean;
}

/** Returns the lines for all findings. A heading without findings is left out. */
export function formatRemedies(findings: Findings, secret: string, view: View): string[] {
  const blockers = Map.groupBy(findings.blockers ?? [], kindOf);
  const unverified = Map.groupBy(findings.unverified ?? [], kindOf);
  const select = (kind: Remedy['kind']): Required<Pick<Findings, 'blockers' | 'unverified'>> & Findings => ({
    ...findings,
    blockers: blockers.get(kind) ?? [],
    unverified: unverified.get(kind) ?? [],
  });
  const section = (heading: string, lines: readonly string[]): string[] =>
    lines.length === 0 ? [] : [view.style.warn(heading), ...lines];
  const waiting = select('wait');
  return [
    ...section('To fix:', formatFindings(select('run'), secret, view)),
    ...section('To decide:', [
      ...formatFindings(select('decide'), secret, view),
      ...formatAcceptCommands(findings, secret, view),
    ]),
    ...section(
      'Waiting for:',
      findings.isVerbose
        ? formatFindings(waiting, secret, view)
        : [
            ...listWaits(
              waiting.blockers.map((row) => ({ ...row, who: withPathOf(row.who, view.managedFiles) })),
              view.nowMs,
            ).flatMap((wait) => indented(wait, view, 2)),
            ...formatFindings({ unverified: waiting.unverified }, secret, view),
          ],
    ),
  ];
}

function kindOf(row: BlockerRow): Remedy['kind'] {
  return adviceOf({ ...row, names: [row.who] })[1].kind;
}

/**
 * Lists blockers before unverified items. If there is a list of copies, it replaces all `copy_found` groups, at the
 * position of the first.
 */
function formatFindings(
  { blockers = [], unverified = [], copies = [], start }: Findings,
  secret: string,
  view: View,
): string[] {
  const groups: Problem[] = [
    ...groupBlockers(blockers).map((group) => ({ ...group, ...(start && { start }) })),
    ...groupBlockers(unverified).map((group) => ({ ...group, label: `unverified: ${group.code}` })),
  ];
  const isCopy = ({ code }: Problem): boolean => code === 'copy_found';
  const firstCopyIndex = groups.findIndex(isCopy);
  // A `copy_found` blocker reports one copy, and `others` lists further copies that its host has found.
  const hasListOfCopies = copies.length > 0 || blockers.some(({ others }) => others !== undefined);
  if (firstCopyIndex < 0 || !hasListOfCopies) return formatProblems(groups, secret, view);
  const later = groups.slice(firstCopyIndex).filter((group) => !isCopy(group));
  return [
    ...formatProblems(groups.slice(0, firstCopyIndex), secret, view),
    ...(copies.length > 0 ? copies : formatCopies(groups.filter(isCopy), secret, view)),
    ...formatProblems(later, secret, view),
  ];
}

const SCOPES_IN_COMMAND = 5;

/**
 * Codes for which accepting the risk is not suggested. Their own advice removes the item, whereas an accepted item
 * stays listed.
 */
const codesWithOwnRemedy: ReadonlySet<string> = new Set(['service_vanished', 'store_orphaned', 'dependents_forgotten']);

/** Returns the commands that accept a risk instead of removing it. They are not wrapped, so that they can be copied. */
function formatAcceptCommands({ blockers = [], unverified = [] }: Findings, secret: string, view: View): string[] {
  // An item with `address` or `until` is about a caller that was seen with the old version: `address` identifies the
  // caller, and `until` says how long the hub waits for its next run. Such a caller needs a check in each rotation, so
  // accepting it is not suggested.
  const acceptable = unverified.filter(
    ({ code, address, until }) => (address ?? until) === undefined && !codesWithOwnRemedy.has(code),
  );
  const accept = (code: string, ...scope: readonly string[]): string =>
    `    ${printable(formatCommand('rotation accept', secret, code, ...scope, '--reason', 'TEXT'))}`;
  // `lastingScope` returns a value for `--for` that stays valid when the item's host is replaced, such as a pool or a
  // service name. Unverified items without such a scope get a command without `--for`, and blockers get none.
  const forLaterHosts = [...Map.groupBy([...blockers, ...acceptable], ({ code }) => code)].flatMap(([code, same]) => {
    const scopes = [...new Set(same.flatMap((row) => lastingScope(row) ?? []))].slice(0, SCOPES_IN_COMMAND);
    return scopes.length === 0 ? [] : accept(code, '--for', ...scopes);
  });
  const codes = new Set(acceptable.filter((item) => lastingScope(item) === undefined).map(({ code }) => code));
  const commands = [...forLaterHosts, ...[...codes].map((code) => accept(code))];
  const lead = `To accept the risk for all rotations${codes.size === 0 ? ', including on hosts that join later' : ''}:`;
  const pools = new Set(
    unverified.flatMap(({ code, who }) => (code === 'service_vanished' && /^pool:([^/]+)/.exec(who)?.[1]) || []),
  );
  return [
    ...(commands.length === 0 ? [] : [...indented(lead, view, 2), ...commands]),
    ...[...pools].flatMap((pool) =>
      indented(
        `To let rotations continue despite vanished hosts: \`${formatCommand('pool set', pool, '--vanished-hosts', 'warn')}\``,
        view,
        2,
      ),
    ),
  ];
}
