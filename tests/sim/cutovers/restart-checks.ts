/** Checks when a cutover may restart programs: together only after a successful start, and with the new version only after the set command. */
import { Violation } from '../engine/scheduler.ts';
import { applies } from '../exemptions.ts';
import type { Check } from '../invariants/invariant.ts';
import { findDeadline } from '../units/deadlines.ts';
import type { HostObserver } from '../units/host.ts';
import type { Instance } from '../units/instance.ts';
import type { Cause, Process } from '../units/unit.ts';
import type { World } from '../world.ts';
import type { StoringServer } from './storing-server.ts';

/** A rollback needs its own trial restart five minutes after the cutover. The rest allows for the rate of the hub's clock. */
export const TRIAL_EXPIRES_MS = 301_000;

export class RestartChecks implements HostObserver {
  readonly #world: World;
  readonly #secret: string;
  readonly #server: StoringServer | undefined;
  /** The instances that Rollcall has stopped and that are not healthy yet, each with the stopped process. */
  readonly #down = new Map<Instance, Process>();
  readonly #seen = new WeakSet<Process>();
  /** Only a process that has started since then shows that the service can still start. */
  #beganAtMs = 0;
  #verifiedAtMs = Number.POSITIVE_INFINITY;
  #lastGoodStartAtMs = Number.NEGATIVE_INFINITY;

  constructor(world: World, secret: string, server: StoringServer | undefined) {
    this.#world = world;
    this.#secret = secret;
    this.#server = server;
  }

  onStopping(instance: Instance, process: Process, cause: Cause): void {
    if (cause !== 'rollcall') return;
    const world = this.#world;
    this.#down.set(instance, process);
    if (this.#down.size < 2 || world.snapshot.tokenRotations.get(this.#secret)?.reason !== 'planned') return;
    world.coverage.note('a planned cutover stopped several instances together');
    if (this.#lastGoodStartAtMs >= this.#beganAtMs) return;
    const names = [...this.#down.keys()].map(({ name }) => name).join(' and ');
    world.fail(new Violation('trial restart', `${names} stop together, but none has started since the cutover began`));
  }

  /** Returns the check that follows the rotation and the processes of these instances. */
  follow(instances: readonly Instance[]): Check {
    const secret = this.#secret;
    return {
      onCommit: ({ scheduler: { nowMs } }, before, after) => {
        const [was, is] = [before, after].map(({ tokenRotations }) => tokenRotations.get(secret)?.phase);
        const [wasStep, step] = [before, after].map(({ cutovers }) => cutovers.get(secret)?.step.name);
        if (step !== wasStep) this.#verifiedAtMs = step === 'verified' ? nowMs : Number.POSITIVE_INFINITY;
        const isLateRollback = is === 'reverting' && nowMs - this.#verifiedAtMs > TRIAL_EXPIRES_MS;
        if (is !== was && (is === 'switch' || isLateRollback)) this.#beganAtMs = nowMs;
      },
      onEveryStep: () => {
        for (const instance of instances) this.#observe(instance);
      },
    };
  }

  #observe(instance: Instance): void {
    const { process, isHealthy } = instance.unit;
    if (instance.host.power === 'off') this.#down.delete(instance);
    if (process === undefined) return;
    const stopped = this.#down.get(instance);
    if (stopped !== undefined && !this.#seen.has(process)) this.#checkSetFirst(instance, stopped, process);
    this.#seen.add(process);
    if (!isHealthy) return;
    this.#down.delete(instance);
    this.#lastGoodStartAtMs = Math.max(this.#lastGoodStartAtMs, process.startedAtMs);
  }

  #checkSetFirst(instance: Instance, stopped: Process, started: Process): void {
    const [old = 0, version = 0] = [stopped, started].map(({ versions }) => versions.get(this.#secret));
    if (this.#server === undefined || version <= old) return;
    const isSet = this.#server.setVersions.has(version);
    const deadline = isSet ? undefined : findDeadline(this.#world, instance, stopped.versions);
    if (applies(this.#world, 'set command first', deadline) && !isSet)
      throw new Violation(
        'set command first',
        `${instance.name} restarts with version ${version} before the server accepts it`,
      );
  }
}
