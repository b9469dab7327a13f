/** Searches the host in a separate process, so that many files or a broken disk do not delay the heartbeats. */
import { spawn } from 'node:child_process';
import { limits } from '@rollcall/core/limits';
import { createCoverage } from '../../scan/coverage.ts';
import type { StoreContent } from '../../scan/read-stores.ts';
import type { SearchRequest, SearchResult, TokenCopy } from '../../scan/search.ts';
import { ownCommand } from '../system/own-command.ts';
import { askDocker, type DockerAnswer } from './ask-docker.ts';
import type { RecordFiles } from './clean-records.ts';

export interface SearchInput extends SearchRequest {
  readonly storeContents?: readonly StoreContent[];
  /** The agent asks the engine, because only the agent knows which containers it keeps locked with `listChanges`. */
  readonly docker?: DockerAnswer;
  /** The time that reading the stores has taken from `scanMs`. */
  readonly spentMs?: number;
  /** The descriptors that the search process has inherited. */
  readonly records?: RecordFiles;
}

/** Under this name, the single executable runs `search-main.ts` instead of the CLI. */
const SEARCH_PROCESS_NAME = 'rollcall-search';

/** The process exits after `scanMs` unless it hangs on a broken disk. */
const KILL_MS = limits.scanMs + 10_000;

/** `recordFiles` is called just before the process starts, because another search may replace the files until then. */
export async function searchInProcess(
  request: SearchRequest,
  signal: AbortSignal,
  recordFiles?: () => RecordFiles,
): Promise<SearchResult> {
  const input = request.stores === undefined ? request : await withStoreContents(request, signal);
  const docker = await askDocker(request);
  return runSearch({ ...input, docker }, signal, recordFiles?.());
}

async function withStoreContents(request: SearchRequest, stopped: AbortSignal): Promise<SearchInput> {
  const startedAtMs = performance.now();
  const { readStores } = await import('../../scan/read-stores.ts');
  const { openStore } = await import('@rollcall/platforms/adapters/open-store');
  const storeContents = await readStores(request, async (address) =>
    (await openStore(address, process.env)).read(AbortSignal.any([stopped, AbortSignal.timeout(limits.scanMs / 10)])),
  );
  return { ...request, storeContents, spentMs: performance.now() - startedAtMs };
}

function runSearch(request: SearchInput, signal: AbortSignal, files: RecordFiles | undefined): Promise<SearchResult> {
  const inherited = [files?.next, files?.previous].filter((fd) => fd !== undefined);
  const records = files && { next: 3, previous: files.previous === undefined ? undefined : 4 };
  return new Promise((resolve, reject) => {
    const isLocal = request.cluster === undefined;
    // Pass the tokens through a pipe, because other processes can read arguments and environments.
    const child = spawn(...ownCommand('search-main', () => import.meta.url), {
      argv0: SEARCH_PROCESS_NAME,
      cwd: isLocal ? '/' : undefined,
      // The variables name the cluster, its credentials and the proxy.
      env: isLocal ? {} : process.env,
      stdio: ['pipe', 'pipe', 'ignore', ...inherited],
      signal,
      killSignal: 'SIGKILL',
      timeout: KILL_MS,
    });
    const chunks: Buffer[] = [];
    child.stdout?.on('data', (chunk: Buffer) => chunks.push(chunk));
    child.once('error', reject);
    child.once('close', (status, endedBy) => {
      if (status === 0 || child.killed) resolve(readResult(Buffer.concat(chunks).toString(), request));
      else reject(Object.assign(new Error('the search crashed'), { code: endedBy ?? `status ${status}` }));
    });
    // The child may exit before it has read all input.
    child.stdin?.on('error', () => undefined);
    child.stdin?.end(JSON.stringify({ ...request, records }));
  });
}

/** If the search timed out, the totals line is missing. The copies before it still count. */
function readResult(output: string, { tokens }: SearchRequest): SearchResult {
  const lines = output.slice(0, output.lastIndexOf('\n') + 1).split('\n');
  const found = lines
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as TokenCopy | TokenCopy[] | Omit<SearchResult, 'copies'>);
  const copies = found.find((line) => Array.isArray(line)) ?? found.filter((line) => 'place' in line);
  const totals = found.find((line) => 'isComplete' in line) ?? {
    ...createCoverage(tokens).summarize(),
    more: 0,
    isComplete: false,
  };
  return { ...totals, copies };
}
