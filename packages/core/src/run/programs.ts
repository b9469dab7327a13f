/** A program that Rollcall restarts: one instance of a service. Wrappers, agents and the hub describe it in these terms. */

export const programStates = [
  /** Someone else has started it, and it has not stayed up yet. */
  'starting',
  'up',
  /** From its turn until it is back and has stayed up. */
  'restarting',
  /** It did not come back with the new versions, and may run with the previous ones. This lasts through each retry. */
  'failed',
  /** It has ended, and is not missed: it was asked to stop, or exited with status 0 outside a restart. */
  'stopped',
  /** It has ended by itself, outside a restart. */
  'crashed',
  /** It has ended, because a restart failed with every version. */
  'lost',
] as const;
export type ProgramState = (typeof programStates)[number];

/**
 * What a restart means for callers. `closes`: nothing answers meanwhile. `holds`: Rollcall keeps the port open, and they
 * wait. `overlaps`: the new process starts before the old one stops.
 */
export const handovers = ['closes', 'holds', 'overlaps'] as const;
export type Handover = (typeof handovers)[number];

export function hasEnded(state: ProgramState): boolean {
  return state === 'stopped' || state === 'crashed' || state === 'lost';
}

export const DEFAULT_BUDGET = '1';
/** How many instances of a service may be unavailable: a number, or a share such as `25%`. */
export const BUDGET_PATTERN: RegExp = /^(?:[1-9]\d{0,4}|(?:[1-9]\d?|100)%)$/;

/** A share rounds down, but allows one restart. */
export function sizeOfBudget(budget: string, instances: number): number {
  const number = Number.parseInt(budget, 10);
  return budget.endsWith('%') ? Math.max(1, Math.floor((instances * number) / 100)) : number;
}
