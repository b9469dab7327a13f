/** Keeps proving that new connections reach the front, and finds those that do not. */
import { isIPv6, type Server, Socket } from 'node:net';
import { readTcpListeners, readTcpSockets, type TcpSocket } from '@rollcall/protocol/internal/tcp-sockets';
import type { FrontPlan, FrontPort } from '../../divert/messages.ts';
import { isSource } from '../../divert/slots.ts';

/** A connection that waits in the server's backlog has no owner yet, so one look without any is not enough. */
const CLEAR_LOOKS = 3;
const TEST_AFTER_LOOKS = 5;
const LOST_AFTER_LOOKS = 20;

export class WatchedPort {
  /** Some callers reach the server directly. */
  hasBypass = false;
  /** The server listens at an address that is not diverted. */
  hasSideDoor = false;
  /** A connection has come through the diversion. */
  hasArrival = false;
  /** The inodes of the server's connections to itself. */
  ownConnections: readonly string[] = [];
  readonly #own: FrontPort;
  readonly #routes: FrontPlan['routes'];
  #looksLeft = CLEAR_LOOKS;
  #quietLooks = 0;
  #test: Socket | undefined;

  constructor(own: FrontPort, routes: FrontPlan['routes']) {
    this.#own = own;
    this.#routes = routes.filter(({ port }) => port === own.port);
  }

  get port(): number {
    return this.#own.port;
  }

  /** Not even the front's own test has arrived for a long time. */
  get isLost(): boolean {
    return this.#quietLooks > LOST_AFTER_LOOKS;
  }

  /** Several looks have found no direct connection since the last one could have begun. */
  get isClear(): boolean {
    return this.#looksLeft === 0;
  }

  /** Notes each diverted connection, and keeps the front's own from the server. */
  screen(server: Server): void {
    const accepts = server.listeners('connection') as ((socket: Socket) => void)[];
    server.removeAllListeners('connection').on('connection', (socket: Socket) => {
      if (socket.localPort === this.port) [this.#quietLooks, this.hasArrival] = [0, true];
      const test = this.#test;
      const isTest = test?.localPort === socket.remotePort && socket.remoteAddress?.endsWith(test?.localAddress ?? '');
      if (isTest || socket.remoteAddress === undefined) socket.destroy();
      else for (const accept of accepts) accept.call(server, socket);
    });
  }

  async isListening(): Promise<boolean> {
    return (await this.#readListeners()).some((one) => this.#covers(one) || this.#isWider(one));
  }

  /** Call this once a second. `isOpen`: new connections pass the front by. */
  async look({ isDiverted, isOpen }: Readonly<Record<'isDiverted' | 'isOpen', boolean>>): Promise<void> {
    this.#quietLooks = isDiverted ? this.#quietLooks + 1 : 0;
    if (isDiverted && (!this.hasArrival || this.#quietLooks % TEST_AFTER_LOOKS === 0)) this.#sendTest();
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

  #sendTest(): void {
    this.#test?.destroy();
    this.#test = new Socket().on('error', () => undefined).connect(this.port, this.#own.address);
    this.#test.resume();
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
