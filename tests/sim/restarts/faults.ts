/** What goes wrong with programs and their hosts. */
import { breakLink, restartAgent, restartHub } from '../hidden-callers/restarts.ts';
import type { Defect, Instance } from './services.ts';
import type { Site } from './site.ts';

type Fault = (site: Site, instance: Instance, lastsMs: number) => void;

const faults: Readonly<Record<string, Fault>> = {
  'a program crashes': (_site, { wrapper }) => wrapper?.crash(),
  'a wrapper is killed': (_site, { wrapper }) => wrapper?.exit(true),
  'an operator restarts a program': (site, instance) => site.bounce(instance),
  'a release is broken': (site, instance, lastsMs) => breakRelease(site, instance, 2 * lastsMs, undefined),
  'a program fails with the next version': (site, instance, lastsMs) => {
    const { dice, snapshot } = site.world;
    const secret = dice.pick(instance.service.secrets);
    const version = Math.max(2, snapshot.tokenRotations.get(secret)?.to_version ?? 0) + dice.pick([0, 0, 1]);
    const isInUse = ({ wrapper, service }: Instance): boolean =>
      wrapper?.state.reported[service.secrets.indexOf(secret)] === version;
    const only = { secret, version: instance.service.instances.every(isInUse) ? version + 1 : version };
    breakRelease(site, instance, 2 * lastsMs, only);
  },
  'an agent is down': ({ world }, { host }, lastsMs) => restartAgent(world, host.machine, lastsMs),
  'the hub is down': ({ world }, { host }, lastsMs) => restartHub(world, host.machine, lastsMs / 2),
  'a host is offline': ({ world }, { host }, lastsMs) => breakLink(world, host.machine, lastsMs),
  'a host loses power': (site, { host }, lastsMs) => {
    if (host.machine.isGone) return;
    const own = site.instances.filter((one) => one.host === host);
    host.machine.isGone = true;
    host.machine.cutPower();
    site.off.add(host);
    for (const { wrapper } of own) wrapper?.exit(true);
    site.world.scheduler.after(lastsMs, 'a host boots', () => {
      site.world.record(`${host.name} boots`);
      site.off.delete(host);
      host.machine.isGone = false;
      host.machine.start();
      for (const instance of own) site.start(instance);
    });
  },
};

export const faultNames: readonly string[] = Object.keys(faults);

export function injectFault(site: Site, instance: Instance, name: string = site.world.dice.pick(faultNames)): void {
  const { world } = site;
  const { dice } = world;
  const lastsMs = dice.between(1_000, dice.pick([10_000, 60_000, 150_000]));
  world.record(`fault: ${name} (${instance.name}, ${lastsMs} ms)`);
  world.coverage.note(`fault: ${name}`);
  faults[name]?.(site, instance, lastsMs);
}

/** A fault at a random time rarely meets a restart, so each restart attracts some. */
export function disturbRestart(site: Site, instance: Instance, chance: number): void {
  const { world } = site;
  const { dice, scheduler } = world;
  if (dice.chance(chance / 2)) injectFault(site, instance, 'a release is broken');
  for (const target of [instance, dice.pick(instance.service.instances)])
    if (dice.chance(chance))
      scheduler.after(dice.below(dice.pick([200, 5_000, 20_000])), 'a fault', () => injectFault(site, target));
}

/** On one host or on all. Running processes do not notice. */
function breakRelease(
  { world }: Site,
  instance: Instance,
  lastsMs: number,
  only: NonNullable<Instance['defect']>['only'],
): void {
  const { dice, scheduler } = world;
  const { handover, instances } = instance.service;
  // Without a port, nothing shows that a program hangs.
  const kinds: readonly Defect[] = handover === 'closes' ? ['exits', 'crashes'] : ['exits', 'crashes', 'hangs'];
  const defect = { kind: dice.pick(kinds), ...(only && { only }) };
  const broken = dice.chance(0.6) ? instances : [instance];
  world.record(`${broken.map(({ name }) => name)}: ${JSON.stringify(defect)}`);
  for (const one of broken) one.defect = defect;
  scheduler.after(lastsMs, 'a release is repaired', () => {
    world.record(`the release of ${instance.service.name} is repaired`);
    for (const one of broken) if (one.defect === defect) one.defect = undefined;
  });
}
