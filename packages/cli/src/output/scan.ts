/**
 * Formats `rollcall secret scan` for one secret. In a scan, the agents search their hosts' files and processes for
 * "copies" of the secret, which a rotation would leave outdated. The output lists each copy, the steps that fix it, and
 * what could not be searched. An operator can "dismiss" a copy that nothing uses.
 */

import { citeCommand, type Fix, formatCommand, formatFix } from '@rollcall/core/internal/fixes';
import { describeUnconnectedCallers } from '@rollcall/core/internal/plan-wording';
import { isComposeUnit, parseContainerPlace } from '@rollcall/core/internal/units';
import { DEPLOYED_FIX, isHelmHistory } from '@rollcall/core/internal/workloads';
import { limits } from '@rollcall/core/limits';
import { findScanGap } from '@rollcall/core/rotation';
import { countOf, printable } from '@rollcall/core/wording';
import { type ScanAnswer, shellWord } from '@rollcall/protocol';
import { listSteps, type Step } from './copy-fixes.ts';
import { formatInnerTokens } from './inner-tokens.ts';
import { formatLeakSteps, formatUnsearchedLeaks } from './leaked-copies.ts';
import { formatNames, indented, type View } from './page.ts';
import { formatProblems } from './problems.ts';
import { type Cell, formatTable } from './table.ts';

type Host = ScanAnswer['hosts'][number];
type Copy = Host['copies'][number];

/**
 * Returns whether the operator still has to replace or dismiss this copy. That is not the case if it is dismissed, is
 * an inner token (the fixed token between a proxy and its service), or contains the version that stays in use.
 */
export function isOpen(
  { version, dismissed, innerOf }: Copy,
  { stayingVersion }: Pick<ScanAnswer, 'stayingVersion'>,
): boolean {
  return dismissed === null && innerOf === undefined && version !== stayingVersion;
}

/** Returns whether there is at least one host, and every host was searched without gaps. */
export function isCompleteScan({ hosts }: ScanAnswer): boolean {
  return hosts.length > 0 && hosts.every(isSearched);
}

/**
 * Returns whether the host's search is complete. `isComplete` is not enough, because an older hub sets it for every
 * search that did not time out, even one that never ran.
 */
function isSearched(host: Host): boolean {
  return host.searchedAt !== null && !host.isPending && host.more === 0 && findScanGap(host) === null;
}

function hasTimedOut({ isTimedOut, isComplete }: Host): boolean {
  return isTimedOut ?? !isComplete;
}

/** Returns the whole output: a headline, the table of copies, the steps to fix them, and the gaps in the search. */
export function formatScan(answer: ScanAnswer, view: View): string[] {
  const { secret, hosts } = answer;
  const found = hosts.flatMap(({ host, copies, hashes = [], suspects = [] }) =>
    [...copies, ...hashes, ...suspects].map((copy) => ({ host, copy, isOpen: isOpen(copy, answer) })),
  );
  const sorted = [...found.filter((one) => one.isOpen), ...found.filter((one) => !one.isOpen)];
  const rows = sorted.flatMap(({ host, copy, isOpen: mustChange }) => [
    {
      cells: [
        host,
        `${copy.version}${copy.isLeaked ? ' (leaked)' : ''}`,
        fixCellOf(copy, mustChange, view),
        describeLocation(copy),
      ],
    },
    ...(mustChange ? describeReaders(copy) : []).map((text) => ({ cells: ['', '', '', text] })),
  ]);
  const columns = [
    { title: 'HOST', elastic: 12 },
    { title: 'VERSION', align: 'right' as const },
    { title: 'FIX' },
    // Last and never truncated, because operators copy it into commands.
    { title: 'LOCATION' },
  ];
  const open = sorted.filter((one) => one.isOpen);
  // The example for `secret dismiss` must be a copy that is probably unused, so it is never a process, a hash, or a
  // file with a reader.
  const { leaked = [], others = [] } = Object.groupBy(open, ({ copy }) => (copy.isLeaked ? 'leaked' : 'others'));
  const file = others.find(
    ({ copy }) => (copy.pid ?? copy.hash) === undefined && (copy.fileKind ?? 'log') === 'log' && !copy.readers?.length,
  );
  const placeholder = open.some(({ copy }) => copy.pid === undefined) ? 'HOST:PATH' : 'HOST:PID';
  const example = file === undefined ? placeholder : printable(`${file.host}:${file.copy.place}`);
  return [
    ...indented(describeFinding(answer, open), view, 0).map(view.style.bold),
    ...(rows.length === 0 ? [] : ['', ...formatTable(columns, rows, view.width)]),
    ...(open.length === 0
      ? []
      : [
          '',
          ...formatLeakSteps(secret, leaked, view),
          ...formatSteps(
            answer,
            others.map(({ copy }) => copy).filter((copy) => !isHelmRevision(copy)),
            view,
          ),
          ...formatHelmRevisions(
            secret,
            open.filter(({ copy }) => isHelmRevision(copy)),
            view,
          ),
          'If nothing uses a copy, dismiss it:',
          `  ${formatCommand('secret dismiss', secret, example, '--reason', 'TEXT')}`,
        ]),
    ...describeMissedCallers(answer).flatMap((text) => ['', ...indented(text, view, 0)]),
    ...formatInnerTokens(secret, answer.innerTokens, view),
    ...formatUnsearchedLeaks(answer, view),
    ...formatGaps(answer, view),
    ...formatSkipped(answer, view),
    ...notesOn(hosts).flatMap((note) => ['', ...indented(note, view, 0)]),
    ...formatUnassigned(secret, answer.unassignedHosts, view),
  ];
}

/**
 * Returns the callers on hosts where nothing is connected, unless the search has found a copy there that explains them.
 */
function listMissedCallers(answer: ScanAnswer): NonNullable<ScanAnswer['unconnectedCallers']> {
  const withCopies = answer.hosts.filter(({ copies }) => copies.some((copy) => isOpen(copy, answer)));
  return (answer.unconnectedCallers ?? []).filter((caller) => !withCopies.some(({ host }) => host === caller.host));
}

/** Returns whether a server has seen a caller on a known host where the search has found nothing. */
export function hasMissedCaller(answer: ScanAnswer): boolean {
  return listMissedCallers(answer).some(({ host }) => host !== null);
}

/** Returns the sentences about the callers that the search does not explain. */
export function describeMissedCallers(answer: ScanAnswer): string[] {
  return describeUnconnectedCallers(listMissedCallers(answer), formatNames);
}

function describeFinding(answer: ScanAnswer, open: readonly { host: string; copy: Copy }[]): string {
  const { secret, hosts } = answer;
  const extent = `the search is complete on ${hosts.filter(isSearched).length} of ${countOf(hosts.length, 'host')}.`;
  if (open.length > 0) {
    const places = countOf(open.length, 'location');
    const affected = countOf(new Set(open.map(({ host }) => host)).size, 'host');
    const finding = `Found ${secret} in ${places} to fix, on ${affected}. Follow the steps below.`;
    return isCompleteScan(answer) ? finding : `${finding} There may be more: ${extent}`;
  }
  if (!isCompleteScan(answer)) return `There may be copies of ${secret}: ${extent}`;
  if (hasMissedCaller(answer)) return `Found no copy of ${secret}, but it has callers that are not connected.`;
  const isNarrowed = hosts.some(({ covered }) => covered?.processScope !== undefined);
  return `No copies of ${secret} to fix on ${countOf(hosts.length, 'searched host')}${isNarrowed ? ', but not all processes were searched' : ''}.`;
}

/** Returns the steps for the open copies on each host, except for copies in stores and of leaked versions. */
function listStepsByHost(answer: ScanAnswer): (Step & { readonly host: string })[] {
  const { secret, hosts } = answer;
  return hosts.flatMap(({ host, copies, hashes = [], suspects = [] }) => {
    const open = [...copies, ...hashes, ...suspects].filter(
      (copy) => isOpen(copy, answer) && !isInStore(copy) && !copy.isLeaked,
    );
    const own = open.map((copy) => ({ ...copy, secret }));
    return listSteps(answer, own).map((step) => ({ ...step, host }));
  });
}

/** Returns the Rollcall commands among the steps that the scan prints, each with the host to run it on. */
export function listScanFixes(answer: ScanAnswer): Fix[] {
  return listStepsByHost(answer).flatMap(({ host, fix }) => (fix ? { host, ...fix } : []));
}

/**
 * Formats the steps, grouped by their text. They never suggest pasting in the new version, because services may not
 * accept it yet, and a daemon with the new version would refuse the old one.
 */
function formatSteps(answer: ScanAnswer, copies: readonly Copy[], view: View): string[] {
  const inStore =
    'To replace a copy in a secret store or in Kubernetes, point the programs that read it at a key that an agent writes, restart them, and then remove the copy. In a workload, replace the value with a secretKeyRef. See docs/guides/secret-stores.md.';
  const inProxy =
    'If a proxy checks the token, follow docs/reference/proxies.md instead, and remove the old check from the proxy.';
  return [
    ...(copies.some(isInStore) ? indented(inStore, view, 0) : []),
    ...[...Map.groupBy(listStepsByHost(answer), ({ text }) => text)].flatMap(([text, same]) => [
      ...indented(text, view, 0),
      ...formatCommands(same, view),
      '',
    ]),
    ...(copies.some(isInProxy) ? [...indented(inProxy, view, 0), ''] : []),
  ];
}

/** Lists each command once, under the names of all hosts that need it. */
function formatCommands(steps: readonly (Step & { readonly host: string })[], view: View): string[] {
  const byLine = Map.groupBy(steps, ({ fix, shell = '' }) => (fix ? formatFix(fix) : shell));
  const hostsOf = (line: string): string => formatNames([...new Set(byLine.get(line)?.map(({ host }) => host))]);
  return [...Map.groupBy(byLine.keys(), hostsOf)].flatMap(([hosts, lines]) => [
    ...indented(`On ${hosts}${lines.some(Boolean) ? ':' : '.'}`, view, 0),
    ...lines.filter(Boolean).map((line) => `  ${printable(line)}`),
  ]);
}

function isHelmRevision({ place }: Copy): boolean {
  return isHelmHistory(place);
}

function formatHelmRevisions(secret: string, found: readonly { host: string; copy: Copy }[], view: View): string[] {
  const earlier = found.filter(({ copy }) => !copy.place.endsWith('#deployed'));
  const ofDeployed =
    earlier.length < found.length
      ? indented(`A deployed Helm release contains the token. ${DEPLOYED_FIX}`, view, 0)
      : [];
  if (earlier.length === 0) return [...ofDeployed];
  const text =
    'The history of a Helm release contains the token, so a Helm rollback would deploy the token outside the Secret that Rollcall manages. Make the chart refer to that Secret, upgrade the release, and never roll back to those revisions. Then dismiss the copies in the history:';
  const dismiss = ({ host, copy }: (typeof found)[number]): string =>
    `  ${formatCommand('secret dismiss', secret, printable(`${host}:${copy.place}`), '--reason', 'Helm history')}`;
  return [...ofDeployed, ...indented(text, view, 0), ...earlier.map(dismiss)];
}

/** Returns whether the copy is in a secret manager or in Kubernetes, in which case its location is a URI. */
export function isInStore({ pid, place }: Pick<Copy, 'pid' | 'place'>): boolean {
  return pid === undefined && /^[a-z-]+:\/\//.test(place);
}

/**
 * Matches the usual names of proxy configuration files. Agents report only the path, so nothing better is available.
 */
const PROXY_FILE = /\/(?:nginx|openresty|haproxy|caddy)(?:\/.*)?\.(?:conf|cfg|caddy)$|\/nginx\/sites-|\/Caddyfile$/;

function isInProxy(copy: Copy): boolean {
  return copy.pid === undefined && !isInStore(copy) && PROXY_FILE.test(copy.place);
}

function formatGaps({ secret, hosts }: ScanAnswer, view: View): string[] {
  const problems = hosts
    .filter(({ searchedAt, isPending, isTimedOut }) => searchedAt !== null && !isPending && isTimedOut !== undefined)
    .flatMap(({ host, gaps = [{ code: 'coverage_unknown' }] }) => gaps.map((gap) => ({ ...gap, names: [host] })));
  return problems.length === 0 ? [] : ['', 'Gaps in the search:', ...formatProblems(problems, secret, view)];
}

/**
 * Returns a note that this many hosts were not searched because the secret is not assigned to them, or no lines for
 * `undefined`. An agent can search only for a token that it has.
 */
export function formatUnassigned(secret: string, hosts: number | undefined, view: View): string[] {
  if (hosts === undefined) return [];
  const name = printable(secret);
  const note = `Not searched: ${countOf(hosts, 'active host')} to which ${name} is not assigned. If such a host may have a copy, check it yourself, or assign the secret to it and scan again:`;
  return ['', ...indented(note, view, 0), `  ${formatCommand('secret assign', name, 'HOST')}`];
}

function describeLocation({ place, pid, ports = [], hash, fileKind, readers: [own] = [] }: Copy): string {
  if (fileKind !== undefined) return `${place} (${fileKind})`;
  const inside = parseContainerPlace(place);
  if (inside !== undefined && pid === undefined) return `${place} (settings, stopped)`;
  if (inside?.path !== undefined) return `${place}, process ${pid} (as the container sees it)`;
  if (pid === undefined) return hash === undefined ? place : `${place} (${hash} hash)`;
  if (own?.file !== undefined) return `${place}, process ${pid} (probably read ${own.file} at startup)`;
  const listening = ports.length === 0 ? '' : `, port ${ports.join(' ')}`;
  const where = inside === undefined ? own?.source : 'settings';
  const source = own === undefined ? '' : ` (${where}${own.name === place ? '' : ` of ${own.name}`})`;
  return `${place}, process ${pid}${listening}${source}`;
}

function describeReaders(copy: Copy): string[] {
  if (copy.pid !== undefined || parseContainerPlace(copy.place) !== undefined) return [];
  return (copy.readers ?? []).map(({ name, pid, source, addresses = [] }) => {
    const program = [name, ...(pid === undefined ? [] : [`process ${pid}`]), ...addresses].join(', ');
    // The search cannot tell which of a project's files has given a service its setting.
    return source === 'file' || isComposeUnit(name)
      ? `  probably read by ${program}`
      : `  in the ${source} of ${program}`;
  });
}

function fixCellOf({ place, pid, readers, dismissed, innerOf }: Copy, mustChange: boolean, { style }: View): Cell {
  const inside = parseContainerPlace(place);
  const isSetting = inside !== undefined && inside.path === undefined && readers?.[0]?.source !== 'file';
  const fix = isSetting ? 'recreate' : pid === undefined ? 'replace' : 'restart';
  if (mustChange) return { text: fix, paint: style.warn };
  if (innerOf !== undefined) return 'inner token';
  return dismissed === null ? 'none' : 'dismissed';
}

/** Returns one note for each reason why hosts were not fully searched, with the names of those hosts. */
function notesOn(hosts: ScanAnswer['hosts']): string[] {
  const named = (matches: (host: ScanAnswer['hosts'][number]) => boolean) =>
    formatNames(hosts.filter(matches).map(({ host }) => host));
  const notes: readonly (readonly [names: string, text: string])[] = [
    [named(({ isPending, isOnline }) => isPending && !isOnline), 'Not searched (offline):'],
    [named(({ isPending, isOnline }) => isPending && isOnline), 'Not searched yet:'],
    [named(({ isPending, searchedAt }) => !isPending && searchedAt === null), 'Not searched (token not delivered):'],
    [named(hasTimedOut), 'Partly searched (timed out):'],
    [named(({ covered }) => covered?.processScope === 'none'), 'Searched no processes (`scan_processes`) on:'],
    [named(({ covered }) => covered?.processScope === 'tree'), 'Searched only one process tree (`scan_processes`) on:'],
    [
      named(({ covered }) => covered?.uncheckedHashes !== undefined),
      `Some bcrypt hashes were not compared with this token, because the search reached its limit of ${limits.bcryptComparisons} comparisons. Check those hashes yourself, or narrow \`scan_paths\`, on these hosts:`,
    ],
    [named(skippedOnlyProcesses), 'Skipped processes that the agent has no permission to read, on:'],
    [named(({ more }) => more > 0), 'These hosts have more copies than they can list; remove some, then scan again:'],
  ];
  return notes.filter(([names]) => names !== '').map(([names, text]) => `${text} ${names}`);
}

/**
 * Returns whether the host skipped only processes that it may not read. Agents list these last, so checking the first
 * entry is enough. They do not block a rotation, and every agent that is not root has some.
 */
function skippedOnlyProcesses({ skipped }: ScanAnswer['hosts'][number]): boolean {
  return skipped[0]?.reason === 'protected_process';
}

const SHOWN_HOSTS = 5;

/**
 * Lists what the hosts skipped. Most hosts skip something, so only a few are shown, starting with those that block a
 * rotation.
 */
function formatSkipped({ secret, hosts }: ScanAnswer, view: View): string[] {
  const affected = hosts.filter((host) => host.unread > 0 && !skippedOnlyProcesses(host));
  if (affected.length === 0) return [];
  const blocking = affected.filter((host) => findScanGap({ ...host, isComplete: !hasTimedOut(host) }) !== null);
  const shown = [...new Set([...blocking, ...affected])].slice(0, SHOWN_HOSTS);
  const rows = shown.flatMap(({ host, unread, skipped }) => {
    // An agent that is not root cannot read most processes. One example is enough.
    const firstProcess = skipped.findIndex(({ reason }) => reason === 'protected_process');
    const listed = firstProcess < 0 ? skipped : skipped.slice(0, firstProcess + 1);
    return [
      ...listed.map(({ place, reason, dismissed }) => ({
        cells: [host, dismissed === null ? reason.replace('_', ' ') : 'dismissed', place],
      })),
      ...(unread > listed.length ? [{ cells: [host, '', `and ${unread - listed.length} more`] }] : []),
    ];
  });
  const hidden = affected.length - shown.length;
  const unreadable = blocking.flatMap(({ host, skipped }) =>
    skipped.flatMap(({ place, reason, dismissed }) =>
      reason === 'unreadable' && dismissed === null ? `${host}:${place}` : [],
    ),
  );
  // The host chooses its paths, and a backtick in one would end the command that the reader sees.
  const example = unreadable.find((word) => shellWord(word) === word) ?? 'HOST:PATH';
  const advice = `Give the agent read access to unreadable paths, or dismiss each path: ${citeCommand('secret dismiss', secret, example, '--reason', 'TEXT')}`;
  return [
    '',
    ...formatTable([{ title: 'HOST', elastic: 12 }, { title: 'SKIPPED' }, { title: 'PLACE' }], rows, view.width),
    ...(hidden === 0 ? [] : [`… and ${countOf(hidden, 'more host')}; see --json`]),
    ...(blocking.some((host) => !hasTimedOut(host)) ? indented(advice, view, 0) : []),
  ];
}
