/** Polling with a timeout. */

export interface WaitOptions {
  readonly withinMs?: number;
  readonly everyMs?: number;
  /** Diagnostics to append to a timeout error. */
  readonly story?: () => string;
  /** The errors that are expected while waiting: a code such as `phase_blocked`, or another part of the message. */
  readonly refusals?: readonly string[];
}

/** A probe throws this instead of returning `false`, so that a timeout can say what was missing. */
export class NotYet extends Error {}

const BLOCKED = ['phase_not_reached', 'phase_blocked', 'rotation_moved_on'];

/** For a request or command that ends a phase. The phase may be still to come, blocked, or just over. */
export const whileBlocked: WaitOptions = { refusals: BLOCKED };

/** For `rotation advance` without `--yes`, which also refuses until the hub has evidence for each item. */
export const whileUnproven: WaitOptions = { refusals: [...BLOCKED, 'confirmation_required'] };

export type Nothing = undefined | null | false | 0 | '';

/** A process that is starting or restarting has no files and sockets yet. */
const ABSENT: ReadonlySet<unknown> = new Set(['ENOENT', 'ECONNREFUSED', 'ECONNRESET', 'EPIPE']);
/** The same as a command says it, and a record that the hub does not have yet. */
const ABSENT_TEXT = /\b(?:hub_unreachable|agent_not_running|agent_no_answer): |^GET \S+: 404 .*_unknown"/;

const MAX_PAUSE_MS = 500;

/** Resolves with the first truthy result. Any error ends the wait, except a missing file, connection or record, and `refusals`. */
export async function waitUntil<T>(
  what: string,
  probe: () => T | Nothing | Promise<T | Nothing>,
  { withinMs = 40_000, everyMs = 50, story = () => '', refusals = [] }: WaitOptions = {},
): Promise<T> {
  const began = performance.now();
  let last: unknown;
  for (;;) {
    const probedAt = performance.now();
    try {
      const value = await probe();
      if (value) return value;
      last = value;
    } catch (error) {
      if (!isExpected(error, refusals)) {
        throw new Error(`failed while waiting until ${what}: ${String(error)}\n${story()}`, { cause: error });
      }
      last = error;
    }
    const now = performance.now();
    if (now > began + withinMs) {
      throw new Error(`timed out after ${withinMs} ms waiting until ${what}; last: ${String(last)}\n${story()}`);
    }
    // Long waits and slow probes poll less often, or polling would need more processor time than the fleet.
    await sleep(Math.max(everyMs, Math.min(MAX_PAUSE_MS, Math.max((now - began) / 8, 2 * (now - probedAt)))));
  }
}

function isExpected(error: unknown, refusals: readonly string[]): boolean {
  if (!(error instanceof Error)) return false;
  const { code } = error as NodeJS.ErrnoException;
  if (error instanceof NotYet || ABSENT.has(code) || ABSENT_TEXT.test(error.message)) return true;
  // `fetch` wraps the error of its connection.
  return refusals.some((one) => one === code || String(error).includes(one)) || isExpected(error.cause, refusals);
}

/** Repeats an assertion for `spanMs`, and fails as soon as it does. */
export async function during(spanMs: number, check: () => void | Promise<void>, everyMs = 50): Promise<void> {
  const end = performance.now() + spanMs;
  do {
    await check();
    await sleep(everyMs);
  } while (performance.now() < end);
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
