/**
 * Tracks when each caller last used a shared token at a service, so that operators can tell when the token is no longer
 * needed. Rotations use the list only as the start of a history: see `rhythms.ts`.
 */

import { limits } from '@rollcall/core/limits';
import { type Caller, callerKey, latestCallers } from '@rollcall/core/rotation';
import { type KeyedRecord, keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { awaitOrUnreadable, type Tables } from '../../database/trust-row.ts';
import { isStoredToken } from '../versions/secrets.ts';
import type { NamingPods } from './host-reports.ts';
import { UnwrittenCallers } from './unwritten-callers.ts';

export const RECENT_CALLERS_FLUSH_MS = 60_000;

export interface RecentCallers {
  /** Changes only memory. */
  note(secret: string, caller: Caller): void;
  /** Newest first. Lacks the uses that other replicas have not written yet. */
  of(from: Db, secret: string): Promise<readonly Caller[]>;
  /** Call when the secret is deleted. */
  forget(tx: Tx, secret: string): Promise<void>;
  /** Like `flush`, but at most once per `RECENT_CALLERS_FLUSH_MS`, because a busy service always has new uses. */
  flushIfDue(): Promise<void>;
  /** Merges the uses since the last call into the stored lists. */
  flush(): Promise<void>;
}

export const recentRecords: KeyedRecord<readonly Caller[]> = keyedRecord('recent_callers');

export function createRecentCallers(
  deps: Tables & NamingPods & { readonly clock: { monotonic(): number } },
): RecentCallers {
  const { db, vault, clock } = deps;
  const unwritten = new UnwrittenCallers<Caller>(
    {
      keyOf: (caller) => `${caller.verifier}\n${callerKey(caller)}`,
      merge: (one, other) => (one.atMs > other.atMs ? one : other),
      capacity: 2 * limits.recentCallers,
      keep: (callers) => latestCallers(callers, limits.recentCallers),
    },
    (secret, callers) => {
      const pods = deps.reports.podNames(secret);
      return callers.map((one) => pods.caller(one));
    },
  );
  let dueAt = Number.NEGATIVE_INFINITY;

  const read = async (from: Db, secret: string): Promise<readonly Caller[]> => {
    const found = await awaitOrUnreadable(recentRecords.find(from, vault, secret));
    return found === undefined || found === 'unreadable' ? [] : found;
  };

  const flush = (): Promise<void> =>
    unwritten.flush(async (secret, addTo) => {
      dueAt = clock.monotonic() + RECENT_CALLERS_FLUSH_MS;
      await transact(db, async (tx) => {
        // Another replica may have deleted the secret.
        if (!(await isStoredToken(tx, secret))) return;
        await recentRecords.write(tx, vault, secret, addTo(await read(tx, secret)));
      });
    });

  return {
    note: (secret, caller) => unwritten.note(secret, caller),
    of: async (from, secret) => unwritten.addTo(secret, await read(from, secret)),
    flush,

    async forget(tx, secret) {
      await recentRecords.delete(tx, secret);
      unwritten.forget(secret);
    },

    async flushIfDue() {
      if (clock.monotonic() >= dueAt) await flush();
    },
  };
}
