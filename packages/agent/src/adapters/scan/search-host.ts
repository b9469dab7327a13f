/**
 * Searches this host for copies of tokens: first process environments and arguments, then files. It reads one file at a
 * time and sleeps half of the time. It blocks its thread, so `search-main.ts` runs it in a separate process.
 */
import { closeSync, constants, openSync, readSync } from 'node:fs';
import { kindOfFile } from '@rollcall/core/internal/managed-files';
import { limits } from '@rollcall/core/limits';
import { readPieces } from '@rollcall/protocol/adapters/search-files';
import { attempt } from '@rollcall/run/internal/run-files';
import type { Coverage } from '../../scan/coverage.ts';
import { createFindings, type Findings } from '../../scan/findings.ts';
import { createHashSearch, type HashSearch } from '../../scan/hashes.ts';
import { isCronFile, unitOfFile } from '../../scan/launchers.ts';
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
import { listNearbyFiles } from './nearby-files.ts';
import { listSearchedFiles } from './searched-files.ts';
import { type System, thisSystem } from './system.ts';

export interface SearchOptions {
  readonly maxMs: number;
  /** Whether the agent that started the search has exited. */
  readonly isAbandoned?: () => boolean;
  readonly system?: System;
}

/** Reports each copy as soon as it is found, so that results are not lost if a broken disk hangs. */
export function searchHost(
  { tokens, ...searched }: SearchRequest,
  { maxMs, isAbandoned = () => false, system = thisSystem }: SearchOptions,
  report: (copy: TokenCopy) => void,
  findings: Findings = createFindings(tokens, report, searched.managed),
): Omit<SearchResult, 'copies'> {
  const isOver = createPace(maxMs, isAbandoned);
  const { coverage, visited } = findings;
  const hashes = createHashSearch(tokens);
  const findIn = createFinder(findings, hashes, isOver);
  const finish = (isComplete: boolean): Omit<SearchResult, 'copies'> => {
    const { found, unchecked } = hashes.finish(isOver);
    findings.noteHashes(found);
    coverage.skipHashes(unchecked);
    return findings.totals(isComplete);
  };

  for (const source of listSources(searched, coverage, system)) {
    const { pid, listedPath = '', linkedDirectory } = source;
    if (isOver()) {
      // Linked directories come last, so the search has finished the paths that the operator chose.
      if (linkedDirectory !== undefined) coverage.addGap('link_unfinished', linkedDirectory);
      return finish(linkedDirectory !== undefined);
    }
    if (pid !== undefined) visited.pids.push(pid);
    if (unitOfFile(listedPath) || isCronFile(listedPath)) visited.launchers.add(listedPath);
    const found = pid === undefined ? findIn(source) : findUntracked(pid, () => findIn(source));
    if (found.size > 0) findings.note(found, source.describe());
  }
  return finish(true);
}

interface Source {
  readonly pid?: number;
  readonly files: readonly (string | Buffer)[];
  /** The path to report if the file cannot be read. For a link, this is the link, because the operator may have to remove it. */
  readonly listedPath?: string;
  readonly linkedDirectory?: string | undefined;
  /** Called only if a token was found. */
  readonly describe: () => Pick<TokenCopy, 'place' | 'pid' | 'ports' | 'fileKind'>;
}

function* listSources(places: SearchedPlaces, coverage: Coverage, system: System): Generator<Source, void> {
  const pids = selectProcesses(places, coverage);
  for (const pid of pids) {
    yield { pid, files: [`/proc/${pid}/environ`, `/proc/${pid}/cmdline`], describe: () => describeProcess(pid) };
  }
  const entries = listSearchedFiles(places, coverage, readMounts());
  // These have a budget of their own, and linked directories may use up the time.
  for (const { path, openAs, isRuntime } of places.isDefault ? listNearbyFiles(places, pids, coverage, system) : []) {
    yield {
      files: [openAs],
      listedPath: path,
      describe: () => ({ place: path, ...(isRuntime && { fileKind: 'runtime' }) }),
    };
  }
  for (const { kind, path, rawPath, listedPath, linkedDirectory } of entries) {
    if (kind === 'unread' || kind === 'too_large') coverage.skip(path, kind === 'unread' ? 'unreadable' : kind);
    yield {
      files: kind === 'file' ? [rawPath] : [],
      listedPath,
      linkedDirectory,
      describe: () => describeFile(path, rawPath),
    };
  }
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
  const [fd, buffer] = [openSync(path, constants.O_NONBLOCK), Buffer.alloc(limits.tokenFileMaxBytes)];
  try {
    return buffer.subarray(0, readSync(fd, buffer));
  } finally {
    closeSync(fd);
  }
}

function describeProcess(pid: number): Pick<TokenCopy, 'place' | 'pid' | 'ports'> {
  const ports = listeningPorts(pid).slice(0, limits.portsPerProcess);
  return { place: processName(pid), pid, ...(ports.length === 0 ? {} : { ports }) };
}

/** Returns the tokens that a file or process contains. */
function createFinder(
  { coverage, match }: Findings,
  hashes: HashSearch,
  pause: () => unknown,
): (source: Source) => ReadonlySet<SearchedToken> {
  return ({ pid, files, listedPath }) => {
    const found = new Set<SearchedToken>();
    // Hashes count only in the plain text of a stored file, which is its first piece.
    let mayHaveHashes = !`${files[0]}`.startsWith('/proc/');
    let isRead = files.length > 0;
    for (const file of files) {
      const outcome = readPieces(file, { maxBytes: limits.scanFileBytes }, (piece) => {
        pause();
        if (mayHaveHashes) hashes.add(file.toString(), piece);
        mayHaveHashes = false;
        return match(piece, found);
      });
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

/** Call the result often. It sleeps for `WORK_MS` after each `WORK_MS` of work, and returns true if the search must stop. */
function createPace(maxMs: number, isAbandoned: () => boolean): () => boolean {
  const sleeper = new Int32Array(new SharedArrayBuffer(4));
  const endMs = performance.now() + maxMs;
  let workedFromMs = performance.now();
  let isOver = false;
  return () => {
    if (isOver || performance.now() - workedFromMs < WORK_MS) return isOver;
    Atomics.wait(sleeper, 0, 0, WORK_MS);
    workedFromMs = performance.now();
    isOver = workedFromMs >= endMs || isAbandoned();
    return isOver;
  };
}
