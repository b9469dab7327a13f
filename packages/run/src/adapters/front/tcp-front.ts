/**
 * The front of `--hold`: a plain TCP proxy for any protocol, which holds new connections while the program restarts. It
 * checks no token. Each connection is a `TcpLink`, and waits at a gate that is closed during a restart. An HTTP/1
 * connection can be parked between two requests, so that the caller stays connected through the restart. `front.ts`
 * documents the methods of the `Front` interface.
 */
import { createServer } from 'node:net';
import type { Claim } from '@rollcall/core/internal/run';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import type { PortPlan } from '../../plan.ts';
import { ConnectionGate, type Wait } from '../../proxy/connection-gate.ts';
import { LINGER_MS, linger } from '../../proxy/linger.ts';
import { acceptsConnection, inspectBackend, readBacklog } from './backend.ts';
import { examine } from './examine.ts';
import type { Backend, Front, Readiness } from './front.ts';
import { OpenPorts } from './port.ts';
import { type LinkOwner, TcpLink } from './tcp-link.ts';

const CONNECT_AGAIN_MS = 100;
const BACKLOG_POLL_MS = 50;
/**
 * How long after `disconnect` the remaining connections are cut. Some programs wait for their connections before they
 * stop, but do not notice the end of their input.
 */
const CUT_AFTER_MS = 2_000;
const LAST_BYTES_MS = 5_000;
/**
 * How long a parked connection stays open. It has no process that would close it. Load balancers keep an idle
 * connection for up to 10 minutes, and should be the ones to close it.
 */
const PARKED_MS = 900_000;

/** A `Front` that only holds connections. */
export class TcpFront implements Front {
  readonly #plan: PortPlan;
  readonly #clock = createSystemClock();
  readonly #gate: ConnectionGate<TcpLink>;
  readonly #ports = new OpenPorts();
  readonly #links = new Set<TcpLink>();
  /** The parked links, which are outside the gate until their next request, with the time at which each is closed. */
  readonly #parked = new Map<TcpLink, number>();
  /** The links that the program has refused, and that wait for their next try. */
  readonly #refused = new Set<TcpLink>();
  /** The process that receives new connections. */
  #backend: Backend | undefined;
  #isStopping = false;

  constructor(plan: PortPlan) {
    this.#plan = plan;
    this.#gate = new ConnectionGate(this.#clock, plan);
  }

  listen(): Promise<void> {
    return this.#ports.open(this.#plan.ports, ({ to, diversion }) => {
      const owner: LinkOwner = {
        to,
        now: () => this.#clock.monotonic(),
        backend: () => this.#backend,
        onRefused: (link) => this.#passAgain(link),
        onPark: (link) => {
          this.#parked.set(link, this.#clock.monotonic() + PARKED_MS);
          this.#gate.leave(link);
        },
        onWake: (link) => {
          this.#parked.delete(link);
          this.#gate.enter(link);
        },
        onClose: (link) => {
          this.#links.delete(link);
          this.#parked.delete(link);
          this.#gate.leave(link);
        },
      };
      return createServer(
        { allowHalfOpen: true, pauseOnConnect: true, noDelay: true, keepAlive: true, keepAliveInitialDelay: 60_000 },
        (socket) => {
          const link = new TcpLink(socket, diversion ? { ...owner, to: diversion.targetOf(socket) } : owner);
          this.#links.add(link);
          this.#gate.enter(link);
        },
      );
    });
  }

  poll(): void {
    this.#expire(this.#clock.monotonic());
  }

  claims(): Claim[] {
    return [];
  }

  isWorse(): boolean {
    return false;
  }

  /**
   * Resolves to `ready` if the process accepts a connection at every port or, where a readiness path is set, responds
   * there with a status below 500. Resolves to `taken` if another user has a port, and otherwise to `waiting`.
   */
  async probe(backend: Backend, timeoutMs: number): Promise<Readiness> {
    for (const { to = backend.to, readyPath: path } of this.#plan.ports) {
      const listener = await inspectBackend(to, this.#ports.addresses);
      if (listener === 'foreign') return 'taken';
      if (listener === 'none') return 'waiting';
      const isReady =
        path === undefined
          ? await acceptsConnection(to, timeoutMs)
          : ((await examine({ to, path, timeoutMs }, []))?.status ?? 500) < 500;
      if (!isReady) return 'waiting';
    }
    return 'ready';
  }

  serve(backend: Backend): void {
    this.#backend = backend;
    this.#gate.open();
  }

  async drain(timeoutMs: () => number): Promise<void> {
    if (this.#backend !== undefined)
      await this.#watchBacklog(this.#backend, timeoutMs, (wait) => this.#gate.drain(wait));
  }

  awaitEnd(backend: Backend, timeoutMs: () => number): Promise<void> {
    return this.#watchBacklog(backend, timeoutMs, (wait) =>
      this.#gate.awaitEnd((link) => link.backend === backend, wait),
    );
  }

  disconnect(backend: Backend): void {
    if (backend === this.#backend) {
      this.#gate.close();
      this.#backend = undefined;
    }
    const links = (): TcpLink[] => [...this.#gate.running].filter((link) => link.backend === backend);
    for (const link of links()) link.leaveProcess();
    this.#clock.after(CUT_AFTER_MS, () => {
      for (const link of links()) link.cut();
    });
  }

  /** Resets all connections that are waiting for the program. */
  turnAway(): void {
    this.#gate.expire(Number.POSITIVE_INFINITY);
    for (const link of this.#refused) link.turnAway();
    this.#refused.clear();
  }

  /** Closes the open connections, each between two requests if possible. Call this once no new connections arrive. */
  linger(): Promise<void> {
    const act = (wait: Pick<Wait, 'hasBacklog'>): Promise<void> =>
      linger(this.#clock, this.#links, () => wait.hasBacklog());
    return this.#backend ? this.#watchBacklog(this.#backend, () => LINGER_MS, act) : act({ hasBacklog: () => false });
  }

  async followStop(): Promise<void> {
    if (this.#isStopping) return;
    this.#isStopping = true;
    await this.#ports.closeAfter(this.#backend?.to);
  }

  /** Closes the ports, resets held connections, and waits up to 5 seconds for the last responses to be delivered. */
  async close(): Promise<void> {
    this.#isStopping = true;
    this.#ports.close();
    this.#gate.close();
    this.#expire(Number.POSITIVE_INFINITY);
    const untilMs = this.#clock.monotonic() + LAST_BYTES_MS;
    do await this.#clock.sleep(10);
    while ([...this.#links].some((link) => !link.hasDelivered()) && this.#clock.monotonic() < untilMs);
  }

  #expire(nowMs: number): void {
    this.#gate.expire(nowMs);
    for (const [link, untilMs] of this.#parked) {
      if (untilMs > nowMs) return;
      link.hangUp();
    }
  }

  /**
   * Retries a connection that the program has refused, until the hold timeout. If the program has failed in a restart,
   * the process that the rollback starts can still serve the connection.
   */
  #passAgain(link: TcpLink): void {
    if (this.#isStopping || this.#clock.monotonic() - link.arrivedAtMs >= this.#plan.holdTimeoutMs) link.turnAway();
    else {
      this.#refused.add(link);
      this.#clock.after(CONNECT_AGAIN_MS, () => {
        if (this.#refused.delete(link)) this.#gate.repeat(link);
      });
    }
  }

  /** Runs `act`, and meanwhile keeps track of whether the program has connections that it has not accepted yet. */
  async #watchBacklog({ to }: Backend, timeoutMs: () => number, act: (wait: Wait) => Promise<void>): Promise<void> {
    const read = async (): Promise<boolean> =>
      (await Promise.all(this.#plan.ports.map((port) => readBacklog(port.to ?? to)))).some(Boolean);
    let hasBacklog = await read();
    const done = new AbortController();
    const acting = act({ timeoutMs, hasBacklog: () => hasBacklog }).finally(() => done.abort());
    for (; !done.signal.aborted; await this.#clock.sleep(BACKLOG_POLL_MS, done.signal)) hasBacklog = await read();
    await acting;
  }
}
