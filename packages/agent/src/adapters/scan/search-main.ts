/**
 * Entry point of the search process. It reads its request from standard input and writes one JSON line per copy, then
 * a list of the copies with their readers, and last the totals.
 * Its priority is low but not the lowest, or it would never finish on a busy host.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { constants, getPriority, setPriority } from 'node:os';
import { setFlagsFromString } from 'node:v8';
import { limits } from '@rollcall/core/limits';
import { attempt } from '@rollcall/run/internal/run-files';
import { createFindings } from '../../scan/findings.ts';
import type { TokenCopy } from '../../scan/search.ts';
import { ENGINE_PLACE } from './ask-docker.ts';
import { openCleanRecords } from './clean-records.ts';
import { withReaders } from './find-readers.ts';
import { searchHost } from './search-host.ts';
import type { SearchInput } from './search-process.ts';
import { thisSystem } from './system.ts';

// An agent with a high `Nice=` may not raise its priority.
setPriority(Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL));
// Otherwise the heap for short-lived objects grows with the number of files, by about 70 MB.
setFlagsFromString('--semi-space-growth-factor=1');
const parent = process.ppid;
const request = JSON.parse(readFileSync(0, 'utf8')) as SearchInput;
const write = (line: unknown) => writeFileSync(1, `${JSON.stringify(line)}\n`);
void search();

async function search(): Promise<void> {
  const copies: TokenCopy[] = [];
  const findings = createFindings(
    request.tokens,
    (copy) => {
      copies.push(copy);
      write(copy);
    },
    request.managed,
  );
  if (request.stores !== undefined) {
    const { searchStores } = await import('../../scan/search-stores.ts');
    const { replayStores } = await import('../../scan/read-stores.ts');
    await searchStores(request, findings, replayStores(request.storeContents ?? []));
  }
  if (request.cluster !== undefined) {
    // By default, V8 lets the heap grow by many pages of a list before it frees them.
    setFlagsFromString('--optimize-for-size');
    const { searchCluster } = await import('./search-cluster.ts');
    // A cluster that does not answer must leave time for the host.
    await searchCluster(request.cluster, findings, AbortSignal.timeout(limits.scanMs / 2));
  }
  if (request.docker?.failure) findings.coverage.skip(ENGINE_PLACE, request.docker.failure);
  const options = {
    docker: request.docker?.containers ?? [],
    maxMs: limits.scanMs - (request.spentMs ?? 0) - performance.now(),
    isAbandoned: () => process.ppid !== parent,
    records: request.records && openCleanRecords(request.records, Date.now()),
  };
  const totals = searchHost(request, options, write, findings);
  const isFound = copies.length + findings.inManagedFiles.length > 0;
  const attributed = isFound ? attempt(() => withReaders(copies, findings, request)) : [];
  if (isFound && attributed !== undefined) write(attributed);
  // With systemd, a rotation relies on the readers.
  write({ ...totals, isComplete: totals.isComplete && (attributed !== undefined || !thisSystem.hasSystemd()) });
}
