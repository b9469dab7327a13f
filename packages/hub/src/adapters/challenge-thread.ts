/**
 * Encrypts challenges and verifies certificate requests on another thread while many hosts renew at once.
 * A quiet hub has no such thread. If the thread fails, the event loop does the work.
 */
import { extname } from 'node:path';
import { getAsset, isSea } from 'node:sea';
import { Worker } from 'node:worker_threads';
import type { Log, Random } from '@rollcall/core/ports';
import { gather } from '@rollcall/platforms/internal/gather';
import { type VerifiedRequest, verifyCertificateRequest } from '@rollcall/x509';
import { type RunChallengeJob, runChallengeJob, type ThreadJob, type ThreadResult } from './challenge-job.ts';

/** The first batch of this size starts the thread. */
export const CHALLENGE_BATCH = 16;
/** Limited, so that the event loop can use the first results while the thread continues. */
const JOBS_PER_MESSAGE = 32;
const IDLE_MS = 60_000;

export interface ChallengeThread {
  readonly runChallengeJob: RunChallengeJob;
  readonly verifyCsr: (csr: Uint8Array) => Promise<VerifiedRequest>;
}

export function createChallengeThread(random: Random, log: Pick<Log, 'warn'>): ChallengeThread {
  let thread: Thread | undefined;
  let hasFailed = false;
  const runElsewhere = gather(
    JOBS_PER_MESSAGE,
    async (jobs: readonly ThreadJob[]): Promise<(ThreadResult | undefined)[]> => {
      if (thread?.hasEnded()) thread = undefined;
      if (hasFailed || (thread === undefined && jobs.length < CHALLENGE_BATCH)) return [];
      try {
        thread ??= startThread();
        return await thread.run(jobs);
      } catch (error) {
        const code = (error as NodeJS.ErrnoException).code ?? 'internal';
        if (!hasFailed)
          log.warn('the worker thread for challenges failed, so renewals are slower until the hub restarts', { code });
        hasFailed = true;
        return [];
      }
    },
  );
  return {
    runChallengeJob: async (job) => (await runElsewhere(job))?.challenge ?? runChallengeJob(job, random),
    verifyCsr: async (csr) => (await runElsewhere({ csr }))?.request ?? verifyCertificateRequest(csr),
  };
}

interface Thread {
  run(jobs: readonly ThreadJob[]): Promise<ThreadResult[]>;
  hasEnded(): boolean;
}

function startThread(): Thread {
  const worker = createWorker();
  const waiting: PromiseWithResolvers<ThreadResult[]>[] = [];
  let hasEnded = false;
  const end = (error: unknown): void => {
    hasEnded = true;
    clearTimeout(idle);
    for (const { reject } of waiting.splice(0)) reject(error);
    void worker.terminate();
  };
  const idle = setTimeout(() => end(new Error('no answer')), IDLE_MS).unref();
  worker.on('error', end).on('exit', () => end(new Error('exited')));
  worker.on('message', (results: ThreadResult[]) => {
    waiting.shift()?.resolve(results);
    idle.refresh();
    if (waiting.length === 0) worker.unref();
  });
  return {
    hasEnded: () => hasEnded,
    run(jobs) {
      const answer = Promise.withResolvers<ThreadResult[]>();
      worker.postMessage(jobs);
      if (waiting.push(answer) === 1) idle.refresh();
      worker.ref();
      return answer.promise;
    },
  };
}

function createWorker(): Worker {
  const name = 'challenges';
  if (isSea()) return new Worker(getAsset('loader.cjs', 'utf8'), { name, eval: true, execArgv: [] });
  const extension = extname(import.meta.url);
  const execArgv = extension === '.ts' ? ['--conditions=rollcall-source'] : [];
  return new Worker(new URL(`challenge-main${extension}`, import.meta.url), { name, execArgv });
}
