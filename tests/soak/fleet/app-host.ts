/** Each of these hosts has an instance of one daemon, and `app-1` also has a job. Both run unchanged under `rollcall run`. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Child, root, startChild } from '../../e2e/harness/child.ts';
import { freePort } from '../../e2e/harness/fleet.ts';
import type { ProgramEvent } from '../../field/harness/restarts.ts';
import type { Outcome } from '../programs/requests.ts';
import { Agent } from './agent.ts';
import type { EdgeHost } from './edge-host.ts';
import type { Site } from './site.ts';
import type { Drain } from './traffic.ts';

/** Longer than the quiet window, so a rotation can pass between two runs. */
const JOB_PAUSE_MS = 10_000;

export interface AppHost {
  readonly agent: Agent;
  readonly url: string;
  readonly daemon: () => Child | undefined;
  /** When the daemon was ready, and when Rollcall stopped it for a restart. */
  readonly daemonEvents: () => ProgramEvent[];
  readonly startPrograms: () => Promise<void>;
  readonly stopPrograms: (signal: 'SIGTERM' | 'SIGKILL') => Promise<void>;
}

export async function startAppHost(site: Site, joinToken: string, edge: EdgeHost, number: number): Promise<AppHost> {
  const host = `app-${number}`;
  const hasJob = number === 1;
  const agent = new Agent(site, host, joinToken, {}, hasJob);
  const front = await freePort();
  const back = await freePort();
  // For this path, the daemon calls nginx and PostgreSQL.
  const url = `http://127.0.0.1:${front}/relay`;
  const run = (name: string, ...args: readonly string[]): Child =>
    startChild({
      name,
      args: ['run', '--state', agent.state, '--secret', 'api-token', '--secret', 'DATABASE_URL=app-db', ...args],
      recorder: site.fleet.recorder,
    });
  const wrappers: Child[] = [];
  let drains: readonly Drain[] = [];

  const runJob = async (): Promise<Outcome> => {
    const job = run('report', '--', 'sh', join(root, 'tests/soak/programs/report.sh'), edge.url);
    const { code } = await job.ended;
    const isRefused = /error: 40[13]|authentication failed|not permitted to log in/.test(job.stderr());
    return { result: code === 0 ? 'served' : isRefused ? 'refused' : 'failed', detail: `report: ${job.stderr()}` };
  };
  const startPrograms = async (): Promise<void> => {
    const program = [
      process.execPath,
      join(root, 'tests/soak/programs/daemon.ts'),
      `${back}`,
      `127.0.6.${number}`,
      edge.url,
    ];
    const daemon = run(
      `daemon-${number}`,
      '--name',
      'daemon',
      '--listen',
      `127.0.0.1:${front}`,
      '--to',
      `:${back}`,
      '--exempt-path',
      '/healthz',
      '--',
      ...program,
    );
    wrappers.push(daemon);
    await site.until(`the daemon of ${host} answers`, () => {
      if (daemon.hasEnded()) throw new Error(daemon.stderr());
      return fetch(new URL('/healthz', url), { method: 'HEAD' });
    });
    drains = [site.sendTraffic(url), ...(hasJob ? [site.traffic.repeat(JOB_PAUSE_MS, runJob)] : [])];
  };
  const stopPrograms: AppHost['stopPrograms'] = async (signal) => {
    await Promise.all(drains.map((drain) => drain()));
    const daemon = wrappers.at(-1);
    if (signal === 'SIGKILL' && daemon?.hasEnded() === false) killChildren(daemon.pid);
    await daemon?.kill(signal);
  };
  site.cleanup.defer(() => stopPrograms('SIGKILL'));
  await agent.ready();
  await site.until(`${host} has both secrets`, async () => (await site.fleet.agentStatus(host)).tokens?.length === 2);
  await startPrograms();
  const daemonEvents = (): ProgramEvent[] => wrappers.flatMap(readEvents);
  return { agent, url, daemon: () => wrappers.at(-1), daemonEvents, startPrograms, stopPrograms };
}

/** A stop after the last start is an event of the soak. Each wrapper counts as a host, so a redeploy is no restart. */
function readEvents(wrapper: Child): ProgramEvent[] {
  const events = [...wrapper.stdout().matchAll(/^(ready|stopping) (\d+) (\d+)$/gm)].map(([, word, pid, atMs]) => ({
    atMs: Number(atMs),
    host: `${wrapper.name} ${wrapper.pid}`,
    pid: Number(pid),
    ...(word === 'ready' && { versions: [] }),
  }));
  return events.slice(0, events.findLastIndex(({ versions }) => versions !== undefined) + 1);
}

/** Freezes the parent first, so that it can neither react nor start another child. */
function killChildren(pid: number): void {
  process.kill(pid, 'SIGSTOP');
  for (const [child] of readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').matchAll(/\d+/g))
    process.kill(Number(child), 'SIGKILL');
}
