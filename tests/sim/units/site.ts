/** The hosts and services of a run, with the checks that follow their processes. */
import type { World } from '../world.ts';
import { FrontCheck } from './front-check.ts';
import { UnitHost } from './host.ts';
import type { Instance } from './instance.ts';
import { Outages } from './outages.ts';
import { drawServices, type Service } from './services.ts';
import { checkBudget, checkDrain, checkFailedReload } from './stop-checks.ts';
import type { Cause, Process } from './unit.ts';
import { checkFinishedRotations, checkLeakDeadlines } from './version-checks.ts';

export class UnitSite {
  readonly world: World;
  readonly secrets: readonly string[];
  readonly services: readonly Service[];
  readonly hosts: readonly UnitHost[];
  readonly instances: readonly Instance[];
  readonly outages: Outages;
  readonly fronts: FrontCheck;
  /** Called after each step. */
  readonly watchers: Set<() => void> = new Set();

  constructor(world: World, secrets: readonly string[]) {
    this.world = world;
    this.secrets = secrets;
    this.services = drawServices(world, secrets);
    const observer = { onStopping: this.#onStopping.bind(this) };
    this.hosts = Array.from(
      { length: world.knobs.hosts },
      (_, index) => new UnitHost(world, `agent-${index + 1}`, this.services, observer),
    );
    this.instances = this.hosts.flatMap(({ instances }) => instances);
    this.outages = new Outages(world, () => this.instances);
    this.fronts = new FrontCheck(world);
    const versionChecks = [checkFinishedRotations(this.hosts), checkLeakDeadlines(this.hosts)];
    world.checks = [...world.checks, ...versionChecks, { onEveryStep: () => this.#afterStep() }];
  }

  #afterStep(): void {
    this.outages.update();
    this.fronts.update(this.instances);
    for (const watcher of this.watchers) watcher();
  }

  #onStopping(instance: Instance, process: Process, cause: Cause): void {
    if (cause !== 'rollcall') return;
    const outage = this.outages.begin(instance, process);
    if (outage.by !== instance)
      this.world.coverage.note(`a restart stopped a unit with ${instance.unit.file.tie?.kind}`);
    checkBudget(this.world, this.outages, outage);
    checkFailedReload(this.world, instance, process, outage);
    checkDrain(this.world, instance, outage);
    this.fronts.onStopping(instance, outage);
  }
}
