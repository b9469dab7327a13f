/**
 * Runs the operator's commands around the restart of a connected unit, which is a unit that the agent restarts after
 * changing a secret in its files. The drain command takes the unit out of service before the restart. The check
 * commands test the new run, meaning the unit's new invocation, once it is ready.
 *
 * `WatchedUnit` calls `follow` at each observation, and passes the results to the restart engine. The commands run in
 * the background, so that a slow command does not block the loop.
 */
import { versionIn } from '@rollcall/core/internal/run';
import type { Clock } from '@rollcall/core/ports';
import { DEFAULT_DRAIN_COMMAND_TIMEOUT_MS, type UnitConfig } from '@rollcall/protocol/internal/units';
import {
  type CommandResult,
  cancel,
  type Failure,
  type Observation,
  type RestartState,
  requestedOf,
} from '@rollcall/restarts/internal/engine';
import type { UnitFile } from '@rollcall/restarts/internal/units';
import type { HealthCheck } from '../checks/check-ports.ts';
import type { RunOutcome } from '../token-files/ports.ts';
import type { Systemd } from './unit-ports.ts';

export interface CommandPorts {
  readonly clock: Pick<Clock, 'sleep'>;
  readonly systemd: Pick<Systemd, 'runDrain'>;
  /** Returns the checks that were connected with this unit, and that have worked so far. */
  readonly checksOf?: (unit: string) => readonly HealthCheck[];
}

/**
 * The pauses before the retries of a failed check. A server may need some time after it has opened its port. There are
 * only three retries, because each failed attempt may count as a failed login.
 */
const PAUSES_BETWEEN_CHECKS_MS = [5_000, 25_000, 60_000];
const RUNNING: CommandResult = { is: 'running' };

/** The drain command and the checks of one unit. At most one drain and one series of checks are active at a time. */
export class UnitCommands {
  readonly #ports: CommandPorts;
  readonly #drain = new BackgroundTask();
  readonly #check = new BackgroundTask();

  constructor(ports: CommandPorts) {
    this.#ports = ports;
  }

  /**
   * Starts the commands that this restart state needs, aborts those that it no longer needs, and returns their results
   * so far. A result is `undefined` if the command does not apply.
   *
   * `steadyRun` is the invocation ID of the current run, if that run has stayed up. After a failed restart, such a run
   * must pass the checks before the unit counts as repaired.
   */
  follow(
    state: RestartState<unknown>,
    config: Pick<UnitConfig, 'unit' | 'drain' | 'drainTimeoutMs'>,
    files: readonly UnitFile[],
    steadyRun?: string,
  ): Pick<Observation, 'drain' | 'check'> {
    const atRest = cancel(state);
    const isRepair = atRest.name === 'failed' && steadyRun !== undefined && isUnchecked(steadyRun, atRest.failure);
    const check = isRepair
      ? this.#checkRepair(steadyRun, config.unit, files)
      : this.#followCheck(state, config.unit, files);
    return { drain: this.#followDrain(state, config), check };
  }

  /** Aborts the drain command and the checks. */
  abort(): void {
    this.#drain.abort();
    this.#check.abort();
  }

  #followDrain(
    { name }: RestartState<unknown>,
    {
      unit,
      drain,
      drainTimeoutMs = DEFAULT_DRAIN_COMMAND_TIMEOUT_MS,
    }: Pick<UnitConfig, 'unit' | 'drain' | 'drainTimeoutMs'>,
  ): CommandResult | undefined {
    if (name !== 'draining' || drain === undefined) return this.#drain.abort();
    return this.#drain.run('drain', async (signal) =>
      describeFailure(await this.#ports.systemd.runDrain(unit, drain, { timeoutMs: drainTimeoutMs, signal })),
    );
  }

  /**
   * Runs the checks once the restarted or reloaded unit is ready, and reports `running` until then. After a rotation's
   * deadline, the checks are skipped for a run that must be replaced anyway, because its file lacks the wanted version.
   */
  #followCheck(state: RestartState<unknown>, unit: string, files: readonly UnitFile[]): CommandResult | undefined {
    const step = requestedOf(state);
    const isOverdue = files.some(({ isUrgent, holding, wanted }) => isUrgent && holding !== wanted);
    const checks = step === undefined || isOverdue ? [] : (this.#ports.checksOf?.(unit) ?? []);
    if (step === undefined || checks.length === 0) return this.#check.abort();
    const key = `${step.askedAtMs} ${step.name === 'verifying' ? step.to : step.from}`;
    const isReady = (step.name === 'verifying' || step.name === 'reloading') && step.readyAtMs !== undefined;
    if (!isReady && !this.#check.has(key)) return RUNNING;
    return this.#check.run(key, (signal) => this.#runChecks(checks, files, signal));
  }

  /** Runs the checks once for a run that has stayed up after a failed restart. */
  #checkRepair(run: string, unit: string, files: readonly UnitFile[]): CommandResult | undefined {
    const checks = this.#ports.checksOf?.(unit) ?? [];
    if (checks.length === 0) return this.#check.abort();
    return this.#check.run(`repair ${run}`, (signal) => this.#runChecks(checks, files, signal));
  }

  /** Runs each check with the version in its file, with retries. Resolves to the first lasting failure, if any. */
  async #runChecks(
    checks: readonly HealthCheck[],
    files: readonly UnitFile[],
    signal: AbortSignal,
  ): Promise<string | undefined> {
    for (const check of checks) {
      const holding = files.find(({ secret }) => secret === check.secret)?.holding;
      const version = holding === undefined ? undefined : versionIn(holding);
      let failure = await check.run(version);
      for (const pauseMs of PAUSES_BETWEEN_CHECKS_MS) {
        if (failure === undefined) break;
        await this.#ports.clock.sleep(pauseMs, signal);
        if (signal.aborted) break;
        failure = await check.run(version);
      }
      if (failure !== undefined) return failure;
    }
    return undefined;
  }
}

/**
 * Returns whether the failed restart has no check result for this run. That includes the failure of a tied unit, one
 * that systemd restarts along with this unit, because it can occur while the check is still running.
 */
function isUnchecked(run: string, failure: Failure): boolean {
  return run !== failure.run || failure.tiedUnit !== undefined;
}

/** Runs one task at a time. A task resolves to the cause of its failure, if it has failed. */
class BackgroundTask {
  #current: { readonly key: string; readonly aborting: AbortController; result: CommandResult } | undefined;

  has(key: string): boolean {
    return this.#current?.key === key;
  }

  /**
   * Returns the current result of the task with this key. If the key is new, aborts any other task and starts this one.
   */
  run(key: string, task: (signal: AbortSignal) => Promise<string | undefined>): CommandResult {
    if (this.#current?.key === key) return this.#current.result;
    this.abort();
    const current = { key, aborting: new AbortController(), result: RUNNING };
    this.#current = current;
    void task(current.aborting.signal)
      .catch(() => 'could not start')
      .then((cause) => {
        current.result = cause === undefined ? { is: 'succeeded' } : { is: 'failed', cause };
      });
    return RUNNING;
  }

  abort(): undefined {
    this.#current?.aborting.abort();
    this.#current = undefined;
    return undefined;
  }
}

/** Returns why the command failed, or `undefined` if it exited with status 0. */
function describeFailure(outcome: RunOutcome): string | undefined {
  if (outcome.kind === 'exited') return outcome.status === 0 ? undefined : `exited with status ${outcome.status}`;
  if (outcome.kind === 'not_started') return `could not start: ${outcome.cause}`;
  return outcome.kind === 'timed_out' ? 'timed out' : 'was killed';
}
