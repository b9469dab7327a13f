/** Cues that force the acts of a fleet by name. The dice still choose the host and the arguments of each act. */
import { actAsAttacker } from '../acts/attacker.ts';
import { injectFault } from '../acts/faults.ts';
import { actAsOperator } from '../acts/operator.ts';
import { actAsTokenOperator } from '../acts/token-operator.ts';
import type { AttackerKind, Knobs } from '../knobs.ts';
import type { AgentMachine } from '../machines/agent-machine.ts';
import type { Cue } from '../scripts/script.ts';
import type { World } from '../world.ts';

type Goal = NonNullable<Cue<World>['until']>;

/** Few enough lost messages and slow disks for a story to advance. Random faults and actors follow the last cue. */
export const MILD: Partial<Knobs> = {
  hosts: 3,
  heartbeatMs: 5_000,
  hubTimerLateMs: 4_000,
  latencyMs: 50,
  lost: 0.01,
  late: 0.01,
  slowMs: 100,
  existingFleet: false,
  recovery: 'automatic',
  attacker: 'master',
  faultyEvents: 150,
};

export function command(name: string, until: Goal = `operator: ${name}`): Cue<World> {
  return { until, act: (world) => actAsOperator(world, name), everyMs: 250 };
}

export function tokenCommand(name: string, until: Goal = `operator: ${name}`): Cue<World> {
  return { until, act: (world) => world.tokens && actAsTokenOperator(world, world.tokens, name), everyMs: 500 };
}

export function refused(code: string): string {
  return `operator was refused: ${code}`;
}

/** Injects the fault again every two heartbeats, so that each one has time to show. */
export function fault(name: string, until: Goal = `fault: ${name}`): Cue<World> {
  return { until, act: (world) => injectFault(world, [], name), everyMs: 10_000 };
}

export function attack(kind: AttackerKind, until: Goal = `attacker with ${kind}`): Cue<World> {
  return { until, act: (world) => actAsAttacker(world, kind), everyMs: 250 };
}

export function machineOf(world: World, host: string): AgentMachine {
  return world.agents.get(host) as AgentMachine;
}

/** Keeps the host's requests from the hub, so that a rotation waits for it. */
export function cutOff(host: string): Cue<World> {
  return { act: ({ network }) => network.cut(host, 'out') };
}

export const reconnect: Cue<World> = { act: ({ network }) => network.reconnect() };

/** Every host has joined, and has proven all its assignments. */
export const settled: Cue<World> = {
  until: ({ snapshot: { hosts, assignments, tokenAssignments } }) =>
    assignments.size === hosts.size &&
    [...assignments.values(), ...tokenAssignments.values()].every((row) => row.acked_revision === row.revision),
};
