/**
 * Asks hosts for a heartbeat when this replica has something for them (docs/design/wakeups.md). Nothing depends on a
 * wake-up: a host that misses one gets the same response at its next interval.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { limits } from '@rollcall/core/limits';
import { WAKE_HEADER, WAKEUP } from '@rollcall/protocol';
import { type HostEntry, NEVER } from '../registry/host-entry.ts';
import { newKeyDueMs } from '../registry/key-age.ts';

/** Hosts that were woken and have not responded. The others wait, so a busy replica wakes more slowly. */
export const WAKE_WINDOW = 256;
/** After this time, a silent host no longer takes up room in the window. */
export const WAKE_RESPONSE_MS = 1_000;
/** Wake-ups for fleet-wide changes, which can be frequent, as when ephemeral hosts leave. */
export const FLEET_WAKEUPS = { perSecond: 500, burst: 15_000 } as const;
/** After a wake-up, a host reports that it has applied, reloaded and probed. Only these reports hurry a rotation. */
const FOLLOW_UP = { reports: 4, withinMs: 5_000 } as const;
/** Only the last report of a batch allows a step, so the rotation job waits for a pause in them. The pause grows with the fleet. */
const QUIET = { minMs: 5, hostsPerMs: 200 } as const;

/** The part of a socket that wake-ups need. */
export interface WakeSocket {
  readonly writable: boolean;
  write(text: string): unknown;
  once(event: 'close', listener: () => void): unknown;
  off(event: 'close', listener: () => void): unknown;
}

/** Chooses the hosts that a change concerns. */
export type SelectHosts = (connected: readonly HostEntry[]) => readonly HostEntry[];

interface Connection {
  readonly entry: HostEntry;
  readonly socket: WakeSocket;
  readonly forget: () => void;
  /** The last result of `instructionsOf`. */
  instructions: string;
  /** A wake-up is queued or sent, and no heartbeat has arrived since. */
  isWoken: boolean;
  wokenAtMs: number;
  followUps: number;
}

interface Deps {
  readonly clock: { monotonic(): number };
  readonly secrets: { catchUp(): Promise<void> };
  readonly nudgeRotation: () => void;
}

export class Wakeups {
  readonly #deps: Deps;
  readonly #connections = new Map<string, Connection>();
  readonly #queued = new Set<Connection>();
  /** Oldest first. */
  readonly #awaited = new Set<Connection>();
  readonly #watched: { readonly read: () => unknown; readonly select: SelectHosts; seen: unknown }[] = [];
  #fleetFreeAtMs = NEVER;
  #nudgeAtMs: number | undefined;
  /** Called when `send` has work before the time that it returned. */
  onDue: () => void = () => undefined;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Whether hosts wait for room in the window. */
  get hasBacklog(): boolean {
    return this.#queued.size > 0;
  }

  /** The hosts whose wake-up is queued or unanswered. */
  get pending(): number {
    return this.#queued.size + this.#awaited.size;
  }

  isConnected(host: string): boolean {
    return this.#connections.has(host);
  }

  /**
   * Call after recording a heartbeat and before building its response, so that no change falls between the two. Only
   * for the instance that the hub follows, or a weaker credential could divert the wake-ups of a host.
   */
  noteHeartbeat(entry: HostEntry, { headers, socket }: { headers: IncomingHttpHeaders; socket: WakeSocket }): void {
    const known = this.#connections.get(entry.id);
    const isWanted = headers[WAKE_HEADER] === '1' && socket.writable;
    if (known?.isWoken === true) this.#release(known);
    // An unchanged report has no body.
    else if (known !== undefined && known.followUps > 0 && headers['content-length'] !== '0') this.#followUp(known);
    if (isWanted && known?.socket === socket && known.entry === entry) return;
    known?.forget();
    if (isWanted) this.#connect(entry, socket);
  }

  /** Call when the registry has read a host. Every replica does, whichever one made the change. */
  recordChange(entry: HostEntry): void {
    const connection = this.#connections.get(entry.id);
    if (connection === undefined) return;
    const before = connection.instructions;
    connection.instructions = instructionsOf(entry);
    if (connection.instructions !== before) this.wake(entry.id);
  }

  /** Does nothing unless the host is connected to this replica. */
  wake(host: string): void {
    const connection = this.#connections.get(host);
    if (connection === undefined || connection.isWoken || connection.entry.status !== 'active') return;
    connection.isWoken = true;
    this.#queued.add(connection);
    if (this.#queued.size === 1) this.onDue();
  }

  /** Wakes hosts when the result of `read` changes. `read` runs after every round of every job, so keep it cheap. */
  watch(read: () => unknown, select: SelectHosts = (connected) => connected): void {
    this.#watched.push({ read, select, seen: read() });
  }

  /** Compares what is watched. A change beyond the rate stays due. */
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

  /** One round of the job. Returns the delay before the next. */
  async send(): Promise<number> {
    const { clock, secrets, nudgeRotation } = this.#deps;
    // A replica can read an assignment before its versions, and would then have no delivery for the host.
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

/** What a host's own rows add to its responses. Leaves out proofs, because the host causes those changes itself. */
function instructionsOf(entry: HostEntry): string {
  const { status, assignments, identities, pinState } = entry;
  const revisions = assignments.map(({ wanted }) => `${wanted?.epoch}.${wanted?.revision}`);
  return [status, pinState, newKeyDueMs(entry), ...revisions, ...identities].join();
}
