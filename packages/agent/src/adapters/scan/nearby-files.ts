/**
 * Lists the configuration files near running units and containers, and under the web roots. `search-host.ts` searches
 * them for secrets in addition to the default scan paths.
 *
 * A root is a file or directory from which the listing starts, such as a unit's working directory or a container's
 * mount. These directories also contain data, so only small text files in their top levels are listed, and each root
 * and the whole host have a budget of directory entries.
 */

import { closeSync, constants, type Dirent, lstatSync, opendirSync, readSync } from 'node:fs';
import { resolve } from 'node:path';
import { kindOfFile } from '@rollcall/core/internal/managed-files';
import { isUserUnit } from '@rollcall/core/internal/units';
import { limits } from '@rollcall/core/limits';
import { isWithin, openWithoutAccessTime } from '@rollcall/protocol/adapters/search-files';
import { attempt } from '@rollcall/run/internal/run-files';
import { isSharedFolder, listUsedMounts } from '../../scan/container-mounts.ts';
import type { SeenContainer } from '../../scan/containers.ts';
import type { Coverage } from '../../scan/coverage.ts';
import { isOnlyForFirstStart } from '../../scan/first-start.ts';
import { wordsIn } from '../../scan/launchers.ts';
import { isCommonDirectory } from '../../scan/likely-readers.ts';
import { isOrdinaryUnit, type RunningProcess } from '../../scan/process-owners.ts';
import type { SearchedPlaces } from '../../scan/search.ts';
import { mayHaveSettings } from '../../scan/unit-places.ts';
import { workingDirectory } from '../system/read-proc.ts';
import { createProjectFiles, reachFile } from './container-files.ts';
import { createNamedFiles, type NamedFiles } from './named-files.ts';
import { readUnitFiles } from './read-unit-files.ts';
import type { System } from './system.ts';

export interface NearbyFile {
  readonly path: string;
  /** The path to open. It leads through /proc/PID/root if the file is read as a unit or container sees it. */
  readonly openAs: string;
  /** Whether the file is in a runtime directory, which each start of its unit creates again. */
  readonly isRuntime: boolean;
  /** Set if `path` is in this container's own file system, and not in a mount. */
  readonly container: SeenContainer | undefined;
}

export interface Programs {
  readonly running: readonly RunningProcess[];
  readonly containers: readonly SeenContainer[];
}

interface Root {
  readonly path: string;
  /** The number of directory levels to list. */
  readonly depth: number;
  /** systemd hides the credentials of a unit from all others, so the search looks through one of its processes. */
  /**
   * The prefix /proc/PID/root, if the root must be read through a process. This applies to containers, and to the
   * runtime directories of a unit, whose credentials systemd hides from other processes.
   */
  readonly through?: string;
  readonly container?: SeenContainer;
  /**
   * True for a home directory or a path in a variable. These often contain only data, so they are listed last and with
   * a smaller budget.
   */
  readonly isGuess?: boolean;
}

const UNIT_DEPTH = 3;
const WEB_DEPTH = 5;
const LAYER_DEPTH = 2;
/** The directory to which Compose copies a secret whose source is a variable. */
const COPIED_SECRETS = '/run/secrets';
/** The budgets, in directory entries. A listed file costs one more entry for each 4 KiB of its size. */
const ENTRIES_PER_ROOT = 10_000;
const ENTRIES_PER_GUESS = 2_000;
const ENTRIES_PER_HOST = 50_000;
const PROCESSES_PER_UNIT = 64;
/** Libraries, bulk data, and Rollcall's own files. */
const SKIPPED =
  /^(?:node_modules|vendor|(?:site|dist)-packages|\.git|\.?cache|logs?|te?mp|uploads|sessions|wp-(?:admin|includes)|\.?rollcall.*)$/;
/** A directory with one of these entries belongs to a database. Its subdirectories are not listed. */
const DATABASE_MARK = /^(?:PG_VERSION|ibdata1|aria_log_control|WiredTiger|CURRENT|wal|member|node\.lock)$/;
const NO_CONFIGURATION = /^\/(?:proc|sys|dev|var\/(?:log|spool|mail|cache))(?:\/|$)/;

/**
 * Yields the configuration files near the given processes and containers, except those under `paths`, which are
 * searched anyway, and under `excluded`. Records in `coverage` which directories it listed, and which it had to skip.
 */
export function* listNearbyFiles(
  { paths, excluded }: SearchedPlaces,
  { running, containers }: Programs,
  coverage: Coverage,
  system: System,
): Generator<NearbyFile, void> {
  const files = createNamedFiles([]);
  // Ignore conmon, Podman's monitor, because its arguments lead to the engine's own records.
  const processes = running.filter(({ name, unit }) => isOrdinaryUnit(unit) && name !== 'conmon');
  const roots: Root[] = [
    ...[...Map.groupBy(processes, ({ unit = '' }) => unit)].flatMap(([unit, members]) =>
      listRoots(unit, members.slice(0, PROCESSES_PER_UNIT), files, system),
    ),
    ...system.webRoots.flatMap((root) => files.realPath(root) ?? []).map((path) => ({ path, depth: WEB_DEPTH })),
    ...listMountedRoots(containers, files),
  ];
  const isCoveredOrExcluded = (path: string): boolean =>
    paths.some((root) => isWithin(path, root)) || excluded.some((start) => `${path}/`.startsWith(start));
  const listed = new Set<string>();
  let hostBudget = ENTRIES_PER_HOST;
  // Runtime directories come first, because one may also be a working directory, or contain a file in the arguments.
  const rankOf = ({ through, isGuess }: Root): number => (through ? 0 : isGuess ? 2 : 1);
  const ordered = roots.toSorted((a, b) => rankOf(a) - rankOf(b) || b.depth - a.depth);
  const distinct = [...Map.groupBy(ordered, ({ path }) => path).values()].map(([first]) => first as Root);
  const known = distinct.filter((one) => !one.isGuess);
  const guesses = distinct.filter((one) => one.isGuess);
  for (const root of [...known, ...listLayerRoots(containers), ...guesses]) {
    const { container } = root;
    const isSkipped = (path: string): boolean =>
      container
        ? isOutsideLayer(container, path)
        : isCoveredOrExcluded(path) || (!root.through && !files.realPath(path));
    if ((container ? isSkipped(root.path) : isCoveredOrExcluded(root.path)) || NO_CONFIGURATION.test(root.path))
      continue;
    const budget = { entries: Math.min(hostBudget, root.isGuess ? ENTRIES_PER_GUESS : ENTRIES_PER_ROOT) };
    hostBudget -= budget.entries;
    for (const path of walk(root, budget, isSkipped, coverage)) {
      const openAs = `${root.through ?? ''}${path}`;
      const key = container ? openAs : path;
      const bytes = listed.has(key) ? undefined : attempt(() => measureConfiguration(path, openAs));
      if (bytes === undefined) continue;
      listed.add(key);
      budget.entries -= Math.min(budget.entries, Math.floor(bytes / 4_096));
      yield { path, openAs, isRuntime: root.through !== undefined && !container, container };
    }
    hostBudget += budget.entries;
  }
}

/**
 * Lists the roots of one unit: its runtime directories, the paths in its settings and command lines, its working
 * directories, and, as guesses, its users' home directories and the paths in its variables.
 */
function listRoots(name: string, members: readonly RunningProcess[], all: NamedFiles, system: System): Root[] {
  const unit = readUnitFiles(name, [], members, { system, files: all });
  const { files } = unit;
  const inArguments = members.flatMap(({ pid, args }) => {
    const directory = workingDirectory(pid);
    return directory === undefined ? [] : [directory, ...wordsIn(args.join(' ')).map((one) => resolve(directory, one))];
  });
  const inUnit = [...unit.words, '.'].map((word) => resolve(unit.directory ?? '/', word));
  const homes = [...new Set(members.map(({ uid = 0 }) => uid))].flatMap(
    (uid) => system.findAccount(`${uid}`)?.home ?? [],
  );
  const through = `/proc/${members[0]?.pid}/root`;
  return [
    // Never read through the processes of a user unit, because its user can put links into their mounts.
    ...(isUserUnit(name) ? [] : unit.runtimeDirectories).map((path) => ({ path, depth: UNIT_DEPTH, through })),
    ...[...new Set([...unit.loaded, ...unit.places, ...inUnit, ...inArguments])]
      .flatMap((path) => files.realPath(path) ?? [])
      .filter((path) => !isCommonDirectory(path))
      .map((path) => ({ path, depth: UNIT_DEPTH })),
    ...[...homes, ...unit.inVariables]
      .flatMap((path) => (path.startsWith('/') ? (files.realPath(path) ?? []) : []))
      .filter(mayHaveSettings)
      .map((path) => ({ path, depth: UNIT_DEPTH, isGuess: true })),
  ];
}

/**
 * Lists the host paths that the containers mount, and the files and directories of their Compose projects. A root that
 * is a single file is read even after the budget has run out.
 */
function listMountedRoots(containers: readonly SeenContainer[], files: NamedFiles): Root[] {
  const filesOf = createProjectFiles(files);
  const paths = containers.flatMap((container) => {
    const { project } = container;
    const sources = listUsedMounts(container).map(({ source }) => source);
    return project ? [...filesOf(project).own, ...filesOf(project).mentioned, project.directory, ...sources] : sources;
  });
  return [...new Set(paths)]
    .flatMap((path) => (path.startsWith('/') ? (files.realPath(path) ?? []) : []))
    .filter((path) => !isSharedFolder(path))
    .map((path) => ({ path, depth: UNIT_DEPTH }));
}

/**
 * Lists the roots inside containers: the copied secrets, and then the working directories. The small directories come
 * first, because the budget may run out.
 */
function listLayerRoots(containers: readonly SeenContainer[]): Root[] {
  const rootOf = (container: SeenContainer, path: string): Root[] =>
    reachFile(container, path) ? [{ path, depth: LAYER_DEPTH, through: `/proc/${container.pid}/root`, container }] : [];
  return [
    ...containers.flatMap((one) => rootOf(one, COPIED_SECRETS)),
    ...containers.flatMap((one) =>
      resolve('/', one.directory) === '/' ? [] : rootOf(one, resolve('/', one.directory)),
    ),
  ];
}

/**
 * Returns whether to skip a path inside a container, because it is mounted and so is searched on the host, or because
 * the container uses it only at its first start.
 */
function isOutsideLayer(container: SeenContainer, path: string): boolean {
  return (
    container.mounts.some(({ destination }) => isWithin(path, destination)) || isOnlyForFirstStart(container, path)
  );
}

/** Yields the files under a root, breadth first so that the top levels get the budget. It follows no symbolic link. */
function* walk(
  { path: top, depth, through = '', container }: Root,
  budget: { entries: number },
  isSkipped: (path: string) => boolean,
  coverage: Coverage,
): Generator<string, void> {
  const stat = attempt(() => lstatSync(through + top));
  if (stat?.isFile()) yield top;
  if (!stat?.isDirectory()) return;
  if (through === '') coverage.addPath(top);
  const inside = container ? `${container.place}:` : '';
  const queue = [{ directory: top, level: 1 }];
  for (const { directory, level } of queue) {
    const entries = attempt(() => readEntries(through + directory, budget.entries + 1));
    // This happens only to an agent that is not root, which cannot read that unit's processes either.
    if (entries === undefined) coverage.skip(inside + directory, 'protected_process');
    const goesDeeper = level < depth && !entries?.some(({ name }) => DATABASE_MARK.test(name));
    for (const entry of entries ?? []) {
      if (budget.entries === 0) return coverage.skip(inside + top, 'too_large');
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

/** Returns the size of a small configuration file, or `undefined` for a large file, a log, a database or the like. */
function measureConfiguration(path: string, openAs: string): number | undefined {
  const { size } = lstatSync(openAs);
  if (size > limits.tokenFileMaxBytes) return undefined;
  const start = Buffer.alloc(1_024);
  const file = openWithoutAccessTime(openAs, constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    return kindOfFile(path, start.subarray(0, readSync(file, start))) === undefined ? size : undefined;
  } finally {
    closeSync(file);
  }
}
