/**
 * The simulator's own record of shared tokens: their values, assignments and deadlines, the calls that used them, the
 * agents' usage reports, and the results of probes (test requests to a verifier). `World` updates it after each commit,
 * and the checks compare the product with it.
 *
 * It also decides which hosts are *covered* by the containment guarantee, under which verifiers accept every version
 * that callers send. An assignment tells a host which versions to accept and to send. Composite keys are joined with
 * spaces, as in `secret host`.
 */
import { type Exemptions, hasApplied } from './exemptions.ts';
import { LostHistory } from './lost-history.ts';
import type { AgentMachine } from './machines/agent-machine.ts';
import { isOver, type RotationRow, type StoreSnapshot, type TokenAssignmentRow } from './machines/store-snapshot.ts';
import { reopenedIn } from './reference-phases.ts';

/** The name of the hub as a verifier. */
export const HUB = 'hub';

/** Identifies one version of a shared token. */
export interface KnownValue {
  readonly secret: string;
  readonly version: number;
}

/** A heartbeat with usage counts that the hub accepted. */
export interface Report {
  readonly instance: string;
  readonly seq: number;
  /** When the agent sent the heartbeat, in the scheduler's time. */
  readonly sentMs: number;
  /** When the heartbeat arrived at the hub, in the scheduler's time. */
  readonly takenMs: number;
}

interface Fleet {
  readonly snapshot: StoreSnapshot;
  readonly agents: ReadonlyMap<string, AgentMachine>;
  readonly exemptions: Exemptions;
}

/** The number of reports that are kept for each host. */
const KEPT = 24;

export class TokenLedger {
  /** Every token value of the run, by its text. */
  readonly values = new Map<string, KnownValue>();
  /**
   * `secret host` for each host that the containment guarantee covers. Such a host has applied an assignment of the
   * secret, and is still a participant.
   */
  readonly covered = new Set<string>();
  /**
   * The content (`accept send`) of each issued assignment, by `secret host epoch revision`. A key has several contents
   * only if a restored hub has reused the revision.
   */
  readonly issued = new Map<string, Set<string>>();
  /** By rotation id: the old version, its deadline in the hub's time, and when that deadline was stored. */
  readonly ends = new Map<string, KnownValue & { readonly deadlineMs: number; readonly sinceMs: number }>();
  /** `secret version` for versions past their deadline. */
  readonly #ended = new Set<string>();
  /** The ids of rotations that have reached the phase `disable`, even if a restore has undone that. */
  readonly reachedDisable = new Set<string>();
  /**
   * By `secret version`: when the new version of a running rotation received an expiry, because another rotation took
   * over from that rotation.
   */
  readonly handedOverAtMs: Map<string, number> = new Map();
  /** By `secret version`: the expiry that the last `secret enable` set, and when the database stopped containing it. */
  readonly #enables = new Map<string, { readonly untilMs: number; readonly removedMs: number }>();
  /** How far the hub's wall clock was set forward, and when. */
  readonly hubJumps: { readonly atMs: number; readonly byMs: number }[] = [];
  /** Returns the hub's time, or `undefined` while the hub is down. */
  hubNow: () => number | undefined = () => undefined;
  /** The times of accepted calls, by `verifier secret version`. */
  readonly #uses = new Map<string, number[]>();
  readonly #reports = new Map<string, Report[]>();
  readonly #sent = new Map<string, number>();
  /** When each probe result last occurred, by `secret participant what isAccepted`. */
  readonly #asked = new Map<string, number>();
  /** When each rotation (by id) and each assignment (by `secret host epoch revision`) was stored. */
  readonly #began = new Map<string, number>();

  /** The assignments that restores have removed from the database. */
  readonly lost: LostHistory = new LostHistory();
  /** The values that the hub has disabled. Its trust record keeps them disabled after a restore. */
  readonly revoked: Set<string> = new Set();
  /** Why a host is not covered, by `secret host`. */
  readonly #uncovered = new Map<string, string>();

  /**
   * Records that the database was restored to `snapshot`. The covered hosts of a secret become `lost.peers`, which must
   * keep accepting each other, unless one of them still uses an assignment that an earlier restore has lost.
   */
  restore(snapshot: StoreSnapshot, agents: ReadonlyMap<string, AgentMachine>): void {
    const unsettled = new Set<string>();
    for (const key of this.covered) {
      const [secret = '', host = ''] = key.split(' ');
      if (this.lost.isLost(host, agents.get(host)?.applied.get(secret))) unsettled.add(secret);
    }
    for (const key of this.covered) if (!unsettled.has(key.split(' ')[0] ?? '')) this.lost.peers.add(key);
    this.lost.restore(snapshot);
  }

  /**
   * Updates the ledger from the current content of the database. Pass the previous snapshot as `before` only for a
   * commit of the hub, so that a restored database does not change `revoked`.
   */
  read(snapshot: StoreSnapshot, nowMs: number, before?: StoreSnapshot): void {
    this.lost.read(snapshot);
    if (before !== undefined) this.#readRevoked(snapshot, before);
    for (const { secret, version, text } of snapshot.tokenVersions.values())
      if (text !== undefined) this.values.set(text, { secret, version });
    this.#readDisabled(snapshot, nowMs);
    const revisions = [...snapshot.tokenAssignments.values()].map(keyOfRevision);
    const rotations = [...snapshot.tokenRotations.values()].map(({ id }) => id);
    for (const key of [...rotations, ...revisions]) if (!this.#began.has(key)) this.#began.set(key, nowMs);
    for (const { id, secret, from_version: version, deadline: deadlineMs } of snapshot.tokenRotations.values()) {
      const known = this.ends.get(id);
      // Only a restore removes a deadline. A version that has already expired stays expired.
      if (deadlineMs === null && known !== undefined && !this.hasEnded({ secret, version })) this.ends.delete(id);
      if (deadlineMs !== null && known?.deadlineMs !== deadlineMs)
        this.ends.set(id, { secret, version, deadlineMs, sinceMs: nowMs });
    }
    for (const assignment of snapshot.tokenAssignments.values()) {
      const { accept, send } = assignment;
      const key = keyOfRevision(assignment);
      this.issued.set(key, (this.issued.get(key) ?? new Set()).add(`${accept} ${send}`));
    }
  }

  /**
   * Updates `covered`. A host becomes covered once it has applied or acknowledged its current assignment, unless a
   * restore has made that assignment outdated. It stops being covered when it no longer takes part in the secret, when
   * it is behind after an exclusion or a deadline, or while `exemptions` lists it.
   */
  cover({ snapshot, agents, exemptions }: Fleet, before?: StoreSnapshot): void {
    for (const [key, row] of snapshot.tokenAssignments) {
      const isReached = row.acked_revision === row.revision || hasApplied(agents.get(row.host), row.secret, row);
      if (isReached && !this.lost.isOutdated(row)) this.covered.add(key);
    }
    for (const key of this.covered) {
      const [secret = '', host = ''] = key.split(' ');
      const isCutOff = !isUpToDate(snapshot, secret, host) && this.#isPastEnd(snapshot, secret);
      const isCurrent =
        hasApplied(agents.get(host), secret, snapshot.tokenAssignments.get(key)) ||
        this.#isAheadOfAll(snapshot, secret, agents.get(host));
      const cause =
        whyReleased(snapshot, secret, host, isCurrent) ?? (isCutOff ? 'deadline' : exemptions.causeOf(host));
      if (cause !== undefined) this.uncover(key, cause);
      const was = before?.hosts.get(host);
      const is = snapshot.hosts.get(host);
      // A restored hub waits for no suspended host, and a host that joins gets the version in the database.
      if (is?.status !== 'active' || (was !== undefined && was.incarnation !== is.incarnation))
        this.lost.peers.delete(key);
    }
    for (const rotation of snapshot.tokenRotations.values())
      if (rotation.deadline !== null && !isOver(rotation)) this.lost.overwrite(rotation.secret);
  }

  /**
   * Whether the host uses an assignment that a restore has lost, and the restored hub has not yet issued an assignment
   * of this secret to any host. Such a new assignment could leave this host behind.
   */
  #isAheadOfAll({ tokenAssignments }: StoreSnapshot, secret: string, machine: AgentMachine | undefined): boolean {
    return (
      machine !== undefined &&
      this.lost.isLost(machine.host, machine.applied.get(secret)) &&
      [...tokenAssignments.values()].every((row) => row.secret !== secret || this.lost.isOutdated(row))
    );
  }

  /** Removes `key` (`secret host`) from the covered hosts, and records why. */
  uncover(key: string, cause: string): void {
    this.covered.delete(key);
    this.lost.peers.delete(key);
    this.#uncovered.set(key, cause);
  }

  /** Returns why the host is not covered (`unproven` if it never was), or `undefined` if it is covered. */
  whyUncovered(secret: string, host: string): string | undefined {
    return this.isCovered(secret, host) ? undefined : (this.#uncovered.get(`${secret} ${host}`) ?? 'unproven');
  }

  /**
   * Adds the values that this commit disables, withdraws or destroys to `revoked`. Removes those that it makes valid
   * again, by `secret enable` or by a rollback after the phase `disable`.
   */
  #readRevoked(snapshot: StoreSnapshot, before: StoreSnapshot): void {
    for (const [key, { secret, version, state, enabled_until: untilMs, text: value }] of snapshot.tokenVersions) {
      const former = before.tokenVersions.get(key);
      const text = value ?? former?.text;
      if (text === undefined) continue;
      const { phase, from_version, to_version } = snapshot.tokenRotations.get(secret) ?? {};
      const isRetiring =
        (phase === 'disable' && version === from_version) || (phase === 'withdrawing' && version === to_version);
      if (isRetiring || state === 'destroyed' || (state === 'disabled' && untilMs === null)) this.revoked.add(text);
      else if (untilMs !== null && untilMs !== former?.enabled_until) this.revoked.delete(text);
      else if (reopenedIn(before, snapshot, secret)?.from_version === version) this.revoked.delete(text);
    }
  }

  /** Updates `reachedDisable` and `#enables`. */
  #readDisabled({ tokenRotations, tokenVersions }: StoreSnapshot, nowMs: number): void {
    for (const { id, phase } of tokenRotations.values())
      if (phase === 'disable' || phase === 'done') this.reachedDisable.add(id);
    for (const [key, { enabled_until: untilMs }] of tokenVersions) {
      const last = this.#enables.get(key);
      if (untilMs !== null) this.#enables.set(key, { untilMs, removedMs: Number.POSITIVE_INFINITY });
      else if (last !== undefined) this.#enables.set(key, { ...last, removedMs: Math.min(last.removedMs, nowMs) });
    }
  }

  /** Whether the database had the version as enabled at some time since `sinceMs`, with an expiry after `hubNowMs`. */
  wasEnabled({ secret, version }: KnownValue, hubNowMs: number, sinceMs: number): boolean {
    const last = this.#enables.get(`${secret} ${version}`);
    return last !== undefined && hubNowMs < last.untilMs && last.removedMs >= sinceMs;
  }

  /**
   * Whether the old version of the secret's newest rotation has passed its deadline. From then on, hosts that are
   * behind are no longer covered, as callers or as verifiers.
   */
  #isPastEnd(snapshot: StoreSnapshot, secret: string): boolean {
    const rotation = snapshot.tokenRotations.get(secret);
    return (
      rotation !== undefined && rotation.deadline !== null && this.hasEnded({ secret, version: rotation.from_version })
    );
  }

  isCovered(secret: string, host: string): boolean {
    return this.covered.has(`${secret} ${host}`);
  }

  /** Whether the version has passed its deadline by the hub's clock. Once `true`, the result stays `true`. */
  hasEnded({ secret, version }: KnownValue): boolean {
    const nowMs = this.hubNow() ?? Number.NEGATIVE_INFINITY;
    for (const end of this.ends.values()) if (nowMs >= end.deadlineMs) this.#ended.add(`${end.secret} ${end.version}`);
    return this.#ended.has(`${secret} ${version}`);
  }

  /** Returns the total by which the hub's wall clock was set forward since `sinceMs`. */
  hubJumpsMs(sinceMs: number): number {
    return this.hubJumps.reduce((sum, { atMs, byMs }) => (atMs >= sinceMs ? sum + byMs : sum), 0);
  }

  /** Records that `verifier` accepted a call with this version. */
  noteUse(verifier: string, { secret, version }: KnownValue, nowMs: number): void {
    append(this.#uses, `${verifier} ${secret} ${version}`, nowMs);
  }

  /** Returns the times at which `verifier` accepted a call with this version, oldest first. */
  uses(verifier: string, secret: string, version: number): readonly number[] {
    return this.#uses.get(`${verifier} ${secret} ${version}`) ?? [];
  }

  /** Records a usage report that the hub has accepted from `host`. */
  noteReport(host: string, report: Report): void {
    const reports = append(this.#reports, host, report);
    if (reports.length > KEPT) reports.shift();
  }

  /** Records the time that `lastSent` returns. */
  noteSent(host: string, sentMs: number): void {
    this.#sent.set(host, sentMs);
  }

  /**
   * Returns when the host sent its last heartbeat, or `undefined` if none is recorded. The hub may have counted that
   * heartbeat even if no response arrived.
   */
  lastSent(host: string): number | undefined {
    return this.#sent.get(host);
  }

  /**
   * Returns the host's reports on which the hub may rely at `nowMs`: the most recently sent report that has arrived,
   * followed by any older reports that arrived after it.
   */
  reportsAt(host: string, nowMs: number): readonly Report[] {
    const all = (this.#reports.get(host) ?? []).filter(({ takenMs }) => takenMs <= nowMs);
    let newest: Report | undefined;
    let after: Report[] = [];
    for (const report of all) {
      const isBehind = newest !== undefined && report.sentMs < newest.sentMs;
      if (!isBehind) {
        newest = report;
        after = [];
      } else after.push(report);
    }
    return newest === undefined ? [] : [newest, ...after];
  }

  /** Records the result of a probe of `participant`. `what` is the version sent, or `random` for an invalid token. */
  noteAsked(secret: string, participant: string, what: number | 'random', isAccepted: boolean, nowMs: number): void {
    this.#asked.set(`${secret} ${participant} ${what} ${isAccepted}`, nowMs);
  }

  /**
   * Whether a probe of `participant` had this result since the host's current assignment was stored. For the hub, which
   * has no assignment, the period begins at the start of the rotation.
   */
  wasAnswered(
    snapshot: StoreSnapshot,
    { id, secret }: RotationRow,
    participant: string,
    { what, isAccepted }: { readonly what: number | 'random'; readonly isAccepted: boolean },
  ): boolean {
    const revision = snapshot.tokenAssignments.get(`${secret} ${participant}`);
    const sinceMs = this.#began.get(revision === undefined ? id : keyOfRevision(revision)) ?? Number.POSITIVE_INFINITY;
    const atMs = this.#asked.get(`${secret} ${participant} ${what} ${isAccepted}`);
    return atMs !== undefined && atMs >= sinceMs;
  }
}

function keyOfRevision({ secret, host, epoch, revision }: TokenAssignmentRow): string {
  return `${secret} ${host} ${epoch} ${revision}`;
}

/** Returns the token that programs on this machine send, or `undefined` if they have none for this secret. */
export function tokenToSend(machine: AgentMachine | undefined, secret: string): string | undefined {
  return machine?.tokensToSend.get(secret);
}

/** Whether the host is a participant of the secret, either by name or through the wildcard `*`. */
export function holds(snapshot: StoreSnapshot, secret: string, host: string): boolean {
  const participants = snapshot.participants.get(secret);
  return participants !== undefined && (participants.has(host) || participants.has('*'));
}

/**
 * Returns why the guarantee no longer applies to this host, or `undefined` if it still applies. An excluded host is
 * exempt only while it lacks its current assignment.
 */
function whyReleased(snapshot: StoreSnapshot, secret: string, host: string, isCurrent: boolean): string | undefined {
  const status = snapshot.hosts.get(host)?.status;
  if (status === undefined || status === 'removed' || status === 'evicted' || !holds(snapshot, secret, host))
    return 'unassigned';
  return !isCurrent && snapshot.tokenRotations.get(secret)?.excluded.includes(host) ? 'excluded' : undefined;
}

function isUpToDate(snapshot: StoreSnapshot, secret: string, host: string): boolean {
  const assignment = snapshot.tokenAssignments.get(`${secret} ${host}`);
  return assignment !== undefined && assignment.acked_revision === assignment.revision;
}

function append<T>(lists: Map<string, T[]>, key: string, item: T): T[] {
  const list = lists.get(key) ?? [];
  lists.set(key, list);
  list.push(item);
  return list;
}
