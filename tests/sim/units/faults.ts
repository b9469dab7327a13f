/**
 * The faults of the simulator's `units` scenario, in which the agent restarts systemd units after it has changed their
 * files. They affect a unit's program, file, front (the proxy that holds requests during a restart), agent or host, or
 * the hub. Each fault is aimed at one instance, which is one service on one host.
 */
import { breakLink, restartAgent, restartHub } from '../hidden-callers/restarts.ts';
import type { UnitHost } from './host.ts';
import type { Instance } from './instance.ts';
import { runSystemctl } from './operator.ts';
import type { UnitSite } from './site.ts';
import type { Defect } from './unit.ts';

interface Fault {
  /** Whether a random fault of this kind can affect the instance. By default, it can affect any instance. */
  readonly appliesTo?: (instance: Instance) => boolean;
  readonly inject: (site: UnitSite, instance: Instance, lastsMs: number) => void;
}

/** Longer than any run. */
const DAY_MS = 86_400_000;

/** Whether the agent manages the instance's file and restarts its unit. That is so if the service uses any secret. */
const isConnected = ({ service }: Instance): boolean => service.secrets.length > 0;
/** Whether the faults of a reload apply to the instance, which requires a front with `--listen`. */
const isReloaded = ({ service }: Instance): boolean => service.front === 'listen';

const faults = {
  'a program is killed': {
    inject({ fronts }, instance) {
      fronts.onProcessFailed(instance);
      instance.host.systemd.kill(instance.unit);
    },
  },
  'a release is broken': {
    appliesTo: isConnected,
    inject: (site, instance, lastsMs) => setForAWhile(site, instance, lastsMs, 'defect', drawDefect(site, instance)),
  },
  'a program fails with the next version': {
    appliesTo: isConnected,
    inject(site, instance, lastsMs) {
      const secret = site.world.dice.pick(instance.service.secrets);
      const only = { secret, version: (instance.unit.process?.versions.get(secret) ?? 1) + 1 };
      setForAWhile(site, instance, lastsMs, 'defect', { ...drawDefect(site, instance), only });
    },
  },
  'an edit breaks the reload': {
    appliesTo: isReloaded,
    inject: (site, instance, lastsMs) => setForAWhile(site, instance, lastsMs, 'hasBrokenEdit', true),
  },
  'a reload has no effect': {
    appliesTo: isReloaded,
    inject: (site, instance, lastsMs) => setForAWhile(site, instance, lastsMs, 'ignoresReload', true),
  },
  'an edit breaks a tied unit': {
    appliesTo: ({ unit }) => unit.file.tie !== undefined,
    inject: (site, instance, lastsMs) => setForAWhile(site, instance, lastsMs, 'hasBrokenEdit', true),
  },
  'a drain command misbehaves': {
    appliesTo: ({ service }) => service.hasDrainCommand,
    inject: (site, instance, lastsMs) =>
      setForAWhile(site, instance, lastsMs, 'drainFault', site.world.dice.pick(['is slow', 'fails', 'hangs'] as const)),
  },
  'a tool reverts a file': {
    appliesTo: isConnected,
    inject({ world }, { name, file, host, unit }, lastsMs) {
      const content = world.dice.pick(file.history);
      const revert = (): void => {
        if (world.faultsStopped || host.power !== 'on') return;
        world.record(`a tool writes the file of ${name}`);
        const { process } = unit;
        if (process && file.isUnread && process.loadedAtMs >= file.modifiedAtMs && !content.equals(file.content))
          process.hasUnnoticedVersion = true;
        file.overwrite(content);
        process?.mayHaveRead.push(file.readVersions());
      };
      revert();
      for (let left = world.dice.pick([0, 1, 5]); left > 0; left -= 1)
        world.scheduler.after(world.dice.below(lastsMs), 'a tool runs', revert);
    },
  },
  'an operator restarts a unit': { inject: (site, instance) => runSystemctl(site, 'restart', instance) },
  'an operator stops a unit': { inject: (site, instance) => runSystemctl(site, 'stop', instance) },
  'a front is killed': {
    appliesTo: ({ front }) => front?.hasEnded === false,
    inject({ world, fronts }, instance) {
      fronts.onFrontKilled(instance);
      instance.front?.kill();
      instance.host.clocks?.units.notice();
      if (instance.service.front !== 'on demand')
        world.scheduler.after(1_000, 'systemd starts a front', () => instance.host.startFront(instance));
    },
  },
  'an agent crashes at an await': { inject: (site, { host }) => crashAfterSteps(site, host) },
  'an agent is down': { inject: ({ world }, { host }, lastsMs) => restartAgent(world, host.machine, lastsMs / 2) },
  'the hub is down': { inject: ({ world }, { host }, lastsMs) => restartHub(world, host.machine, lastsMs / 4) },
  'a host is offline': { inject: ({ world }, { host }, lastsMs) => breakLink(world, host.machine, lastsMs / 2) },
  'a host loses power': { inject: (site, instance, lastsMs) => reboot(site, instance, lastsMs / 4, 'at once') },
  'a host reboots': { inject: (site, instance, lastsMs) => reboot(site, instance, lastsMs / 4, 'in order') },
} as const satisfies Readonly<Record<string, Fault>>;

export type FaultName = keyof typeof faults;
export const faultNames = Object.keys(faults) as readonly FaultName[];

/**
 * Injects the named fault, or by default a random fault that applies to the instance. A fault that lasts is repaired
 * after `lastsMs`, which is random by default. Does nothing once the faults have stopped.
 */
export function injectFault(
  site: UnitSite,
  instance: Instance,
  name: FaultName = drawFault(site, instance),
  lastsMs: number = drawDuration(site),
): void {
  const { world } = site;
  if (world.faultsStopped) return;
  world.record(`fault: ${name} (${instance.name}, ${lastsMs} ms)`);
  world.coverage.note(`fault: ${name}`);
  faults[name].inject(site, instance, lastsMs);
}

/**
 * Injects each fault of a reload or a drain command in half of the runs to which it applies, until
 * `repairPrograms`. Such a fault has an effect only if it exists before Rollcall acts on the unit, which is rare for a
 * fault at a random time.
 */
export function injectLatentFaults(site: UnitSite): void {
  const { dice } = site.world;
  for (const name of ['an edit breaks the reload', 'a drain command misbehaves'] as const) {
    const candidates = site.instances.filter(faults[name].appliesTo);
    if (candidates.length > 0 && dice.chance(0.5)) injectFault(site, dice.pick(candidates), name, DAY_MS);
  }
}

/**
 * Removes the defects, broken edits, and reload and drain faults of all programs. A process that has already started
 * with a defect keeps it.
 */
export function repairPrograms({ instances }: UnitSite): void {
  for (const instance of instances)
    Object.assign(instance, { defect: undefined, hasBrokenEdit: false, ignoresReload: false, drainFault: undefined });
}

function drawDuration({ world: { dice } }: UnitSite): number {
  return dice.between(2_000, dice.pick([30_000, 100_000, 200_000]));
}

function drawFault({ world }: UnitSite, instance: Instance): FaultName {
  // A fault that applies only to some instances has twice the weight on those, so that it is not too rare.
  const weigh = ({ appliesTo }: Fault): number => (appliesTo === undefined ? 1 : appliesTo(instance) ? 2 : 0);
  return world.dice.weigh(faultNames, (name) => weigh(faults[name])) as FaultName;
}

/**
 * Picks a defect that Rollcall can detect in this unit. For example, a hang is visible only with a port or
 * `Type=notify`.
 */
function drawDefect({ world }: UnitSite, { unit: { file }, service }: Instance): { readonly kind: Defect } {
  if (service.hasCheck && world.dice.chance(0.4)) return { kind: 'answers with errors' };
  const showsHang = file.port !== undefined || file.type === 'notify';
  return { kind: world.dice.pick(showsHang ? ['exits', 'crashes', 'hangs'] : ['exits', 'crashes']) };
}

/** Sets the field for `lastsMs`, at random either on this instance or on all instances of its service. */
function setForAWhile<Field extends 'defect' | 'hasBrokenEdit' | 'ignoresReload' | 'drainFault'>(
  { world, instances }: UnitSite,
  instance: Instance,
  lastsMs: number,
  field: Field,
  value: Instance[Field],
): void {
  const affected = world.dice.chance(0.6) ? instances.filter((one) => one.service === instance.service) : [instance];
  world.record(`${affected.map(({ name }) => name).join()}: ${field} is ${JSON.stringify(value)}`);
  for (const one of affected) one[field] = value;
  world.scheduler.after(lastsMs, 'a program is repaired', () => {
    world.record(`${field} of ${instance.service.name} is repaired`);
    for (const one of affected)
      if (one[field] === value) Object.assign(one, { [field]: value === true ? false : undefined });
  });
}

/**
 * Kills the agent after a random number of steps, and starts it again within five seconds. It counts steps because most
 * awaits take no virtual time, so a random delay could not hit each of them.
 */
function crashAfterSteps({ world, watchers }: UnitSite, { name, machine }: UnitHost): void {
  const { scheduler, dice } = world;
  const atStep = scheduler.steps + dice.below(dice.pick([20, 150]));
  const watcher = (): void => {
    if (scheduler.steps < atStep) return;
    watchers.delete(watcher);
    if (machine.isGone) return;
    world.record(`${name}: the agent crashes`);
    machine.crash();
    scheduler.after(dice.below(5_000), 'an agent starts', () => (machine.isGone ? undefined : machine.start()));
  };
  watchers.add(watcher);
}

/**
 * Turns the instance's host off for `offMs`, and boots it again. `at once` is a power loss, and `in order` is a
 * shutdown that first stops the agent and the units.
 */
function reboot(site: UnitSite, instance: Instance, offMs: number, how: 'at once' | 'in order'): void {
  const { scheduler } = site.world;
  const { host } = instance;
  if (host.machine.isGone) return;
  host.machine.isGone = true;
  site.fronts.excuse(instance);
  for (const one of host.instances) site.outages.open.delete(one);
  const units = host.instances.map(({ unit }) => unit);
  const watcher = (): void => {
    if (how === 'in order' && units.some(({ process }) => process !== undefined)) return;
    site.watchers.delete(watcher);
    // A stop that Rollcall had queued before the shutdown may have run since.
    site.fronts.excuse(instance);
    host.cutPower();
    scheduler.after(offMs, 'a host boots', () => {
      site.world.record(`${host.name} boots`);
      host.machine.isGone = false;
      host.boot();
      host.machine.start();
    });
  };
  site.watchers.add(watcher);
  if (how === 'at once') return;
  host.power = 'shutting down';
  if (!host.machine.stop()) host.machine.crash();
  host.systemd.enqueue('stop', units, 'systemd');
}
