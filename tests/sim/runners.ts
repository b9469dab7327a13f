/** Runs seeds of any scenario, in this process or in several. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTraps } from './engine/traps.ts';
import { initHub } from './init-hub.ts';
import type { RunResult } from './run.ts';
import { findScenario } from './scenarios.ts';

export interface Job {
  readonly scenario: string;
  readonly seed: number;
  readonly script?: string | undefined;
  /** Whether to run the seed again, and compare the hashes. */
  readonly twice: boolean;
}

/** `differs` is the hash of a second run that did not match. */
export type Report = RunResult & Pick<Job, 'script'> & { readonly differs?: string };

/** Takes one job at a time. */
export interface Runner {
  run(job: Job): Promise<Report>;
  close(): void;
}

/** A single runner needs no other process, which saves loading the product twice. */
export function startRunners(count: number): Promise<readonly Runner[]> {
  return Promise.all(count === 1 ? [startHere()] : Array.from({ length: count }, startWorker));
}

/** From now on, this process has no real clock, timers or randomness. */
export async function startHere(): Promise<Runner> {
  const initialHub = await initHub();
  setTraps();
  return {
    async run({ scenario, seed, script, twice }) {
      const { run } = findScenario(scenario);
      const result = { ...(await run(String(seed), initialHub, script)), script };
      const { hash } = twice ? await run(String(seed), initialHub, script) : result;
      return hash === result.hash ? result : { ...result, differs: hash };
    },
    close: () => undefined,
  };
}

async function startWorker(): Promise<Runner> {
  const worker = fork(new URL('./worker.js', import.meta.url), { serialization: 'advanced' });
  worker.on('exit', (code, signal) => {
    if (code !== 0) throw new Error(`a worker ended with ${code ?? signal}`);
  });
  await once(worker, 'message');
  return {
    async run(job) {
      worker.send(job);
      return (await once(worker, 'message'))[0] as Report;
    },
    close: () => worker.disconnect(),
  };
}

/** Gives each free runner the next job, until `next` has none. */
export async function runJobs(
  runners: readonly Runner[],
  next: () => Job | undefined,
  note: (report: Report, job: Job) => void,
): Promise<void> {
  await Promise.all(
    runners.map(async (runner) => {
      for (let job = next(); job !== undefined; job = next()) note(await runner.run(job), job);
    }),
  );
}
