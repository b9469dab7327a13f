/** An operator who rotates the secrets of connected units, and who restarts and stops units by hand. */
import { GROWING_BATCH, shortestDeadlineMs } from '@rollcall/core/rotation';
import { acceptUnverified, type Hub, showRotation } from '@rollcall/hub/parts';
import { operator, perform } from '../acts/operator.ts';
import * as rotations from '../acts/rotations.ts';
import { hasEnded } from '../restarts/overrides.ts';
import type { Instance } from './instance.ts';
import type { UnitSite } from './site.ts';

function command({ world }: UnitSite, name: string, act: (hub: Hub) => Promise<unknown>): void {
  perform(world, { name, weight: () => 1, perform: (_world, hub) => act(hub) });
}

export function isRotating({ world }: UnitSite, secret: string): boolean {
  const rotation = world.snapshot.tokenRotations.get(secret);
  return rotation !== undefined && !hasEnded(rotation);
}

export function startRotation(site: UnitSite, secret: string, reason: 'planned' | 'leak'): void {
  const { dice, knobs } = site.world;
  const inMs = shortestDeadlineMs(knobs.heartbeatMs) + (knobs.choices.deadlineSlackMs ?? dice.between(10_000, 120_000));
  command(site, `start a rotation: ${reason}`, (hub) => {
    const deadlineMs = reason === 'leak' ? hub.clock.now() + inMs : null;
    site.world.record(`the operator rotates ${secret}${reason === 'leak' ? ` with a deadline in ${inMs} ms` : ''}`);
    return rotations.start(
      hub,
      { secret, reason, exclude: [], deadlineMs, auto: 'all', batch: GROWING_BATCH },
      operator,
    );
  });
}

export function rollBack(site: UnitSite, secret: string): void {
  command(site, 'roll back', (hub) => rotations.rollBack(hub, secret, 'not today', operator));
}

/** Starts a rotation of a random secret, or rolls back its running one. */
export function rotateOrRollBack(site: UnitSite): void {
  const { dice } = site.world;
  const secret = dice.pick(site.secrets);
  if (!isRotating(site, secret)) startRotation(site, secret, dice.chance(0.25) ? 'leak' : 'planned');
  else if (dice.chance(0.3)) rollBack(site, secret);
}

/** Accepts the items at which a rotation asks whether a tool or a program will revert a file again, and follows the hint of a file that blocks it. */
export function acceptRevertedFiles(site: UnitSite): void {
  const isReverted = site.instances.some(({ file }) => file.hasBeenOverwritten);
  for (const secret of site.secrets.filter((one) => isReverted && isRotating(site, one)))
    command(site, 'review a rotation', async (hub) => {
      const { unverified, blockers } = await showRotation(hub, secret);
      const blocked = blockers.filter(({ problem }) => problem === 'managed_file_reverted');
      for (const one of site.instances)
        if (blocked.some(({ who, path }) => who === one.host.name && path === one.file.path))
          runSystemctl(site, 'restart', one);
      if (unverified?.some(({ code }) => code === 'file_reverted'))
        await acceptUnverified(hub, secret, { code: 'file_reverted', reason: 'the tool is fixed' }, operator);
    });
}

/** Runs `systemctl` by hand. Rollcall is then no longer the reason why the affected units are down. */
export function runSystemctl(site: UnitSite, verb: 'start' | 'stop' | 'restart', instance: Instance): void {
  const { host, unit } = instance;
  if (host.power !== 'on') return;
  site.world.record(`${host.name}: an operator runs ${verb} ${unit.file.name}`);
  const tied = host.systemd.listTied(unit);
  // A restart does not start a tied unit that is already down.
  const isAffected = (one: Instance): boolean =>
    one === instance || (tied.includes(one.unit) && (verb === 'stop' || one.unit.isActiveOrActivating));
  for (const one of host.instances.filter(isAffected)) site.outages.open.delete(one);
  site.fronts.excuse(instance);
  host.systemd.resetFailed(unit);
  host.systemd.enqueue(verb, [unit], 'operator');
}

/** Rollcall repeats a failed reload only for the one secret that a front checks. For another secret, it blocks until an operator acts. */
function needsOperator({ unit: { process }, service }: Instance): boolean {
  if (process === undefined || process.defect !== undefined || process.hasUnnoticedVersion) return true;
  return process.hasFailedReload && service.secrets.length > 1;
}

/** Restarts each unit that is down or broken, but leaves a host alone while Rollcall is the reason for an outage there. */
export function repairUnits(site: UnitSite): void {
  for (const { instances } of site.hosts) {
    if (instances.some((one) => site.outages.open.has(one) || one.unit.job !== undefined)) continue;
    const broken = instances.find(needsOperator);
    if (broken !== undefined && broken.defect === undefined && !broken.hasBrokenEdit)
      runSystemctl(site, 'restart', broken);
  }
}
