/** Tells the user of `agent join` why it is still waiting. */
import type { Clock } from '@rollcall/core/ports';

/** An agent that has just started has not reached the hub either. */
const PATIENCE_MS = 3_000;

/** Call the result with each status of the agent, or `undefined` while it is not running. It prints at most once. */
export function createHubWaitNotice(
  clock: Pick<Clock, 'monotonic'>,
  say: (line: string) => void,
): (status: { readonly hubReachable: boolean } | undefined) => void {
  let sinceMs: number | undefined;
  let wasSaid = false;
  return (status) => {
    sinceMs = status?.hubReachable === false ? (sinceMs ?? clock.monotonic()) : undefined;
    if (wasSaid || sinceMs === undefined || clock.monotonic() - sinceMs < PATIENCE_MS) return;
    wasSaid = true;
    say('Waiting for the hub. If it is stopped, run `rollcall hub start` on its machine.');
  };
}
