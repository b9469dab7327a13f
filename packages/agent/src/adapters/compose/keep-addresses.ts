/**
 * Lets a Compose service keep its IP addresses while the agent replaces its containers, because a proxy such as nginx
 * resolves a name only when it starts. Docker gives a starting container the lowest free address, so this file fills
 * each free address below the service's own with a placeholder container, and removes the placeholders afterward.
 * `../../compose/addresses.ts` computes how many are needed.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { hash, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import type { Container } from '@rollcall/core/internal/units';
import { askEngine, listContainers, listContainersOf, listRunning } from '@rollcall/platforms/internal/docker';
import {
  addressesIn,
  countPlaceholders,
  type KnownAddresses,
  listKnownAddresses,
  listNeighbors,
  listNetworksWithNames,
  type Network,
  PLACEHOLDER_LABEL,
} from '../../compose/addresses.ts';
import { readAddresses, writeAddresses } from './address-record.ts';

/** Runs `docker` with these arguments and optional standard input, and resolves to whether it succeeded. */
export type RunDocker = (args: readonly string[], input?: Uint8Array) => Promise<boolean>;

const IMAGE = 'rollcall-placeholder';
const EMPTY_TAR = new Uint8Array(1_024);
/** The image is empty, so a placeholder runs the host's `sleep`. */
const PROGRAM_DIRECTORIES = ['/bin', '/lib', '/lib64', '/usr/bin', '/usr/lib', '/usr/lib64'];
/** A placeholder exits and is removed after this time, in case the process that started it is killed. */
const PLACEHOLDER_SECONDS = 900;
/**
 * How long to wait for a network's lock before continuing without it. A service of another project can be slow to stop,
 * and must not delay this service for that long.
 */
const LOCK_SECONDS = 120;

/** Keeps the addresses of a service and its dependents during one replacement. */
export class AddressKeeper {
  readonly #unit: string;
  readonly #docker: RunDocker;
  /** The `flock` process for each network. Closing its standard input releases the lock. */
  readonly #locks = new Map<string, ChildProcess>();

  /** `unit` is the connected service that is being replaced. */
  constructor(unit: string, docker: RunDocker) {
    this.#unit = unit;
    this.#docker = docker;
  }

  /**
   * Prepares the next start of `unit`, which is the connected service or a dependent that restarts with it. Locks its
   * networks, records its addresses on disk, and starts the placeholders. Resolves to false if one does not start.
   */
  async keep(unit: string): Promise<boolean> {
    await this.#lockNetworks(await listContainersOf(unit));
    const containers = await listContainersOf(unit);
    const running = await listRunning();
    // A rollback must restore the addresses from before the first attempt, and the container may have lost them since.
    const earlier = (await readAddresses(this.#unit)).filter((one) => listNeighbors(one, running).length > 0);
    const known = [...earlier, ...listKnownAddresses(unit, containers, running)];
    const records = [...new Map(known.map((one) => [JSON.stringify(one), one])).values()];
    await writeAddresses(this.#unit, records);
    const own = records.filter((one) => one.unit === unit);
    for (const [, [oldest]] of Map.groupBy(own, ({ network }) => network))
      if (oldest !== undefined && !(await this.#fillNetwork(oldest))) return false;
    return true;
  }

  /** Removes the placeholders and releases the network locks, so that replacements in other projects can continue. */
  async release(): Promise<void> {
    await this.#remove(await this.#listPlaceholders());
    for (const holder of this.#locks.values()) holder.stdin?.end();
    this.#locks.clear();
  }

  /**
   * Locks the containers' networks. Otherwise two services that are down at the same time could swap addresses, even if
   * they belong to different projects.
   */
  async #lockNetworks(containers: readonly Container[]): Promise<void> {
    for (const network of listNetworksWithNames(containers)) {
      if (this.#locks.has(network)) continue;
      const path = `/run/rollcall-network-${hash('sha256', network).slice(0, 12)}.lock`;
      const holder = spawn('flock', ['--wait', String(LOCK_SECONDS), path, 'sh', '-c', 'echo; exec cat']);
      holder.stdin.on('error', () => undefined);
      this.#locks.set(network, holder);
      await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')]);
    }
  }

  /**
   * Starts placeholders on the free addresses below `addresses`, and removes any that received one of `addresses`.
   * Resolves to false if the image cannot be created or a placeholder does not start.
   */
  async #fillNetwork({ network, addresses }: KnownAddresses): Promise<boolean> {
    const details = await askEngine<Network>(`/networks/${encodeURIComponent(network)}`);
    const count = details === undefined ? 0 : countPlaceholders(details, addresses);
    if (count === 0) return true;
    const hasImage = (await askEngine(`/images/${IMAGE}/json`)) !== undefined;
    let isFilled = hasImage || (await this.#docker(['import', '-', IMAGE], EMPTY_TAR));
    for (let started = 0; isFilled && started < count; started++) isFilled = await this.#startPlaceholder(network);
    const occupiesWantedAddress = (one: Container): boolean =>
      addressesIn(one, network).some((own) => addresses.includes(own));
    await this.#remove((await this.#listPlaceholders()).filter(occupiesWantedAddress));
    return isFilled;
  }

  #startPlaceholder(network: string): Promise<boolean> {
    const mounts = PROGRAM_DIRECTORIES.filter((path) => existsSync(path)).map((path) => `--volume=${path}:${path}:ro`);
    return this.#docker([
      ...['run', '--detach', '--rm', '--pull=never', `--name=${IMAGE}-${randomUUID().slice(0, 8)}`],
      ...[`--label=${PLACEHOLDER_LABEL}=${this.#unit}`, `--network=${network}`, '--log-driver=none'],
      ...['--read-only', '--cap-drop=ALL', '--user=65534:65534', ...mounts],
      ...[IMAGE, '/bin/sleep', String(PLACEHOLDER_SECONDS)],
    ]);
  }

  #listPlaceholders(): Promise<Container[]> {
    return listContainers([`${PLACEHOLDER_LABEL}=${this.#unit}`]);
  }

  async #remove(placeholders: readonly Container[]): Promise<void> {
    if (placeholders.length > 0) await this.#docker(['rm', '--force', ...placeholders.map(({ Id }) => Id)]);
  }
}
