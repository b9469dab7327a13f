/** The hub processes that share this database, and the job lease (docs/design/replicas.md#the-leader). */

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
  /** What the replica has loaded, by subject. */
  readonly holds: Readonly<Record<string, string>>;
  readonly settings: Readonly<Record<string, unknown>>;
  /** Hub time up to which the replica has stored the uses that it saw. */
  readonly recordedUntilMs: number;
}

export interface Replica extends ReplicaReport {
  readonly id: string;
  readonly name: string;
  readonly version: string;
  readonly isSilent: boolean;
}

/** Call first in each transaction of a job. Throws `unavailable` if the term has ended. */
export type Fence = (tx: Tx) => Promise<void>;

export interface Replicas {
  /** Different in each process. */
  readonly id: string;
  /** Survives a restart, so that a new process can replace the row of its predecessor. */
  readonly name: string;
  /** Whether this replica has renewed its row so recently that no other replica considers it silent. */
  isCurrent(): boolean;
  /** As of the last `read` or `renew`, sorted by name. */
  others(): readonly Replica[];
  stateOf(id: string): ReplicaState;
  read(db: Db): Promise<void>;
  /** Renews this replica's row, deletes the rows of dead replicas, and takes the job lease if it is free. */
  renew(): Promise<void>;
  /** Renews the row if a renewal is due, or if other replicas may be waiting for this report. */
  publish(report: ReplicaReport): Promise<void>;
  /** The id of the job lease's holder at the last renewal. */
  leader(): string | undefined;
  /** Returns `undefined` unless this replica holds the job lease. */
  lead(): Fence | undefined;
  /** Whether this process found the row of a predecessor that did not shut down cleanly. */
  readonly hasReplaced: boolean;
  /** Whether no other replica had a row when this one started. Of replicas that start together, one is the first. */
  readonly isFirst: boolean;
  /** No other hub can open the database (SQLite), so this one skips writes that only other replicas would read. */
  readonly isExclusive: boolean;
  /** `step` runs in each later transaction that removes a dead replica. */
  onLoss(step: (tx: Tx) => Promise<void>): void;
  /** Call on clean shutdown. */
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
    // Only at startup, or two running replicas with one name would keep removing each other.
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
      // Not at startup, because deadlines must first move past the downtime.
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
      const isNews = others.length > 0 && JSON.stringify(next.holds) !== JSON.stringify(report.holds);
      const isLeaseFree = decideJobLease(lease, id, stateOf) !== lease;
      report = next;
      const isDue = clock.monotonic() - renewedAtMs > limits.replicaRenewMs - limits.replicaSyncMs / 2;
      if (isExclusive && lease?.holder === id) return;
      if (isNews || isLeaseFree || isDue) await renew();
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

/** A damaged row counts as a replica that holds nothing, so rotations wait until the row is renewed or removed. */
function decode(vault: Vault, stored: ReplicasTable): Omit<Replica, 'isSilent'> {
  const row = readOrUnreadable(() => openRow<ReplicasTable>(vault, 'replicas', stored));
  if (row === 'unreadable') return { ...NO_REPORT, id: stored.id, name: 'unreadable', version: 'unknown' };
  return { ...(JSON.parse(row.report) as ReplicaReport), id: row.id, name: row.name, version: row.version };
}

/** A damaged lease is free. Its former holder cannot pass the fence either. */
async function findLease(db: Db, vault: Vault): Promise<JobLease | undefined> {
  const found = await awaitOrUnreadable(jobLease.find(db, vault));
  return found === 'unreadable' ? undefined : found;
}
