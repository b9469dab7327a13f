/** Starts and removes the placeholder containers with which a service keeps its addresses. `addresses.ts` explains them. */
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

/** Runs `docker` with these arguments, and resolves to whether it has succeeded. */
export type RunDocker = (args: readonly string[], input?: Uint8Array) => Promise<boolean>;

const IMAGE = 'rollcall-placeholder';
const EMPTY_TAR = new Uint8Array(1_024);
/** The image is empty, so a placeholder runs the host's `sleep`. */
const PROGRAM_DIRECTORIES = ['/bin', '/lib', '/lib64', '/usr/bin', '/usr/lib', '/usr/lib64'];
/** A placeholder removes itself if its replacement is killed. */
const PLACEHOLDER_SECONDS = 900;
/** A service of another project can take long to stop, and must not delay this one for that long. */
const LOCK_SECONDS = 120;

/** Keeps the addresses of a service and its dependents during one replacement. */
export class AddressKeeper {
  readonly #unit: string;
  readonly #docker: RunDocker;
  /** By network: the process that holds its lock. */
  readonly #locks = new Map<string, ChildProcess>();

  /** `unit` is the connected service that is being replaced. */
  constructor(unit: string, docker: RunDocker) {
    this.#unit = unit;
    this.#docker = docker;
  }

  /** Prepares the next start of that service or of a dependent. Resolves to false if a placeholder does not start. */
  async keep(unit: string): Promise<boolean> {
    await this.#lockNetworks(await listContainersOf(unit));
    const containers = await listContainersOf(unit);
    const running = await listRunning();
    // A rollback must return to the addresses from before the first attempt, whose container may have none by now.
    const earlier = (await readAddresses(this.#unit)).filter((one) => listNeighbors(one, running).length > 0);
    const known = [...earlier, ...listKnownAddresses(unit, containers, running)];
    const records = [...new Map(known.map((one) => [JSON.stringify(one), one])).values()];
    await writeAddresses(this.#unit, records);
    const own = records.filter((one) => one.unit === unit);
    for (const [, [oldest]] of Map.groupBy(own, ({ network }) => network))
      if (oldest !== undefined && !(await this.#fillNetwork(oldest))) return false;
    return true;
  }

  /** Removes the placeholders, and lets replacements in other projects continue. */
  async release(): Promise<void> {
    await this.#remove(await this.#listPlaceholders());
    for (const holder of this.#locks.values()) holder.stdin?.end();
    this.#locks.clear();
  }

  /** Two services that are down together could swap their addresses, also if they belong to different projects. */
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

  async #fillNetwork({ network, addresses }: KnownAddresses): Promise<boolean> {
    const details = await askEngine<Network>(`/networks/${encodeURIComponent(network)}`);
    const count = details === undefined ? 0 : countPlaceholders(details, addresses);
    if (count === 0) return true;
    const hasImage = (await askEngine(`/images/${IMAGE}/json`)) !== undefined;
    let isFilled = hasImage || (await this.#docker(['import', '-', IMAGE], EMPTY_TAR));
    for (let started = 0; isFilled && started < count; started++) isFilled = await this.#startPlaceholder(network);
    const isInTheWay = (one: Container): boolean => addressesIn(one, network).some((own) => addresses.includes(own));
    await this.#remove((await this.#listPlaceholders()).filter(isInTheWay));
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
