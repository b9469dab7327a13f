/** Runs the drain command and the checks of a connected unit in the background, as the state of its restart requires. */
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

/** A server may need a while after it has opened its port. Each failed attempt may count as a failed login, so there are few. */
const PAUSES_BETWEEN_CHECKS_MS = [5_000, 25_000, 60_000];
const RUNNING: CommandResult = { is: 'running' };

export class UnitCommands {
  readonly #ports: CommandPorts;
  readonly #drain = new BackgroundTask();
  readonly #check = new BackgroundTask();

  constructor(ports: CommandPorts) {
    this.#ports = ports;
  }

  /**
   * Starts what this state needs, aborts what it no longer needs, and returns the results so far. `steadyRun` is the
   * current run if it has stayed up. After a failure, it must pass the check before it counts as a repair.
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

  /** Aborts both commands. */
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

  /** A deadline does not wait for the check of a run that must be replaced anyway. */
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

  #checkRepair(run: string, unit: string, files: readonly UnitFile[]): CommandResult | undefined {
    const checks = this.#ports.checksOf?.(unit) ?? [];
    if (checks.length === 0) return this.#check.abort();
    return this.#check.run(`repair ${run}`, (signal) => this.#runChecks(checks, files, signal));
  }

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

/** Returns whether the failed attempt has no result of the check for this run. A tied unit can fail while the check is still running. */
function isUnchecked(run: string, failure: Failure): boolean {
  return run !== failure.run || failure.tiedUnit !== undefined;
}

/** Runs one task at a time. A task resolves to the cause of its failure, if it has failed. */
class BackgroundTask {
  #current: { readonly key: string; readonly aborting: AbortController; result: CommandResult } | undefined;

  has(key: string): boolean {
    return this.#current?.key === key;
  }

  /** Returns the result of the task with this key. Starts the task, in place of any other, unless it has been started. */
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

function describeFailure(outcome: RunOutcome): string | undefined {
  if (outcome.kind === 'exited') return outcome.status === 0 ? undefined : `exited with status ${outcome.status}`;
  if (outcome.kind === 'not_started') return `could not start: ${outcome.cause}`;
  return outcome.kind === 'timed_out' ? 'timed out' : 'was killed';
}
