/** Restarts and outages during a rotation with hidden callers. Their number is limited, so that the rotation can finish. */
import type { AgentMachine } from '../machines/agent-machine.ts';
import type { World } from '../world.ts';

/** Schedules a few faults at random times. An outage can last longer than the quiet window. */
export function scheduleFaults(world: World, windowMs: number): void {
  const { dice, scheduler } = world;
  const all = [restartService, restartAgent, restartHub, breakLink];
  const hasAll = world.knobs.choices.stop !== undefined && !world.coverage.counts.has('a rotation finished');
  for (let count = hasAll ? all.length : dice.between(1, 3); count > 0; count -= 1) {
    const machine = dice.pick([...world.agents.values()]);
    const downMs = dice.below(dice.chance(0.3) ? 1.5 * windowMs : 10_000);
    const fault = (hasAll ? all[count - 1] : undefined) ?? dice.pick(all);
    scheduler.after(dice.below(windowMs), 'a fault', () => fault(world, machine, downMs));
  }
}

/**
 * A maintenance job that runs at the same time as a caller, as two nightly jobs would. It stops the agent before the call. After the
 * call, it restarts the service and rotates its log. So no integration keeps a record of the call.
 */
export function scheduleMaintenance(world: World, machine: AgentMachine, callInMs: number): void {
  const { scheduler } = world;
  scheduler.after(callInMs - 500, 'maintenance starts', () => restartAgent(world, machine, 1_500));
  scheduler.after(callInMs + 500, 'maintenance ends', () => {
    restartService(world, machine);
    machine.service?.rotateLog();
    world.coverage.note('maintenance ran during a call');
  });
}

function restartService(world: World, machine: AgentMachine): void {
  machine.service?.restart(chooseStop(world, 'a service', machine.name));
}

export function restartAgent(world: World, machine: AgentMachine, downMs: number): void {
  if (machine.isGone) return;
  machine.isGone = true;
  if (chooseStop(world, 'an agent', machine.name) === 'killed' || !machine.stop()) machine.crash();
  world.scheduler.after(downMs, 'an agent starts', () => {
    world.record(`${machine.name} starts`);
    machine.isGone = false;
    machine.start();
  });
}

export function restartHub(world: World, _machine: AgentMachine, downMs: number): void {
  world.hub.isHeldDown = true;
  if (chooseStop(world, 'the hub', 'hub') === 'killed' || !world.hub.stop()) world.hub.crash();
  world.scheduler.after(downMs, 'the hub starts', () => {
    world.hub.isHeldDown = false;
    world.hub.start();
  });
}

export function breakLink(world: World, { name }: AgentMachine, downMs: number): void {
  world.record(`${name}: the link fails for ${downMs} ms`);
  world.coverage.note('fault: a link fails');
  world.network.cut(name, 'out');
  world.scheduler.after(downMs, 'a link works again', () => world.network.reconnect(name));
}

function chooseStop(world: World, what: string, where: string): 'stopped' | 'killed' {
  const how = world.knobs.choices.stop ?? (world.dice.chance(0.3) ? 'killed' : 'stopped');
  world.record(`${where}: ${what} is ${how}`);
  world.coverage.note(`fault: ${what} is ${how}`);
  return how;
}
