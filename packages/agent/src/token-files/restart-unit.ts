/**
 * Restarts the systemd unit in a token file's `restart_unit` setting, and verifies that the unit stays up. A token file
 * is a directory or store to which the agent writes a secret for a program. `run-reload.ts` calls this module, which
 * adapts `systemctl` to the shared restart engine.
 *
 * The unit may be a daemon, which must still be running five seconds after the restart, a job, which may exit with
 * status 0, or a unit without a lasting program, such as a target. Tied units are the units that systemd restarts
 * together with it.
 */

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

/**
 * How long a unit must keep running to count as healthy. For `Type=simple`, `systemctl restart` succeeds as soon as the
 * process exists, even if the process exits a second later.
 */
export const UNIT_STAYS_UP_MS = 5_000;

/** How long a job may remain `deactivating`. By default, systemd allows a unit 90 seconds to stop. */
const CLEANUP_MS = 90_000;
/**
 * The engine does not wait for the unit to start or become ready, because `systemctl restart` returns only when the
 * start has finished, and the agent does not know the unit's ports.
 */
const TIMINGS: Timings = {
  ...{ stayUpMs: UNIT_STAYS_UP_MS, stayUpUnseenMs: UNIT_STAYS_UP_MS },
  ...{ readyWithinMs: 0, startedWithinMs: 0, reloadedWithinMs: 0, stayUpReloadedMs: 0 },
};
/** A placeholder for the unit's status before its restart. No decision depends on that status. */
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
 * Returns whether the unit is running a daemon, meaning a program that has stayed up for `UNIT_STAYS_UP_MS`, or
 * `undefined` if systemd does not answer. Oneshot services and units that a timer triggers are never daemons.
 *
 * Call this before a restart. If the program has just started, this waits for up to `UNIT_STAYS_UP_MS`, because the
 * program may be a job that is still running after a boot.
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
 * Classifies an inactive service. Returns `daemon` if its settings suggest a daemon, and `unclear` if it could also be
 * a job: a `simple` or `exec` service without `Restart=` that is not enabled, disabled or masked. Returns `undefined`
 * if the unit is not inactive, has no lasting program or is triggered by a timer, or if systemd does not answer.
 */
export async function findStopped(ports: UnitPorts, unit: string): Promise<'daemon' | 'unclear' | undefined> {
  const shown = await show(ports, unit);
  if (shown?.['ActiveState'] !== 'inactive' || !hasProgram(shown) || hasTimer(shown)) return undefined;
  const { Type, Restart = 'no', UnitFileState = '' } = shown;
  const isPlain = (Type === 'simple' || Type === 'exec') && Restart === 'no' && !/abled|masked/.test(UnitFileState);
  return isPlain ? 'unclear' : 'daemon';
}

export interface UnitRestart {
  /** The agent knows that the unit was not running a daemon before, so an exit with status 0 counts as success. */
  readonly mayBeJob: boolean;
  /** Runs `systemctl restart`, and waits for it to finish. */
  readonly perform: () => Promise<void>;
  /** The units that systemd restarts together with this unit. Each of them must stay up too. */
  readonly tied?: readonly string[];
}

/**
 * Restarts the unit through the restart engine, and checks that it stays up. Resolves to `undefined` on success, and to
 * a `token_file_reload_failed` failure otherwise. Rejects if `perform` rejects.
 *
 * The wait cannot be aborted, because an agent that exited without the result would repeat the restart.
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

/** Returns the driver through which the engine performs this one restart and observes the units afterward. */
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

/**
 * Converts the unit's current properties, `shown`, to the engine's status. `first` contains the properties from
 * directly after the restart, `sinceMs` ago. A different invocation ID means that the program has exited since then.
 */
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

/**
 * Returns a failure that says why the unit did not start, or `undefined` if systemd reports no failure of the unit or
 * does not answer. Call this after `systemctl restart` has failed, whose exit status says nothing about the program.
 */
export async function explainFailedStart(ports: UnitPorts, unit: string): Promise<Failure | undefined> {
  const shown = await show(ports, unit);
  // If the unit has not failed, systemd refused the request, and any exit status belongs to an earlier run.
  if (shown?.['Result'] === undefined || shown['Result'] === 'success') return undefined;
  const exit = await findExit(ports, shown, shown);
  return failure(`${unit} did not start (${shown['Result']})${exit === undefined ? '' : `, and ${exit}`}`);
}

/**
 * Returns whether the unit can have a program that keeps running. Targets and sockets have no `Type`, and a oneshot
 * service has finished when `systemctl restart` returns.
 */
function hasProgram({ Type }: Fields): boolean {
  return Type !== undefined && Type !== 'oneshot';
}

function hasTimer({ TriggeredBy = '' }: Fields): boolean {
  return TriggeredBy.split(' ').some((unit) => unit.endsWith('.timer'));
}

/**
 * Returns whether systemd skipped the start because a condition was not met. A unit that systemd has unloaded after an
 * exit with status 0 also shows an unmet condition, but without a `ConditionTimestamp`.
 */
function wasSkipped({ ActiveState, ConditionResult, ConditionTimestamp }: Fields): boolean {
  return ActiveState === 'inactive' && ConditionResult === 'no' && (ConditionTimestamp ?? 'n/a') !== 'n/a';
}

/**
 * Returns whether the program has exited successfully. A failed unit is never `inactive`, but a unit whose program was
 * killed by SIGTERM is.
 */
function hasFinished({ ActiveState, ExecMainCode = '' }: Fields): boolean {
  return ActiveState === 'inactive' && EXIT_CODES[ExecMainCode] !== 'killed';
}

/**
 * Returns a phrase such as "exited with status 1" for the unit's main process, or `undefined` if the exit is unknown.
 * `now` contains the unit's current properties, and `started` identifies the run in question. With `Restart=`, systemd
 * forgets the exit status at the next start, so this falls back to the journal's entry for that run.
 */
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

/** Returns the unit's properties, or `undefined` if systemd does not answer. */
function show(ports: UnitPorts, unit: string): Promise<Fields | undefined> {
  if (isUserUnit(unit) && ports.processes.userUnits) return ports.processes.userUnits.show(unit);
  return readFields(ports, [...SYSTEMCTL, 'show', `--property=${PROPERTIES}`, '--', unit]);
}
