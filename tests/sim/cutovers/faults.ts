/** Makes the hub or a host disappear during a chosen step of a cutover. */
import { breakLink, restartAgent, restartHub } from '../hidden-callers/restarts.ts';
import type { CutoverRow } from '../machines/store-snapshot.ts';
import type { UnitHost } from '../units/host.ts';
import { describeFault, FAULTS, type Fault, type PlannedFault } from './plan.ts';
import { type CutoverSite, SECRET } from './site.ts';

/**
 * Injects the fault once, at a random moment of its step, and then calls `onStruck`. If the step is shorter than the drawn
 * delay, the fault strikes just before the hub commits the next step.
 */
export function armFault(site: CutoverSite, planned: PlannedFault, onStruck: () => void): void {
  const { world, watchers } = site;
  const { scheduler, dice } = world;
  let dueAtMs: number | undefined;
  // Most awaits take no virtual time, so only a count of steps reaches each of them.
  let stepsLeft = dice.below(40);
  const watcher = (): void => {
    if (site.step !== planned.step) return;
    dueAtMs ??= scheduler.nowMs + dice.below(dice.pick([1, 500, 3_000, 15_000]));
    if (scheduler.nowMs >= dueAtMs) stepsLeft -= 1;
    if (stepsLeft >= 0 && !isStepEnding(site)) return;
    watchers.delete(watcher);
    world.coverage.note(describeFault(planned));
    injectFault(site, planned.fault);
    onStruck();
  };
  watchers.add(watcher);
}

/** From now on, each new step attracts a random fault with this probability, until faults stop. */
export function attractFaults(site: CutoverSite, chance: number): void {
  const { scheduler, dice } = site.world;
  let last = site.step;
  site.watchers.add(() => {
    if (site.step === last) return;
    last = site.step;
    if (dice.chance(chance))
      scheduler.after(dice.below(dice.pick([100, 5_000])), 'a fault', () => injectFault(site, dice.pick(FAULTS)));
  });
}

/** Returns whether the hub's open transaction has written another step, or the failure of this one. */
function isStepEnding({ world: { database, snapshot } }: CutoverSite): boolean {
  if (database.holder === undefined) return false;
  const rows = database.sqlite.prepare('select value from meta where key = ?').all([`cutover ${SECRET}`]);
  const written = JSON.parse((rows[0] as { readonly value: string }).value) as CutoverRow;
  const committed = snapshot.cutovers.get(SECRET);
  return written.step.name !== committed?.step.name || written.failure?.code !== committed.failure?.code;
}

function injectFault(site: CutoverSite, fault: Fault): void {
  const { world, hosts, setCommandHost, rotation } = site;
  const { dice } = world;
  if (world.faultsStopped) return;
  const other = dice.pick(hosts.filter((one) => one !== setCommandHost));
  const host = 'on' in fault && fault.on !== 'another host' ? (setCommandHost ?? other) : other;
  // A long absence outlasts the deadline of a leak.
  const downMs = dice.below(dice.pick(rotation?.reason === 'leak' ? [30_000, 400_000] : [5_000, 30_000, 100_000]));
  world.record(`fault in ${site.step}: ${fault.kind}${'on' in fault ? ` on ${host.name}` : ''} for ${downMs} ms`);
  if (fault.kind === 'hub crash') restartHub(world, host.machine, downMs);
  else if (fault.kind === 'agent crash') restartAgent(world, host.machine, downMs);
  else if (fault.kind === 'link down') breakLink(world, host.machine, downMs);
  else cutPower(site, host, downMs);
}

function cutPower({ world, server, setCommandHost }: CutoverSite, host: UnitHost, offMs: number): void {
  if (host.machine.isGone) return;
  host.machine.isGone = true;
  host.cutPower();
  if (host === setCommandHost) server?.killCommands();
  world.scheduler.after(offMs, 'a host boots', () => {
    world.record(`${host.name} boots`);
    host.machine.isGone = false;
    host.boot();
    host.machine.start();
  });
}
