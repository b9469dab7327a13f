/**
 * Maintains the trust record, a file outside the database. The file contains the number of the last trust change, the
 * hosts, operators, sessions, versions and tokens that the hub rejects, and the keys that have replaced others. With
 * it, the hub detects that its database was restored from an older copy, and still rejects hosts that were banned after
 * that copy was made.
 *
 * Every change is committed to the database first, and then recorded before the operator gets an answer. After a crash,
 * the next start records it. The record is therefore ahead of the database only if the database has lost changes. In
 * that case, the hub blocks trust changes until an operator runs `hub accept-restore`.
 *
 * Each replica (hub process) has its own file. A replica that finds the database behind writes a *report*, which is its
 * rejections plus a random id, to a shared record in the database. The other replicas adopt those rejections.
 */
import { isDeepStrictEqual } from 'node:util';
import { encodeHex } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import {
  adoptRecord,
  mayAccept,
  mergeLostRecord,
  refusalAt,
  reportRecord,
  type SharedRecord,
  type TrustRecord,
} from '@rollcall/core/pins';
import type { Random } from '@rollcall/core/ports';
import { ReplacedFile } from '../../adapters/files.ts';
import { readLastChange } from '../../database/changes.ts';
import { writeMeta } from '../../database/meta.ts';
import type { Tx } from '../../database/schema.ts';
import { readSnapshot, transact } from '../../database/transaction.ts';
import type { RefusedValues } from '../../secrets/versions/secrets.ts';
import { liftBan, listLiftedBans } from '../trust-changes/lifted-bans.ts';
import {
  decodeIfValid,
  encodeTrustRecord,
  findShared,
  type RecordDeps,
  readRecord,
  readSharedMac,
  wasKept,
  writeShared,
} from './trust-record-file.ts';
import { compareDatabase, hexOf, withChanges } from './trust-seen.ts';

/**
 * `behind`: the database is older than the record. `missing`: the database expects a record, but there is none.
 * `unreadable`: the record cannot be read or verified.
 */
export type TrustProblem = 'behind' | 'missing' | 'unreadable';

export interface TrustKeeper extends RefusedValues {
  /** Why trust changes are blocked until `hub accept-restore`; `null` if they are not blocked. */
  readonly problem: TrustProblem | null;
  /** The error code of the last write; `null` if it succeeded. */
  readonly writeFailure: string | null;
  readonly record: TrustRecord;
  /** Throws `trust_unconfirmed` while there is a problem. */
  assertConfirmed(): void;
  /**
   * Rewrites the file and updates `writeFailure`, because only a write reveals that the disk is full. Does nothing if
   * the file was missing or unreadable at startup and no operator has accepted that yet. Never call it in a
   * transaction, because it waits for any running `save`.
   */
  testWrite(): Promise<void>;
  /** Writes the record again if its file was deleted or replaced. Never call it in a transaction. */
  repairFile(): Promise<void>;
  /**
   * Returns the lowest incarnation of the host that the hub accepts, or 1 if the record has none. Increasing a host's
   * incarnation invalidates its earlier credentials.
   */
  lowestIncarnation(host: string): number;
  /** Returns whether the record lists the token with this digest as revoked. */
  refusesOperator(tokenDigest: Uint8Array): boolean;
  /** Returns whether the record lists this dashboard session, or one-time dashboard link, as ended. */
  refusesSession(digest: string): boolean;
  /**
   * Adds the database's latest trust changes to the record, writes the file, and exchanges reports with other replicas.
   * Rejects only if the database fails; a failure to write the file sets `writeFailure`. If `scope` (a host id or
   * `EVERY_HOST`) is given, its rows are read even if the database lists no change for it.
   */
  save(scope?: string): Promise<void>;
  /**
   * Records the hub keys and writes the file. Does nothing if the keys are not newer than the recorded ones, or while
   * the file counts as missing or unreadable.
   */
  saveHubKeys(keys: NonNullable<TrustRecord['hubKeys']>): Promise<void>;
  /** The ids of the reports that `record` includes. */
  readonly mergedReports: readonly string[];
  /**
   * Clears `problem`. Call it after an operator has confirmed the database, and the revocations of `reports` have been
   * applied to the database again. If there is a report that `reports` does not list, the problem remains. The
   * rejections in the record continue to apply.
   */
  accept(reports: readonly string[]): Promise<void>;
}

interface Deps extends RecordDeps {
  readonly clock: { now(): number };
  readonly random: Random;
}

/**
 * Reads the trust record, compares it with the database, and records any newer changes. A missing or unreadable file
 * does not make it throw, but sets `problem`.
 */
export async function createTrustKeeper(deps: Deps): Promise<TrustKeeper> {
  const { db, vault, clock, log, random, storage } = deps;
  let { record, fileProblem } = await readRecord(deps);
  let written = record;
  /** Whether the hub started without a usable file, so that `record` contains only what the database knows. */
  let isRebuilt = fileProblem !== null;
  /** The stamp that identifies a file which this hub did not write, but has examined and may overwrite. */
  let foreignFileStamp: string | undefined;
  let writeFailure: string | null = null;
  let lastOperation: Promise<unknown> = Promise.resolve();
  let sharedMac = '';
  let shared: SharedRecord | undefined;
  const reloads: (() => unknown)[] = [];
  let areCachesStale = false;

  /** Runs `act` after all earlier calls have finished, whether they succeeded or failed. */
  const serialized = <T>(act: () => Promise<T>): Promise<T> => {
    const result = lastOperation.then(act, act);
    lastOperation = result.catch(() => undefined);
    return result;
  };

  /**
   * Merges `found`, a record that has replaced this hub's file, into `record`, so that overwriting it loses nothing.
   */
  const mergeForeignFile = async (tx: Tx, found: TrustRecord): Promise<void> => {
    const { hubKeys } = (found.hubKeys?.serial ?? 1) > (record.hubKeys?.serial ?? 1) ? found : record;
    if (isRebuilt && !record.isBehind) {
      record = found;
      sharedMac = '';
    } else if (found.isBehind || (await compareDatabase(tx, vault, found)).isBehind) {
      record = mergeLostRecord(record, found, encodeHex(random(8)));
    }
    isRebuilt = false;
    if (hubKeys !== undefined) record = { ...record, hubKeys };
    areCachesStale = true;
    if (record.isBehind) log.error('the database is older than the trust record; run `rollcall hub status`');
    else await readChanges(tx);
  };

  const writeFile = async (): Promise<void> => {
    const next = record;
    await storage.write(encodeTrustRecord(vault, next), foreignFileStamp);
    written = next;
    foreignFileStamp = undefined;
  };

  /** Writes the file, and handles a file that was deleted or replaced. Sets `writeFailure` instead of throwing. */
  const write = async (): Promise<void> => {
    try {
      await writeFile().catch(async (error: unknown) => {
        if (!(error instanceof ReplacedFile)) throw error;
        log.warn('the trust record was deleted or replaced, so the hub rewrites it; check its volume');
        const found = error.bytes && decodeIfValid(vault, error.bytes);
        if (found !== undefined) await readSnapshot(db, (tx) => mergeForeignFile(tx, found));
        foreignFileStamp = error.stamp;
        await writeFile();
      });
      writeFailure = null;
    } catch (error) {
      const { code = 'internal' } = error as { readonly code?: string };
      if (writeFailure === null)
        log.error('the hub cannot write its trust record; check the disk, owner and mode of the file', { code });
      writeFailure = code;
    }
  };

  /** Adds the database's new changes to `record`, or sets `isBehind` if the database is older than the record. */
  const readChanges = async (tx: Tx): Promise<void> => {
    const { newest, auditTree, isBehind } = await compareDatabase(tx, vault, record);
    const from = { db: tx, vault };
    if (isBehind) {
      log.error('the database is older than the trust record; run `rollcall hub status`', {
        recorded: record.changes,
        found: newest,
      });
      // New changes will eventually close the gap, so persist `isBehind` to keep the restore detectable.
      record = { ...record, isBehind: true };
    } else if (record.lacksCredentials) record = { ...(await withChanges(from, record, 0)), lacksCredentials: false };
    else if (newest > record.changes) record = await withChanges(from, record, record.changes);
    else if (auditTree.size > (record.auditTree?.size ?? 0)) record = { ...record, auditTree };
  };

  /** Adopts the reports of other replicas, and their acceptance by an operator, if the shared record has changed. */
  const readReports = async (tx: Tx): Promise<void> => {
    const mac = await readSharedMac(tx);
    if (mac === sharedMac) return;
    shared = await findShared(tx, vault);
    const adopted = shared && adoptRecord(record, shared);
    if (adopted !== undefined) {
      if (adopted.isBehind && !record.isBehind)
        log.error('another replica reports that the database has lost changes; run `rollcall hub status`');
      // After an operator has accepted the database, reread all of its changes from the beginning.
      record = adopted.isBehind ? adopted : await withChanges({ db: tx, vault }, adopted, 0);
      areCachesStale = true;
    }
    sharedMac = mac;
  };

  const save = async (scope?: string): Promise<void> => {
    await readSnapshot(db, async (tx) => {
      if (!record.isBehind) await readChanges(tx);
      if (!record.isBehind && scope !== undefined) {
        const next = await withChanges({ db: tx, vault }, record, record.changes, scope);
        if (!isDeepStrictEqual(next, record)) record = next;
      }
      if (record.isBehind && record.openReport === undefined) record = { ...record, openReport: encodeHex(random(8)) };
      await readReports(tx);
    });
    const isUnwritten = record !== written || writeFailure !== null;
    // An operator may still repair a missing or unreadable file, so the record stays in memory until `accept`.
    if (fileProblem === null && isUnwritten) {
      await write();
      if (writeFailure === null && !(await wasKept(deps))) await writeMeta(db, vault, 'trust_record', 'kept');
    }
    if (areCachesStale) for (const reload of reloads) await reload();
    areCachesStale = false;
    if (reportRecord(record, shared) === undefined) return;
    await transact(db, async (tx) => {
      const reported = reportRecord(record, await findShared(tx, vault));
      if (reported !== undefined) await writeShared(tx, vault, reported);
    });
  };

  const accept = async (reports: readonly string[]): Promise<void> => {
    fileProblem = null;
    areCachesStale = true;
    await save();
    await transact(db, async (tx) => {
      const reported = await findShared(tx, vault);
      if (reported === undefined || !mayAccept(reported, reports)) return;
      await writeShared(tx, vault, { ...reported, isBehind: false, changes: await readLastChange(tx) });
    });
    await save();
  };

  const digests = new WeakMap<object, string>();
  const keeper: TrustKeeper = {
    get problem() {
      return fileProblem ?? (record.isBehind ? 'behind' : null);
    },
    get writeFailure() {
      return writeFailure;
    },
    get record() {
      return record;
    },
    get mergedReports() {
      return [shared?.reports ?? [], record.openReport ?? []].flat();
    },
    assertConfirmed: () => {
      const { problem } = keeper;
      if (problem !== null) throw new RollcallError('trust_unconfirmed', { because: problem });
    },
    testWrite: () =>
      serialized(async () => {
        if (fileProblem === null) await write();
      }),
    repairFile: async () => {
      if (fileProblem === null && writeFailure === null && (await storage.needsWrite?.())) await keeper.testWrite();
      if (areCachesStale) await keeper.save();
    },
    lowestIncarnation: (host) => record.lowestIncarnations.get(host) ?? 1,
    refuses: (value) => {
      const digest = digests.get(value) ?? encodeHex(vault.digest(value.reveal()));
      digests.set(value, digest);
      const version = record.versions.get(digest);
      // This runs for every disabled version, and reading the clock takes longer than the rest.
      return refusalAt(version, version?.expiresAtMs === undefined ? 0 : clock.now()) !== null;
    },
    expiryOf: (digest) => record.versions.get(hexOf(digest))?.expiresAtMs,
    refusesOperator: (tokenDigest) => record.operatorTokens.get(encodeHex(tokenDigest)) === 'revoked',
    refusesSession: (digest) => record.sessions?.some((one) => one.digest === digest && one.hasEnded) === true,
    save: (scope) => serialized(() => save(scope)),
    readLiftedBans: async (tx) => {
      if (record.isBehind) return;
      const { changes } = record;
      const lifted = await listLiftedBans(tx, vault, changes);
      // A save may have recorded a new expiry in the meantime, which lifting again would erase.
      if (record.changes !== changes) return keeper.readLiftedBans(tx);
      record = lifted.reduce(liftBan, record);
    },
    onAdopted: (reload) => void reloads.push(reload),
    saveHubKeys: (hubKeys) =>
      serialized(async () => {
        if (fileProblem !== null || hubKeys.serial <= (record.hubKeys?.serial ?? 1)) return;
        record = { ...record, hubKeys, hubKeySerial: Math.max(hubKeys.serial, record.hubKeySerial ?? 1) };
        await write();
      }),
    accept: (reports) => serialized(() => accept(reports)),
  };
  // If the disk is full, the hub still rejects what the record rejects. The jobs save the record later.
  await keeper.save().catch((error: unknown) => {
    const { code = 'internal' } = error as { readonly code?: string };
    log.error('the hub cannot record trust changes yet; run `rollcall hub status`', { code });
  });
  return keeper;
}
