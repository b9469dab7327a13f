/**
 * The processor time of an idle agent with 200 secrets, against one with 20. All agents run at once, with default
 * settings. Each secret has a token file. In a second pair of agents, a tenth of those belong to probed services, and
 * another tenth are for jobs of `rollcall run`.
 */
import type { ChildProcess } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '@rollcall/core/limits';
import { buildExecutable } from './agent-memory.ts';
import { type LibraryService, openService } from './fleet/main.ts';
import { type RealFleet, startFleet } from './fleet/real-fleet.ts';
import { atMost, type BenchResult, figure } from './measure.ts';
import { waitFor } from './wait-for.ts';
import { inWorkspace, type Workspace } from './workspace.ts';

const [FEW, MANY] = [20, 200];
const USES = ['files', 'programs'] as const;

interface Host {
  readonly id: string;
  readonly secrets: number;
  readonly hasPrograms: boolean;
}

const hosts: readonly Host[] = USES.flatMap((use) =>
  [FEW, MANY].map((secrets) => ({ id: `${use}-${secrets}`, secrets, hasPrograms: use === 'programs' })),
);

export function benchIdleSecrets(): Promise<BenchResult[]> {
  return inWorkspace(async (workspace) => {
    const fleet = await startFleet(workspace, { program: [buildExecutable(workspace.dir)] });
    const started = await Promise.all(hosts.map((host) => startHost(workspace, fleet, host)));
    // The fleet has the first secret already.
    for (let index = 1; index < MANY; index += 1) {
      const usedBy = hosts.filter(({ secrets }) => index < secrets).map(({ id }) => id);
      await fleet.ask('/v1/secrets', { name: `token-${index}`, usedBy });
    }
    for (const { untilReady } of started) await untilReady();
    const agents = started.map(({ agent }) => agent);
    // The first check after a write reads every file. A reload brings it forward, so that the minute is a typical one.
    await sleep(limits.heartbeatMs / 2);
    for (const agent of agents) agent.kill('SIGHUP');
    await sleep(2 * limits.heartbeatMs);
    const before = agents.map(cpuMsOf);
    await sleep(limits.tokenFileCheckMs);
    const used = agents.map((agent, index) => cpuMsOf(agent) - (before[index] ?? 0));
    return USES.flatMap((use, index) => {
      const [few = 0, many = 0] = used.slice(2 * index);
      return [
        figure(`idle_secrets.${use}_few`, few, `ms in a minute, with ${FEW} secrets`),
        figure(`idle_secrets.${use}_many`, many, `ms in a minute, with ${MANY} secrets`),
        atMost(`idle_secrets.${use}_of_few`, many / few, `times that with ${FEW} secrets`, 2),
      ];
    });
  });
}

interface Started {
  readonly agent: ChildProcess;
  /** Waits for the token files, and starts the services. */
  readonly untilReady: () => Promise<void>;
}

async function startHost(workspace: Workspace, fleet: RealFleet, host: Host): Promise<Started> {
  const files: { readonly name: string; readonly [setting: string]: unknown }[] = [];
  const services: LibraryService[] = [];
  for (let index = 1; index < host.secrets; index += 1) {
    const name = `${host.id}-${index}`;
    const path = join(workspace.dir, name);
    const service = host.hasPrograms && index % 10 === 1 ? await openService(workspace, path) : undefined;
    if (service !== undefined) services.push(service);
    const job = host.hasPrograms && index % 10 === 2 && { run: 'environment' };
    files.push({ name, path, secret: `token-${index}`, ...service?.settings, ...job });
  }
  const agent = await fleet.startAgent(host.id, {}, ...files);
  const untilReady = async (): Promise<void> => {
    for (const { name } of files) await waitFor(`${name} is written`, () => fleet.read(name, 'send'), 100);
    for (const service of services) service.start();
  };
  return { agent, untilReady };
}

/** Of all threads. /proc/PID/stat counts in steps of 10 ms, which is too coarse. */
function cpuMsOf({ pid }: ChildProcess): number {
  return readdirSync(`/proc/${pid}/task`)
    .map((thread) => Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10))
    .reduce((sum, nanoseconds) => sum + nanoseconds / 1e6, 0);
}
