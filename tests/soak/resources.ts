/** The memory and open files of Rollcall's own processes, as the kernel counts them. */
import { readdirSync, readFileSync } from 'node:fs';
import { sleep } from '../e2e/harness/wait-until.ts';
import type { World } from './fleet/world.ts';

export interface Usage {
  readonly name: string;
  readonly pid: number;
  readonly megabytes: number;
  readonly files: number;
}

export interface Growth {
  readonly name: string;
  readonly megabytes: readonly [before: number, after: number];
  readonly files: readonly [before: number, after: number];
}

const SAMPLES = 21;

/** Takes medians over ten seconds, because each request and each garbage collection changes the numbers. */
export function measure({ fleet, apps, agents }: World): Promise<Usage[]> {
  const processes = [
    fleet.hub(),
    apps.flatMap((app) => app.daemon() ?? []),
    ...agents().map((agent) => agent.process),
  ].flat();
  return Promise.all(
    processes.map(async ({ name, pid }) => {
      const [megabytes, files]: [number[], number[]] = [[], []];
      for (; files.length < SAMPLES; await sleep(500)) {
        megabytes.push(Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1_024);
        files.push(readdirSync(`/proc/${pid}/fd`).length);
      }
      return { name, pid, megabytes: median(megabytes), files: median(files) };
    }),
  );
}

/** Has a row for the total, and one for each process that has run all the time. */
export function compare(before: readonly Usage[], after: readonly Usage[]): Growth[] {
  const row = (name: string, includes: (usage: Usage) => boolean): Growth => {
    const sum = (list: readonly Usage[], key: 'megabytes' | 'files'): number =>
      list.filter(includes).reduce((total, usage) => total + usage[key], 0);
    return {
      name,
      megabytes: [sum(before, 'megabytes'), sum(after, 'megabytes')],
      files: [sum(before, 'files'), sum(after, 'files')],
    };
  };
  const survivors = after.filter(({ pid }) => before.some((usage) => usage.pid === pid));
  return [
    row('all processes', () => true),
    ...survivors.map(({ name, pid }) => row(name, (usage) => usage.pid === pid)),
  ];
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)] ?? Number.NaN;
}
