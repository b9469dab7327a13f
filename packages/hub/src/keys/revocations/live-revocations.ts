/**
 * Maintains the two signed lists that the hub sends to hosts: the revoked certificates, with a CRL for each issuer, and
 * the *lockouts*, which are the hosts and credentials that operators have suspended, evicted or revoked. Both are
 * stored in one row of `meta`, so that all replicas (hub processes) publish the same sequence of lists.
 *
 * After the hub was restored from a backup, hosts show it the newer lists that they received earlier. The *recovery*
 * collects the revocations in those lists, which the database has lost.
 */

import { isDeepStrictEqual } from 'node:util';
import { encodeBase64url } from '@rollcall/core/bytes';
import {
  isLockedOut,
  type ListKind,
  type LockoutList,
  openRecovery,
  type Recovery,
  signList,
  withEndedIncarnations,
  withRevokedCredentials,
} from '@rollcall/core/internal/signed-lists';
import {
  boundRevocations,
  isRoutineRevocation,
  REVOKED_KEPT_MS,
  type Revocation,
  type RevocationList,
} from '@rollcall/core/keys';
import type { Log } from '@rollcall/core/ports';
import type { HubKey } from '@rollcall/core/seal';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import { inBatches } from '../../database/batches.ts';
import { listChanges, readLastChange } from '../../database/changes.ts';
import { hubRecord } from '../../database/records.ts';
import type { Db } from '../../database/schema.ts';
import { createSharedRun } from '../../database/shared-run.ts';
import { transact } from '../../database/transaction.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { LiveAuthorities } from '../authority/live-authorities.ts';
import { type CrlSigner, createCrlSigner, digestOfSerials, type StoredAuthority } from './crl-signer.ts';
import { findRevocations, type RevocationSources } from './find-revocations.ts';
import { readLockouts } from './read-lockouts.ts';
import { type ListEntry, latestNowMs, listHolders, stepLostIssuers, withRecovered } from './recovered-entries.ts';

/**
 * How long a rejoined host may take to reload its programs, counted from the first certificate of its new incarnation.
 */
const REPLACEMENT_MS = 300_000; // 5 min

/**
 * The interval at which routine revocations are added to the list, because each new list reloads the fleet's proxies.
 */
export const ROUTINE_REVOCATIONS_MS = 600_000; // 10 min

export interface StoredList {
  /**
   * The list's sequence number, or 0 before the first list. It is at least the time at which the list was built, so
   * that it keeps increasing even after a restore.
   */
  readonly sequence: number;
  /** The `bundleId` of the authorities for which the list was built. An empty string forces an update. */
  readonly bundle: string;
  readonly issuers: readonly StoredAuthority[];
  readonly certificates: readonly ListEntry[];
  /** How many non-routine revocations did not fit into the list. */
  readonly omitted: number;
  /** Whether each issuer's CRL covers all of its revoked certificates in this list. */
  readonly isCrlCurrent: boolean;
  /** The lockouts. `change` is the number of the last host change that they reflect. */
  readonly lockouts?: LockoutList & { readonly change: number };
  /** What hosts have shown since the last restore. */
  readonly recovery?: Recovery;
  /** Set until `hub accept-restore`: the sequence number that the restored database contained. */
  readonly restoredSequence?: number;
}

interface Deps extends RevocationSources {
  readonly clock: HubClock;
  readonly log: Log;
  readonly authorities: LiveAuthorities;
}

const NO_LIST: StoredList = { sequence: 0, bundle: '', issuers: [], certificates: [], omitted: 0, isCrlCurrent: false };

const NO_LOCKOUTS = { sequence: 0, hosts: [], credentials: [], change: 0 } as const;

const listRecord = hubRecord<StoredList>('revocations');

/** This replica's copy of the lists, and the logic that updates and signs them. */
export class LiveRevocations {
  readonly #deps: Deps;
  readonly #signCrl: CrlSigner;
  /** The result of `readStamp` for the row that was last read or written. */
  #stamp = '';
  /** The number of the last host change that the list reflects. `undefined` makes the next update check all hosts. */
  #readUpTo: number | undefined;
  /** Whether the trust record had a problem at the last update. */
  #wasFrozen = false;
  /**
   * The trust record's change number at the last update. It is tracked separately, because it lags behind the database.
   */
  #recordedUpTo = 0;
  /** When to add the certificates that were postponed or did not fit; monotonic. */
  #routineAtMs = Number.POSITIVE_INFINITY;
  readonly #signed = new Map<ListKind, { readonly state: string; readonly text: string }>();
  list: StoredList = NO_LIST;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#signCrl = createCrlSigner(deps.clock, deps.log);
  }

  /** Updates the stored list, so that it reflects every earlier change. Does nothing while the registry is loading. */
  readonly update: () => Promise<void> = createSharedRun(async () => {
    let isDone = !this.#deps.registry.isLoaded;
    while (!isDone) isDone = await this.#tryUpdate();
  });

  /**
   * Returns a signed list for hosts, as JSON. The hub key signs it, so no KMS is needed. The list is marked as
   * provisional while the trust record has a problem.
   */
  signedBy(hubKey: HubKey, epoch: number, kind: ListKind = 'revocations'): string {
    const isProvisional = this.#deps.trust.problem !== null;
    const state = `${this.list.sequence} ${epoch} ${hubKey.serial} ${isProvisional}`;
    const last = this.#signed.get(kind);
    if (last?.state === state) return last.text;
    const { change: _change, ...lockouts } = this.list.lockouts ?? NO_LOCKOUTS;
    const list = kind === 'lockouts' ? lockouts : toSignedForm(this.list);
    const content = { ...list, ...(isProvisional && { isProvisional }) };
    const text = signList(kind, content, { hubKey, epoch, nowMs: this.#earliestNowMs() });
    this.#signed.set(kind, { state, text });
    return text;
  }

  /** Returns what hosts have shown since the last restore, or `undefined` if there was no restore. */
  recovery(): Recovery | undefined {
    return this.#deps.trust.problem === null ? this.list.recovery : this.#openRecovery(0);
  }

  /**
   * Returns whether hosts have shown that this incarnation of the host was locked out after the backup was made. The
   * default for `incarnation` stands for a new incarnation.
   */
  isLockedOut(host: string, incarnation: number = Number.POSITIVE_INFINITY): boolean {
    return this.list.recovery !== undefined && isLockedOut(this.list.recovery, host, incarnation);
  }

  /**
   * Applies `change` to the recovery, stores the result, and returns whether it differs. Retries if another replica
   * writes at the same time. After a change, no replica sends the list until `update` has rebuilt it.
   */
  async recover(
    change: (before: Recovery) => Recovery,
    isUnaccepted: boolean = this.#deps.trust.problem !== null,
  ): Promise<boolean> {
    const { db } = this.#deps;
    for (;;) {
      const version = await readLastChange(db);
      await this.#load();
      const before = (isUnaccepted ? undefined : this.list.recovery) ?? this.#openRecovery(version);
      const recovery = change(before);
      if (recovery === before) return false;
      if (await this.#store({ ...this.list, bundle: '', recovery }, this.#stamp)) return true;
    }
  }

  #openRecovery(change: number): Recovery {
    const { recovery, restoredSequence: sequence = this.list.sequence } = this.list;
    const nowMs = latestNowMs(this.#deps.clock);
    const authority = this.#deps.authorities.trusted.at(-1)?.version ?? 0;
    return openRecovery(recovery, { sequence, change, authority }, nowMs);
  }

  /**
   * Builds the next list, and stores it if it differs. Returns `false` if another replica has written a list in the
   * meantime, in which case the caller must try again.
   */
  async #tryUpdate(): Promise<boolean> {
    const { db, clock, trust, authorities } = this.#deps;
    await this.#load();
    const list = this.list;
    const stamp = this.#stamp;
    const version = await readLastChange(db);
    const isFrozen = trust.problem !== null;
    const isRoutineDue = clock.monotonic() >= this.#routineAtMs;
    const since = isRoutineDue || isFrozen !== this.#wasFrozen ? undefined : this.#readUpTo;
    const issuers = list.recovery && stepLostIssuers(this.#deps, list.recovery);
    const isCurrent = list.bundle === authorities.bundleId && list.isCrlCurrent && issuers === list.recovery?.issuers;
    const recorded = trust.record.changes;
    if (version === since && recorded === this.#recordedUpTo && isCurrent) return true;

    const isFull = since === undefined || version < since;
    const hosts = isFull ? 'all' : (await listChanges(db, since)).map(({ host }) => host);
    const afterMs = this.#earliestNowMs() - REVOKED_KEPT_MS;
    const isUnexpired = ({ notAfterMs }: ListEntry): boolean => notAfterMs > afterMs;
    const unexpired = list.certificates.filter(isUnexpired);
    const recovery = list.recovery && {
      ...list.recovery,
      issuers: issuers ?? [],
      certificates: list.recovery.certificates.filter(isUnexpired),
    };
    const own = unexpired.filter(({ isRecovered }) => isRecovered !== true);
    const found = await findRevocations(this.#deps, own, hosts, afterMs);
    const serials = new Set(unexpired.map(({ serial }) => serial));
    const replacing = await findReplacingHosts(this.#deps, isFull ? found : [], clock.now());
    const due = found.filter(
      (one) => !isRoutineRevocation(one) || serials.has(one.serial) || (isFull && !replacing.has(one.host)),
    );
    const { listed, omitted } = boundRevocations(withRecovered(due, recovery, this.#deps.registry));
    const missing = omitted.filter((one) => !isRoutineRevocation(one)).length + (isFull ? 0 : list.omitted);
    const shown = Object.values(recovery?.shown ?? {}).map((position) => position.sequence);
    const sequence = Math.max(Math.max(list.sequence, ...shown) + 1, Math.floor(this.#earliestNowMs()));
    const { restoredSequence = list.sequence, ...confirmed } = list;
    const next: StoredList = {
      ...(isFrozen ? list : confirmed),
      // If certificates have only expired, keep the list as it is, because a new one would reload every proxy.
      ...(await this.#withCrls(isDeepStrictEqual(listed, unexpired) ? list.certificates : listed, missing, sequence)),
      ...(await this.#changeLockouts(list, { since: isFull ? undefined : since, version }, sequence)),
      ...(recovery && { recovery }),
    };
    const isChanged = !isDeepStrictEqual({ ...next, sequence: list.sequence }, list);
    if (isChanged && !(await this.#store({ ...next, ...(isFrozen && { restoredSequence }) }, stamp))) return false;

    this.#readUpTo = version;
    this.#wasFrozen = isFrozen;
    this.#recordedUpTo = recorded;
    if (isFull) this.#routineAtMs = Number.POSITIVE_INFINITY;
    if (due.length < found.length || omitted.length > 0)
      this.#routineAtMs = Math.min(this.#routineAtMs, clock.monotonic() + ROUTINE_REVOCATIONS_MS);
    return true;
  }

  /** Returns the updated lockouts, or an empty object if they are unchanged. */
  async #changeLockouts(
    { lockouts: former = NO_LOCKOUTS, bundle, recovery }: StoredList,
    changes: { readonly since: number | undefined; readonly version: number },
    sequence: number,
  ): Promise<Pick<StoredList, 'lockouts'>> {
    const known = withRevokedCredentials(former, this.#deps.trust.record, sequence);
    const read = await readLockouts(this.#deps, known, changes.since ?? former.change, sequence);
    const next = bundle === '' ? withEndedIncarnations(read, recovery?.lockouts ?? [], sequence) : read;
    return next === former ? {} : { lockouts: { ...next, change: changes.version } };
  }

  /** Returns a list of these certificates, with a CRL for each trusted authority. */
  async #withCrls(certificates: readonly ListEntry[], omitted: number, sequence: number): Promise<StoredList> {
    const { authorities } = this.#deps;
    // A replica that is behind must not put former issuers back on the list.
    if (this.list.bundle !== authorities.bundleId) await authorities.reload();
    const { trusted, bundleId: bundle } = authorities;
    const issuers: StoredAuthority[] = [];
    let isCrlCurrent = true;
    for (const version of trusted) {
      const serials = certificates.filter(({ authority }) => authority === version.id).map(({ serial }) => serial);
      const issuer = await this.#signCrl(version, { serials, number: sequence }, this.list.issuers);
      isCrlCurrent &&= issuer.covers === digestOfSerials(serials);
      issuers.push({ ...issuer, root: encodeBase64url(version.root.der) });
    }
    return { sequence, bundle, issuers, certificates, omitted, isCrlCurrent };
  }

  /**
   * Reads the stored list if it has changed. If it is damaged or older than the list in memory, schedules a full
   * rebuild.
   */
  async #load(): Promise<void> {
    const { db, vault, log } = this.#deps;
    const before = this.#stamp;
    const stamp = await readStamp(db);
    if (stamp === this.#stamp) return;
    const found = await awaitOrUnreadable(listRecord.find(db, vault));
    // A slow read must not undo what `recover` or `update` has stored meanwhile.
    if (this.#stamp !== before) return this.#load();
    this.#stamp = stamp;
    const stored = found === 'unreadable' ? undefined : found;
    if (stored !== undefined && stored.sequence >= this.list.sequence) {
      this.list = stored;
      return;
    }
    log.warn('the stored revocation list is damaged or outdated, so the hub builds it again; check the database');
    this.list = { ...this.list, bundle: '' };
    this.#readUpTo = undefined;
  }

  /**
   * Stores `next`, which was built from the list with the stamp `former`. Returns `false`, and writes nothing, if the
   * stored list has changed since.
   */
  async #store(next: StoredList, former: string): Promise<boolean> {
    const { db, vault, log } = this.#deps;
    const stamp = await transact(db, async (tx) => {
      if ((await readStamp(tx)) !== former) return undefined;
      await listRecord.write(tx, vault, next);
      return readStamp(tx);
    });
    if (stamp === undefined) return false;
    if (next.omitted > this.list.omitted)
      log.error('the revocation list is full; run `rollcall identity revocations`', { omitted: next.omitted });
    this.list = next;
    this.#stamp = stamp;
    return true;
  }

  /**
   * Returns the earlier of hub time and wall clock. Either may be wrong, and a time that is too late would make valid
   * certificates look expired.
   */
  #earliestNowMs(): number {
    const { nowMs, aheadMs } = this.#deps.clock.read();
    return nowMs + Math.min(0, aheadMs);
  }
}

function toSignedForm({
  sequence,
  bundle,
  issuers,
  certificates,
  recovery,
}: StoredList): RevocationList & { holders: unknown } {
  const trusted = issuers.map(({ covers: _covers, ...issuer }) => issuer);
  return {
    sequence,
    bundle,
    // Insert recovered issuers before the last one. Agents treat the last issuer as the newest, and give HAProxy only
    // the first and the last.
    issuers: trusted.toSpliced(-1, 0, ...(recovery?.issuers ?? [])),
    revoked: certificates.map(({ serial, notAfterMs, isFinal }) => [serial, notAfterMs, isFinal]),
    holders: listHolders(certificates),
  };
}

/** Returns the MAC of the stored list in hex, or `''` if there is none. It is a cheap way to detect a change. */
async function readStamp(db: Db): Promise<string> {
  const row = await db.selectFrom('meta').select('mac').where('key', '=', 'revocations').executeTakeFirst();
  return row?.mac instanceof Uint8Array ? Buffer.from(row.mac).toString('hex') : '';
}

/**
 * Returns the hosts whose `replaced` certificates must not be listed yet. After a rejoin, programs keep using those
 * certificates until the agent has received new ones and reloaded the programs.
 */
async function findReplacingHosts(
  { db, registry }: RevocationSources,
  found: readonly Revocation[],
  nowMs: number,
): Promise<ReadonlySet<string>> {
  const replacing = new Set(found.filter(({ reason }) => reason === 'replaced').map(({ host }) => host));
  for (const some of inBatches([...replacing])) {
    const issued = await db
      .selectFrom('certificates')
      .select(['host', 'incarnation'])
      .where('host', 'in', some)
      .where('issued_at', '<=', Math.floor(nowMs - REPLACEMENT_MS))
      .execute();
    for (const { host, incarnation } of issued) {
      const entry = registry.get(host);
      if (entry?.incarnation === incarnation && !entry.isReloading) replacing.delete(host);
    }
  }
  return replacing;
}
