/**
 * Turns a server's own counter of the requests that used its secondary token into evidence for the quiet window. Counting
 * begins only after one check with that token has raised the counter. That proves what the counter counts.
 */
import type { Clock } from '@rollcall/core/ports';

/** One reading of the counter. */
export type Reading =
  /** `value` is absent if the page lacks the series, as it does in many programs until its first increase. */
  | { readonly kind: 'read'; readonly value: number | undefined }
  /** `cause` contains nothing of the page. */
  | { readonly kind: 'failed'; readonly cause: string };

/** An uninterrupted count. It is stored, so that it continues after a restart of the agent. */
export interface Count {
  /** The hub restarts the quiet window when this id changes. */
  readonly id: string;
  /** Identifies the run of the server. Empty if that is unknown. */
  readonly run: string;
  readonly baseline: number;
  readonly latest: number;
}

export interface CalibrationPorts {
  readonly clock: Pick<Clock, 'sleep'>;
  readonly read: () => Promise<Reading>;
  /** Sends one request with the secondary token, and resolves to whether the server accepted it. */
  readonly useSecondary: () => Promise<boolean>;
}

/** Some programs update their page only every few seconds. */
const RISE_WAITS_MS = [0, 250, 750, 2_000, 3_000];

/** Sends one request with the secondary token. Resolves to the counter's value after that request, or to what went wrong. */
export async function calibrate(ports: CalibrationPorts): Promise<{ baseline: number } | { cause: string }> {
  const before = await ports.read();
  if (before.kind === 'failed') return { cause: before.cause };
  if (!(await ports.useSecondary())) return { cause: 'the check failed with the secondary token' };
  let cause = '';
  for (const waitMs of RISE_WAITS_MS) {
    if (waitMs > 0) await ports.clock.sleep(waitMs);
    const after = await ports.read();
    if (after.kind === 'failed') return { cause: after.cause };
    if (after.value !== undefined && after.value > (before.value ?? 0)) return { baseline: after.value };
    cause =
      after.value === undefined
        ? 'the metrics page has no such series'
        : 'the counter did not rise after a request with the secondary token';
  }
  return { cause };
}

/**
 * Returns the count after a reading, or `undefined` if the counter may have been reset. `wasInterrupted`: earlier
 * readings are missing, so a restart of the server could have gone unnoticed.
 */
export function continueCount(
  count: Count,
  { value, run }: { readonly value: number | undefined; readonly run: string },
  wasInterrupted: boolean,
): Count | undefined {
  const mayHaveRestarted = run !== count.run || (run === '' && wasInterrupted);
  return value === undefined || value < count.latest || mayHaveRestarted ? undefined : { ...count, latest: value };
}

/** Returns the number of requests since the count began. */
export function usesOf({ baseline, latest }: Count): number {
  return Math.min(Math.ceil(latest - baseline), Number.MAX_SAFE_INTEGER);
}
