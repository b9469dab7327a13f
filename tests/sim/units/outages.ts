/** Records which instances are down because Rollcall has stopped them, according to the fake processes. */
import type { World } from '../world.ts';
import { type Deadline, findDeadline } from './deadlines.ts';
import type { Instance } from './instance.ts';
import type { Process } from './unit.ts';

export interface Outage {
  /** The instance that Rollcall has restarted. It differs from the one that is down if that is tied to it. */
  readonly by: Instance;
  readonly deadline: Deadline | undefined;
  /** The process that Rollcall has stopped was healthy. */
  readonly wasHealthy: boolean;
}

/** By then, the agent has reported a process, unless a fault has kept it from doing so. */
const REPORTED_AFTER_MS = 60_000;

export class Outages {
  /** An outage lasts until the instance is healthy, or an operator or a boot takes it over. */
  readonly open: Map<Instance, Outage> = new Map();
  readonly #world: World;
  readonly #instances: () => readonly Instance[];
  /** The versions that the hub may still take an instance to have. */
  readonly #reported = new Map<Instance, Process['versions']>();

  constructor(world: World, instances: () => readonly Instance[]) {
    this.#world = world;
    this.#instances = instances;
  }

  /** Call after each step. */
  update(): void {
    for (const instance of this.#instances()) {
      const { process, isHealthy, job } = instance.unit;
      if (!isHealthy || process === undefined) continue;
      if (job === undefined) this.open.delete(instance);
      if (this.#world.scheduler.nowMs - process.loadedAtMs > REPORTED_AFTER_MS)
        this.#reported.set(instance, process.versions);
    }
  }

  /** Records that Rollcall stops this process, and returns the outage. */
  begin(instance: Instance, process: Process): Outage {
    const anchor = instance.host.instances.find(({ unit }) => unit.file.name === instance.unit.file.tie?.to);
    const isPropagated = anchor?.unit.job?.cause === 'rollcall' && ['stop', 'restart'].includes(anchor.unit.job.type);
    const by = anchor !== undefined && isPropagated ? anchor : instance;
    const suspected = [by.unit.process?.versions, this.#reported.get(by), ...(by.unit.process?.mayHaveRead ?? [])];
    const [deadline] = suspected.flatMap((versions) => (versions && findDeadline(this.#world, by, versions)) ?? []);
    const outage = { by, deadline, wasHealthy: process.state === 'listening' && process.defect === undefined };
    // The stop of a broken process continues the outage that it is part of.
    if (outage.wasHealthy || !this.open.has(instance)) this.open.set(instance, outage);
    return outage;
  }
}
