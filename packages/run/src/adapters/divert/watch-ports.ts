/** Keeps proving that new connections of each address family reach the front, and finds those that do not. */
import { isIPv6, type Server, Socket } from 'node:net';
import { readTcpListeners, readTcpSockets, type TcpSocket, unmapped } from '@rollcall/protocol/internal/tcp-sockets';
import type { FrontPlan, FrontPort } from '../../divert/messages.ts';
import { type Family, familyOf } from '../../divert/path.ts';
import { isSource } from '../../divert/slots.ts';
import type { Relay } from './relay.ts';
import { WatchedPath } from './watch-path.ts';

/** A connection that waits in the server's backlog has no owner yet, so one look without any is not enough. */
const CLEAR_LOOKS = 3;
const TEST_AFTER_POLLS = 5;
const LOST_AFTER_POLLS = 20;

const FAMILIES = ['IPv4', 'IPv6'] as const;

/** What shows that the diversion works for one address family. */
interface Arrivals {
  hasAny: boolean;
  quietPolls: number;
  test?: Socket;
}

export class WatchedPort {
  /** The second half of the way, from the front to the server. */
  readonly path: WatchedPath;
  /** Some callers reach the server directly. */
  hasBypass = false;
  /** The server listens at an address that is not diverted. */
  hasSideDoor = false;
  /** The inodes of the server's connections to itself. */
  ownConnections: readonly string[] = [];
  readonly #own: FrontPort;
  readonly #routes: FrontPlan['routes'];
  #looksLeft = CLEAR_LOOKS;
  readonly #arrivals: Readonly<Record<Family, Arrivals>> = {
    IPv4: { hasAny: false, quietPolls: 0 },
    IPv6: { hasAny: false, quietPolls: 0 },
  };

  /** `listener` is the position of the port in the plan. */
  constructor(own: FrontPort, listener: number, routes: FrontPlan['routes'], relay: Relay) {
    this.#own = own;
    this.#routes = routes.filter(({ port }) => port === own.port);
    const diverted = routes.filter((route) => route.listener === listener).map(({ address }) => address);
    this.path = new WatchedPath(own.port, diverted, relay, async () =>
      (await this.#readListeners()).filter(({ address }) => !own.neighbors.includes(address)),
    );
  }

  get port(): number {
    return this.#own.port;
  }

  /** Not even the front's own test has arrived for a long time. */
  get isLost(): boolean {
    return FAMILIES.some((family) => this.#arrivals[family].quietPolls > LOST_AFTER_POLLS);
  }

  /** The path is broken at the address where the front asks whether the server is ready. */
  get isCutOff(): boolean {
    return this.path.isBrokenAt(this.#own.address);
  }

  /** A connection has come through the diversion in each family that the server has. */
  get hasArrival(): boolean {
    return FAMILIES.every((family) => this.#arrivals[family].hasAny || this.#findTestAddress(family) === undefined);
  }

  /** Several looks have found no direct connection since the last one could have begun. */
  get isClear(): boolean {
    return this.#looksLeft === 0;
  }

  /** Notes each diverted connection, and keeps the front's own from the server. */
  screen(server: Server): void {
    const accepts = server.listeners('connection') as ((socket: Socket) => void)[];
    server.removeAllListeners('connection').on('connection', (socket: Socket) => {
      const called = unmapped(socket.localAddress ?? '');
      const arrivals = this.#arrivals[familyOf(called)];
      if (socket.localPort === this.port) {
        arrivals.hasAny = true;
        arrivals.quietPolls = 0;
        this.path.recordCall(called);
      }
      const { test } = arrivals;
      const isTest = test?.localPort === socket.remotePort && socket.remoteAddress?.endsWith(test?.localAddress ?? '');
      if (isTest || socket.remoteAddress === undefined) socket.destroy();
      else for (const accept of accepts) accept.call(server, socket);
    });
  }

  async isListening(): Promise<boolean> {
    return (await this.#readListeners()).some((one) => this.#covers(one) || this.#isWider(one));
  }

  /** Call this once a second. `diverted` are the families that the front takes now. `isOpen`: new connections pass the front by. */
  async poll(diverted: readonly Family[], isOpen: boolean): Promise<void> {
    for (const family of FAMILIES) this.#testDiversion(family, diverted.includes(family));
    const listeners = await this.#readListeners();
    this.hasSideDoor = listeners.some((one) => !this.#covers(one) && !this.#own.neighbors.includes(one.address));
    if (isOpen) this.distrust();
    // The table of all connections can be long, and no new one goes around the diversion.
    if (this.#looksLeft === 0) return;
    this.hasBypass = (await readTcpSockets(this.port)).some((one) => this.#isDirect(one));
    this.#looksLeft = this.hasBypass ? CLEAR_LOOKS : this.#looksLeft - 1;
  }

  /** Call this when new connections may have reached the server directly. */
  distrust(): void {
    this.#looksLeft = CLEAR_LOOKS;
  }

  #testDiversion(family: Family, isDiverted: boolean): void {
    const arrivals = this.#arrivals[family];
    // Installing the diversion again would not repair a broken path.
    const address = isDiverted && this.path.findFault(family) === undefined ? this.#findTestAddress(family) : undefined;
    arrivals.quietPolls = address === undefined ? 0 : arrivals.quietPolls + 1;
    if (address === undefined || (arrivals.hasAny && arrivals.quietPolls % TEST_AFTER_POLLS !== 0)) return;
    arrivals.test?.destroy();
    arrivals.test = new Socket().on('error', () => undefined).connect(this.port, address);
    arrivals.test.resume();
  }

  #findTestAddress(family: Family): string | undefined {
    return familyOf(this.#own.address) === family ? this.#own.address : this.path.findWorkingAddress(family);
  }

  async #readListeners(): Promise<TcpSocket[]> {
    return (await Promise.all([false, true].map((is) => readTcpListeners(this.port, is).catch(() => [])))).flat();
  }

  #covers({ address }: TcpSocket): boolean {
    return this.#routes.some((route) => [address, isIPv6(address) ? '::' : '0.0.0.0'].includes(route.address));
  }

  /** The server has since opened all addresses, and so still has the diverted ones. */
  #isWider({ address }: TcpSocket): boolean {
    return ['0.0.0.0', '::'].includes(address) && !this.#own.neighbors.includes(address);
  }

  #isDirect(socket: TcpSocket): boolean {
    const { isListening, inode, uid, remote } = socket;
    if (this.ownConnections.includes(inode)) return false;
    return !isListening && inode !== '0' && uid !== process.geteuid?.() && !isSource(remote) && this.#covers(socket);
  }
}
