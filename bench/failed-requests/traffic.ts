/** The same traffic for every contender: a fixed rate, a new connection for each request, and no retries. */
import { setTimeout as sleep } from 'node:timers/promises';
import { atMost, type BenchResult, figure } from '../measure.ts';
import { waitFor } from '../wait-for.ts';

export interface Contender {
  /** The credential that the caller's host has now. */
  readonly read: () => string;
  /** Rejects unless the request is served. */
  readonly call: (credential: string) => Promise<unknown>;
  /** Absent where a timer rotates. */
  readonly rotate?: () => Promise<unknown>;
}

export interface Outcome {
  readonly sent: number;
  /** The cause of each failure. */
  readonly failures: readonly string[];
  readonly longestMs: number;
}

/** Rollcall's hosts report as often as Vault's poll. */
export const HUB_SETTINGS = { heartbeatMs: 1_000, quietWindowMs: 3_000 };
const MARGIN_MS = 1_000;

/** The rotation is over when the caller's new credential works, and the old one is refused. */
export async function countFailures({ read, call, rotate }: Contender, perSecond: number): Promise<Outcome> {
  const isServed = (credential: string): Promise<boolean> =>
    call(credential).then(
      () => true,
      () => false,
    );
  await waitFor('the first credential works', () => isServed(read()), 100);
  const old = read();
  const requests: Promise<void>[] = [];
  const failures: string[] = [];
  let longestMs = 0;
  const attempt = async (): Promise<unknown> => call(read());
  const send = async (): Promise<void> => {
    const sentAt = performance.now();
    await attempt().catch((error: unknown) => failures.push((error as Error).message));
    longestMs = Math.max(longestMs, performance.now() - sentAt);
  };
  // A caller that waited for each response would send more requests to a server that fails fast.
  const startedAt = performance.now();
  const everyMs = 1_000 / perSecond;
  const timer = setInterval(() => {
    const due = (performance.now() - startedAt) / everyMs;
    while (requests.length < due) requests.push(send());
  }, everyMs);
  try {
    // The random part keeps the rotation from always starting at the same point between two polls.
    await sleep(MARGIN_MS * (1 + Math.random()));
    if (failures.length > 0) throw new Error(`Requests failed before the rotation: ${tally(failures)}`);
    await rotate?.();
    const isOver = async () => read() !== old && (await isServed(read())) && !(await isServed(old));
    await waitFor('only the new credential works', isOver, 250);
    await sleep(MARGIN_MS);
  } finally {
    clearInterval(timer);
    await Promise.all(requests);
  }
  return { sent: requests.length, failures, longestMs };
}

function tally(failures: readonly string[]): string {
  return [...Map.groupBy(failures, (cause) => cause)].map(([cause, { length }]) => `${length} x ${cause}`).join(', ');
}

/** Also prints the causes of failures to stderr. */
export function toResults(id: string, { sent, failures, longestMs }: Outcome, bound?: number): BenchResult[] {
  const failed = failures.length;
  if (failed > 0) process.stderr.write(`${id}_failed: ${tally(failures)}\n`);
  const unit = `of ${sent} requests in one rotation`;
  return [
    bound === undefined ? figure(`${id}_failed`, failed, unit) : atMost(`${id}_failed`, failed, unit, bound),
    figure(`${id}_longest`, longestMs, 'ms for the slowest of them'),
  ];
}
