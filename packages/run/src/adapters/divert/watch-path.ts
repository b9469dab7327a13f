/**
 * Continuously tests the path from a front to its server at one port, for each address and address family. A front is a
 * proxy to which the kernel diverts the server's connections, and a firewall rule can prevent it from connecting to the
 * server. When a path is broken, this module logs a warning and makes connections on it fail immediately.
 * `watch-ports.ts` tests the other half of the route, from callers to the front.
 */
import { RollcallError } from '@rollcall/core/errors';
import type { TcpSocket } from '@rollcall/protocol/internal/tcp-sockets';
import {
  describePathFault,
  type Family,
  familyOf,
  isBlocking,
  isUnusedIPv6,
  type PathHealth,
  toReachable,
  updateHealth,
} from '../../divert/path.ts';
import { say, warnAbout } from '../system/log.ts';
import { readIPv6Addresses } from './local-addresses.ts';
import type { Relay } from './relay.ts';
import { isLocalAddress } from './sockets.ts';

const TEST_EVERY_MS = 5_000;
/** Limits the addresses that are tested because callers used them. A host can answer at a whole range of addresses. */
const MOST_CALLED_ADDRESSES = 16;

/** The health of the paths to one port of the server. */
export class WatchedPath {
  /** The first round of tests has finished. */
  isTested = false;
  readonly #port: number;
  readonly #planned: readonly string[];
  readonly #relay: Relay;
  readonly #readListeners: () => Promise<readonly TcpSocket[]>;
  /**
   * The addresses that callers have used. The front connects to the same one, and a firewall can treat each
   * differently.
   */
  readonly #called = new Set<string>();
  readonly #health = new Map<string, PathHealth>();
  #testedAtMs = Number.NEGATIVE_INFINITY;

  /** `addresses` are those that the front diverts. `readListeners` resolves to the server's listeners at the port. */
  constructor(
    port: number,
    addresses: readonly string[],
    relay: Relay,
    readListeners: () => Promise<readonly TcpSocket[]>,
  ) {
    this.#port = port;
    this.#planned = addresses.map(toReachable);
    this.#relay = relay;
    this.#readListeners = readListeners;
  }

  /** Records that a caller has used this address of the server, so that it is tested too. */
  recordCall(address: string): void {
    if (this.#called.size < MOST_CALLED_ADDRESSES) this.#called.add(address);
  }

  /**
   * Records that the source ports for this address are running out, without waiting for the next test. Ignores an
   * address that is not tested, because only a test can clear the fault.
   */
  recordShortage(address: string): void {
    if (this.#called.has(address) || this.#planned.includes(address))
      this.#record(address, { is: 'broken', fault: 'exhausted' });
  }

  /** Returns the cause of a broken path in this family, or in any if none is given. `undefined` if none is broken. */
  findFault(family?: Family): string | undefined {
    for (const [address, health] of this.#health)
      if (health.is === 'broken' && (family ?? familyOf(address)) === familyOf(address))
        return describePathFault({ address, port: this.#port }, health.fault);
    return undefined;
  }

  /** Returns whether the path to this address is so broken that no connection can succeed. */
  isBlockedAt(address: string): boolean {
    return isBlocking(this.#health.get(address));
  }

  /**
   * Returns a diverted address of this family at which the front reaches the server, or `undefined` if there is none.
   */
  findWorkingAddress(family: Family): string | undefined {
    return this.#planned.find((one) => familyOf(one) === family && this.#health.get(one)?.is === 'working');
  }

  /** Tests all addresses if 5 seconds have passed since the last test, or if any path or connection is in doubt. */
  async testIfDue(): Promise<void> {
    const isInDoubt = this.#relay.isWaiting || [...this.#health.values()].some(({ is }) => is !== 'working');
    if (!isInDoubt && performance.now() - this.#testedAtMs < TEST_EVERY_MS) return;
    this.#testedAtMs = performance.now();
    const before = await this.#readListeners();
    if (before.length === 0) this.#relay.refuseWaiting(this.#port);
    await Promise.all([...new Set([...this.#planned, ...this.#called])].map((one) => this.#test(one, before)));
    this.isTested = true;
  }

  /**
   * Tests one address. `before` contains the server's listeners before the test, which are read again after a fault.
   */
  async #test(address: string, before: readonly TcpSocket[]): Promise<void> {
    const accepts = (listener: TcpSocket): boolean =>
      [address, '::', familyOf(address) === 'IPv4' && '0.0.0.0'].includes(listener.address);
    // A floating address may have moved to another host.
    if (!before.some(accepts) || !isLocalAddress(address)) return this.#record(address, undefined);
    const fault = await this.#relay.test({ address, port: this.#port });
    if (fault && isUnusedIPv6(address, fault, { diverted: this.#planned, ofHost: await readIPv6Addresses() }))
      return this.#record(address, undefined);
    const after = fault === undefined ? before : await this.#readListeners();
    const hasBacklog = [...before, ...after].some((listener) => accepts(listener) && listener.queued > 0);
    const last = this.#health.get(address);
    this.#record(address, after.some(accepts) ? updateHealth(last, { fault, hasBacklog }) : undefined);
  }

  /** Stores and logs a test's result. `undefined` means that no caller can reach the server at this address now. */
  #record(address: string, health: PathHealth | undefined): void {
    const server = { address, port: this.#port };
    const fault = health?.is === 'broken' ? health.fault : undefined;
    const wasBroken = this.#health.get(address)?.is === 'broken';
    if (fault !== undefined && !wasBroken)
      warnAbout(new RollcallError('front_path_broken', { cause: describePathFault(server, fault) }));
    if (wasBroken && health?.is === 'working') say(`the front reaches the server at ${address} again`);
    this.#relay.setBlocked(server, isBlocking(health));
    if (health !== undefined) this.#health.set(address, health);
    else {
      this.#health.delete(address);
      this.#called.delete(address);
    }
  }
}
