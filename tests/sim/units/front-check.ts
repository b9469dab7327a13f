/** Checks that a front holds or serves every request while Rollcall restarts its server without a deadline. */
import { Violation } from '../engine/scheduler.ts';
import { applies } from '../exemptions.ts';
import type { World } from '../world.ts';
import { DEFAULT_HOLD_TIMEOUT_MS } from './front.ts';
import type { Instance } from './instance.ts';
import type { Outage } from './outages.ts';
import type { Process } from './unit.ts';

export class FrontCheck {
  readonly #world: World;
  /** The instances whose requests must be held now. */
  readonly #restarting = new Set<Instance>();
  /** By instance: its processes that have failed. After two, the agent may suspect the front, and no longer use it. */
  readonly #failed = new Map<Instance, Set<Process | undefined>>();
  /** When an instance's front was last killed. */
  readonly #killedAtMs = new Map<Instance, number>();
  /** When a fault last excused the requests that an instance's front was holding. */
  readonly #excusedAtMs = new Map<Instance, number>();

  constructor(world: World) {
    this.#world = world;
  }

  onStopping(instance: Instance, { deadline, wasHealthy }: Outage): void {
    const { service, front } = instance;
    if (service.front === undefined || !wasHealthy) return;
    const { scheduler, coverage } = this.#world;
    if (!applies(this.#world, 'held requests', deadline ?? this.#findExemption(instance))) return;
    coverage.note(`a front held the requests: ${service.front}`);
    if (front?.treatment !== 'held') this.#fail(instance, `new requests are ${front?.treatment ?? 'direct'}`);
    else if (front.answeredAtMs > scheduler.nowMs) this.#fail(instance, 'a request is still running');
    this.#restarting.add(instance);
  }

  /** A fault or an operator keeps the restart on this instance's host from working, so requests may be lost. */
  excuse({ host }: Instance): void {
    for (const instance of host.instances) {
      this.#restarting.delete(instance);
      this.#excusedAtMs.set(instance, this.#world.scheduler.nowMs);
    }
  }

  onProcessFailed(instance: Instance): void {
    this.#failed.set(instance, (this.#failed.get(instance) ?? new Set()).add(instance.unit.process));
    this.excuse(instance);
  }

  onFrontKilled(instance: Instance): void {
    this.#killedAtMs.set(instance, this.#world.scheduler.nowMs);
    this.#restarting.delete(instance);
  }

  /** Call after each step. */
  update(instances: readonly Instance[]): void {
    for (const instance of instances) if (instance.unit.process?.defect) this.onProcessFailed(instance);
    for (const instance of this.#restarting) {
      const { treatment = 'direct', holdsSinceMs = Number.POSITIVE_INFINITY } = instance.front ?? {};
      const sinceMs = Math.max(holdsSinceMs, this.#excusedAtMs.get(instance) ?? 0);
      if (treatment !== 'held' && instance.unit.isHealthy) this.#restarting.delete(instance);
      else if (treatment !== 'held') this.#fail(instance, `requests are ${treatment} before the server listens`);
      else if (this.#world.scheduler.nowMs - sinceMs > instance.service.holdTimeoutMs)
        this.#fail(instance, 'held requests expire');
    }
  }

  #findExemption(instance: Instance): string | undefined {
    // systemd cannot restart only a given run, so a request also stops a run that someone else has just started.
    if (instance.unit.process?.wasUnseenAtRequest) return 'someone else has just started the unit';
    const killedAtMs = this.#killedAtMs.get(instance) ?? Number.NEGATIVE_INFINITY;
    if (this.#world.scheduler.nowMs - killedAtMs < DEFAULT_HOLD_TIMEOUT_MS) return 'the front was killed';
    return (this.#failed.get(instance)?.size ?? 0) >= 2 ? 'after a failed rollback' : undefined;
  }

  #fail({ name }: Instance, what: string): void {
    this.#world.fail(new Violation('held requests', `Rollcall restarts ${name}, and ${what}`));
  }
}
