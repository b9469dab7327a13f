/**
 * Opens the connections from a front to its server, on behalf of callers. A front is a proxy to which the kernel
 * diverts the connections for a server's port. The front connects from a reserved loopback address and port, called a
 * slot. It first writes a ticket with the caller's address to that slot in a table that it shares with the kernel, so
 * that the server sees the original caller. `../../divert/slots.ts` describes the table.
 */
import { closeSync } from 'node:fs';
import { isIPv6, type Socket, type SocketConstructorOpts } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { familyOf, type PathFault } from '../../divert/path.ts';
import { type Endpoint, SLOT_BYTES, sourceOf, TICKET_BYTES, ticketOf } from '../../divert/slots.ts';
import { type Connect, OCCUPIED, SourcePorts, type StartedConnection } from '../../divert/source-ports.ts';
import type { Address } from '../../plan.ts';
import { connectFrom, hasFailed, isConnected, isLocalAddress } from './sockets.ts';

/** A connection within this host takes time only while the server's backlog is full. */
const CONNECTED_POLL_MS = 10;
/** The timing of a test connection. TCP repeats a lost first step of a handshake after a second. */
const TEST = { pollMs: 50, waitMs: 1_200 } as const;

const textOf = ({ address, port }: Endpoint): string =>
  isIPv6(address) ? `[${address}]:${port}` : `${address}:${port}`;
const errorOf = (code: string): Error => Object.assign(new Error(code), { code });

/** Opens connections to the server from free slots. */
export class Relay {
  /** Called when the server has no listener. */
  onRefused: () => void = () => undefined;
  /** Called when the source ports for connections to this address of the server are about to run out. */
  onShortage: (server: Endpoint) => void = () => undefined;
  readonly #table: Buffer;
  readonly #ports = { IPv4: new SourcePorts(false), IPv6: new SourcePorts(true) };
  /** The connections that the server's kernel has not answered yet. */
  readonly #waiting = new Map<Socket, Endpoint>();
  readonly #blocked = new Set<string>();

  /** `table` is the memory that the front shares with the kernel. */
  constructor(table: Buffer) {
    this.#table = table;
  }

  /** Whether any connection is still waiting for the server's kernel to answer. */
  get isWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /**
   * Returns an address whose `relay` function connects to `server` on behalf of `caller`. Without a caller, the server
   * sees a local program.
   */
  addressOf(server: Endpoint, caller?: Endpoint): Address {
    const { address: host, port } = server;
    return { host, port, text: textOf(server), relay: (create) => this.#open(server, caller, create) };
  }

  /**
   * Tests the path to the server: begins a connection as for a caller, and resets it before the server can accept it.
   * Resolves to the fault, or to `undefined` if the path works.
   */
  async test(server: Endpoint): Promise<PathFault | undefined> {
    if (isIPv6(server.address) && !isLocalAddress('::1')) return 'no_source';
    const connect = this.#connectorTo(server, undefined, true);
    const begun = this.#ports[familyOf(server.address)].beginTest(connect, performance.now());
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
      this.#free(server, begun.slot);
    }
  }

  /** Blocks or unblocks an address. While it is blocked, waiting and new connections fail with `front_path_broken`. */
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
   * Fails the waiting connections to a port at which nothing listens, with `ECONNREFUSED`. Linux cannot deliver its own
   * refusal to `::1` from another IPv6 address of this host, so those connections would wait for minutes.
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
    const begun = isBlocked ? 'front_path_broken' : this.#beginCall(server, caller);
    if (typeof begun === 'string') return create({}).destroy(errorOf(begun));
    return this.#adopt(create({ fd: begun.fd }), begun, server);
  }

  /** Begins a caller's connection from a free slot. Returns the name of the error if it cannot. */
  #beginCall(server: Endpoint, caller: Endpoint | undefined): StartedConnection | string {
    const connect = this.#connectorTo(server, caller, false);
    return this.#ports[familyOf(server.address)].beginCall(connect, performance.now(), () => this.onShortage(server));
  }

  /** Returns a function that writes the ticket to a slot, and then connects from that slot. */
  #connectorTo(server: Endpoint, caller: Endpoint | undefined, isHalfOpen: boolean): Connect {
    return (slot) => {
      const source = sourceOf(slot);
      ticketOf(caller ?? { ...source, address: server.address }, server).copy(this.#table, slot * SLOT_BYTES);
      const fd = connectFrom(source, server, isHalfOpen);
      if (typeof fd === 'string') this.#free(server, slot);
      return fd;
    };
  }

  /**
   * Emits `connect` on the socket once its connection is established, and frees its slot when it closes. Node assumes
   * that a given descriptor is already connected, and so would not emit that event.
   */
  #adopt<Kind extends Socket>(socket: Kind, { fd, slot }: StartedConnection, server: Endpoint): Kind {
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
      .once('close', () => this.#free(server, slot));
  }

  #free(server: Endpoint, slot: number): void {
    this.#table.fill(0, slot * SLOT_BYTES, slot * SLOT_BYTES + TICKET_BYTES);
    this.#ports[familyOf(server.address)].free(slot);
  }
}
