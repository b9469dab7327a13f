/**
 * Shares what heartbeats show about each host between replicas, which are the hub processes that use one database
 * (docs/design/replicas.md#liveness). A replica writes a host's row in `liveness` when something changes, including
 * when heartbeats begin or stop. An ordinary heartbeat causes no write.
 *
 * The row names the host's *witness*: the replica that receives its heartbeats. While the witness is running, the other
 * replicas assume that the heartbeats continue. An entry is *settled* while it needs no check for changes.
 */

import { limits } from '@rollcall/core/limits';
import { isAuthFailing, mustWitness, settledUntilMs, type Witness } from '@rollcall/core/liveness';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import type { Replicas } from '../../continuity/replicas/replicas.ts';
import type { SharedTables } from '../../continuity/replicas/updates.ts';
import { inBatches, upsertRows } from '../../database/batches.ts';
import type { LivenessTable } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { openRow, readOrUnreadable, sealRow } from '../../database/trust-row.ts';
import { inSlices } from '../../transactions/in-slices.ts';
import { flushInventories, followInventories } from '../inventory/inventories.ts';
import { createEntry, type HostEntry, NEVER } from '../registry/host-entry.ts';
import type { Registry } from '../registry/registry.ts';
import { applyColumns, type Details, isSameSummary, later, mergeRow, summarize, toRow } from './liveness-row.ts';
import { mergeUsedVersions } from './used-versions.ts';

/**
 * The row of an unchanged host is rewritten after this many heartbeat intervals, but at most once per
 * `LIVENESS_REFRESH_MS`.
 */
const LIVENESS_REFRESH_INTERVALS = 60;
const LIVENESS_REFRESH_MS = 60_000;

interface Deps extends SharedTables {
  readonly clock: HubClock;
  readonly registry: Registry;
  readonly replicas: Replicas;
  /** Called when this replica reads a host's row, as it does after another replica has written a change. */
  readonly onMerged?: (host: string) => void;
}

type SealedRow = LivenessTable & { mac: Uint8Array };

/** Writes this replica's observations of hosts, and merges those of other replicas into the registry's entries. */
export class SharedLiveness {
  readonly #deps: Deps;
  /**
   * The other replicas that receive heartbeats, by id. All hosts of one replica share one object, so marking it as lost
   * updates them all.
   */
  readonly #witnesses = new Map<string, { -readonly [Field in keyof Witness]: Witness[Field] }>();

  private constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Loads the stored liveness and inventories into the registry, and subscribes to the writes of other replicas. */
  static async create(deps: Deps): Promise<SharedLiveness> {
    const liveness = new SharedLiveness(deps);
    const { registry, replicas, updates } = deps;
    await updates.follow('liveness', (row, isRecent) => {
      const entry = registry.get(row.host);
      if (entry === undefined) return;
      entry.settledUntilSeconds = 0;
      deps.onMerged?.(entry.id);
      // The details describe what running replicas observe, so a replica that starts alone skips them.
      const isFromEarlierRun = !isRecent && entry.lastSeenAt === NEVER && replicas.others().length === 0;
      if (row.details !== null && !isFromEarlierRun) liveness.#merge(entry, row, isRecent);
      else if (entry.lastSeenAt === NEVER) liveness.#restore(entry, row);
    });
    await followInventories(deps, deps.registry);
    return liveness;
  }

  /** Reads what other replicas have written, and checks whether the witnesses are still running. */
  async catchUp(): Promise<void> {
    await this.#deps.updates.catchUp();
    for (const id of this.#witnesses.keys()) this.#checkWitness(id);
  }

  /**
   * Returns whether this replica's view of the other replicas is outdated, as after a pause or a database outage. It
   * then cannot distinguish a silent host from one that has moved to another replica.
   */
  isBehind(nowMs: number): boolean {
    const { replicas, updates } = this.#deps;
    return replicas.others().length > 0 && nowMs - updates.asNewAtMs > limits.witnessHandoverMs;
  }

  /** Writes the rows of the hosts that have changed or are due for a refresh. Call it every second. */
  async writeChanges(): Promise<void> {
    if (this.isBehind(this.#deps.clock.monotonic())) await this.catchUp();
    const { clock, registry } = this.#deps;
    const nowSeconds = Math.ceil(clock.monotonic() / 1_000);
    // After a start or a change of the interval, all rows are due for a refresh at once. The limit spreads the writes.
    let refreshes = limits.storeBatchRows;
    const due: HostEntry[] = [];
    await inSlices(clock, registry.cached(), (entry) => {
      if (!isUnsettled(entry, nowSeconds)) return;
      const nowMs = clock.monotonic();
      const isDue = this.#hasChanged(entry, nowMs) || (entry.dirty && needsRefresh(entry, nowMs) && refreshes-- > 0);
      if (isDue) due.push(entry);
      else entry.dirty = false;
      entry.settledUntilSeconds = isDue ? 0 : settledUntilSeconds(entry);
    });
    await this.#write(due);
  }

  /**
   * Marks the entry as settled if it needs no write, so that `writeChanges` skips it. Call it right after a heartbeat,
   * when the comparison is cheap because the entry is in the processor's cache.
   */
  settleIfUnchanged(entry: HostEntry, nowMs: number): void {
    if (this.#hasChanged(entry, nowMs) || needsRefresh(entry, nowMs)) return;
    entry.dirty = false;
    entry.settledUntilSeconds = settledUntilSeconds(entry);
  }

  /**
   * Writes all unwritten state, including the time and sequence number of each host's last heartbeat. Call it before
   * the replica stops.
   */
  async writeAll(): Promise<void> {
    const isUnwritten = ({ dirty, isInventoryDirty, seenMonotonic: seen, storedMonotonic }: HostEntry) =>
      dirty || isInventoryDirty || (seen !== null && seen > storedMonotonic);
    await this.#write(this.#deps.registry.cached().filter(isUnwritten));
  }

  #hasChanged(entry: HostEntry, nowMs: number): boolean {
    if (entry.isInventoryDirty || entry.isWitnessedHere !== mustWitness(entry, nowMs)) return true;
    const hasNewSummary = entry.dirty && (entry.stored === null || !isSameSummary(entry.stored, summarize(entry)));
    if (hasNewSummary) return true;
    if (this.#deps.replicas.isExclusive) return false;
    // Anyone can cause refusals, so they cause writes only for a silent host, and at a limited rate.
    const { refusedMonotonic: refused, storedRefusal } = entry;
    const isRefusalDueForWrite =
      refused !== null && (storedRefusal === null || refused - storedRefusal >= LIVENESS_REFRESH_MS);
    if (!isRefusalDueForWrite) return false;
    return isAuthFailing(entry, this.#deps.clock.startedMonotonic, nowMs);
  }

  async #write(due: readonly HostEntry[]): Promise<void> {
    const { db, clock, updates } = this.#deps;
    for (const batch of inBatches(due)) {
      try {
        // A write transaction first reads the updates of other replicas, so these rows include their observations.
        await transact(db, async (tx) => {
          await upsertRows(
            tx,
            'liveness',
            ['host'],
            batch.map((entry) => this.#store(entry)),
          );
          await updates.announce(
            tx,
            'liveness',
            batch.map(({ id }) => id),
          );
        });
      } catch (error) {
        for (const entry of batch) Object.assign(entry, { stored: null, dirty: true });
        throw error;
      }
    }
    if (due.length > 0) await clock.save(db);
    await flushInventories(this.#deps, due);
  }

  /** Returns the row to write, and marks the entry as written. */
  #store(entry: HostEntry): SealedRow {
    const { clock, replicas, vault } = this.#deps;
    const nowMs = clock.monotonic();
    entry.isWitnessedHere = mustWitness(entry, nowMs);
    if (entry.isWitnessedHere) entry.witness = null;
    entry.dirty = false;
    entry.stored = summarize(entry);
    entry.storedMonotonic = nowMs;
    entry.storedRefusal = isAuthFailing(entry, clock.startedMonotonic, nowMs) ? entry.refusedMonotonic : null;
    const witness = entry.isWitnessedHere ? replicas.id : (entry.witness?.id ?? null);
    return sealRow<SealedRow>(vault, 'liveness', toRow(entry, witness, nowMs));
  }

  /**
   * Applies a row from an earlier run of the hub. Of its details, only the used versions survive a restart of all
   * replicas.
   */
  #restore(entry: HostEntry, row: LivenessTable): void {
    applyColumns(entry, row);
    // Skip the MAC check and the parser for hosts without shared tokens, so that a large fleet loads faster.
    if (row.details?.includes('"usedVersions"') !== true) return;
    if (readOrUnreadable(() => openRow(this.#deps.vault, 'liveness', row as SealedRow)) === 'unreadable') return;
    mergeUsedVersions(entry, (JSON.parse(row.details) as Details).usedVersions);
  }

  /** Verifies a row that a running replica may have written, and merges it into the entry. */
  #merge(entry: HostEntry, row: LivenessTable, isRecent: boolean): void {
    const { clock, replicas, updates, vault } = this.#deps;
    if (readOrUnreadable(() => openRow(vault, 'liveness', row as SealedRow)) === 'unreadable') {
      // The next heartbeat at this replica replaces the row.
      Object.assign(entry, { witness: null, isWitnessedHere: false, stored: null });
      return;
    }
    const nowMs = clock.monotonic();
    const details = JSON.parse(row.details ?? '') as Details;
    entry.isWitnessedHere = row.witness === replicas.id;
    entry.witness = row.witness === null || entry.isWitnessedHere ? null : this.#checkWitness(row.witness);
    // Assume the earliest time at which the row can have been written, or replicas could keep a silent host fresh.
    if (isRecent && details.seenMonotonic !== null)
      entry.seenMonotonic = later(entry.seenMonotonic, updates.asNewAtMs - details.seenMonotonic);
    if (!isRecent) details.refusedMonotonic = null;
    if (details.incarnation !== entry.incarnation) {
      mergeUsedVersions(entry, details.usedVersions);
      if (entry.lastSeenAt === NEVER) entry.lastSeenAt = row.last_seen_at || NEVER;
      entry.stored = null;
      return;
    }
    const stored = withoutObservations(entry);
    mergeRow(stored, row, details, nowMs);
    mergeRow(entry, row, details, nowMs);
    entry.stored = summarize(stored);
    entry.storedMonotonic = nowMs;
    entry.storedRefusal = isAuthFailing(stored, clock.startedMonotonic, nowMs) ? stored.refusedMonotonic : null;
    // This replica may know something that the row lacks.
    entry.dirty = !isSameSummary(entry.stored, summarize(entry));
  }

  /** Returns the shared object for this replica, after updating whether the replica is still running. */
  #checkWitness(id: string): Witness {
    const nowMs = this.#deps.clock.monotonic();
    const witness = this.#witnesses.get(id) ?? { id, currentUntilMs: nowMs, lostAtMs: null };
    this.#witnesses.set(id, witness);
    witness.currentUntilMs = nowMs + limits.replicaCurrentMs;
    witness.lostAtMs = this.#deps.replicas.stateOf(id) === 'current' ? null : (witness.lostAtMs ?? nowMs);
    return witness;
  }
}

function settledUntilSeconds(entry: HostEntry): number {
  return entry.isWitnessedHere ? Math.floor(settledUntilMs(entry) / 1_000) : 0;
}

/**
 * Returns whether the entry needs a check for changes. This runs for every host each second, so it reads only three
 * fields that are adjacent in memory.
 */
function isUnsettled(entry: HostEntry, nowSeconds: number): boolean {
  return entry.dirty || entry.isInventoryDirty || entry.settledUntilSeconds <= nowSeconds;
}

/**
 * Returns whether the stored interval or time of the last heartbeat needs a refresh. Both matter only after a crash, so
 * these writes are rate-limited: an overloaded hub changes the interval of all hosts, and must not add a write for each
 * of them to its load.
 */
function needsRefresh({ isWitnessedHere, stored, storedMonotonic, intervalMs }: HostEntry, nowMs: number): boolean {
  const afterMs = Math.max(LIVENESS_REFRESH_MS, LIVENESS_REFRESH_INTERVALS * intervalMs);
  return isWitnessedHere && (nowMs - storedMonotonic >= afterMs || stored?.[1] !== intervalMs);
}

/**
 * Returns a copy of the entry without this replica's observations. Merging a row into it shows what the row alone says.
 */
function withoutObservations({
  id,
  incarnation,
  seenMonotonic,
  witness,
  otherKeys,
  assignments,
}: HostEntry): HostEntry {
  const unused = assignments.map((assignment) => ({ ...assignment, sentOther: null }));
  return Object.assign(createEntry(id), { incarnation, seenMonotonic, witness, otherKeys, assignments: unused });
}
