/** Lets concurrent requests share one transaction, and so one sync of the disk and one statement for each table. */

import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { Db, Tx } from './schema.ts';
import { transact } from './transaction.ts';

/** The result of one request in a batch. A refusal does not affect the others. */
export type Outcome<T> = T | RollcallError;

export function asOutcome(error: unknown): RollcallError {
  if (isRollcallError(error)) return error;
  throw error;
}

export function unwrap<T>(outcome: Outcome<T> | undefined): T {
  if (outcome === undefined) throw new TypeError('a request in a batch has no outcome');
  if (outcome instanceof RollcallError) throw outcome;
  return outcome;
}

/**
 * A batch takes requests until its transaction begins. That is at once, unless `gather` returns a promise to wait for;
 * its signal aborts when the batch is full. Callers continue after the commit. If `run` or the commit fails, all of them
 * get that error.
 */
export function shareTransactions<Request, Result>(
  db: Db,
  run: (tx: Tx, requests: readonly Request[]) => Promise<ReadonlyMap<Request, Outcome<Result>>>,
  gather?: (full: AbortSignal) => Promise<void> | undefined,
): (request: Request) => Promise<Result> {
  let open:
    | {
        readonly requests: Request[];
        readonly full: AbortController | undefined;
        readonly done: ReturnType<typeof run>;
      }
    | undefined;
  const begin = () => {
    const requests: Request[] = [];
    const close = () => {
      if (open?.requests === requests) open = undefined;
    };
    const write = () =>
      transact(db, (tx) => {
        close();
        return run(tx, requests);
      });
    const full = gather && new AbortController();
    const done = (full && gather(full.signal))?.then(write) ?? write();
    // The transaction may fail before it begins.
    return { requests, full, done: done.finally(close) };
  };
  return async (request) => {
    if (open === undefined || open.requests.length >= limits.requestsPerTransaction) open = begin();
    if (open.requests.push(request) === limits.requestsPerTransaction) open.full?.abort();
    return unwrap((await open.done).get(request));
  };
}
