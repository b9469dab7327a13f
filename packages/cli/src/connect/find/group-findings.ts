/**
 * Groups the results of a scan of one host by program, so that `rollcall secret scan` and `service connect` can propose
 * one command for each. A copy is a file or process that contains a secret, and its readers are the units, cron jobs
 * and processes that use it.
 */

import { parseComposeUnit, parseContainerPlace } from '@rollcall/core/internal/units';
import { printable } from '@rollcall/core/wording';
import type { ScanReport } from '@rollcall/protocol';
import type { Target } from './target.ts';

export type Copy = ScanReport['copies'][number];
export type Reader = NonNullable<Copy['readers']>[number];

export interface FoundProgram extends Target {
  readonly secrets: readonly string[];
  /** The program cannot be connected until its Compose project runs detached. */
  readonly isAttached?: true;
}

export interface Findings {
  readonly programs: readonly FoundProgram[];
  /** The files that no known program reads. Such a file may be a backup, which must keep its value. */
  readonly unread: readonly FoundProgram[];
  /**
   * The copies that `service connect` cannot update, or updates only if an operator lists the file, as it may be data.
   */
  readonly others: readonly Copy[];
}

const POSTFIX_MAP = /^(\/(?:[\w.@+-]+\/)*postfix[\w.-]*\/[\w./@+-]+)\.(db|lmdb|cdb)$/;

/**
 * Groups the copies into programs that can be connected (units, files of cron jobs, and Postfix maps), files without a
 * reader, and the rest. Ignores inner tokens, the fixed tokens that proxies send to their services.
 */
export function groupFindings(all: readonly Copy[]): Findings {
  const copies = all.filter(({ innerOf }) => innerOf === undefined);
  const maps = copies.flatMap(toPostfixMap);
  const isOfMap = (copy: Copy): boolean =>
    maps.some(({ paths: [source] }) => source === pathOf(copy) || source === POSTFIX_MAP.exec(copy.place)?.[1]);
  const rest = copies.filter((copy) => !isOfMap(copy));
  const plain = rest.filter(
    (copy) => (copy.fileKind ?? 'runtime') === 'runtime' && !copy.mayBeData && isExact(pathOf(copy) ?? ''),
  );
  const uses = plain.flatMap((copy) => (copy.readers ?? []).map((reader) => ({ copy, reader })));
  const ofUnits = uses.filter(({ reader }) => isUnit(reader));
  const units = [...Map.groupBy(ofUnits, ({ reader }) => reader.name)].map(([unit, same]): FoundProgram => {
    // List only the files that the program opens itself. `service connect` finds a unit's environment files and a
    // Compose project's files without help.
    const opened = same.filter(
      ({ reader }) => reader.source === 'file' && (!parseComposeUnit(unit) || reader.hasFiles),
    );
    return {
      unit,
      paths: distinct(opened.flatMap(({ copy }) => pathOf(copy) ?? [])),
      secrets: distinct(same.map(({ copy }) => copy.secret)),
      ...(same.some(({ reader }) => reader.isAttached) && { isAttached: true }),
    };
  });
  const files = plain.filter((copy) => copy.pid === undefined && pathOf(copy) !== undefined);
  const ofJobs = files.filter(({ readers = [] }) => readers.length > 0 && readers.every(({ kind }) => kind === 'cron'));
  const unread = files.filter(({ readers = [] }) => readers.length === 0);
  // Connecting a unit also covers its child processes, except one that is a separate daemon.
  const isChild = ({ kind, name, isUnconnected }: Reader): boolean =>
    kind === 'process' && !isUnconnected && units.some(({ unit }) => name.endsWith(` in ${unit}`));
  const isCovered = (copy: Copy): boolean =>
    plain.includes(copy) &&
    (unread.includes(copy) ||
      (copy.readers?.length ? copy.readers.every((one) => isUnit(one) || isChild(one) || one.kind === 'cron') : false));
  return {
    programs: [
      ...units.sort((a, b) => (a.unit ?? '').localeCompare(b.unit ?? '', 'en')),
      ...byFile(ofJobs),
      ...merge(maps),
    ],
    unread: byFile(unread),
    others: rest.filter((copy) => !isCovered(copy)),
  };
}

/**
 * Whether the reader is a systemd service or Compose service whose name is safe to put in a command. Hosts report these
 * names, so a name must not be able to pass for a flag.
 */
export function isUnit({ kind, name }: Reader): boolean {
  const isNamed = parseComposeUnit(name) !== undefined || /^\w[^/]*\.service$/.test(name);
  return (kind === 'unit' || kind === 'unwrappable') && isNamed && isExact(name);
}

/** Whether a name from a scan is printable and intact. A scan may shorten or redact names. */
export function isExact(text: string): boolean {
  return printable(text) === text && !/…|\uFFFD|\[redacted\]/.test(text);
}

/**
 * Returns the file that contains the copy, or from which a process has read it. Returns `undefined` if that is unknown,
 * or if the file is generated at run time.
 */
export function pathOf({ pid, place, readers, fileKind }: Copy): string | undefined {
  const path = pid === undefined && parseContainerPlace(place) === undefined ? place : readers?.[0]?.file;
  return fileKind !== 'runtime' && path?.startsWith('/') ? path : undefined;
}

/**
 * Returns the source file of a compiled Postfix map, with `postmap` as its reload command, or an empty list for any
 * other copy. Postfix notices the rebuilt map by itself.
 */
function toPostfixMap({ fileKind, place, secret }: Copy): FoundProgram[] {
  const [, source, type] = (fileKind === 'map' && POSTFIX_MAP.exec(place)) || [];
  const reloadCommand = `/usr/sbin/postmap ${type === 'db' ? '' : `${type}:`}${source}`;
  return source ? [{ unit: undefined, paths: [source], flags: { reloadCommand }, secrets: [secret] }] : [];
}

function byFile(copies: readonly Copy[]): FoundProgram[] {
  return merge(copies.map(({ place, secret }) => ({ unit: undefined, paths: [place], secrets: [secret] })));
}

/** Combines the entries that have the same paths, and sorts them by path. */
function merge(files: readonly FoundProgram[]): FoundProgram[] {
  return [...Map.groupBy(files, ({ paths }) => paths.join())]
    .sort(([a], [b]) => a.localeCompare(b, 'en'))
    .map(([, same]) => ({ ...(same[0] as FoundProgram), secrets: distinct(same.flatMap(({ secrets }) => secrets)) }));
}

function distinct(texts: readonly string[]): string[] {
  return [...new Set(texts)].sort();
}
