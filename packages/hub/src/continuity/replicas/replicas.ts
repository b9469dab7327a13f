/**
 * Tracks the replicas, which are the hub processes that share one database, and elects their leader. The leader is the
 * replica that holds the job lease, and it advances rotations (docs/design/replicas.md#the-leader).
 *
 * Each replica rewrites its row in `replicas` about every 3 seconds. The others consider it `current` while its row
 * keeps changing, `silent` after 10 seconds without a change, and `gone` after 35 seconds, when they delete the row.
 * Another replica can take over the job lease as soon as its holder is no longer current.
 */

import { encodeHex } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import {
  decideJobLease,
  type JobLease,
  noteSighting,
  type ReplicaState,
  replicaStateOf,
  type Sighting,
} from '@rollcall/core/liveness';
import type { Log, Random } from '@rollcall/core/ports';
import { version } from '@rollcall/protocol';
import { findDatabaseFailure } from '../../database/failures.ts';
import { hubRecord } from '../../database/records.ts';
import type { Db, ReplicasTable, Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { awaitOrUnreadable, openRow, readOrUnreadable, sealRow, type Tables } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';
import type { HubClock } from '../clock/hub-clock.ts';

/** What a replica publishes about itself. Another release may add fields. */
export interface ReplicaReport {
  /** Identifies the state that the replica has loaded into memory, by subject (for example, `hub keys`). */
  readonly holds: Readonly<Record<string, string>>;
  readonly settings: Readonly<Record<string, unknown>>;
  /** The hub time up to which the replica has stored the uses of secrets that it observed. */
  readonly recordedUntilMs: number;
}

export interface Replica extends ReplicaReport {
  readonly id: string;
  readonly name: string;
  readonly version: string;
  readonly isSilent: boolean;
}

/**
 * Checks that this replica is still the leader, and throws `unavailable` if it has lost the job lease since `lead`
 * returned this function. Call it first in each transaction of a job, so that a former leader cannot write.
 */
export type Fence = (tx: Tx) => Promise<void>;

export interface Replicas {
  /** A random id, which is different for each process. */
  readonly id: string;
  /** The replica's name. It stays the same across restarts, so that a new process can replace its predecessor's row. */
  readonly name: string;
  /** Whether this replica has renewed its row so recently that no other replica considers it silent. */
  isCurrent(): boolean;
  /** Returns the other replicas as of the last `read` or `renew`, sorted by name. */
  others(): readonly Replica[];
  /** Returns `current` or `silent` for a known replica, including this one, and `gone` if the replica has no row. */
  stateOf(id: string): ReplicaState;
  /** Reads the rows of the other replicas, which updates the results of `others` and `stateOf`. */
  read(db: Db): Promise<void>;
  /** Renews this replica's row, deletes the rows of dead replicas, and takes the job lease if it is free. */
  renew(): Promise<void>;
  /**
   * Sets this replica's report. Renews the row immediately if a renewal is due, if the job lease is free, or if `holds`
   * has changed and other replicas exist, because they may be waiting for that change. An exclusive replica that is
   * already the leader writes nothing.
   */
  publish(report: ReplicaReport): Promise<void>;
  /** Returns the id of the leader as of the last renewal, or `undefined` if no renewal has succeeded yet. */
  leader(): string | undefined;
  /**
   * Returns the check that the leader's jobs must run before they write, or `undefined` if this replica is not the
   * leader.
   */
  lead(): Fence | undefined;
  /** Whether this process removed the row of a dead replica at startup, such as a predecessor that crashed. */
  readonly hasReplaced: boolean;
  /** Whether no other replica had a row when this one started. Of replicas that start together, one is the first. */
  readonly isFirst: boolean;
  /** No other hub can open the database (SQLite), so this one skips writes that only other replicas would read. */
  readonly isExclusive: boolean;
  /** Registers `step` to run in each later transaction that removes a dead replica. */
  onLoss(step: (tx: Tx) => Promise<void>): void;
  /** Deletes this replica's row, and the job lease if no other replica exists. Call it on a clean shutdown. */
  leave(tx: Tx): Promise<void>;
}

interface Deps extends Tables {
  readonly clock: HubClock;
  readonly random: Random;
  readonly log: Log;
  readonly name?: string | undefined;
  readonly isExclusive?: boolean | undefined;
}

const NO_REPORT: ReplicaReport = { holds: {}, settings: {}, recordedUntilMs: 0 };

const jobLease = hubRecord<JobLease>('job_lease');

/**
 * Registers this process as a replica, and takes the job lease if it is free. Rejects if the database fails, unless the
 * cause is a full disk.
 */
export async function createReplicas(deps: Deps): Promise<Replicas> {
  const { db, vault, clock, log, name = 'local', isExclusive = false } = deps;
  const id = encodeHex(deps.random(8));
  let report = NO_REPORT;
  let hasReplaced = false;
  const lossSteps: ((tx: Tx) => Promise<void>)[] = [];
  let others: readonly (Replica & Sighting)[] = [];
  let lease: JobLease | undefined;
  let renewals = 0;
  let renewedAtMs = Number.NEGATIVE_INFINITY;

  const isCurrent = () => isExclusive || clock.monotonic() - renewedAtMs < limits.replicaCurrentMs;
  const find = (wanted: string) => others.find((other) => other.id === wanted);

  const stateOf = (wanted: string): ReplicaState => {
    const isSilent = wanted === id ? !isCurrent() : find(wanted)?.isSilent;
    if (isSilent === undefined) return 'gone';
    return isSilent ? 'silent' : 'current';
  };

  const read = async (from: Db): Promise<void> => {
    const rows = await from.selectFrom('replicas').selectAll().where('id', '<>', id).orderBy('name').execute();
    others = rows.map((row) => {
      const sighting = noteSighting(find(row.id), row.renewals, clock.monotonic());
      return { ...decode(vault, row), ...sighting, isSilent: replicaStateOf(sighting) !== 'current' };
    });
  };

  const removeDead = async (tx: Tx): Promise<void> => {
    // A row with this replica's name counts as a predecessor only at startup. Otherwise two running replicas with the
    // same name would keep removing each other.
    const predecessor = lease === undefined ? name : undefined;
    const dead = others.filter((other) => other.name === predecessor || replicaStateOf(other) === 'gone');
    if (dead.length === 0) return;
    for (const other of dead) {
      await tx.deleteFrom('replicas').where('id', '=', other.id).execute();
      if (other.name !== name)
        log.warn('the hub removed a replica that stopped reporting; if that replica should be running, check its log', {
          replica: other.name,
        });
    }
    hasReplaced = true;
    for (const step of lossSteps) await step(tx);
    await read(tx);
  };

  const renew = async (): Promise<void> => {
    const beganAtMs = clock.monotonic();
    const decided = await transact(db, async (tx) => {
      await read(tx);
      await removeDead(tx);
      // Store the hub's time for the other replicas. Skip this at startup, because deadlines must first be extended
      // past the downtime.
      if (report !== NO_REPORT && others.length > 0) await clock.save(tx);
      renewals += 1;
      const fields = { id, name, version, renewals, report: JSON.stringify(report) };
      const row = sealRow<ReplicasTable>(vault, 'replicas', fields);
      await tx
        .insertInto('replicas')
        .values(row)
        .onConflict((c) => c.column('id').doUpdateSet(row))
        .execute();
      const stored = await findLease(tx, vault);
      const next = decideJobLease(stored, id, stateOf);
      if (next !== stored) await jobLease.write(tx, vault, next);
      return next;
    });
    if (lease !== undefined && lease.holder !== id && decided.holder === id)
      log.info('this replica is now the leader, and advances rotations', { term: decided.term });
    lease = decided;
    renewedAtMs = beganAtMs;
  };

  await renew().catch((error: unknown) => {
    // A hub with a full disk must still start and serve heartbeats.
    if (findDatabaseFailure((error as { code?: string }).code) !== 'full') throw error;
  });
  return {
    id,
    name,
    isCurrent,
    others: () => others,
    stateOf,
    hasReplaced,
    isExclusive,
    isFirst: others.length === 0,
    onLoss: (step) => void lossSteps.push(step),
    read,
    renew,
    async publish(next) {
      const hasLoadedChanges = others.length > 0 && JSON.stringify(next.holds) !== JSON.stringify(report.holds);
      const isLeaseFree = decideJobLease(lease, id, stateOf) !== lease;
      report = next;
      const isDue = clock.monotonic() - renewedAtMs > limits.replicaRenewMs - limits.replicaSyncMs / 2;
      if (isExclusive && lease?.holder === id) return;
      if (hasLoadedChanges || isLeaseFree || isDue) await renew();
    },
    leader: () => lease?.holder,
    lead() {
      if (lease?.holder !== id) return undefined;
      const { term } = lease;
      return async (tx) => {
        const stored = await findLease(tx, vault);
        if (stored?.holder !== id || stored.term !== term)
          throw new RollcallError('unavailable', { because: 'job_lease_lost' });
      };
    },
    async leave(tx) {
      renewedAtMs = Number.NEGATIVE_INFINITY;
      await tx.deleteFrom('replicas').where('id', '=', id).execute();
      if (others.length === 0) await jobLease.delete(tx);
    },
  };
}

/**
 * Verifies and parses a replica's row. A damaged row counts as a replica that has loaded nothing, so rotations wait
 * until the row is renewed or removed.
 */
function decode(vault: Vault, stored: ReplicasTable): Omit<Replica, 'isSilent'> {
  const row = readOrUnreadable(() => openRow<ReplicasTable>(vault, 'replicas', stored));
  if (row === 'unreadable') return { ...NO_REPORT, id: stored.id, name: 'unreadable', version: 'unknown' };
  return { ...(JSON.parse(row.report) as ReplicaReport), id: row.id, name: row.name, version: row.version };
}

/**
 * Returns the job lease, or `undefined` if its row is missing or damaged. A damaged lease is therefore free, and its
 * former holder fails the `Fence` check.
 */
async function findLease(db: Db, vault: Vault): Promise<JobLease | undefined> {
  const found = await awaitOrUnreadable(jobLease.find(db, vault));
  return found === 'unreadable' ? undefined : found;
}
