/**
 * Lists the configuration where running units live, and under the web roots. Such directories also hold data, so it
 * takes only small text files near their top.
 */
import { closeSync, constants, type Dirent, lstatSync, opendirSync, openSync, readSync } from 'node:fs';
import { resolve } from 'node:path';
import { kindOfFile } from '@rollcall/core/internal/managed-files';
import { limits } from '@rollcall/core/limits';
import { isWithin } from '@rollcall/protocol/adapters/search-files';
import { attempt } from '@rollcall/run/internal/run-files';
import type { Coverage } from '../../scan/coverage.ts';
import { wordsIn } from '../../scan/launchers.ts';
import { isCommonDirectory } from '../../scan/likely-readers.ts';
import { isOrdinaryUnit, type RunningProcess } from '../../scan/process-owners.ts';
import type { SearchedPlaces } from '../../scan/search.ts';
import { workingDirectory } from '../system/read-proc.ts';
import { createNamedFiles, type NamedFiles } from './named-files.ts';
import { readUnitFiles } from './read-unit-files.ts';
import type { System } from './system.ts';

export interface NearbyFile {
  readonly path: string;
  readonly openAs: string;
  /** Each start of its unit makes it anew. */
  readonly isRuntime: boolean;
}

interface Root {
  readonly path: string;
  readonly depth: number;
  /** systemd hides the credentials of a unit from all others, so the search looks through one of its processes. */
  readonly through?: string;
}

const UNIT_DEPTH = 3;
const WEB_DEPTH = 5;
/** A file that is read counts once more for each 4 KiB. */
const ENTRIES_PER_ROOT = 10_000;
const ENTRIES_PER_HOST = 50_000;
const PROCESSES_PER_UNIT = 64;
/** Libraries, bulk data, and Rollcall's own files. */
const SKIPPED =
  /^(?:node_modules|vendor|(?:site|dist)-packages|\.git|\.?cache|logs?|te?mp|uploads|sessions|wp-(?:admin|includes)|\.?rollcall.*)$/;
/** Only the top of a directory with one of these has configuration. */
const DATABASE_MARK = /^(?:PG_VERSION|ibdata1|aria_log_control|WiredTiger|CURRENT|wal|member|node\.lock)$/;
const NO_CONFIGURATION = /^\/(?:proc|sys|dev|var\/(?:log|spool|mail|cache))(?:\/|$)/;

/** Starts only from the processes in `pids`, and leaves out what `paths` cover. */
export function* listNearbyFiles(
  { paths, excluded }: SearchedPlaces,
  pids: readonly number[],
  coverage: Coverage,
  system: System,
): Generator<NearbyFile, void> {
  const files = createNamedFiles([]);
  const processes = pids.map(system.readProcess).filter(({ unit }) => isOrdinaryUnit(unit));
  const roots: Root[] = [
    ...[...Map.groupBy(processes, ({ unit = '' }) => unit)].flatMap(([unit, members]) =>
      listRoots(unit, members.slice(0, PROCESSES_PER_UNIT), files, system),
    ),
    ...system.webRoots.flatMap((root) => files.realPath(root) ?? []).map((path) => ({ path, depth: WEB_DEPTH })),
  ];
  const isLeftOut = (path: string): boolean =>
    paths.some((root) => isWithin(path, root)) || excluded.some((start) => `${path}/`.startsWith(start));
  const listed = new Set<string>();
  let left = ENTRIES_PER_HOST;
  // A runtime directory may also be a working directory, or hold a file in the arguments.
  const ordered = roots.toSorted((a, b) => Number(!a.through) - Number(!b.through) || b.depth - a.depth);
  for (const same of Map.groupBy(ordered, ({ path }) => path).values()) {
    const root = same[0] as Root;
    if (isLeftOut(root.path) || NO_CONFIGURATION.test(root.path)) continue;
    const budget = { entries: Math.min(left, ENTRIES_PER_ROOT) };
    left -= budget.entries;
    const isSkipped = (path: string): boolean => isLeftOut(path) || (!root.through && !files.realPath(path));
    for (const path of walk(root, budget, isSkipped, coverage)) {
      const openAs = `${root.through ?? ''}${path}`;
      const bytes = listed.has(path) ? undefined : attempt(() => measureConfiguration(path, openAs));
      if (bytes === undefined) continue;
      listed.add(path);
      budget.entries -= Math.min(budget.entries, Math.floor(bytes / 4_096));
      yield { path, openAs, isRuntime: root.through !== undefined };
    }
    left += budget.entries;
  }
}

function listRoots(name: string, members: readonly RunningProcess[], files: NamedFiles, system: System): Root[] {
  const unit = readUnitFiles(name, [], system.unitDirectories, files);
  const inArguments = members.flatMap(({ pid, args }) => {
    const directory = workingDirectory(pid);
    return directory === undefined ? [] : [directory, ...wordsIn(args.join(' ')).map((one) => resolve(directory, one))];
  });
  const inUnit = [...unit.words, '.'].map((word) => resolve(unit.directory ?? '/', word));
  const through = `/proc/${members[0]?.pid}/root`;
  return [
    ...unit.runtimeDirectories.map((path) => ({ path, depth: UNIT_DEPTH, through })),
    ...[...new Set([...unit.loaded, ...unit.places, ...inUnit, ...inArguments])]
      .flatMap((path) => files.realPath(path) ?? [])
      .filter((path) => !isCommonDirectory(path))
      .map((path) => ({ path, depth: UNIT_DEPTH })),
  ];
}

/** Level by level, so that the budget goes to the top first. It follows no link. */
function* walk(
  { path: top, depth, through = '' }: Root,
  budget: { entries: number },
  isSkipped: (path: string) => boolean,
  coverage: Coverage,
): Generator<string, void> {
  const stat = attempt(() => lstatSync(through + top));
  if (stat?.isFile()) yield top;
  if (!stat?.isDirectory()) return;
  if (through === '') coverage.addPath(top);
  const queue = [{ directory: top, level: 1 }];
  for (const { directory, level } of queue) {
    const entries = attempt(() => readEntries(through + directory, budget.entries + 1));
    // Only an agent that is not root meets this, and it cannot read that unit's processes either.
    if (entries === undefined) coverage.skip(directory, 'protected_process');
    const goesDeeper = level < depth && !entries?.some(({ name }) => DATABASE_MARK.test(name));
    for (const entry of entries ?? []) {
      if (budget.entries === 0) return coverage.skip(top, 'too_large');
      budget.entries -= 1;
      const path = `${directory}/${entry.name}`;
      if (SKIPPED.test(entry.name) || isSkipped(path)) continue;
      if (entry.isFile()) yield path;
      else if (entry.isDirectory() && goesDeeper) queue.push({ directory: path, level: level + 1 });
    }
  }
}

function readEntries(path: string, most: number): Dirent[] {
  const directory = opendirSync(path);
  const entries: Dirent[] = [];
  try {
    for (let entry = directory.readSync(); entry !== null && entries.length < most; entry = directory.readSync())
      entries.push(entry);
    return entries;
  } finally {
    directory.closeSync();
  }
}

/** The size of a file that could be managed; `undefined` for any other. */
function measureConfiguration(path: string, openAs: string): number | undefined {
  const { size } = lstatSync(openAs);
  if (size > limits.tokenFileMaxBytes) return undefined;
  const start = Buffer.alloc(1_024);
  const file = openSync(openAs, constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    return kindOfFile(path, start.subarray(0, readSync(file, start))) === undefined ? size : undefined;
  } finally {
    closeSync(file);
  }
}
