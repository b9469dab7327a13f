/**
 * Searches this host for copies of tokens: first processes and the settings of containers, then files. It reads one file
 * at a time and sleeps half of the time. It blocks its thread, so `search-main.ts` runs it in a separate process.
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
  readonly maxMs: number;
  /** Whether the agent that started the search has exited. */
  readonly isAbandoned?: () => boolean;
  readonly system?: System;
  /** The containers of the Docker engine. */
  readonly docker?: readonly Container[];
  readonly records?: CleanRecords | undefined;
}

/** Reports each copy as soon as it is found, so that results are not lost if a broken disk hangs. */
export function searchHost(
  { tokens, ...searched }: SearchRequest,
  { maxMs, isAbandoned = () => false, system = thisSystem, docker = [], records }: SearchOptions,
  report: (copy: TokenCopy) => void,
  findings: Findings = createFindings(tokens, report, searched.managed),
): Omit<SearchResult, 'copies'> {
  const isOver = createPace(maxMs, isAbandoned);
  const { coverage, visited } = findings;
  const hashes = createHashSearch(tokens);
  const findIn = createFinder(findings, hashes, records, isOver);
  const finish = (isComplete: boolean): Omit<SearchResult, 'copies'> => {
    records?.flush();
    const { found, unchecked } = hashes.finish(isOver);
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
    if (isOver()) {
      // Linked directories come last, so the search has finished the paths that the operator chose.
      if (linkedDirectory !== undefined) coverage.addGap('link_unfinished', linkedDirectory);
      return finish(linkedDirectory !== undefined);
    }
    if (source.process !== undefined) visited.processes.push(source.process);
    if (listedPath.startsWith('/') && (unitOfFile(listedPath) || isCronFile(listedPath)))
      visited.launchers.add(listedPath);
    const found = pid === undefined ? findIn(source) : findUntracked(pid, () => findIn(source));
    if (found.size > 0) findings.note(found, source.describe());
  }
  return finish(true);
}

interface Source {
  readonly pid?: number;
  readonly process?: RunningProcess;
  readonly files: readonly (string | Buffer)[];
  /** The path to report if the file cannot be read. For a link, this is the link, because the operator may have to remove it. */
  readonly listedPath?: string;
  readonly linkedDirectory?: string | undefined;
  /** Called only if a token was found. */
  readonly describe: () => Pick<TokenCopy, 'place' | 'pid' | 'ports' | 'fileKind'>;
}

function* listSources(
  places: SearchedPlaces,
  programs: Programs,
  coverage: Coverage,
  system: System,
): Generator<Source, void> {
  const { running, containers } = programs;
  const containerOf = new Map(containers.flatMap((one) => one.members.map(({ pid }) => [pid, one] as const)));
  const byPid = new Map(running.map((one) => [one.pid, one]));
  for (const one of running) {
    const { pid } = one;
    if (isOperators(one, () => readsTerminal(pid)) || isOfCheck(one, byPid)) continue;
    const container = containerOf.get(pid);
    // They have inherited the password for the first start.
    if (container !== undefined && isDatabaseServer(container)) continue;
    const describe: Source['describe'] = () => (container ? describeContainer(container) : describeProcess(pid));
    yield { pid, process: one, files: [`/proc/${pid}/environ`, `/proc/${pid}/cmdline`], describe };
  }
  yield* listStaleSources(places, containers);
  const entries = listSearchedFiles(places, coverage, readMounts());
  // These have a budget of their own, and linked directories may use up the time.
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

/** With `scan_paths`, only those that have come from one of these paths. */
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

/** As much as a managed file can have. */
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

/** Returns the tokens that a file or process contains. */
function createFinder(
  { coverage, match, shortest }: Findings,
  hashes: HashSearch,
  records: CleanRecords | undefined,
  pause: () => unknown,
): (source: Source) => ReadonlySet<SearchedToken> {
  // Reading into the same memory again is faster. It becomes resident only up to the size of the largest file.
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
      // Hashes count only in the plain text of a stored file, which is its first piece.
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

const WORK_MS = 20;
/** A search does not sleep for this long, because the agent pauses at least as long before the next one. */
const UNPACED_MS = 1_000;

/** Call the result often. After `UNPACED_MS`, it sleeps for half of the time. It returns true if the search must stop. */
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
