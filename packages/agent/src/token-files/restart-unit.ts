/** The engine's driver for the `restart_unit` of a token file. Such a unit may be a daemon, a job or a target. */

import { isUserUnit } from '@rollcall/core/internal/units';
import type { Clock } from '@rollcall/core/ports';
import {
  type Driver,
  NO_ACTIVITY,
  requestedOf,
  runRestart,
  type Status,
  type Timings,
} from '@rollcall/restarts/internal/engine';
import type { Processes } from './ports.ts';
import { readFields } from './read-fields.ts';
import { type Failure, SYSTEMCTL } from './reload-program.ts';
import { startGroup, watchGroup } from './restart-group.ts';

/** For `Type=simple`, `systemctl restart` succeeds as soon as the process exists, even if it exits a second later. */
export const UNIT_STAYS_UP_MS = 5_000;

/** By default, systemd allows a unit 90 seconds to stop. */
const CLEANUP_MS = 90_000;
/** `systemctl restart` returns only when the start has finished, and the agent knows no port of such a unit. */
const TIMINGS: Timings = {
  ...{ stayUpMs: UNIT_STAYS_UP_MS, stayUpUnseenMs: UNIT_STAYS_UP_MS },
  ...{ readyWithinMs: 0, startedWithinMs: 0, reloadedWithinMs: 0, stayUpReloadedMs: 0 },
};
/** Stands for the unit before its restart, on which no decision depends. */
const UNOBSERVED: Status = {
  ...{ state: 'running', invocation: '', runningForMs: 0, hangsForMs: 0 },
  ...{ isOnDemand: false, isQueued: false, hasCrashed: false },
};

interface UnitPorts {
  readonly clock: Clock;
  readonly processes: Processes;
}

/** The lines `NAME=value` that systemd's tools print. */
type Fields = Readonly<Record<string, string | undefined>>;

const PROPERTIES =
  'Type,Restart,UnitFileState,TriggeredBy,ActiveState,ActiveEnterTimestamp,InvocationID,ConditionResult,ConditionTimestamp,Result,ExecMainCode,ExecMainStatus';
const RUNNING: ReadonlySet<string | undefined> = new Set(['active', 'reloading', 'refreshing']);
/** The values of `ExecMainCode`, with the journal's words for them. */
const EXIT_CODES: Fields = { 1: 'exited', 2: 'killed', 3: 'dumped' };

/**
 * Whether the unit has a program that has stayed up, or `undefined` if systemd does not say. Call this before a restart.
 * A job may be running too, after a boot, so a program that has just started gets the time to finish.
 */
export async function runsDaemon(ports: UnitPorts, unit: string): Promise<boolean | undefined> {
  const first = await show(ports, unit);
  if (first === undefined) return undefined;
  if (!hasProgram(first) || hasTimer(first) || !RUNNING.has(first['ActiveState'])) return false;
  // The timestamp is rounded down to a second.
  const leftMs = Date.parse(first['ActiveEnterTimestamp'] ?? '') + 1_000 + UNIT_STAYS_UP_MS - ports.clock.now();
  const last = leftMs > 0 ? await showAfter(ports, unit, Math.min(leftMs, UNIT_STAYS_UP_MS)) : first;
  return last && RUNNING.has(last['ActiveState']) && last['InvocationID'] === first['InvocationID'];
}

/**
 * Whether the unit is a service without a process, and whether its settings show a daemon. A job in a plain unit that is
 * not installed looks like a stopped daemon.
 */
export async function findStopped(ports: UnitPorts, unit: string): Promise<'daemon' | 'unclear' | undefined> {
  const shown = await show(ports, unit);
  if (shown?.['ActiveState'] !== 'inactive' || !hasProgram(shown) || hasTimer(shown)) return undefined;
  const { Type, Restart = 'no', UnitFileState = '' } = shown;
  const isPlain = (Type === 'simple' || Type === 'exec') && Restart === 'no' && !/abled|masked/.test(UnitFileState);
  return isPlain ? 'unclear' : 'daemon';
}

export interface UnitRestart {
  /** The agent knows that the unit ran no daemon before, so it may exit with status 0. */
  readonly mayBeJob: boolean;
  /** Runs `systemctl restart` to its end. */
  readonly perform: () => Promise<void>;
  /** The units that systemd restarts together with it. Each must stay up too. */
  readonly tied?: readonly string[];
}

/**
 * Restarts the unit through the engine, and resolves to the failure of its health test, if any. Rejects if `perform` does.
 * A stopping agent waits too, or it would repeat the restart.
 */
export async function restartUnit(ports: UnitPorts, unit: string, restart: UnitRestart): Promise<Failure | undefined> {
  const run = {
    driver: createDriver(ports, unit, restart),
    clock: ports.clock,
    pollMs: UNIT_STAYS_UP_MS,
    timings: TIMINGS,
  };
  const tied = Object.fromEntries((restart.tied ?? []).map((other) => [other, NO_ACTIVITY]));
  const outcome = await runRestart({ expected: { activity: NO_ACTIVITY, tied } }, run);
  if (typeof outcome === 'string') return failure(outcome);
  return outcome.is === 'failed' ? failure(`${unit} ${outcome.phrase}`) : undefined;
}

function createDriver(ports: UnitPorts, unit: string, { mayBeJob, perform, tied: group = [] }: UnitRestart): Driver {
  const observeGroup = watchGroup(ports, group);
  let first: { readonly shown: Fields; readonly atMs: number } | undefined;
  return {
    async observe(state) {
      if (requestedOf(state) === undefined) return { facts: UNOBSERVED, nowMs: ports.clock.monotonic() };
      const shown = await show(ports, unit);
      const tied = await observeGroup();
      if (shown === undefined || tied === undefined) return `systemctl cannot show the state of ${unit}`;
      const nowMs = ports.clock.monotonic();
      first ??= { shown, atMs: nowMs };
      const facts = statusOf(shown, first.shown, mayBeJob, nowMs - first.atMs);
      const hasExited = facts.state === 'failed' || facts.hasCrashed;
      const exit = hasExited ? await findExit(ports, shown, first.shown) : undefined;
      return { facts, ending: { wasStopped: false, exit }, tied, nowMs };
    },
    async apply(_state, request) {
      if (request === undefined) return;
      await perform();
      await startGroup(ports, group);
    },
  };
}

/** `first` is what systemd showed directly after the restart, `sinceMs` ago. */
function statusOf(shown: Fields, first: Fields, mayBeJob: boolean, sinceMs: number): Status {
  const status = { ...UNOBSERVED, invocation: first['InvocationID'] ?? 'unknown', runningForMs: sinceMs };
  const isDone = !hasProgram(first) || wasSkipped(first) || (mayBeJob && hasFinished(shown));
  if (isDone) return { ...status, state: 'inactive', isOnDemand: true };
  if (RUNNING.has(shown['ActiveState']))
    return { ...status, hasCrashed: shown['InvocationID'] !== first['InvocationID'] };
  // A job has no result until its `ExecStopPost=` has run.
  const isCleaningUp = mayBeJob && shown['ActiveState'] === 'deactivating' && sinceMs <= CLEANUP_MS;
  return { ...status, state: isCleaningUp ? 'stopping' : 'failed' };
}

/** Explains why `systemctl restart` has failed, whose own exit status says nothing about the program. */
export async function explainFailedStart(ports: UnitPorts, unit: string): Promise<Failure | undefined> {
  const shown = await show(ports, unit);
  // Without a failure of the unit, systemd has refused the request, and any exit status is from an earlier run.
  if (shown?.['Result'] === undefined || shown['Result'] === 'success') return undefined;
  const exit = await findExit(ports, shown, shown);
  return failure(`${unit} did not start (${shown['Result']})${exit === undefined ? '' : `, and ${exit}`}`);
}

/** Targets and sockets have no `Type`, and a oneshot service has finished when `systemctl restart` returns. */
function hasProgram({ Type }: Fields): boolean {
  return Type !== undefined && Type !== 'oneshot';
}

function hasTimer({ TriggeredBy = '' }: Fields): boolean {
  return TriggeredBy.split(' ').some((unit) => unit.endsWith('.timer'));
}

/** systemd may unload a unit that has exited with 0. That unit shows an unmet condition too, but no time of a check. */
function wasSkipped({ ActiveState, ConditionResult, ConditionTimestamp }: Fields): boolean {
  return ActiveState === 'inactive' && ConditionResult === 'no' && (ConditionTimestamp ?? 'n/a') !== 'n/a';
}

/** A unit that has failed is never `inactive`, but one that SIGTERM has ended is. */
function hasFinished({ ActiveState, ExecMainCode = '' }: Fields): boolean {
  return ActiveState === 'inactive' && EXIT_CODES[ExecMainCode] !== 'killed';
}

/** With `Restart=`, systemd forgets the exit status at the next start. The journal still has that of the `started` run. */
export async function findExit(
  ports: Pick<UnitPorts, 'processes'>,
  now: Fields,
  started: Fields,
): Promise<string | undefined> {
  const shown = describeExit(EXIT_CODES[now['ExecMainCode'] ?? ''], now['ExecMainStatus']);
  if (shown !== undefined || !started['InvocationID']) return shown;
  const format = ['--no-pager', '--lines=1', '--output=export', '--output-fields=EXIT_CODE,EXIT_STATUS'];
  const matches = [`INVOCATION_ID=${started['InvocationID']}`, 'COMMAND=ExecStart'];
  const logged = await readFields(ports, ['/usr/bin/journalctl', ...format, ...matches]);
  return describeExit(logged?.['EXIT_CODE'], logged?.['EXIT_STATUS']);
}

function describeExit(code: string | undefined, status: string | undefined): string | undefined {
  // Any user can write these fields to the journal, and the result goes into a heartbeat.
  if (code === undefined || !/^[\w+-]{1,20}$/.test(status ?? '')) return undefined;
  return code === 'exited' ? `exited with status ${status}` : `was killed by signal ${status}`;
}

function failure(cause: string): Failure {
  return { problem: 'token_file_reload_failed', cause: `restart_unit: ${cause}` };
}

async function showAfter(ports: UnitPorts, unit: string, ms: number): Promise<Fields | undefined> {
  await ports.clock.sleep(ms, new AbortController().signal);
  return show(ports, unit);
}

function show(ports: UnitPorts, unit: string): Promise<Fields | undefined> {
  if (isUserUnit(unit) && ports.processes.userUnits) return ports.processes.userUnits.show(unit);
  return readFields(ports, [...SYSTEMCTL, 'show', `--property=${PROPERTIES}`, '--', unit]);
}
