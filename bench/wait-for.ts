import { setTimeout as sleep } from 'node:timers/promises';

const GIVE_UP_MS = 180_000;

/** Polls until `isReached` returns a truthy value. An error counts as not yet. */
export async function waitFor(
  what: string,
  isReached: () => unknown,
  everyMs = 10,
  giveUpMs = GIVE_UP_MS,
): Promise<void> {
  let cause: unknown;
  for (const untilMs = performance.now() + giveUpMs; performance.now() < untilMs; await sleep(everyMs)) {
    try {
      if (await isReached()) return;
    } catch (error) {
      cause = error;
    }
  }
  throw new Error(`Timed out waiting until ${what}.`, { cause });
}

/** The milliseconds from the start of `change` until `isReached`. */
export async function timeUntil(
  what: string,
  change: () => Promise<unknown>,
  isReached: () => unknown,
): Promise<number> {
  const startedAt = performance.now();
  await change();
  await waitFor(what, isReached);
  return performance.now() - startedAt;
}
