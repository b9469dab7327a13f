/**
 * The simulator's own record of the hosts' credentials, the operators' approvals and the assignments of the master key.
 * The checks compare the product with this ledger, so that they do not depend on the product's own account. Unlike the
 * hub's database, the ledger forgets nothing in a restore. `token-ledger.ts` covers shared tokens.
 *
 * A bearer is a host token that is derived from the master key. An incarnation is a counter for each host, and
 * increasing it invalidates the host's earlier credentials. A pin is the hub's record of a host's public key. Composite
 * keys are joined with spaces, as in `host fingerprint`. `nowMs` is the scheduler's time, and `hubNowMs` is the hub's.
 */
import type { StoreSnapshot } from './machines/store-snapshot.ts';
import { referenceBearer, referenceHeartbeatKey } from './reference-derivation.ts';

/** A join token that an operator was shown. */
export interface IssuedToken {
  readonly text: string;
  readonly host: string;
}

/** The inputs from which a genuine bearer was derived. */
export interface Bearer {
  readonly version: number;
  /** The master key that the bearer is derived from. A restored hub may generate another one for the same version. */
  readonly master: Uint8Array;
  readonly incarnation: number;
}

/** The state that a version of the master key had in the database, from `sinceMs` until the next span. */
interface MasterVersionSpan {
  readonly sinceMs: number;
  readonly state: 'current' | 'previous' | 'destroyed';
  readonly verifyUntilMs: number | null;
}

export class Ledger {
  readonly tokens: IssuedToken[] = [];
  /** `host fingerprint` of keys that an operator approved. */
  readonly approvals = new Set<string>();
  /** `host fingerprint` of keys for which an operator accepted trust on first use. */
  readonly firstUses = new Set<string>();
  /** `host fingerprint` of joins with a valid proof that reached the hub. */
  readonly joins = new Set<string>();
  /** `host incarnation version` of heartbeats that arrived with a genuine bearer. */
  readonly sent = new Set<string>();
  /** The entries of `sent`, each with the revision that the heartbeat reported: `host incarnation version revision`. */
  readonly claimed = new Set<string>();
  /**
   * The content (`accept send`) of each issued assignment, by `host epoch revision`. A key has several contents only if
   * a restored hub has reused the revision.
   */
  readonly issued = new Map<string, Set<string>>();
  /** Hosts whose disk was copied, or was reverted to an earlier state. */
  readonly copied = new Set<string>();
  /**
   * The key proofs sent by machines that really had the private key, as `host fingerprint attempt`. A proof that
   * proposes a new key also adds `host fingerprint next-fingerprint`.
   */
  readonly keyProofs = new Set<string>();
  /** `host fingerprint` of keys that a proven key rotation has pinned. `hub accept-restore` may pin them again. */
  readonly rotatedTo: Set<string> = new Set();
  /** Hosts for which an attacker has replayed a row, that is, written an older copy back into the database. */
  readonly putBack = new Set<string>();
  /** Every master key that the database has ever contained, by `version hex-value`. */
  readonly masters = new Map<string, { readonly version: number; readonly bytes: Uint8Array }>();
  /** By host: the lowest incarnation that is not banned. */
  readonly #lowestIncarnations = new Map<string, number>();
  readonly #highestIncarnations = new Map<string, number>();
  /** The earliest deadline that each master key ever had, by its value in hex. See `endOf`. */
  readonly #ends = new Map<string, number>();
  readonly #spans = new Map<number, MasterVersionSpan[]>();
  /** Until when each host was active; Infinity if it still is. */
  readonly #activeUntil = new Map<string, number>();
  /** Until when each key was pinned, by `host fingerprint`. */
  readonly #pinnedUntil = new Map<string, number>();
  /** By host: the key of its latest key rotation. The trust record keeps that key pinned after a restore. */
  readonly #rotatedKeys = new Map<string, string>();
  /** Until when each incarnation was current, by `host incarnation`. */
  readonly #incarnationUntil = new Map<string, number>();
  /** Caches the derived bearers. */
  readonly #bearers = new Map<string, string>();

  /**
   * Updates the ledger from the current content of the database. Pass the previous snapshot as `before` only for a
   * commit of the hub, so that a restored database cannot lift a ban.
   */
  read(snapshot: StoreSnapshot, nowMs: number, before?: StoreSnapshot): void {
    this.#readBans(snapshot, before);
    for (const { version, master, state, verify_until } of snapshot.masterVersions.values()) {
      if (master !== undefined) {
        this.masters.set(`${version} ${Buffer.from(master).toString('hex')}`, { version, bytes: master });
      }
      const spans = this.#spans.get(version) ?? [];
      this.#spans.set(version, spans);
      const last = spans.at(-1);
      if (last?.state !== state || last.verifyUntilMs !== verify_until) {
        spans.push({ sinceMs: nowMs, state, verifyUntilMs: verify_until });
      }
    }
    for (const { id, status } of snapshot.hosts.values()) {
      if (status === 'active') this.#activeUntil.set(id, Number.POSITIVE_INFINITY);
      else if (this.#activeUntil.get(id) === Number.POSITIVE_INFINITY) this.#activeUntil.set(id, nowMs);
    }
    if (before !== undefined) this.#readRotatedKeys(snapshot, before);
    noteUntil(
      this.#pinnedUntil,
      [...snapshot.pins, ...this.#rotatedKeys].map(([host, fingerprint]) => `${host} ${fingerprint}`),
      nowMs,
    );
    noteUntil(
      this.#incarnationUntil,
      [...snapshot.hosts.values()].map(({ id, incarnation }) => `${id} ${incarnation}`),
      nowMs,
    );
    for (const { host, epoch, revision, accept, send } of snapshot.assignments.values()) {
      const key = `${host} ${epoch} ${revision}`;
      this.issued.set(key, (this.issued.get(key) ?? new Set()).add(`${accept} ${send}`));
    }
  }

  #readRotatedKeys(snapshot: StoreSnapshot, before: StoreSnapshot): void {
    for (const [host, { incarnation }] of snapshot.hosts) {
      const former = before.pins.get(host);
      const pin = snapshot.pins.get(host);
      if (pin === undefined || before.hosts.get(host)?.incarnation !== incarnation) this.#rotatedKeys.delete(host);
      else if (former !== undefined && former !== pin) this.#rotatedKeys.set(host, pin);
    }
  }

  /**
   * Records the incarnations and master keys that the hub must reject from now on. Suspending or removing a host bans
   * its current incarnation, and only resuming a suspended host lifts that ban.
   */
  #readBans(snapshot: StoreSnapshot, before: StoreSnapshot | undefined): void {
    for (const { id, status, incarnation } of snapshot.hosts.values()) {
      this.#highestIncarnations.set(id, Math.max(incarnation, this.highestIncarnation(id)));
      const isResumed = status === 'active' && before?.hosts.get(id)?.status === 'suspended';
      const lowest = status === 'suspended' || status === 'removed' ? incarnation + 1 : incarnation;
      this.#lowestIncarnations.set(id, isResumed ? incarnation : Math.max(lowest, this.lowestIncarnation(id)));
    }
    for (const { version, master, state, verify_until } of snapshot.masterVersions.values()) {
      const ended = master === undefined ? [...this.masters.values()].filter((known) => known.version === version) : [];
      for (const { bytes } of ended) this.#ends.set(hexOf(bytes), Number.NEGATIVE_INFINITY);
      if (master === undefined || state !== 'previous') continue;
      // Once the stored time has passed the deadline, restoring an earlier time does not bring the version back.
      const isOpen = verify_until !== null && snapshot.clockFloorMs < verify_until;
      this.#ends.set(hexOf(master), isOpen ? Math.min(verify_until, this.endOf(master)) : Number.NEGATIVE_INFINITY);
    }
  }

  /** Returns the host's lowest valid incarnation. Earlier incarnations are banned, whatever the database says. */
  lowestIncarnation(host: string): number {
    return this.#lowestIncarnations.get(host) ?? 1;
  }

  /**
   * Returns the highest incarnation that the host ever had. The database shows a lower one after an attacker has
   * replayed the host's row.
   */
  highestIncarnation(host: string): number {
    return this.#highestIncarnations.get(host) ?? 1;
  }

  /**
   * Returns the earliest deadline that this master key ever had, or Infinity if it had none. Returns -Infinity once the
   * key was destroyed, or was a previous version whose deadline was missing or had passed by the hub's stored time.
   */
  endOf(master: Uint8Array): number {
    return this.#ends.get(hexOf(master)) ?? Number.POSITIVE_INFINITY;
  }

  /** Whether any state of the database within the last `graceMs` made this version valid at `hubNowMs`. */
  wasLive(version: number, hubNowMs: number, nowMs: number, graceMs: number): boolean {
    const spans = this.#spans.get(version) ?? [];
    return spans.some(({ state, verifyUntilMs }, index) => {
      const endedMs = spans[index + 1]?.sinceMs ?? Number.POSITIVE_INFINITY;
      if (endedMs < nowMs - graceMs) return false;
      return state === 'current' || (state === 'previous' && verifyUntilMs !== null && hubNowMs < verifyUntilMs);
    });
  }

  /** Whether the host was active within the last `graceMs`. */
  wasActive(host: string, nowMs: number, graceMs: number): boolean {
    return (this.#activeUntil.get(host) ?? Number.NEGATIVE_INFINITY) >= nowMs - graceMs;
  }

  /** Whether this key was pinned within the last `graceMs`. */
  wasPinned(host: string, fingerprint: string, nowMs: number, graceMs: number): boolean {
    return (this.#pinnedUntil.get(`${host} ${fingerprint}`) ?? Number.NEGATIVE_INFINITY) >= nowMs - graceMs;
  }

  /** Whether this incarnation was current within the last `graceMs`. */
  wasInIncarnation(host: string, incarnation: number, nowMs: number, graceMs: number): boolean {
    return (this.#incarnationUntil.get(`${host} ${incarnation}`) ?? Number.NEGATIVE_INFINITY) >= nowMs - graceMs;
  }

  /**
   * Returns the incarnations that were current within the last `graceMs`. A replica's cache may contain any of them.
   */
  recentIncarnations(host: string, nowMs: number, graceMs: number): number[] {
    return [...this.#incarnationUntil].flatMap(([key, untilMs]) => {
      const [id, incarnation] = key.split(' ');
      return id === host && untilMs >= nowMs - graceMs ? [Number(incarnation)] : [];
    });
  }

  /**
   * Returns the master key and incarnation from which the bearer in the `authorization` header was derived. Returns
   * `undefined` if it is not a bearer of `host` for any known master key and any of `incarnations`.
   */
  identify(host: string, authorization: string | undefined, incarnations: readonly number[]): Bearer | undefined {
    for (const { version, bytes } of this.masters.values()) {
      for (const incarnation of incarnations)
        if (authorization === `Bearer ${this.#bearer(version, bytes, host, incarnation)}`)
          return { version, incarnation, master: bytes };
    }
    return undefined;
  }

  /** Returns the bearer for this master key, host and incarnation, derived without the product's code. */
  bearerOf(
    master: { readonly version: number; readonly bytes: Uint8Array },
    host: string,
    incarnation: number,
  ): string {
    return this.#bearer(master.version, master.bytes, host, incarnation);
  }

  #bearer(version: number, bytes: Uint8Array, host: string, incarnation: number): string {
    const key = `${version} ${bytes[0]}${bytes[1]}${bytes[2]} ${host} ${incarnation}`;
    const known = this.#bearers.get(key);
    if (known !== undefined) return known;
    const text = referenceBearer(referenceHeartbeatKey(bytes, host, incarnation));
    this.#bearers.set(key, text);
    return text;
  }
}

function hexOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}

/**
 * Sets the end time of each of `keys` to Infinity, which marks it as current. Every other key that was current gets
 * `nowMs` as its end time.
 */
function noteUntil(until: Map<string, number>, keys: readonly string[], nowMs: number): void {
  const currentKeys = new Set(keys);
  for (const [key, untilMs] of until) {
    if (untilMs === Number.POSITIVE_INFINITY && !currentKeys.has(key)) until.set(key, nowMs);
  }
  for (const key of currentKeys) until.set(key, Number.POSITIVE_INFINITY);
}
