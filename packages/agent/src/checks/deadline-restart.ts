/**
 * Restarts a server that is connected with a reload, if it still accepts a version whose deadline has passed. Such a
 * restart kills what the operator wanted to keep, so it needs a fresh result of the check, and happens once for a version.
 */
import type { Clock, Log } from '@rollcall/core/ports';
import type { CheckPorts } from './check-ports.ts';
import { isSuccess, type RunCheck } from './test-values.ts';

/** How long the reload may take to show its effect after a deadline. */
export const RELOAD_GRACE_MS = 15_000;

interface Ports {
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly log: Log;
  readonly checks: Pick<CheckPorts, 'restart'>;
}

export class DeadlineRestart {
  readonly #ports: Ports;
  readonly #unit: string;
  readonly #handled = new Set<number>();
  #overdueSinceMs: number | undefined;

  constructor(ports: Ports, unit: string) {
    this.#ports = ports;
    this.#unit = unit;
  }

  /**
   * Returns the versions among `retired` for which `run` is due. `isOverdue`: the hub reports that a deadline has passed,
   * and the server's files no longer contain those versions.
   */
  listDue(isOverdue: boolean, retired: readonly number[]): number[] {
    const nowMs = this.#ports.clock.monotonic();
    this.#overdueSinceMs = isOverdue ? (this.#overdueSinceMs ?? nowMs) : undefined;
    const hasWaited = nowMs - (this.#overdueSinceMs ?? nowMs) >= RELOAD_GRACE_MS;
    return hasWaited ? retired.filter((version) => !this.#handled.has(version)) : [];
  }

  /** Restarts the unit if the check succeeds with one of these values, by version. Resolves to whether it has tried to. */
  async run(values: ReadonlyMap<number, string>, check: RunCheck): Promise<boolean> {
    const { checks, log } = this.#ports;
    const unit = this.#unit;
    for (const version of values.keys()) this.#handled.add(version);
    for (const [version, value] of values) {
      if (!isSuccess(await check(value))) continue;
      log.warn('a server still accepts a version after its deadline, so the agent restarts it', { unit, version });
      const cause = await checks.restart?.(unit);
      if (cause !== undefined) log.error('the restart after a deadline failed; repair the unit', { unit, cause });
      return true;
    }
    return false;
  }
}
