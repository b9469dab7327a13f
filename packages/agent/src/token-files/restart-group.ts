/** The units that systemd restarts together with a `restart_unit`: which they are, their state, and how they start again. */

import { isUserUnit, type Properties } from '@rollcall/core/internal/units';
import type { Clock } from '@rollcall/core/ports';
import type { ProgramObservation } from '@rollcall/restarts/internal/engine';
import { factsOf, findTiedUnits } from '@rollcall/restarts/internal/units';
import type { Processes } from './ports.ts';
import { readFields } from './read-fields.ts';
import { SYSTEM_PATH, SYSTEMCTL } from './reload-program.ts';

interface Ports {
  readonly clock: Clock;
  readonly processes: Processes;
}

const PROPERTIES =
  'LoadState,ActiveState,SubState,Job,Type,Restart,RemainAfterExit,TriggeredBy,UnitFileState,InvocationID,RequiredBy,RequisiteOf,BoundBy,ConsistsOf';
const TIMEOUT_MS = 30_000;

export interface Group {
  readonly units: readonly string[];
  /** A member that has failed, although the unit itself runs. */
  readonly failed?: string | undefined;
}

/**
 * Resolves to the running units that are tied to `unit`, and to those of `earlier` that a failed restart has left down.
 * A member that is inactive although `unit` runs has been stopped or reset by an operator, and leaves the group.
 * Resolves to `undefined` if systemd does not answer.
 */
export async function findGroup(ports: Ports, unit: string, earlier: readonly string[]): Promise<Group | undefined> {
  const own = await show(ports, unit);
  const tied = own && (await findTiedUnits({ show: (other) => show(ports, other) }, unit, own, earlier));
  if (own === undefined || tied === undefined) return undefined;
  if (own['ActiveState'] !== 'active') return { units: [...tied.keys()] };
  const states = [...tied].map(([name, shown]) => ({ name, state: factsOf(shown, 0, 0).state }));
  return {
    units: states.filter(({ state }) => state !== 'inactive').map(({ name }) => name),
    failed: states.find(({ state }) => state === 'failed')?.name,
  };
}

/** Returns the cause for not restarting a unit whose group is unknown. A tied unit could otherwise stay down unnoticed. */
export function describeUnknownGroup(unit: string): string {
  return `restart_unit: ${unit} was not restarted, because systemctl cannot show the units that are tied to it`;
}

/**
 * Returns a function that resolves to the state of each unit after the restart, or to `undefined` if systemd does not answer.
 * The agent knows no ports of these units, so each one only has to keep its first run.
 */
export function watchGroup(
  ports: Ports,
  units: readonly string[],
): () => Promise<Record<string, ProgramObservation> | undefined> {
  const firstRuns = new Map<string, string>();
  return async () => {
    const tied: Record<string, ProgramObservation> = {};
    for (const unit of units) {
      const shown = await show(ports, unit);
      if (shown === undefined) return undefined;
      const facts = { ...factsOf(shown, 0, 0), runningForMs: 0, hangsForMs: 0 };
      if (facts.state === 'running' && !facts.isQueued && !firstRuns.has(unit)) firstRuns.set(unit, facts.invocation);
      tied[unit] = { facts: { ...facts, hasCrashed: facts.invocation !== (firstRuns.get(unit) ?? facts.invocation) } };
    }
    return tied;
  };
}

/** Asks systemd to start each unit that does not run. systemd itself passes a restart on only to running units. */
export async function startGroup({ processes }: Ports, units: readonly string[]): Promise<void> {
  const options = { environment: { PATH: SYSTEM_PATH }, timeoutMs: TIMEOUT_MS, signal: new AbortController().signal };
  const action = ['start', '--no-block'];
  for (const unit of units)
    await (isUserUnit(unit) && processes.userUnits
      ? processes.userUnits.run(action, unit, options)
      : processes.run([...SYSTEMCTL, ...action, '--', unit], options));
}

async function show(ports: Ports, unit: string): Promise<Properties | undefined> {
  if (isUserUnit(unit) && ports.processes.userUnits) return ports.processes.userUnits.show(unit);
  return readFields(ports, [...SYSTEMCTL, 'show', `--property=${PROPERTIES}`, '--', unit]);
}
