/**
 * The host part of the scan, the agent's search for copies of secrets. It searches the settings of containers, then the
 * environment and arguments of processes, and then files. It also records its coverage: what it has searched, and what
 * it had to skip.
 *
 * It reads one file at a time and, after the first second, sleeps for half of the time. It blocks its thread, so
 * `search-main.ts` runs it in a separate process.
 */

import { closeSync, constants, readlinkSync, readSync } from 'node:fs';
import { kindOfFile } from '@rollcall/core/internal/managed-files';
import type { Container } from '@rollcall/core/internal/units';
import { limits } from '@rollcall/core/limits';
import { isWithin, openWithoutAccessTime, readPieces } from '@rollcall/protocol/adapters/search-files';
import { attempt } from '@rollcall/run/internal/run-files';
import type { FileVersion } from '../../scan/clean-files.ts';
import { isEngineRecord, type SeenContainer } from '../../scan/containers.ts';
import type { Coverage } from '../../scan/coverage.ts';
import { createFindings, type Findings, tokensIn } from '../../scan/findings.ts';
import { isDatabaseServer, listUsedSettings } from '../../scan/first-start.ts';
import { createHashSearch, type HashSearch } from '../../scan/hashes.ts';
import { isCronFile, unitOfFile } from '../../scan/launchers.ts';
import { isOfCheck, isOperators, type RunningProcess } from '../../scan/process-owners.ts';
import type { SearchedPlaces, SearchedToken, SearchRequest, SearchResult, TokenCopy } from '../../scan/search.ts';
import { findUntracked } from '../run/find-untracked.ts';
import {
  areProcessesHidden,
  listeningPorts,
  listProcesses,
  listProcessTree,
  processName,
  readMounts,
} from '../system/read-proc.ts';
import type { CleanRecords } from './clean-records.ts';
import { listStaleMounts } from './container-files.ts';
import { describeContainers } from './list-containers.ts';
import { createNamedFiles } from './named-files.ts';
import { listNearbyFiles, type Programs } from './nearby-files.ts';
import { expandPath, listSearchedFiles } from './searched-files.ts';
import { type System, thisSystem } from './system.ts';

export interface SearchOptions {
  /** The time after which the search stops. */
  readonly maxMs: number;
  /** Whether the agent that started the search has exited. */
  readonly isAbandoned?: () => boolean;
  readonly system?: System;
  /** The containers of the Docker engine. */
  readonly docker?: readonly Container[];
  /** Remembers the files in which earlier searches found nothing, so that unchanged ones are not read again. */
  readonly records?: CleanRecords | undefined;
}

/**
 * Searches this host for `tokens`, and returns the totals and the coverage. The result is marked as incomplete if the
 * search stops before it has finished the configured paths. Each copy is passed to `report` as soon as it is found, so
 * that the results are not lost if a broken disk makes the search hang.
 */
export function searchHost(
  { tokens, ...searched }: SearchRequest,
  { maxMs, isAbandoned = () => false, system = thisSystem, docker = [], records }: SearchOptions,
  report: (copy: TokenCopy) => void,
  findings: Findings = createFindings(tokens, report, searched.managed),
): Omit<SearchResult, 'copies'> {
  const shouldStop = createPace(maxMs, isAbandoned);
  const { coverage, visited } = findings;
  const hashes = createHashSearch(tokens);
  const findIn = createFinder(findings, hashes, records, shouldStop);
  const finish = (isComplete: boolean): Omit<SearchResult, 'copies'> => {
    records?.flush();
    const { found, unchecked } = hashes.finish(shouldStop);
    findings.recordHashes(found);
    coverage.skipHashes(unchecked);
    return findings.totals(isComplete);
  };

  const running = selectProcesses(searched, coverage).map(system.readProcess);
  const containers = describeContainers(docker, running);
  visited.containers.push(...containers);
  for (const container of containers) {
    const settings = listUsedSettings(container, (text) => tokensIn(text, findings.match));
    const found = tokensIn(settings.join('\n'), findings.match);
    if (found.size > 0) findings.note(found, describeContainer(container));
  }
  for (const source of listSources(searched, { running, containers }, coverage, system)) {
    const { pid, listedPath = '', linkedDirectory } = source;
    if (shouldStop()) {
      // Linked directories come last, so the search has finished the paths that the operator chose.
      if (linkedDirectory !== undefined) coverage.addGap('link_unfinished', linkedDirectory);
      return finish(linkedDirectory !== undefined);
    }
    if (source.process !== undefined) visited.processes.push(source.process);
    const isUnitOrCronFile = listedPath.startsWith('/') && (unitOfFile(listedPath) || isCronFile(listedPath));
    if (isUnitOrCronFile) visited.launchers.add(listedPath);
    const found = pid === undefined ? findIn(source) : findUntracked(pid, () => findIn(source));
    if (found.size > 0) findings.note(found, source.describe());
  }
  return finish(true);
}

/** One process or file to search. */
interface Source {
  readonly pid?: number;
  readonly process?: RunningProcess;
  readonly files: readonly (string | Buffer)[];
  /**
   * The path to report if the file cannot be read. For a link, this is the link itself, because the operator may have
   * to remove it.
   */
  readonly listedPath?: string;
  /** Set if the file was reached through a symbolic link to a directory. */
  readonly linkedDirectory?: string | undefined;
  /** Called only if a token was found. */
  readonly describe: () => Pick<TokenCopy, 'place' | 'pid' | 'ports' | 'fileKind'>;
}

/**
 * Yields what to search, in this order: processes, outdated files that containers still mount, configuration files near
 * running programs (only with the default paths), and the scan paths.
 */
function* listSources(
  places: SearchedPlaces,
  programs: Programs,
  coverage: Coverage,
  system: System,
): Generator<Source, void> {
  const { running, containers } = programs;
  const containerOf = new Map(containers.flatMap((one) => one.members.map(({ pid }) => [pid, one] as const)));
  const byPid = new Map(running.map((one) => [one.pid, one]));
  for (const runningProcess of running) {
    const { pid } = runningProcess;
    if (isOperators(runningProcess, () => readsTerminal(pid)) || isOfCheck(runningProcess, byPid)) continue;
    const container = containerOf.get(pid);
    // Skip the processes of a database container, which inherit the password that it needs only for its first start.
    if (container !== undefined && isDatabaseServer(container)) continue;
    const describe: Source['describe'] = () => (container ? describeContainer(container) : describeProcess(pid));
    yield { pid, process: runningProcess, files: [`/proc/${pid}/environ`, `/proc/${pid}/cmdline`], describe };
  }
  yield* listStaleSources(places, containers);
  const entries = listSearchedFiles(places, coverage, readMounts());
  // Nearby files come before the scan paths. They have their own budget, and linked directories may use up the time.
  const nearby = places.isDefault ? listNearbyFiles(places, programs, coverage, system) : [];
  for (const { path, openAs, isRuntime, container } of nearby) {
    const describe: Source['describe'] = () => ({ place: path, ...(isRuntime && { fileKind: 'runtime' }) });
    yield container ? sourceInside(container, path, openAs) : { files: [openAs], listedPath: path, describe };
  }
  for (const { kind, path, rawPath, listedPath, linkedDirectory } of entries) {
    if (isEngineRecord(path, containers)) continue;
    if (kind === 'unread' || kind === 'too_large') coverage.skip(path, kind === 'unread' ? 'unreadable' : kind);
    yield {
      files: kind === 'file' ? [rawPath] : [],
      listedPath,
      linkedDirectory,
      describe: () => describeFile(path, rawPath),
    };
  }
}

/**
 * Lists the mounted files that have been replaced on the host, while a container still sees the old file. If
 * `scan_paths` is set, it lists only those whose host path is under one of these paths.
 */
function listStaleSources(
  { paths, isDefault, excluded }: SearchedPlaces,
  containers: readonly SeenContainer[],
): Source[] {
  if (containers.length === 0) return [];
  const roots = isDefault ? ['/'] : paths.flatMap(expandPath).map(String);
  const files = createNamedFiles(isDefault ? [] : roots);
  const isSearched = (path: string): boolean =>
    roots.some((root) => isWithin(path, root)) && !excluded.some((start) => path.startsWith(start));
  return containers.flatMap((container) =>
    listStaleMounts(container, files)
      .filter(({ source }) => isSearched(source))
      .map(({ destination, openAs }) => sourceInside(container, destination, openAs)),
  );
}

function sourceInside(container: SeenContainer, path: string, openAs: string): Source {
  const place = `${container.place}:${path}`;
  return { files: [openAs], listedPath: place, describe: () => ({ ...describeContainer(container), place }) };
}

function describeContainer({ place, pid, members }: SeenContainer): Pick<TokenCopy, 'place' | 'pid' | 'ports'> {
  const ports = listeningPorts(members.map((one) => one.pid)).slice(0, limits.portsPerProcess);
  return { place, ...(pid !== undefined && { pid }), ...(ports.length > 0 && { ports }) };
}

/** Returns the ids of the processes that `scan_processes` selects, and records any limits or gaps in `coverage`. */
function selectProcesses({ processes = 'all' }: SearchedPlaces, coverage: Coverage): readonly number[] {
  if (processes !== 'all') coverage.narrowProcesses(processes === 'none' ? 'none' : 'tree');
  if (processes === 'none') return [];
  if (areProcessesHidden()) coverage.addGap('processes_hidden');
  if (processes === 'all') return listProcesses();
  const tree = listProcessTree(processes);
  if (tree === undefined) coverage.addGap('process_missing', String(processes));
  return tree ?? [];
}

function describeFile(place: string, rawPath: string | Buffer): Pick<TokenCopy, 'place' | 'fileKind'> {
  const fileKind = kindOfFile(place, attempt(() => readStart(rawPath)) ?? Buffer.alloc(0));
  return { place, ...(fileKind && { fileKind }) };
}

/** Reads the start of a file, up to the maximum size of a managed file. */
function readStart(path: string | Buffer): Buffer {
  const fd = openWithoutAccessTime(path, constants.O_NONBLOCK);
  const buffer = Buffer.alloc(limits.tokenFileMaxBytes);
  try {
    return buffer.subarray(0, readSync(fd, buffer));
  } finally {
    closeSync(fd);
  }
}

function readsTerminal(pid: number): boolean {
  return /^\/dev\/(?:pts\/|tty)/.test(attempt(() => readlinkSync(`/proc/${pid}/fd/0`)) ?? '');
}

function describeProcess(pid: number): Pick<TokenCopy, 'place' | 'pid' | 'ports'> {
  const ports = listeningPorts([pid]).slice(0, limits.portsPerProcess);
  return { place: processName(pid), pid, ...(ports.length === 0 ? {} : { ports }) };
}

/** Returns a function that finds the tokens in a file or process, and records in `coverage` whether it was readable. */
function createFinder(
  { coverage, match, shortest }: Findings,
  hashes: HashSearch,
  records: CleanRecords | undefined,
  pause: () => unknown,
): (source: Source) => ReadonlySet<SearchedToken> {
  // Reusing one buffer is faster. Its memory becomes resident only up to the size of the largest file.
  const scratch = Buffer.allocUnsafe(limits.scanFileBytes);
  const searchFile = (file: string | Buffer, found: Set<SearchedToken>): ReturnType<typeof readPieces> => {
    if (records?.isStillClean(file)) return 'read';
    const path = file.toString();
    let recordable: FileVersion | undefined;
    const beforeRead = (fd: number, stat: FileVersion): void => {
      if (records?.mayRecord(fd, stat)) recordable = stat;
    };
    let isFirstPiece = true;
    const onPiece = (piece: Buffer): void => {
      // Look for hashes only in the first piece, which is the file's undecoded text, and never in /proc.
      if (isFirstPiece && (path.startsWith('/proc/') || hashes.add(path, piece))) recordable = undefined;
      isFirstPiece = false;
      pause();
    };
    const options = { maxBytes: limits.scanFileBytes, layers: { shortest, onPiece }, scratch, beforeRead };
    const outcome = readPieces(file, options, (piece) => {
      pause();
      return match(piece, found);
    });
    if (recordable !== undefined && outcome === 'read' && found.size === 0) records?.record(recordable);
    return outcome;
  };

  return ({ pid, files, listedPath }) => {
    const found = new Set<SearchedToken>();
    let isRead = files.length > 0;
    for (const file of files) {
      const outcome = searchFile(file, found);
      const path = listedPath ?? file.toString();
      if (outcome === 'too_large') coverage.skip(path, outcome);
      if (outcome === 'unread') coverage.skip(path, pid === undefined ? 'unreadable' : 'protected_process');
      isRead &&= outcome === 'read';
    }
    if (isRead) coverage.count(pid === undefined ? 'files' : 'processes');
    return found;
  };
}

/** The search alternates between working and sleeping for this long. */
const WORK_MS = 20;
/** The initial time in which a search never sleeps, because the agent waits at least as long before the next search. */
const UNPACED_MS = 1_000;

/**
 * Returns a function that throttles the search, and must be called often. After `UNPACED_MS`, that function sleeps for
 * half of the time. It returns true once `maxMs` has passed or the agent has exited.
 */
function createPace(maxMs: number, isAbandoned: () => boolean): () => boolean {
  const sleeper = new Int32Array(new SharedArrayBuffer(4));
  const endMs = performance.now() + maxMs;
  const pacedFromMs = performance.now() + UNPACED_MS;
  let workedFromMs = performance.now();
  let isOver = false;
  return () => {
    if (isOver || performance.now() - workedFromMs < WORK_MS) return isOver;
    if (workedFromMs >= pacedFromMs) Atomics.wait(sleeper, 0, 0, WORK_MS);
    workedFromMs = performance.now();
    isOver = workedFromMs >= endMs || isAbandoned();
    return isOver;
  };
}
