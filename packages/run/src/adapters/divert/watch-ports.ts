/**
 * Continuously tests that the kernel diverts new connections for a server's port to the front, in each address family,
 * and finds connections that reach the server directly. A front is a proxy that holds requests while the server
 * restarts, and it cannot hold or count the requests that bypass it. `beside.ts` polls each port once a second.
 */
import { isIPv6, type Server, Socket } from 'node:net';
import { readTcpListeners, readTcpSockets, type TcpSocket, unmapped } from '@rollcall/protocol/internal/tcp-sockets';
import type { FrontPlan, FrontPort } from '../../divert/messages.ts';
import { type Family, familyOf } from '../../divert/path.ts';
import { isSource } from '../../divert/slots.ts';
import type { Relay } from './relay.ts';
import { WatchedPath } from './watch-path.ts';

/**
 * How many consecutive scans must find no direct connection. One is not enough, because a connection that waits in the
 * server's backlog has no owner yet.
 */
const CLEAR_SCANS = 3;
const TEST_AFTER_POLLS = 5;
const LOST_AFTER_POLLS = 20;

const FAMILIES = ['IPv4', 'IPv6'] as const;

/** The evidence that the diversion works for one address family. `quietPolls` counts polls since the last arrival. */
interface Arrivals {
  hasAny: boolean;
  quietPolls: number;
  test?: Socket;
}

/** The state of the diversion at one port of the server. */
export class WatchedPort {
  /** The second half of the route, from the front to the server. */
  readonly path: WatchedPath;
  /** Some callers reach the server directly. */
  hasBypass = false;
  /** The server listens at an address that is not diverted. */
  hasSideDoor = false;
  /** The inodes of the server's connections to itself. */
  ownConnections: readonly string[] = [];
  readonly #own: FrontPort;
  readonly #routes: FrontPlan['routes'];
  #scansLeft = CLEAR_SCANS;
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

  /** Whether the diversion is lost: not even the front's own test connections have arrived for about 20 seconds. */
  get isLost(): boolean {
    return FAMILIES.some((family) => this.#arrivals[family].quietPolls > LOST_AFTER_POLLS);
  }

  /** No connection can succeed at the address where the front asks whether the server is ready. */
  get isCutOff(): boolean {
    return this.path.isBlockedAt(this.#own.address);
  }

  /** A connection has come through the diversion in each family that the server has. */
  get hasArrival(): boolean {
    return FAMILIES.every((family) => this.#arrivals[family].hasAny || this.#findTestAddress(family) === undefined);
  }

  /**
   * Whether several scans have found no direct connection since the last moment at which one could have been opened.
   */
  get isClear(): boolean {
    return this.#scansLeft === 0;
  }

  /**
   * Intercepts the connections of the front's listener, `server`. It records each diverted connection, and closes the
   * front's own test connections so that they are not forwarded.
   */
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

  /** Resolves to whether the server listens at one of the diverted addresses. */
  async isListening(): Promise<boolean> {
    return (await this.#readListeners()).some((one) => this.#covers(one) || this.#isWider(one));
  }

  /**
   * Tests the diversion, and updates `hasBypass` and `hasSideDoor`. Call this once a second. `diverted` lists the
   * families that are diverted now, and `isOpen` means that new connections currently bypass the front.
   */
  async poll(diverted: readonly Family[], isOpen: boolean): Promise<void> {
    for (const family of FAMILIES) this.#testDiversion(family, diverted.includes(family));
    const listeners = await this.#readListeners();
    this.hasSideDoor = listeners.some((one) => !this.#covers(one) && !this.#own.neighbors.includes(one.address));
    if (isOpen) this.distrust();
    // Stop scanning once the port is clear. The table of connections can be long, and new ones are all diverted.
    if (this.#scansLeft === 0) return;
    this.hasBypass = (await readTcpSockets(this.port)).some((one) => this.#isDirect(one));
    this.#scansLeft = this.hasBypass ? CLEAR_SCANS : this.#scansLeft - 1;
  }

  /** Restarts the scans for direct connections. Call this when new connections may have reached the server directly. */
  distrust(): void {
    this.#scansLeft = CLEAR_SCANS;
  }

  /** Opens a test connection to the port: at each poll until a connection has arrived, then every 5 quiet polls. */
  #testDiversion(family: Family, isDiverted: boolean): void {
    const arrivals = this.#arrivals[family];
    // Installing the diversion again would not repair a broken path.
    const address = isDiverted && this.path.findFault(family) === undefined ? this.#findTestAddress(family) : undefined;
    arrivals.quietPolls = address === undefined ? 0 : arrivals.quietPolls + 1;
    const isTestDue = !arrivals.hasAny || arrivals.quietPolls % TEST_AFTER_POLLS === 0;
    if (address === undefined || !isTestDue) return;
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

  /** Returns whether a socket's local address is diverted. */
  #covers({ address }: TcpSocket): boolean {
    return this.#routes.some((route) => [address, isIPv6(address) ? '::' : '0.0.0.0'].includes(route.address));
  }

  /** Returns whether the server now listens on all addresses, which include the diverted ones. */
  #isWider({ address }: TcpSocket): boolean {
    return ['0.0.0.0', '::'].includes(address) && !this.#own.neighbors.includes(address);
  }

  /** Returns whether a socket is a caller's connection to the server that bypasses the front. */
  #isDirect(socket: TcpSocket): boolean {
    const { isListening, inode, uid, remote } = socket;
    if (this.ownConnections.includes(inode)) return false;
    return !isListening && inode !== '0' && uid !== process.geteuid?.() && !isSource(remote) && this.#covers(socket);
  }
}
