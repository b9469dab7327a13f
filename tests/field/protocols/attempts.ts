/** Repeats a script on a host, and measures for how long it did not succeed. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Host } from '../harness/hosts.ts';
import type { Requests, Site } from '../harness/site.ts';

export interface Attempts extends Requests {
  /** The longest time between two successes that had a failure between them. */
  readonly interruptionMs: number;
}

const PAUSE_SECONDS = 0.25;
const MAX_ATTEMPTS = 20_000;
/** A peer may notice a restart only a moment later. */
const MARGIN_MS = 3_000;

/** Runs `work` while `script` repeats, from one of its successes until a later one. */
export async function attemptDuring(
  site: Site,
  host: Host,
  { name, script }: { readonly name: string; readonly script: string },
  work: () => Promise<unknown>,
): Promise<Attempts> {
  const base = `/root/attempts-${name}`;
  host.write(`${base}.log`, '');
  host.write(
    base,
    `for _ in $(seq ${MAX_ATTEMPTS}); do
      test -e ${base}.stop && break
      (${script}) > /dev/null 2>&1; echo "$? $EPOCHREALTIME" >> ${base}.log; sleep ${PAUSE_SECONDS}
    done; rm -f ${base}.stop`,
  );
  const read = (): string[] => host.read(`${base}.log`).split('\n').slice(0, -1);
  const untilSuccess = (): Promise<unknown> => site.until(`${name} works`, () => read().at(-1)?.startsWith('0 '));
  // In a unit, the search would take the loop for a daemon that keeps the old value.
  const looping = host.run(`bash ${base}`);
  try {
    await untilSuccess();
    await work();
    await sleep(MARGIN_MS);
    await untilSuccess();
  } finally {
    host.write(`${base}.stop`, '');
    await looping;
  }
  const lines = read();
  return summarize(lines.slice(lines.findIndex((line) => line.startsWith('0 '))));
}

function summarize(lines: readonly string[]): Attempts {
  const successes = lines.flatMap((line, at) =>
    line.startsWith('0 ') ? { at, atMs: 1_000 * Number(line.slice(2)) } : [],
  );
  const gaps = successes.map(({ at, atMs }, index) => {
    const last = successes[index - 1];
    return last === undefined || last.at === at - 1 ? 0 : atMs - last.atMs;
  });
  return { sent: lines.length, failed: lines.length - successes.length, interruptionMs: Math.max(0, ...gaps) };
}
