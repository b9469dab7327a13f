/** Formats the copies of a shared token that a scan found, with a fix for each. */

import { findScanGap } from '@rollcall/core/rotation';
import { countOf, printable } from '@rollcall/core/wording';
import { type ScanAnswer, shellWord } from '@rollcall/protocol';
import type { SkippedPath } from '../ports.ts';
import { formatNames, indented, type View } from './page.ts';
import { type Cell, formatTable } from './table.ts';

type Copy = ScanAnswer['hosts'][number]['copies'][number];

/** Whether the operator has to replace or dismiss this copy. */
export function isOpen({ version, dismissed }: Copy, { stayingVersion }: Pick<ScanAnswer, 'stayingVersion'>): boolean {
  return dismissed === null && version !== stayingVersion;
}

export function formatScan(answer: ScanAnswer, view: View): string[] {
  const { secret, stayingVersion, hosts } = answer;
  const found = hosts.flatMap(({ host, copies }) =>
    copies.map((copy) => ({ host, copy, isOpen: isOpen(copy, answer) })),
  );
  const sorted = [...found.filter((one) => one.isOpen), ...found.filter((one) => !one.isOpen)];
  const rows = sorted.map(({ host, copy, isOpen: mustChange }) => ({
    cells: [host, String(copy.version), fixOf(copy, mustChange, view), placeOf(copy)],
  }));
  const searched = hosts.filter(
    (host) => host.searchedAt !== null && !host.isPending && host.isComplete && host.more === 0,
  );
  const columns = [
    { title: 'HOST', elastic: 12 },
    { title: 'VERSION', align: 'right' as const },
    { title: 'FIX' },
    // Last and never truncated, because operators copy it into commands.
    { title: 'LOCATION' },
  ];
  const open = sorted.filter((one) => one.isOpen);
  const target = stayingVersion === null ? '' : `, or change it to version ${stayingVersion}`;
  const advice = [
    ...(open.some(({ copy }) => copy.pid === undefined)
      ? [`replace: make the program read the token from a token file${target}.`]
      : []),
    ...(open.some(({ copy }) => copy.pid !== undefined)
      ? ['restart: the process got the token when it started. Change its configuration, then restart it.']
      : []),
  ];
  const [first] = open;
  return [
    ...(rows.length === 0
      ? [`No copies of ${secret} outside token files on ${countOf(searched.length, 'searched host')}.`]
      : formatTable(columns, rows, view.width)),
    ...(first === undefined
      ? []
      : [
          '',
          ...advice.flatMap((line) => indented(line, view, 0)),
          'If nothing uses a copy, dismiss it:',
          `  rollcall secret dismiss ${secret} ${quoted(`${first.host}:${first.copy.pid ?? first.copy.place}`)} --reason TEXT`,
        ]),
    ...formatSkipped(answer, view),
    ...notesOn(hosts).flatMap((note) => ['', ...indented(note, view, 0)]),
    ...formatUnassigned(secret, answer.unassignedHosts, view),
  ];
}

/** An agent can search only for a token that it has. */
export function formatUnassigned(secret: string, hosts: number | undefined, view: View): string[] {
  if (hosts === undefined) return [];
  const name = printable(secret);
  const note = `Not searched: ${countOf(hosts, 'active host')} to which ${name} is not assigned. If such a host may have a copy, check it yourself, or give it the token and scan again:`;
  return ['', ...indented(note, view, 0), `  rollcall secret assign ${name} HOST`];
}

function placeOf({ place, pid, ports = [] }: Copy): string {
  if (pid === undefined) return place;
  const listening = ports.length === 0 ? '' : `, port ${ports.join(' ')}`;
  return `${place}, process ${pid}${listening}`;
}

function fixOf({ pid, dismissed }: Copy, mustChange: boolean, { style }: View): Cell {
  if (mustChange) return { text: pid === undefined ? 'replace' : 'restart', paint: style.warn };
  return dismissed === null ? 'none' : 'dismissed';
}

/** Lists the gaps in the scan. */
function notesOn(hosts: ScanAnswer['hosts']): string[] {
  const named = (matches: (host: ScanAnswer['hosts'][number]) => boolean) =>
    formatNames(hosts.filter(matches).map(({ host }) => host));
  const notes: readonly (readonly [names: string, text: string])[] = [
    [named(({ isPending, isOnline }) => isPending && !isOnline), 'Not searched (offline):'],
    [named(({ isPending, isOnline }) => isPending && isOnline), 'Not searched yet:'],
    [named(({ isComplete }) => !isComplete), 'Partly searched (timed out):'],
    [named(skippedOnlyProcesses), 'Skipped processes that the agent may not read on:'],
    [named(({ more }) => more > 0), 'These hosts have more copies than they can list; remove some, then scan again:'],
  ];
  return notes.filter(([names]) => names !== '').map(([names, text]) => `${text} ${names}`);
}

/** Agents list protected processes last. They block nothing, and every agent that is not root has some. */
function skippedOnlyProcesses({ skipped }: ScanAnswer['hosts'][number]): boolean {
  return skipped[0]?.reason === 'protected_process';
}

const SHOWN_HOSTS = 5;

/** Most hosts skip something, so only a few are shown, starting with those that block a rotation. */
function formatSkipped({ secret, hosts }: ScanAnswer, view: View): string[] {
  const affected = hosts.filter((host) => host.unread > 0 && !skippedOnlyProcesses(host));
  if (affected.length === 0) return [];
  const blocking = affected.filter((host) => findScanGap(host) !== null);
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
  const advice = `Give the agent read access to unreadable paths, or dismiss them: \`rollcall secret dismiss ${secret} HOST:PATH --reason TEXT\``;
  return [
    '',
    ...formatTable([{ title: 'HOST', elastic: 12 }, { title: 'SKIPPED' }, { title: 'PLACE' }], rows, view.width),
    ...(hidden === 0 ? [] : [`… and ${countOf(hidden, 'more host')}; see --json`]),
    ...(blocking.some(({ isComplete }) => isComplete) ? indented(advice, view, 0) : []),
  ];
}

export interface RepositoryScan {
  readonly secret: string;
  readonly copies: readonly { readonly path: string; readonly version: number }[];
  readonly references: readonly { readonly path: string; readonly version: string }[];
  readonly skipped: readonly SkippedPath[];
  readonly guessable: readonly number[];
}

export function formatRepository(scan: RepositoryScan, directory: string, view: View): string[] {
  const { secret, copies, references, skipped, guessable } = scan;
  const rows = [
    ...copies.map(({ path, version }) => [`version ${version}`, path]),
    ...references.map(({ path, version }) => [
      version === 'latest' ? 'reference to latest' : `reference to version ${version}`,
      path,
    ]),
  ].map((cells) => ({ cells }));
  const notes = [
    ...(copies.length === 0
      ? []
      : ['Remove the token from the repository, and make programs read token files instead.']),
    ...(references.length === 0
      ? []
      : [
          'A reference to an old version breaks when that version is disabled. A reference to "latest" changes before all services accept the new version. Make these programs read token files instead.',
        ]),
    ...(guessable.length === 0
      ? []
      : [
          `Skipped version ${guessable.join(', ')}: the hub does not share digests of guessable tokens. Put the token in a file and run: \`grep -rlFf FILE ${quoted(directory)}\``,
        ]),
    ...(skipped.length === 0
      ? []
      : [
          `Skipped: ${formatNames(skipped.map(({ path, reason }) => `${printable(path)} (${reason.replace('_', ' ')})`))}`,
        ]),
  ];
  return [
    ...(rows.length === 0
      ? [`No copies of ${secret} in ${printable(directory)}.`]
      : formatTable([{ title: 'FOUND' }, { title: 'FILE' }], rows, view.width)),
    ...notes.flatMap((note) => ['', ...indented(note, view, 0)]),
  ];
}

function quoted(text: string): string {
  return shellWord(printable(text));
}
