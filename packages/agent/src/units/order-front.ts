/** Derives the orders for the front beside a unit from the state of that unit's restart. */
import { versionIn } from '@rollcall/core/internal/run';
import { failureOf, holdsRequests, type RestartState, requestedOf, stepOf } from '@rollcall/restarts/internal/engine';
import { isOverdue, type UnitFacts, type UnitFile, type UnitMemory } from '@rollcall/restarts/internal/units';
import type { Order } from '@rollcall/run/internal/fronts';

/** Returns the agent's order for the unit's own front. */
export function orderOf(memory: UnitMemory, files: readonly UnitFile[], facts: UnitFacts): Order {
  const { run, state } = memory;
  const versions = files.map(({ name, secret = '', holding }) => [
    secret,
    { has: versionIn(run?.loaded[name]?.holding ?? holding), next: versionIn(holding) },
  ]);
  const step = frontStepOf(state);
  return {
    step: isHeld(memory) || step === 'reload' ? step : 'serve',
    invocation: requestedOf(state)?.from ?? (step === 'drain' ? facts.invocation : (run?.invocation ?? '')),
    versions: Object.fromEntries(versions),
    isUrgent: files.some((file) => isOverdue(memory, file)),
  };
}

/** Returns what a front does in this state. It keeps serving while a drain command runs, which can take hours. */
export function frontStepOf(state: RestartState<unknown>): Exclude<Order['step'], 'leave'> {
  const step = stepOf(state);
  if (step === undefined || step.name === 'draining') return 'serve';
  if (!('from' in step)) return 'drain';
  return step.name === 'reloading' ? 'reload' : 'restart';
}

/** Returns whether the unit's front, if it has one, holds requests during a restart. */
export function isHeld({ state, traits }: UnitMemory): boolean {
  return holdsRequests(failureOf(state), traits.includes('needsClosedPort'));
}
