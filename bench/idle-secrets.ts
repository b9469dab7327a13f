/**
 * The processor time of an idle agent with 200 secrets, against one with 20. All agents run at once, with default
 * settings. Each secret has a token file. In further pairs of agents, a tenth of those are for each of several uses:
 * probed services, jobs of `rollcall run`, and managed files.
 */
import { type ChildProcess, spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '@rollcall/core/limits';
import type { AgentStatusAnswer } from '@rollcall/protocol';
import { buildExecutable } from './agent-memory.ts';
import { type LibraryService, openService } from './fleet/main.ts';
import { type RealFleet, startFleet } from './fleet/real-fleet.ts';
import { atMost, type BenchResult, figure } from './measure.ts';
import { waitFor } from './wait-for.ts';
import { inWorkspace, type Workspace } from './workspace.ts';

const FEW = 20;
const MANY = 200;
type Use = 'service' | 'job' | 'managed';
const PAIRS: Readonly<Record<string, readonly Use[]>> = {
  files: [],
  programs: ['service', 'job'],
  managed: ['service', 'job', 'managed'],
  unprobed: ['job', 'managed'],
};
/** By the last digit of a secret's number. */
const USE_OF_DIGIT: readonly (Use | undefined)[] = [undefined, 'service', 'job', 'managed'];

interface Host {
  readonly id: string;
  readonly secrets: number;
  readonly uses: readonly Use[];
}

const hosts: readonly Host[] = Object.entries(PAIRS).flatMap(([pair, uses]) =>
  [FEW, MANY].map((secrets) => ({ id: `${pair}-${secrets}`, secrets, uses })),
);

export function benchIdleSecrets(): Promise<BenchResult[]> {
  return inWorkspace(async (workspace) => {
    const executable = buildExecutable(workspace.dir);
    const fleet = await startFleet(workspace, { program: [executable] });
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
    for (const host of hosts) assertCurrent(executable, workspace, host);
    return Object.keys(PAIRS).flatMap((pair, index) => {
      const [few = 0, many = 0] = used.slice(2 * index);
      return [
        figure(`idle_secrets.${pair}_few`, few, `ms in a minute, with ${FEW} secrets`),
        figure(`idle_secrets.${pair}_many`, many, `ms in a minute, with ${MANY} secrets`),
        atMost(`idle_secrets.${pair}_of_few`, many / few, `times that with ${FEW} secrets`, 2),
      ];
    });
  });
}

interface Started {
  readonly agent: ChildProcess;
  /** Waits for the token files, starts the services, and writes the managed files. */
  readonly untilReady: () => Promise<void>;
}

async function startHost(workspace: Workspace, fleet: RealFleet, host: Host): Promise<Started> {
  const files: { readonly name: string; readonly [setting: string]: unknown }[] = [];
  /** By the number of their secret. */
  const managed = new Map<number, { readonly path: string; readonly [setting: string]: unknown }>();
  const services: LibraryService[] = [];
  for (let index = 1; index < host.secrets; index += 1) {
    const name = `${host.id}-${index}`;
    const path = join(workspace.dir, name);
    const use = host.uses.find((one) => one === USE_OF_DIGIT[index % 10]);
    if (use === 'managed') {
      mkdirSync(path);
      managed.set(index, { name, path: join(path, '.env'), secret: `token-${index}`, in_place: true });
      continue;
    }
    const service = use === 'service' ? await openService(workspace, path) : undefined;
    if (service !== undefined) services.push(service);
    const job = use === 'job' && { run: 'environment' };
    files.push({ name, path, secret: `token-${index}`, ...service?.settings, ...job });
  }
  const agent = await fleet.startAgent(host.id, {}, ...files, ...managed.values());
  const untilReady = async (): Promise<void> => {
    for (const { name } of files) await waitFor(`${name} is written`, () => fleet.read(name, 'send'), 100);
    for (const service of services) service.start();
    // The first pair is ready, and has every token.
    for (const [index, { path }] of managed)
      writeFileSync(path, `PORT=8080\nAPI_TOKEN=${fleet.read(`files-${MANY}-${index}`, 'send').trim()}\n`);
  };
  return { agent, untilReady };
}

/** An agent that has given up on a file would look cheap. */
function assertCurrent(executable: string, { dir }: Workspace, { id, secrets }: Host): void {
  const command = ['agent', 'status', '--json', '--state', join(dir, `${id}-state`)];
  const { tokenFiles = [] }: AgentStatusAnswer = JSON.parse(spawnSync(executable, command).stdout.toString());
  const current = tokenFiles.filter(({ state }) => state === 'reloaded').length;
  if (current !== secrets) throw new Error(`Only ${current} token files of ${id} are current.`);
}

/** Of all threads. /proc/PID/stat counts in steps of 10 ms, which is too coarse. */
function cpuMsOf({ pid }: ChildProcess): number {
  return readdirSync(`/proc/${pid}/task`)
    .map((thread) => Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10))
    .reduce((sum, nanoseconds) => sum + nanoseconds / 1e6, 0);
}
