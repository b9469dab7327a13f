/** Follows the hub's order to re-encrypt the data of one key, with the commands `--reencrypt` and `--verify`. */
import { NOT_ORDERED, type Reencryption } from '@rollcall/core/internal/run';

export interface CommandRun {
  readonly command: 'reencrypt' | 'verify';
  /** The key that stays, the other one, or both as the program has them. */
  readonly keys: 'staying' | 'retiring' | 'both';
  /** A failure is normal, so the output would only alarm. */
  readonly mayFail?: true;
}

/** Resolves to whether the command exited with status 0. Rejects if it could not run, or was killed. */
export type RunCommand = (run: CommandRun) => Promise<boolean>;

/** Verifies first, because another instance may have re-encrypted the same data. */
export async function reencrypt(run: RunCommand): Promise<Reencryption['state']> {
  // The control. A command that passes with either key reads no data, or gets its keys from somewhere else.
  const tellsKeysApart = async (): Promise<boolean> =>
    !(await run({ command: 'verify', keys: 'retiring', mayFail: true }));
  if ((await run({ command: 'verify', keys: 'staying', mayFail: true })) && (await tellsKeysApart())) return 'passed';
  if (!(await run({ command: 'reencrypt', keys: 'both' }))) return 'failed';
  if (!(await run({ command: 'verify', keys: 'staying' }))) return 'incomplete';
  return (await tellsKeysApart()) ? 'passed' : 'unproven';
}

const RETRY_MS = 60_000;
const MAX_RETRY_MS = 3_600_000;

export class OrderedReencryption {
  report: Reencryption = NOT_ORDERED;
  isRunning = false;
  readonly #run: RunCommand;
  readonly #now: () => number;
  #failures = 0;
  #retryAtMs = Number.POSITIVE_INFINITY;

  constructor(run: RunCommand, now: () => number) {
    this.#run = run;
    this.#now = now;
  }

  /** Call often. A command that runs is never interrupted, even if its order is withdrawn. Never rejects. */
  async follow(order: number | undefined, hasTwoKeys: boolean): Promise<void> {
    if (this.isRunning) return;
    if (!hasTwoKeys) this.report = NOT_ORDERED;
    if (!hasTwoKeys || order === undefined) return;
    // A failure stays reported through its retries, so that its alert lasts.
    if (order !== this.report.order) [this.report, this.#failures] = [{ order, state: 'running' }, 0];
    else if (this.#now() < this.#retryAtMs) return;
    this.isRunning = true;
    const state = await reencrypt(this.#run).catch(() => 'failed' as const);
    this.isRunning = false;
    this.report = { order, state };
    const waitMs = Math.min(MAX_RETRY_MS, RETRY_MS * 4 ** this.#failures++);
    this.#retryAtMs = state === 'failed' || state === 'incomplete' ? this.#now() + waitMs : Number.POSITIVE_INFINITY;
  }
}
