/**
 * Sends wake-ups (docs/design/wakeups.md). A wake-up is a message on an agent's idle connection that asks it to send a
 * heartbeat immediately, because this replica has something new for it. Wake-ups only reduce delay: a host that misses
 * one gets the same response at its next regular heartbeat.
 *
 * `wake` queues a host, and a job calls `send`, which wakes queued hosts while few enough wake-ups are unanswered. When
 * the woken hosts have sent their reports, `send` also triggers the rotation job.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { limits } from '@rollcall/core/limits';
import { WAKE_HEADER, WAKEUP } from '@rollcall/protocol';
import { type HostEntry, NEVER } from '../registry/host-entry.ts';
import { newKeyDueMs } from '../registry/key-age.ts';

/**
 * The maximum number of unanswered wake-ups. Other hosts wait in the queue, so a busy replica wakes hosts more slowly.
 */
export const WAKE_WINDOW = 256;
/** After this time, an unanswered wake-up no longer counts toward `WAKE_WINDOW`. */
export const WAKE_RESPONSE_MS = 1_000;
/** The rate limit for wake-ups after fleet-wide changes, which can be frequent, as when ephemeral hosts leave. */
export const FLEET_WAKEUPS = { perSecond: 500, burst: 15_000 } as const;
/**
 * After a wake-up, a host reports that it has applied the change, reloaded programs and probed them. Only this many
 * reports, within this time, trigger the rotation job early.
 */
const FOLLOW_UP = { reports: 4, withinMs: 5_000 } as const;
/**
 * How long to wait for further reports before triggering the rotation job, because only the last report of a batch lets
 * a rotation advance. The wait grows with the number of connected hosts.
 */
const QUIET = { minMs: 5, hostsPerMs: 200 } as const;

/** The part of a socket that wake-ups need. */
export interface WakeSocket {
  readonly writable: boolean;
  write(text: string): unknown;
  once(event: 'close', listener: () => void): unknown;
  off(event: 'close', listener: () => void): unknown;
}

/** Selects the connected hosts that a change affects. */
export type SelectHosts = (connected: readonly HostEntry[]) => readonly HostEntry[];

interface Connection {
  readonly entry: HostEntry;
  readonly socket: WakeSocket;
  readonly forget: () => void;
  /** The last result of `instructionsOf`. */
  instructions: string;
  /** Whether a wake-up is queued or sent, and no heartbeat has arrived since. */
  isWoken: boolean;
  wokenAtMs: number;
  /** How many more reports of this host count as follow-ups to its last wake-up. */
  followUps: number;
}

interface Deps {
  readonly clock: { monotonic(): number };
  readonly secrets: { catchUp(): Promise<void> };
  readonly nudgeRotation: () => void;
}

/** Tracks the connections of agents that accept wake-ups, and wakes those agents at a limited rate. */
export class Wakeups {
  readonly #deps: Deps;
  readonly #connections = new Map<string, Connection>();
  readonly #queued = new Set<Connection>();
  /** The connections whose wake-up was sent and is unanswered, oldest first. */
  readonly #awaited = new Set<Connection>();
  readonly #watched: { readonly read: () => unknown; readonly select: SelectHosts; seen: unknown }[] = [];
  /** The earliest time at which the rate limit allows the next fleet-wide change to wake hosts. */
  #fleetFreeAtMs = NEVER;
  #nudgeAtMs: number | undefined;
  /** Called when `send` should run earlier than the delay that it last returned. */
  onDue: () => void = () => undefined;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Whether any wake-ups are queued and not yet sent. */
  get hasBacklog(): boolean {
    return this.#queued.size > 0;
  }

  /** The number of hosts whose wake-up is queued or unanswered. */
  get pending(): number {
    return this.#queued.size + this.#awaited.size;
  }

  /** Returns whether the host has an open connection to this replica on which it accepts wake-ups. */
  isConnected(host: string): boolean {
    return this.#connections.has(host);
  }

  /**
   * Marks the host's wake-up as answered, and remembers this connection if the agent asks for wake-ups. Call it after
   * recording a heartbeat and before building its response, so that no change falls between the two. Call it only for
   * the agent instance that the hub tracks, or a caller with a weaker credential could divert the host's wake-ups.
   */
  noteHeartbeat(entry: HostEntry, { headers, socket }: { headers: IncomingHttpHeaders; socket: WakeSocket }): void {
    const known = this.#connections.get(entry.id);
    const isWanted = headers[WAKE_HEADER] === '1' && socket.writable;
    if (known?.isWoken === true) this.#release(known);
    // A heartbeat whose report is unchanged has no body, and does not count as a follow-up.
    else if (known !== undefined && known.followUps > 0 && headers['content-length'] !== '0') this.#followUp(known);
    if (isWanted && known?.socket === socket && known.entry === entry) return;
    known?.forget();
    if (isWanted) this.#connect(entry, socket);
  }

  /**
   * Wakes the host if its instructions have changed. Call it whenever the registry has read a host, which happens on
   * every replica, regardless of which one made the change.
   */
  recordChange(entry: HostEntry): void {
    const connection = this.#connections.get(entry.id);
    if (connection === undefined) return;
    const before = connection.instructions;
    connection.instructions = instructionsOf(entry);
    if (connection.instructions !== before) this.wake(entry.id);
  }

  /**
   * Queues a wake-up. Does nothing unless the host is active, is connected to this replica, and has not been woken
   * since its last heartbeat.
   */
  wake(host: string): void {
    const connection = this.#connections.get(host);
    if (connection === undefined || connection.isWoken || connection.entry.status !== 'active') return;
    connection.isWoken = true;
    this.#queued.add(connection);
    if (this.#queued.size === 1) this.onDue();
  }

  /**
   * Makes `check` wake the hosts that `select` returns (by default, all) when the result of `read` changes. `read` runs
   * after every round of every job, so keep it cheap.
   */
  watch(read: () => unknown, select: SelectHosts = (connected) => connected): void {
    this.#watched.push({ read, select, seen: read() });
  }

  /**
   * Wakes hosts for each watched value that has changed. A change that exceeds the rate limit waits for a later call.
   */
  check(): void {
    const nowMs = this.#deps.clock.monotonic();
    const msPerHost = 1_000 / FLEET_WAKEUPS.perSecond;
    for (const watched of this.#watched) {
      const current = watched.read();
      if (current === watched.seen || nowMs < this.#fleetFreeAtMs) continue;
      watched.seen = current;
      const before = this.#queued.size;
      for (const { id } of watched.select(Array.from(this.#connections.values(), ({ entry }) => entry))) this.wake(id);
      const fromMs = Math.max(this.#fleetFreeAtMs, nowMs - FLEET_WAKEUPS.burst * msPerHost);
      this.#fleetFreeAtMs = fromMs + (this.#queued.size - before) * msPerHost;
    }
  }

  /**
   * Sends queued wake-ups, and triggers the rotation job if that is due. Returns the delay until the next call, in
   * milliseconds.
   */
  async send(): Promise<number> {
    const { clock, secrets, nudgeRotation } = this.#deps;
    // A replica can read an assignment before the secret versions in it, and would then have nothing to deliver.
    if (this.hasBacklog) await secrets.catchUp();
    const nowMs = clock.monotonic();
    this.#fillWindow(nowMs);
    if (this.#nudgeAtMs !== undefined && nowMs >= this.#nudgeAtMs) {
      this.#nudgeAtMs = undefined;
      if (!this.hasBacklog) nudgeRotation();
    }
    if (this.#nudgeAtMs !== undefined) return Math.ceil(this.#nudgeAtMs - nowMs);
    return this.hasBacklog ? WAKE_RESPONSE_MS : limits.jobSilentMs / 2;
  }

  #fillWindow(nowMs: number): void {
    for (const connection of this.#awaited) {
      if (nowMs - connection.wokenAtMs < WAKE_RESPONSE_MS) break;
      this.#awaited.delete(connection);
    }
    for (const connection of this.#queued) {
      if (this.#awaited.size >= WAKE_WINDOW) break;
      this.#queued.delete(connection);
      if (!connection.socket.writable) continue;
      // The listener for hosts writes each response in one piece, so this cannot land inside one.
      connection.socket.write(WAKEUP);
      connection.wokenAtMs = nowMs;
      connection.followUps = FOLLOW_UP.reports;
      this.#awaited.add(connection);
    }
  }

  #connect(entry: HostEntry, socket: WakeSocket): void {
    const forget = (): void => {
      socket.off('close', forget);
      this.#connections.delete(entry.id);
      this.#release(connection);
    };
    const instructions = instructionsOf(entry);
    const connection = { entry, socket, forget, instructions, isWoken: false, wokenAtMs: NEVER, followUps: 0 };
    socket.once('close', forget);
    this.#connections.set(entry.id, connection);
  }

  #release(connection: Connection): void {
    connection.isWoken = false;
    this.#queued.delete(connection);
    if (this.#awaited.delete(connection) && this.hasBacklog && this.#awaited.size === WAKE_WINDOW / 2) this.onDue();
  }

  #followUp(connection: Connection): void {
    const nowMs = this.#deps.clock.monotonic();
    connection.followUps -= 1;
    if (nowMs - connection.wokenAtMs > FOLLOW_UP.withinMs) return;
    const isFirst = this.#nudgeAtMs === undefined;
    this.#nudgeAtMs = nowMs + Math.max(QUIET.minMs, this.#connections.size / QUIET.hostsPerMs);
    if (isFirst) this.onDue();
  }
}

/**
 * Returns a string that changes when the host's own rows change its heartbeat responses. It leaves out the counters of
 * key proofs, because the host causes those changes itself.
 */
function instructionsOf(entry: HostEntry): string {
  const { status, assignments, identities, pinState } = entry;
  const revisions = assignments.map(({ wanted }) => `${wanted?.epoch}.${wanted?.revision}`);
  return [status, pinState, newKeyDueMs(entry), ...revisions, ...identities].join();
}
