/**
 * Passes the records of clean files from each search to the next. They are in a file without a name, which only the agent has open.
 * So they take none of its memory, and are gone after a restart, an upgrade or a reboot.
 */
import { close, constants, open } from 'node:fs';
import { uptime } from 'node:os';
import { type Conditions, identifyTokens, mayReuse } from '../../scan/clean-files.ts';
import type { Search } from '../../scan/search.ts';
import { searchInProcess } from './search-process.ts';

const O_TMPFILE = 0o20_000_000 | constants.O_DIRECTORY;

/** Returns a search that skips unchanged clean files. The records are stored in `directory` until `stopped` aborts. */
export function createRepeatedSearch(directory: string, stopped: AbortSignal): Search {
  let kept: { readonly fd: number; readonly conditions: Conditions } | undefined;
  const keep = (records: typeof kept): void => {
    if (kept !== undefined) close(kept.fd, () => undefined);
    kept = records;
  };
  stopped.addEventListener('abort', () => keep(undefined), { once: true });

  return async (request, signal) => {
    const next = await openUnnamed(directory);
    if (next === undefined) return searchInProcess(request, signal);
    const conditions = { tokens: identifyTokens(request.tokens), bootedAtMs: Date.now() - uptime() * 1_000 };
    try {
      return await searchInProcess(request, signal, () => ({
        previous: kept !== undefined && mayReuse(kept.conditions, conditions) ? kept.fd : undefined,
        next,
      }));
    } finally {
      // Each record is valid by itself, also if the search did not finish.
      keep({ fd: next, conditions });
      if (stopped.aborted) keep(undefined);
    }
  };
}

function openUnnamed(directory: string): Promise<number | undefined> {
  return new Promise((resolve) => {
    open(directory, O_TMPFILE | constants.O_RDWR | constants.O_EXCL, 0o600, (error, fd) =>
      resolve(error ? undefined : fd),
    );
  });
}
