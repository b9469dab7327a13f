/**
 * Allocates the source ports from which a front (the proxy that receives a server's connections) connects to its
 * server. Each source port is a slot of the table in `slots.ts`.
 *
 * Without TCP timestamps, the kernel reserves a port for a minute after its last connection, so a busy front can run
 * out of ports. It then lets new callers bypass it, if its settings allow that. Callers that it has already accepted
 * still need a port, so some ports are spare: they are used only when no regular port is free.
 */
import { nextSlot, type SlotRange, slotsOf } from './slots.ts';

/** The error for a source port that the kernel has reserved after its last connection. */
const RESERVED = 'EADDRNOTAVAIL';
/** The error for a source port that has an open connection, or that another program is using. */
const IN_USE = 'EADDRINUSE';
/** The errors of a connection that has found no free source port. */
export const OCCUPIED: readonly string[] = [RESERVED, IN_USE];
/** The share of an address family's ports that is spare. */
const SPARE_SHARE = 1 / 16;
/**
 * How many slots to try. Each try skips more slots than the last, so the tries sample the whole range. Together they
 * block the front for about 10 ms.
 */
const TRIES = 256;
/** After a search has found no free port, its range is not searched again for this long. */
const EXHAUSTED_MS = 1_000;

export interface StartedConnection {
  readonly fd: number;
  readonly slot: number;
}

/** Begins a connection from a slot. Returns its descriptor, or the name of the error. */
export type Connect = (slot: number) => number | string;

/** The source ports of one address family. */
export class SourcePorts {
  readonly #regular: SlotPool;
  readonly #spare: SlotPool;

  constructor(isIPv6: boolean) {
    const { first, end } = slotsOf(isIPv6);
    const firstSpare = end - (end - first) * SPARE_SHARE;
    this.#regular = new SlotPool({ first, end: firstSpare });
    this.#spare = new SlotPool({ first: firstSpare, end });
  }

  /**
   * Begins a test connection from a free port, and returns it, or the name of the error. A test uses a spare port only
   * if the regular ports are all in use. If the kernel has reserved them, it fails for as long as that shortage lasts.
   */
  beginTest(connect: Connect, nowMs: number): StartedConnection | string {
    const begun = this.#regular.search(connect, nowMs);
    return begun === IN_USE ? this.#spare.search(connect, nowMs) : begun;
  }

  /**
   * Begins a caller's connection from a free port, and returns it, or the name of the error. If the kernel has reserved
   * the regular ports, it calls `onShortage` before it tries the spare ports.
   */
  beginCall(connect: Connect, nowMs: number, onShortage: () => void): StartedConnection | string {
    const begun = this.#regular.search(connect, nowMs);
    if (begun === RESERVED) onShortage();
    return begun === RESERVED || begun === IN_USE ? this.#spare.search(connect, nowMs) : begun;
  }

  /** Makes the slot of a closed connection available again. */
  free(slot: number): void {
    this.#regular.free(slot);
    this.#spare.free(slot);
  }
}

/** A range of slots that are used in rotation. */
class SlotPool {
  readonly #range: SlotRange;
  /** The slots that have an open connection. */
  readonly #taken = new Set<number>();
  #last: number | undefined;
  /** The result of the last search that has found no free port. */
  #exhausted = { error: IN_USE, untilMs: 0 };

  constructor(range: SlotRange) {
    this.#range = range;
  }

  /**
   * Calls `connect` with one slot after another, until one is not occupied. Returns the connection or the error. If all
   * are occupied, the error is `RESERVED` if the kernel has reserved any of them, and otherwise `IN_USE`.
   */
  search(connect: Connect, nowMs: number): StartedConnection | string {
    if (this.#taken.size === this.#range.end - this.#range.first) return IN_USE;
    if (nowMs < this.#exhausted.untilMs) return this.#exhausted.error;
    let error = IN_USE;
    for (let step = 1; step <= TRIES; step += 1) {
      let slot = nextSlot(this.#last, this.#range, step);
      while (this.#taken.has(slot)) slot = nextSlot(slot, this.#range);
      this.#last = slot;
      const fd = connect(slot);
      if (typeof fd === 'number') {
        this.#taken.add(slot);
        return { fd, slot };
      }
      if (!OCCUPIED.includes(fd)) return fd;
      if (fd === RESERVED) error = RESERVED;
    }
    this.#exhausted = { error, untilMs: nowMs + EXHAUSTED_MS };
    return error;
  }

  free(slot: number): void {
    this.#taken.delete(slot);
  }
}
