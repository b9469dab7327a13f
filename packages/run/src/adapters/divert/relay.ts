/** Connects to the server at a diverted port, in the name of a caller. */
import { isIPv6, type Socket, type SocketConstructorOpts } from 'node:net';
import { type Endpoint, nextSlot, SLOT_BYTES, sourceOf, TICKET_BYTES, ticketOf } from '../../divert/slots.ts';
import type { Address } from '../../plan.ts';
import { connectFrom, isConnected } from './sockets.ts';

/** Another program can have a port, and TCP may still remember the last connection from it. */
const OCCUPIED = ['EADDRINUSE', 'EADDRNOTAVAIL'];
const TRIES = 4_096;
/** Only while the server's backlog is full does a connection on this host take any time. */
const CONNECTED_LOOK_MS = 10;

export class Relay {
  /** Called when the server has no listener. */
  onRefused: () => void = () => undefined;
  readonly #table: Buffer;
  readonly #taken = new Set<number>();
  readonly #last = new Map<boolean, number>();

  constructor(table: Buffer) {
    this.#table = table;
  }

  /** Without a caller, the server sees a local program. */
  addressOf(server: Endpoint, caller?: Endpoint): Address {
    const { address: host, port } = server;
    const text = isIPv6(host) ? `[${host}]:${port}` : `${host}:${port}`;
    return { host, port, text, relay: (create) => this.#open(server, caller, create) };
  }

  #open<Kind extends Socket>(
    server: Endpoint,
    caller: Endpoint | undefined,
    create: (options: SocketConstructorOpts) => Kind,
  ): Kind {
    const isLong = isIPv6(server.address);
    let code = 'EADDRNOTAVAIL';
    for (let tries = 0; tries < TRIES && OCCUPIED.includes(code); tries += 1) {
      const slot = nextSlot(this.#last.get(isLong), isLong);
      this.#last.set(isLong, slot);
      if (this.#taken.has(slot)) continue;
      const source = sourceOf(slot);
      ticketOf(caller ?? { ...source, address: server.address }, server).copy(this.#table, slot * SLOT_BYTES);
      this.#taken.add(slot);
      const fd = connectFrom(source, server);
      if (typeof fd === 'number') return this.#adopt(fd, create({ fd }), slot);
      this.#free(slot);
      code = fd;
    }
    return create({}).destroy(Object.assign(new Error(code), { code }));
  }

  /** Node takes a given descriptor for connected, so this adds the event that a new socket would have. */
  #adopt<Kind extends Socket>(fd: number, socket: Kind, slot: number): Kind {
    const setConnecting = (connecting: boolean): Kind => Object.assign(socket, { connecting });
    const look = (): void => {
      if (socket.destroyed) return;
      if (isConnected(fd) || socket.bytesRead > 0) setConnecting(false).emit('connect');
      else setTimeout(look, CONNECTED_LOOK_MS);
    };
    process.nextTick(look);
    return setConnecting(true)
      .on('error', ({ code }: NodeJS.ErrnoException) => code === 'ECONNREFUSED' && this.onRefused())
      .once('close', () => this.#free(slot));
  }

  #free(slot: number): void {
    this.#table.fill(0, slot * SLOT_BYTES, slot * SLOT_BYTES + TICKET_BYTES);
    this.#taken.delete(slot);
  }
}
