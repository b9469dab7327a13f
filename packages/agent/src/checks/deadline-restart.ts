/**
 * Restarts a server that is connected with a reload, if it still accepts a version whose deadline has passed. Such a
 * restart kills what the operator wanted to keep, so it needs a fresh result of the check, and happens once for a version.
 */
import type { Clock, Log } from '@rollcall/core/ports';
import { retryDelayMs } from '@rollcall/restarts/internal/engine';
import type { CheckPorts } from './check-ports.ts';
import { type RunCheck, testValues } from './test-values.ts';

/** How long the reload may take to show its effect after a deadline. */
const RELOAD_GRACE_MS = 15_000;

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
  #failures = 0;
  #retryAtMs = 0;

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
    const hasWaited = nowMs - (this.#overdueSinceMs ?? nowMs) >= RELOAD_GRACE_MS && nowMs >= this.#retryAtMs;
    return hasWaited ? retired.filter((version) => !this.#handled.has(version)) : [];
  }

  /**
   * Restarts the unit if the check succeeds with one of the `retired` values, and resolves to whether it has tried to.
   * Without an answer of the server, it leaves those versions due after a pause. `current` is the value to send.
   */
  async run(retired: ReadonlyMap<number, string>, current: string, check: RunCheck): Promise<boolean> {
    const { checks, clock, log } = this.#ports;
    const unit = this.#unit;
    const values = [...retired.values()];
    const result = await testValues(check, { references: [current, ...values], values });
    if (result.kind === 'inconclusive') {
      this.#failures += 1;
      this.#retryAtMs = clock.monotonic() + retryDelayMs(this.#failures);
      return false;
    }
    this.#failures = 0;
    for (const version of retired.keys()) this.#handled.add(version);
    const [version] = [...retired].find(([, value]) => result.accepted.includes(value)) ?? [];
    if (version === undefined) return false;
    log.warn('a server still accepts a version after its deadline, so the agent restarts it', { unit, version });
    const cause = await checks.restart?.(unit);
    if (cause !== undefined) log.error('the restart after a deadline failed; repair the unit', { unit, cause });
    return true;
  }
}
