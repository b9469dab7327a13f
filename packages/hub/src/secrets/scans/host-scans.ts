/**
 * Keeps the requests for scans and each host's last result. In a scan, an agent searches files and processes for copies
 * of its shared tokens. A scan's id is the timestamp of the request, so one result satisfies all earlier requests.
 *
 * Results are written to the database in batches. If one is lost or corrupt, the hub asks again and the agent resends
 * it.
 */

import { limits } from '@rollcall/core/limits';
import type { ScanReport } from '@rollcall/protocol';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import type { SharedTables } from '../../continuity/replicas/updates.ts';
import { upsertRows } from '../../database/batches.ts';
import { deleteMeta, findMeta, writeMeta } from '../../database/meta.ts';
import { keyedRecord } from '../../database/records.ts';
import type { HostScansTable, Tx } from '../../database/schema.ts';
import { readSnapshot, transact } from '../../database/transaction.ts';
import { awaitOrUnreadable, openRow, readOrUnreadable, sealRow } from '../../database/trust-row.ts';
import { WriteBehindMap } from '../../database/write-behind-map.ts';

export interface StoredScan extends ScanReport {
  /**
   * The most recent copies that earlier scans found and this one did not. `askedAtMs` is the id of the last scan that
   * found the copy. `goneAtMs` is set only if the scan that first missed the copy was complete.
   */
  readonly gone?:
    | readonly (ScanReport['copies'][number] & { readonly askedAtMs: number; readonly goneAtMs?: number })[]
    | undefined;
}

export interface HostScans {
  /** Requests a scan no older than `sinceMs` from every host that has this token. */
  ask(secret: string, sinceMs: number): void;
  /** Returns a counter that increases with each new request. */
  readonly countRequests: () => number;
  /** Like `ask`, but survives a restart. This is for operators' requests, because a rotation repeats its own. */
  storeRequest(tx: Tx, secret: string, sinceMs: number): Promise<void>;
  /**
   * Loads the requests that other replicas have stored. Drops requests that are not stored, unless their secret is
   * rotating.
   */
  reloadRequests(isRotating: (secret: string) => boolean): Promise<void>;
  /**
   * Returns the timestamp of the host's outstanding scan request, to send in the heartbeat response; `undefined` if
   * there is none. `timeFor` can replace the time of one secret's request for this host, or withhold it by returning 0.
   */
  due(host: SearchedHost, timeFor?: (secret: string, askedAtMs: number) => number): number | undefined;
  /** Returns this incarnation's last result. Its `id` is the timestamp of the request it answers. */
  of(host: Omit<SearchedHost, 'assignments'>): StoredScan | undefined;
  /** Replaces the host's result in memory. `flush` stores it. */
  write(host: Omit<SearchedHost, 'assignments'>, report: ScanReport): void;
  /** Deletes the request for this token. Call it when the token's rotation has finished. */
  forget(tx: Tx, secret: string): Promise<void>;
  /** Writes the results that arrived since the last call. */
  flush(): Promise<void>;
}

interface SearchedHost {
  readonly id: string;
  readonly incarnation: number;
  readonly assignments: readonly { readonly secret: string }[];
}

/** Loads the stored requests and results, and returns a cache that follows other replicas' results. */
export async function createHostScans(
  deps: SharedTables & {
    readonly registry?: { onDeparted(drop: (id: string) => void): void };
    readonly clock: Pick<HubClock, 'now'>;
  },
): Promise<HostScans> {
  const { db, vault, clock } = deps;
  const asked = new Map<string, number>();
  const results = new WriteBehindMap<{ readonly incarnation: number; readonly report: StoredScan }>();

  deps.registry?.onDeparted((host) => results.delete(host));
  await deps.updates.follow('host_scans', (stored, isRecent) => {
    const row = readOrUnreadable(() => openRow<HostScansTable>(vault, 'host_scans', stored));
    if (row === 'unreadable' || results.isUnwritten(row.host)) return;
    const report = JSON.parse(row.report) as StoredScan;
    // If the clock was set back, a result from the future would satisfy later requests.
    if (isRecent || report.id <= clock.now()) results.set(row.host, { incarnation: row.incarnation, report });
  });

  let requests = 0;
  const ask = (secret: string, sinceMs: number): void => {
    if (sinceMs <= (asked.get(secret) ?? 0)) return;
    asked.set(secret, sinceMs);
    requests += 1;
  };
  let stored = new Map<string, string>();
  const reloadRequests: HostScans['reloadRequests'] = (isRotating) =>
    readSnapshot(db, async (tx) => {
      const found = new Map<string, string>();
      for (const secret of await keyedRecord('scan').listIds(tx)) {
        const text = await awaitOrUnreadable(findMeta(tx, vault, `scan ${secret}`));
        if (text === undefined) continue;
        found.set(secret, text);
        // Adopt each stored value only once. A corrupt or future time would otherwise request a new scan at each
        // reload.
        if (text !== stored.get(secret)) ask(secret, requestedAt(text, clock.now()));
      }
      stored = found;
      for (const secret of asked.keys()) if (!stored.has(secret) && !isRotating(secret)) asked.delete(secret);
    });
  await reloadRequests(() => false);
  const find = ({ id, incarnation }: Omit<SearchedHost, 'assignments'>) => {
    const found = results.get(id);
    return found?.incarnation === incarnation ? found.report : undefined;
  };
  return {
    ask,
    countRequests: () => requests,
    reloadRequests,
    async storeRequest(tx, secret, sinceMs) {
      await writeMeta(tx, vault, `scan ${secret}`, String(sinceMs));
      ask(secret, sinceMs);
    },
    due(host, timeFor = (_secret, askedAtMs) => askedAtMs) {
      // Fast path: usually no scan has been requested.
      if (asked.size === 0) return undefined;
      const times = host.assignments.map(({ secret }) => {
        const askedAtMs = asked.get(secret);
        return askedAtMs === undefined ? 0 : timeFor(secret, askedAtMs);
      });
      const sinceMs = Math.max(0, ...times);
      return sinceMs > (find(host)?.id ?? 0) ? sinceMs : undefined;
    },
    of: find,
    write: ({ id, incarnation }, report) =>
      results.change(id, {
        incarnation,
        report: { ...report, gone: findGone(results.get(id)?.report, report, clock.now()) },
      }),
    async forget(tx, secret) {
      await deleteMeta(tx, `scan ${secret}`);
      asked.delete(secret);
    },
    flush: () =>
      results.flush((hosts) =>
        transact(db, async (tx) => {
          const rows = hosts.flatMap((host) => {
            const found = results.get(host);
            const fields = found && { host, ...found, report: JSON.stringify(found.report) };
            return fields === undefined ? [] : sealRow<HostScansTable>(vault, 'host_scans', fields);
          });
          await upsertRows(tx, 'host_scans', ['host'], rows);
          await deps.updates.announce(tx, 'host_scans', hosts);
        }),
      ),
  };
}

/** Returns the copies that earlier scans found and the new scan did not, or `undefined` if there are none. */
function findGone(
  before: StoredScan | undefined,
  { copies, isComplete, more }: ScanReport,
  nowMs: number,
): StoredScan['gone'] {
  if (before === undefined) return undefined;
  const keyOf = ({ secret, version, place }: ScanReport['copies'][number]): string => `${secret} ${version} ${place}`;
  const removal = isComplete && more === 0 && { goneAtMs: nowMs };
  const present = new Set(copies.map(keyOf));
  const earlier = [
    ...before.copies.map(({ readers: _readers, ...copy }) => ({ ...copy, askedAtMs: before.id, ...removal })),
    ...(before.gone ?? []),
  ];
  const gone = earlier.filter((copy) => copy.innerOf === undefined && !present.has(keyOf(copy)));
  return gone.length === 0 ? undefined : gone.slice(0, limits.copiesPerHost);
}

/**
 * Returns the time of a stored request, or `nowMs` if it is unreadable or far in the future, as after the clock was set
 * back. A time slightly in the future is kept, because another replica's clock may be ahead.
 */
function requestedAt(text: string, nowMs: number): number {
  return text === 'unreadable' || Number(text) > nowMs + limits.replicaCurrentMs ? nowMs : Number(text);
}
