/**
 * Tracks callers that sent a disabled version of a shared token and were refused, so that operators can find programs
 * that missed a rotation. The lists are only informational. They are separate from the record in `callers.ts`, so that
 * someone with a disabled token cannot push evidence out of that size-limited record.
 */

import { refusedCallerRule } from '@rollcall/core/internal/callers';
import { limits } from '@rollcall/core/limits';
import type { RefusedCaller, RefusedUse } from '@rollcall/core/rotation';
import { networkOf } from '@rollcall/protocol';
import type { SharedTables } from '../../continuity/replicas/updates.ts';
import { upsertRows } from '../../database/batches.ts';
import type { Db, RefusedCallersTable, Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { openRow, readOrUnreadable, sealRow } from '../../database/trust-row.ts';
import type { NamingPods } from './host-reports.ts';
import { UnwrittenCallers } from './unwritten-callers.ts';

export interface RefusedCallers {
  /** Records a refused use in memory. `flush` writes it. */
  note(secret: string, version: number, use: RefusedUse): void;
  /** Returns the refused callers of one version, newest first. */
  of(secret: string, version: number): readonly RefusedCaller[];
  /** Returns the callers of any version that were refused since this time. */
  since(secret: string, sinceMs: number): readonly RefusedCaller[];
  /** How many callers of any version were refused since this time. */
  countSince(secret: string, sinceMs: number): number;
  /** Deletes the callers of one version, or of all versions. Call when those versions are destroyed. */
  forget(tx: Tx, secret: string, version?: number): Promise<void>;
  /** Writes what has changed since the last call. */
  flush(): Promise<void>;
}

const NONE: readonly RefusedCaller[] = [];

/** Loads the stored lists, and returns a tracker that follows other replicas' changes to them. */
export async function createRefusedCallers(deps: SharedTables & NamingPods): Promise<RefusedCallers> {
  const { db, vault, updates } = deps;
  const lists = new Map<string, List>();
  const unwritten = new UnwrittenCallers(
    () => refusedCallerRule({ most: limits.refusedCallers, networkOf }),
    (key, callers) => {
      const pods = deps.reports.podNames(lists.get(key)?.secret ?? '');
      return callers.map((one) => ({ ...one, address: pods.of(one.address, one.lastMs, one.verifier) }));
    },
  );
  const listOf = (secret: string, version: number): List => {
    const key = `${version} ${secret}`;
    const list = lists.get(key) ?? { key, secret, version, stored: NONE };
    lists.set(key, list);
    return list;
  };
  const listsOf = (secret: string) => [...lists.values()].filter((list) => list.secret === secret);
  const callersOf = ({ key, stored }: List) => unwritten.addTo(key, stored);
  const since: RefusedCallers['since'] = (secret, sinceMs) =>
    listsOf(secret)
      .flatMap(callersOf)
      .filter(({ lastMs }) => lastMs >= sinceMs);

  const read = async (from: Db): Promise<void> => {
    const rows = await from.selectFrom('refused_callers').selectAll().execute();
    for (const list of lists.values()) list.stored = NONE;
    for (const row of rows) {
      // A damaged list is safe to discard, because it is only informational.
      const opened = readOrUnreadable(() => openRow<RefusedCallersTable>(vault, 'refused_callers', row));
      if (opened !== 'unreadable')
        listOf(row.secret, row.version).stored = JSON.parse(opened.callers) as RefusedCaller[];
    }
  };
  await read(db);
  updates.listen('refused_callers', read);

  const flush = (): Promise<void> =>
    unwritten.flush(async (key, addTo) => {
      const list = lists.get(key);
      if (list === undefined) return;
      const { secret, version } = list;
      list.stored = await transact(db, async (tx) => {
        const callers = (await isKept(tx, list)) ? addTo(list.stored) : NONE;
        const fields = { secret, version, callers: JSON.stringify(callers) };
        const row = sealRow<RefusedCallersTable>(vault, 'refused_callers', fields);
        // The list is empty if the version was destroyed meanwhile.
        if (callers.length > 0) await upsertRows(tx, 'refused_callers', ['secret', 'version'], [row]);
        await updates.announce(tx, 'refused_callers', [secret]);
        return callers;
      });
    });

  return {
    of: (secret, version) => callersOf(listOf(secret, version)),

    note: (secret, version, { atMs, ...use }) =>
      unwritten.note(listOf(secret, version).key, { ...use, firstMs: atMs, lastMs: atMs }),

    since,
    countSince: (secret, sinceMs) => since(secret, sinceMs).length,

    async forget(tx, secret, version) {
      const all = tx.deleteFrom('refused_callers').where('secret', '=', secret);
      await (version === undefined ? all : all.where('version', '=', version)).execute();
      await updates.announce(tx, 'refused_callers', [secret]);
      for (const { key } of version === undefined ? listsOf(secret) : [listOf(secret, version)]) {
        lists.delete(key);
        unwritten.forget(key);
      }
    },

    flush,
  };
}

interface List {
  readonly key: string;
  readonly secret: string;
  readonly version: number;
  stored: readonly RefusedCaller[];
}

/** Returns whether the version exists and has not been destroyed. */
async function isKept(tx: Tx, { secret, version }: List): Promise<boolean> {
  const query = tx
    .selectFrom('secret_versions')
    .select('state')
    .where('secret', '=', secret)
    .where('version', '=', version);
  const row = await query.executeTakeFirst();
  return row !== undefined && row.state !== 'destroyed';
}
