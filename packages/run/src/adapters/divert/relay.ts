/** Connects to the server at a diverted port, in the name of a caller. */
import { closeSync } from 'node:fs';
import { isIPv6, type Socket, type SocketConstructorOpts } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { PathFault } from '../../divert/path.ts';
import { type Endpoint, nextSlot, SLOT_BYTES, SLOTS, sourceOf, TICKET_BYTES, ticketOf } from '../../divert/slots.ts';
import type { Address } from '../../plan.ts';
import { connectFrom, hasFailed, isConnected, isLocalAddress } from './sockets.ts';

/** Another program can have a port. Without timestamps, TCP also keeps a port for a minute after its last connection. */
const OCCUPIED = ['EADDRINUSE', 'EADDRNOTAVAIL'];
/** Each try skips more slots than the last, so this many sample all slots. They block the front for about 10 ms. */
const TRIES = 256;
/** After a search has found no free port, new connections fail for this long without another search. */
const EXHAUSTED_MS = 1_000;
/** Only while the server's backlog is full does a connection on this host take any time. */
const CONNECTED_POLL_MS = 10;
/** TCP repeats a lost first step of a handshake after a second. */
const TEST = { pollMs: 50, waitMs: 1_200 } as const;

interface Begun {
  readonly fd: number;
  readonly slot: number;
}

const textOf = ({ address, port }: Endpoint): string =>
  isIPv6(address) ? `[${address}]:${port}` : `${address}:${port}`;
const errorOf = (code: string): Error => Object.assign(new Error(code), { code });

export class Relay {
  /** Called when the server has no listener. */
  onRefused: () => void = () => undefined;
  readonly #table: Buffer;
  readonly #taken = new Set<number>();
  readonly #last = new Map<boolean, number>();
  readonly #exhaustedUntilMs = new Map<boolean, number>();
  /** The connections that the server's kernel has not answered yet. */
  readonly #waiting = new Map<Socket, Endpoint>();
  readonly #blocked = new Set<string>();

  constructor(table: Buffer) {
    this.#table = table;
  }

  get isWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Without a caller, the server sees a local program. */
  addressOf(server: Endpoint, caller?: Endpoint): Address {
    const { address: host, port } = server;
    return { host, port, text: textOf(server), relay: (create) => this.#open(server, caller, create) };
  }

  /** Begins a connection as for a caller, and resets it before the server can accept it. Resolves to the fault, if any. */
  async test(server: Endpoint): Promise<PathFault | undefined> {
    if (isIPv6(server.address) && !isLocalAddress('::1')) return 'no_source';
    const begun = this.#begin(server, undefined, true);
    if (typeof begun === 'string') return OCCUPIED.includes(begun) ? 'exhausted' : 'refused';
    try {
      for (let waitedMs = 0; !isConnected(begun.fd); waitedMs += TEST.pollMs) {
        if (hasFailed(begun.fd)) return 'refused';
        if (waitedMs >= TEST.waitMs) return 'dropped';
        await sleep(TEST.pollMs);
      }
      return undefined;
    } finally {
      closeSync(begun.fd);
      this.#free(begun.slot);
    }
  }

  /** While an address is blocked, waiting and new connections to it fail at once with `front_path_broken`. */
  setBlocked(server: Endpoint, isBlocked: boolean): void {
    if (!isBlocked) {
      this.#blocked.delete(textOf(server));
      return;
    }
    this.#blocked.add(textOf(server));
    for (const [socket, target] of this.#waiting)
      if (textOf(target) === textOf(server)) socket.destroy(errorOf('front_path_broken'));
  }

  /**
   * Fails the waiting connections to a port at which nothing listens, with `ECONNREFUSED`. Linux cannot deliver its own refusal
   * to `::1` from another IPv6 address of this host, so those connections would wait for minutes.
   */
  refuseWaiting(port: number): void {
    for (const [socket, target] of this.#waiting) if (target.port === port) socket.destroy(errorOf('ECONNREFUSED'));
  }

  #open<Kind extends Socket>(
    server: Endpoint,
    caller: Endpoint | undefined,
    create: (options: SocketConstructorOpts) => Kind,
  ): Kind {
    const isBlocked = this.#blocked.size > 0 && this.#blocked.has(textOf(server));
    const begun = isBlocked ? 'front_path_broken' : this.#begin(server, caller, false);
    if (typeof begun === 'string') return create({}).destroy(errorOf(begun));
    return this.#adopt(create({ fd: begun.fd }), begun, server);
  }

  /** Begins a connection from a free slot. Returns the name of the error if it cannot. */
  #begin(server: Endpoint, caller: Endpoint | undefined, isHalfOpen: boolean): Begun | string {
    const isLong = isIPv6(server.address);
    if (performance.now() < (this.#exhaustedUntilMs.get(isLong) ?? 0)) return 'EADDRNOTAVAIL';
    for (let step = 1; step <= TRIES; step += 1) {
      const slot = this.#takeSlot(isLong, step);
      if (slot === undefined) break;
      const source = sourceOf(slot);
      ticketOf(caller ?? { ...source, address: server.address }, server).copy(this.#table, slot * SLOT_BYTES);
      const fd = connectFrom(source, server, isHalfOpen);
      if (typeof fd === 'number') return { fd, slot };
      this.#free(slot);
      if (!OCCUPIED.includes(fd)) return fd;
    }
    this.#exhaustedUntilMs.set(isLong, performance.now() + EXHAUSTED_MS);
    return 'EADDRNOTAVAIL';
  }

  /** Takes the first slot without an open connection, from `step` slots after the last one. */
  #takeSlot(isLong: boolean, step: number): number | undefined {
    let slot = nextSlot(this.#last.get(isLong), isLong, step);
    for (let count = 0; this.#taken.has(slot); count += 1) {
      if (count >= SLOTS) return undefined;
      slot = nextSlot(slot, isLong);
    }
    this.#last.set(isLong, slot);
    this.#taken.add(slot);
    return slot;
  }

  /** Node takes a given descriptor for connected, so this adds the event that a new socket would have. */
  #adopt<Kind extends Socket>(socket: Kind, { fd, slot }: Begun, server: Endpoint): Kind {
    const setConnecting = (connecting: boolean): Kind => Object.assign(socket, { connecting });
    const poll = (): void => {
      this.#waiting.delete(socket);
      if (socket.destroyed) return;
      if (isConnected(fd) || socket.bytesRead > 0) setConnecting(false).emit('connect');
      else {
        this.#waiting.set(socket, server);
        setTimeout(poll, CONNECTED_POLL_MS);
      }
    };
    process.nextTick(poll);
    return setConnecting(true)
      .on('error', ({ code }: NodeJS.ErrnoException) => code === 'ECONNREFUSED' && this.onRefused())
      .once('close', () => this.#free(slot));
  }

  #free(slot: number): void {
    this.#table.fill(0, slot * SLOT_BYTES, slot * SLOT_BYTES + TICKET_BYTES);
    this.#taken.delete(slot);
  }
}
