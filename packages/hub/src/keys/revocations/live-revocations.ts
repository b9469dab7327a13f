/** Keeps the revocation list and the lockouts current. They are one row of `meta`, so that all replicas publish the same sequence of lists. */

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

/** How long a rejoined host may take to reload, from the first certificate of the new incarnation. */
const REPLACEMENT_MS = 300_000; // 5 min

/** Each new list reloads the proxies of the fleet, so routine revocations are added only this often. */
export const ROUTINE_REVOCATIONS_MS = 600_000; // 10 min

export interface StoredList {
  /** 0 before the first list. The time keeps it increasing across a restore. */
  readonly sequence: number;
  readonly bundle: string;
  readonly issuers: readonly StoredAuthority[];
  readonly certificates: readonly ListEntry[];
  readonly omitted: number;
  readonly isCrlCurrent: boolean;
  /** `change`: the last change of a host that it reflects. */
  readonly lockouts?: LockoutList & { readonly change: number };
  /** Since the last restore. */
  readonly recovery?: Recovery;
  /** In a list from before `hub accept-restore`: the sequence number that the database came with. */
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

export class LiveRevocations {
  readonly #deps: Deps;
  readonly #signCrl: CrlSigner;
  #stamp = '';
  /** The last change of a host that the list reflects. `undefined` requests a look at all hosts. */
  #readUpTo: number | undefined;
  #wasFrozen = false;
  /** The trust record follows the database with a delay. */
  #recordedUpTo = 0;
  /** When to add the certificates that were postponed or did not fit; monotonic. */
  #routineAtMs = Number.POSITIVE_INFINITY;
  readonly #signed = new Map<ListKind, { readonly state: string; readonly text: string }>();
  list: StoredList = NO_LIST;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#signCrl = createCrlSigner(deps.clock, deps.log);
  }

  /** Afterward, the list reflects every earlier change. Does nothing while the registry is loading. */
  readonly update: () => Promise<void> = createSharedRun(async () => {
    let isDone = !this.#deps.registry.isLoaded;
    while (!isDone) isDone = await this.#tryUpdate();
  });

  /** A list for hosts, as JSON. The hub key signs it, so it needs no KMS. */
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

  /** What hosts have shown since the last restore; `undefined` if there was none. */
  recovery(): Recovery | undefined {
    return this.#deps.trust.problem === null ? this.list.recovery : this.#openRecovery(0);
  }

  /** Whether hosts have shown that this host was locked out after the backup. By default, it asks for a new incarnation. */
  isLockedOut(host: string, incarnation: number = Number.POSITIVE_INFINITY): boolean {
    return this.list.recovery !== undefined && isLockedOut(this.list.recovery, host, incarnation);
  }

  /** Stores the result of `change`, and returns whether it differs. No replica sends a list until it has been updated. */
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

  /** Returns `false` if another replica has written a list in the meantime. */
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
      // An expiry alone is not worth a reload of every proxy.
      ...(await this.#withCrls(isDeepStrictEqual(listed, unexpired) ? list.certificates : listed, missing, sequence)),
      ...(await this.#changeLockouts(list, { since: isFull ? undefined : since, version }, sequence)),
      ...(recovery && { recovery }),
    };
    const isChanged = !isDeepStrictEqual({ ...next, sequence: list.sequence }, list);
    if (isChanged && !(await this.#store({ ...next, ...(isFrozen && { restoredSequence }) }, stamp))) return false;

    [this.#readUpTo, this.#wasFrozen, this.#recordedUpTo] = [version, isFrozen, recorded];
    if (isFull) this.#routineAtMs = Number.POSITIVE_INFINITY;
    if (due.length < found.length || omitted.length > 0)
      this.#routineAtMs = Math.min(this.#routineAtMs, clock.monotonic() + ROUTINE_REVOCATIONS_MS);
    return true;
  }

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

  /** `former`: the stamp of the list that `next` builds on. */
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
    [this.list, this.#stamp] = [next, stamp];
    return true;
  }

  /** The earlier of hub time and wall clock. Either may be wrong, and must not make valid certificates look expired. */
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
    // Agents read the last issuer as the newest, and give HAProxy only the first and the last.
    issuers: trusted.toSpliced(-1, 0, ...(recovery?.issuers ?? [])),
    revoked: certificates.map(({ serial, notAfterMs, isFinal }) => [serial, notAfterMs, isFinal]),
    holders: listHolders(certificates),
  };
}

/** Changes with the stored list, and is much shorter. */
async function readStamp(db: Db): Promise<string> {
  const row = await db.selectFrom('meta').select('mac').where('key', '=', 'revocations').executeTakeFirst();
  return row?.mac instanceof Uint8Array ? Buffer.from(row.mac).toString('hex') : '';
}

/**
 * The hosts whose `replaced` certificates must not be listed yet. After a rejoin, programs use those until the agent has
 * new ones and has reloaded them.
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
