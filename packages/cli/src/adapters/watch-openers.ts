/** Sees which units open a file while one of them restarts. Only root can, so the agent cannot. */
import { readFileSync } from 'node:fs';
import type { Openers } from '../setup/machine.ts';

/** A helper that reads the configuration may live for only a few milliseconds. */
const POLL_MS = 2;

export async function watchOpeners<Result>(
  paths: readonly string[],
  during: () => Promise<Result>,
): Promise<{ readonly result: Result; readonly openers?: Openers }> {
  const { watchOpens } = await import('@rollcall/run/internal/run-files');
  const { findUnitOfCgroup } = await import('@rollcall/agent/internal/units');
  using watch = paths.length > 0 ? watchOpens(paths) : undefined;
  if (watch === undefined) return { result: await during() };
  const openers = new Map(paths.map((path) => [path, new Set<string | undefined>()]));
  const collect = (): void => {
    for (const { path, pid } of watch.read()) openers.get(path)?.add(findUnitOfCgroup(readCgroup(pid)));
  };
  const timer = setInterval(collect, POLL_MS);
  const result = await during().finally(() => clearInterval(timer));
  collect();
  return { result, openers };
}

function readCgroup(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/cgroup`, 'latin1');
  } catch {
    return '';
  }
}
