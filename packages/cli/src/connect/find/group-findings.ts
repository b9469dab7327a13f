/** Turns the copies of all secrets on one host into the programs that have them. */

import { parseComposeUnit, parseContainerPlace } from '@rollcall/core/internal/units';
import { printable } from '@rollcall/core/wording';
import type { ScanReport } from '@rollcall/protocol';
import type { Target } from './target.ts';

export type Copy = ScanReport['copies'][number];
export type Reader = NonNullable<Copy['readers']>[number];

export interface FoundProgram extends Target {
  readonly secrets: readonly string[];
  /** It cannot be connected until its Compose project runs detached. */
  readonly isAttached?: true;
}

export interface Findings {
  readonly programs: readonly FoundProgram[];
  /** Files without a running reader. One may be a backup, which must keep its value. */
  readonly unread: readonly FoundProgram[];
  /** What `service connect` cannot keep up to date, or only for an operator who names the file because it may be data. */
  readonly others: readonly Copy[];
}

const POSTFIX_MAP = /^(\/(?:[\w.@+-]+\/)*postfix[\w.-]*\/[\w./@+-]+)\.(db|lmdb|cdb)$/;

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
    // The command finds the files of a unit's variables and of a Compose project itself.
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
  // A child of a proposed unit, unless it is a daemon of its own.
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

/** Hosts choose these names, and one must not pass for a flag. */
export function isUnit({ kind, name }: Reader): boolean {
  const isNamed = parseComposeUnit(name) !== undefined || /^\w[^/]*\.service$/.test(name);
  return (kind === 'unit' || kind === 'unwrappable') && isNamed && isExact(name);
}

/** A search shortens and redacts names. */
export function isExact(text: string): boolean {
  return printable(text) === text && !/…|\uFFFD|\[redacted\]/.test(text);
}

/** The file that has the copy, or from which a daemon has read it. */
export function pathOf({ pid, place, readers, fileKind }: Copy): string | undefined {
  const path = pid === undefined && parseContainerPlace(place) === undefined ? place : readers?.[0]?.file;
  return fileKind !== 'runtime' && path?.startsWith('/') ? path : undefined;
}

/** Postfix notices a new map by itself. */
function toPostfixMap({ fileKind, place, secret }: Copy): FoundProgram[] {
  const [, source, type] = (fileKind === 'map' && POSTFIX_MAP.exec(place)) || [];
  const reloadCommand = `/usr/sbin/postmap ${type === 'db' ? '' : `${type}:`}${source}`;
  return source ? [{ unit: undefined, paths: [source], flags: { reloadCommand }, secrets: [secret] }] : [];
}

function byFile(copies: readonly Copy[]): FoundProgram[] {
  return merge(copies.map(({ place, secret }) => ({ unit: undefined, paths: [place], secrets: [secret] })));
}

function merge(files: readonly FoundProgram[]): FoundProgram[] {
  return [...Map.groupBy(files, ({ paths }) => paths.join())]
    .sort(([a], [b]) => a.localeCompare(b, 'en'))
    .map(([, same]) => ({ ...(same[0] as FoundProgram), secrets: distinct(same.flatMap(({ secrets }) => secrets)) }));
}

function distinct(texts: readonly string[]): string[] {
  return [...new Set(texts)].sort();
}
