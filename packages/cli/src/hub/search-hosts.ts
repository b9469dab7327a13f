/** Asks the hosts to search for copies, and waits for their reports. */
import { limits } from '@rollcall/core/limits';
import { routes, type ScanAnswer } from '@rollcall/protocol';
import { formatNames } from '../output/page.ts';
import type { Context } from '../verb.ts';

/** A host learns of the scan in one heartbeat, may wait out the pause between scans, and reports in a later one. */
const WAIT_MS = limits.scanMs + limits.scanPauseMs + 3 * limits.heartbeatMaxMs;
/** A repeated search usually finishes within this time, so the command asks more often until then. */
const QUICK_SCAN_MS = 3_000;
const QUICK_POLL_MS = 250;

/** A host searches for all its secrets at once, so the requests go out together. */
export async function searchHosts(context: Context, names: readonly string[]): Promise<ScanAnswer[]> {
  const { clock } = context.io;
  const answers: ScanAnswer[] = [];
  for (const name of names) answers.push(await context.hub().call(routes.scanHosts, { params: { name } }));
  const startMs = clock.monotonic();
  const endMs = startMs + WAIT_MS;
  let lastLine = '';
  for (let waiting = answers.flatMap(waitingFor); waiting.length > 0; waiting = answers.flatMap(waitingFor)) {
    const line = `searching ${formatNames([...new Set(waiting)])}`;
    if (line !== lastLine) context.progress(line);
    lastLine = line;
    if (clock.monotonic() >= endMs) break;
    await clock.sleep(clock.monotonic() - startMs < QUICK_SCAN_MS ? QUICK_POLL_MS : limits.watchIntervalMs);
    for (const [at, answer] of answers.entries())
      if (waitingFor(answer).length > 0)
        answers[at] = await context.hub().call(routes.showScan, { params: { name: names[at] as string } });
  }
  return answers;
}

function waitingFor({ hosts }: ScanAnswer): readonly string[] {
  return hosts.filter(({ isOnline, isPending }) => isOnline && isPending).map(({ host }) => host);
}
