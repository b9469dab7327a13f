/** The hosts and services of a run, with the init system that starts their wrappers. */
import type { World } from '../world.ts';
import { RestartChecks } from './checks.ts';
import { Host } from './host.ts';
import { drawService, type Instance, type Service } from './services.ts';
import { type Observer, Wrapper } from './wrapper.ts';

export class Site {
  readonly world: World;
  readonly secrets: readonly string[];
  readonly hosts: readonly Host[];
  readonly services: readonly Service[];
  readonly instances: readonly Instance[];
  readonly checks: RestartChecks;
  /** Hosts without power. */
  readonly off: Set<Host> = new Set();
  onRestart: (instance: Instance) => void = () => undefined;
  /** Instances that an operator starts again as soon as they have stopped. */
  readonly #bouncing = new Set<Instance>();
  readonly #observer: Observer;

  constructor(world: World, secrets: readonly string[], services?: number) {
    const { dice, knobs } = world;
    this.world = world;
    this.secrets = secrets;
    const hosts = Array.from({ length: knobs.hosts }, (_, n) => new Host(world, `agent-${n + 1}`, secrets));
    const names = ['web', 'worker', 'mail', 'search'].slice(
      0,
      services ?? knobs.choices.handovers?.length ?? dice.between(2, 4),
    );
    this.hosts = hosts;
    this.services = names.map((name, index) => drawService(world, name, index, hosts, secrets));
    this.instances = this.services.flatMap(({ instances }) => instances);
    const checks = new RestartChecks(world, this.services);
    this.checks = checks;
    world.checks = [...world.checks, checks.check];
    this.#observer = {
      onRestart: (instance) => {
        checks.onRestart(instance);
        this.onRestart(instance);
      },
      onStarted: (instance, process) => checks.onStarted(instance, process),
      onTaken: (instance, process) => checks.onTaken(instance, process),
      onEnded: (instance, process) => checks.onEnded(instance, process),
      onExit: (instance, isFailure) => this.#onExit(instance, isFailure),
    };
  }

  start(instance: Instance): void {
    if (!this.off.has(instance.host)) instance.wrapper ??= new Wrapper(this.world, instance, this.#observer);
  }

  /** `systemctl restart` */
  bounce(instance: Instance): void {
    this.world.record(`an operator restarts ${instance.name}`);
    if (instance.wrapper === undefined) {
      this.start(instance);
      return;
    }
    this.checks.onStopped(instance);
    this.#bouncing.add(instance);
    instance.wrapper.stop();
  }

  #onExit(instance: Instance, isFailure: boolean): void {
    const { scheduler, coverage } = this.world;
    this.world.record(`the wrapper of ${instance.name} exits`);
    const afterMs = this.#bouncing.delete(instance) ? 10 : isFailure ? instance.service.restartAfterMs : undefined;
    if (afterMs === undefined) coverage.note('no init system started a program again');
    else scheduler.after(afterMs, 'the init system starts a wrapper', () => this.start(instance));
  }
}
