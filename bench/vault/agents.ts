/**
 * Compares 20 Rollcall agents with 20 Vault Agents. It measures the time until a changed token reaches every host, the
 * requests that the idle fleet sends to its server, and the private memory of an idle agent.
 *
 * A Vault Agent delivers a token in one step. Rollcall takes two: hosts first accept the new token, and send it only
 * after a test request (a probe) has shown that every service accepts it. Both of Rollcall's times are therefore
 * compared with Vault's single time.
 */
import type { ChildProcess } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '@rollcall/core/limits';
import { buildExecutable, megabytes } from '../agent-memory.ts';
import { startProbedHost } from '../fleet/main.ts';
import { startFleet } from '../fleet/real-fleet.ts';
import { atMost, type BenchResult, figure, median } from '../measure.ts';
import { timeUntil, waitFor } from '../wait-for.ts';
import { inWorkspace, type Workspace } from '../workspace.ts';
import { EACH_SECOND, fieldOf, startVaultAgent, storeSecret } from './agent.ts';
import { startVault } from './server.ts';

/** A running fleet of either Rollcall agents or Vault Agents. */
interface Contender {
  readonly agents: readonly ChildProcess[];
  /** Waits for `ms` milliseconds, and returns how many requests the server received from agents in that time. */
  readonly countRequests: (ms: number) => Promise<number>;
  /** Changes the token on the server. */
  readonly change: () => Promise<unknown>;
  /** Returns whether the host's file contains the new token. */
  readonly hasChanged: (host: string) => boolean;
}

type Start = (workspace: Workspace) => Promise<Contender>;

/** The default of Vault Agent's `static_secret_render_interval`, which is how often it polls for changes. */
const DEFAULT_INTERVAL_MS = 300_000;

const hostsOf = (size: number): string[] => Array.from({ length: size }, (_, index) => `web-${index}`);

/** Runs the comparison with `size` hosts on each side, and with Vault Agents that poll every second. */
export function benchVaultAgents(size = 20): Promise<BenchResult[]> {
  return inWorkspace(async ({ dir }) => {
    const hosts = hostsOf(size);
    const program = [buildExecutable(dir)];
    const ours = await measure((workspace) => startAgents(workspace, hosts, program), hosts);
    const sendMs = await inWorkspace((workspace) => timeUntilSent(workspace, hosts, program));
    const theirs = await measure((workspace) => startVaultAgents(workspace, hosts, EACH_SECOND), hosts);
    const compare = (id: keyof typeof ours, unit: string, bound: number) => [
      figure(`vault_agents.${id}`, ours[id], unit),
      figure(`vault_agents.vault_${id}`, theirs[id], unit),
      atMost(`vault_agents.${id}_ratio`, ours[id] / theirs[id], 'times that of Vault, polling each second', bound),
    ];
    return [
      ...compare('change', `ms until the file is on ${size} hosts`, 0.5),
      figure('vault_agents.send', sendMs, `ms until ${size} hosts send the token, with probes`),
      figure('vault_agents.send_ratio', sendMs / theirs.change, 'times that of Vault, polling each second'),
      ...compare('requests', 'in an idle heartbeat interval', 0.2),
      ...compare('memory', 'MB of private memory in an idle agent', 0.5),
    ];
  });
}

/**
 * Measures only Vault Agents, at their default polling interval: the time until a change reaches every host, and their
 * requests per Rollcall heartbeat interval. The change is made just after the last agent has polled. This worst case is
 * realistic, because in a large fleet some agent has always just polled.
 */
export function benchDefaultVaultAgents(size = 20): Promise<BenchResult[]> {
  return inWorkspace(async (workspace) => {
    const hosts = hostsOf(size);
    const { countRequests, change, hasChanged } = await startVaultAgents(workspace, hosts, {});
    await change();
    const startedAt = performance.now();
    const changed = waitFor('every file has changed', () => hosts.every(hasChanged), 250, 2 * DEFAULT_INTERVAL_MS);
    const [endedAt, requests] = await Promise.all([
      changed.then(() => performance.now()),
      countRequests(DEFAULT_INTERVAL_MS),
    ]);
    return [
      figure('vault_agents.default_change', endedAt - startedAt, `ms until the file is on ${size} hosts`),
      figure(
        'vault_agents.default_requests',
        (requests * limits.heartbeatMs) / DEFAULT_INTERVAL_MS,
        'in an idle heartbeat interval',
      ),
    ];
  });
}

/**
 * Returns the milliseconds from the start of a rotation until all hosts, each with a probed service, send the new
 * token.
 */
async function timeUntilSent(
  workspace: Workspace,
  hosts: readonly string[],
  program: readonly string[],
): Promise<number> {
  const fleet = await startFleet(workspace, { program });
  for (const host of hosts) await startProbedHost(workspace, fleet, host);
  await sleep(limits.heartbeatMs);
  const old = new Set(hosts.map((host) => fleet.read(host, 'send')));
  return timeUntil(
    'all hosts send the new token',
    () => fleet.ask('/v1/rotations', { secret: 'api', auto: 'to_disable' }),
    () => hosts.every((host) => !old.has(fleet.read(host, 'send'))),
  );
}

function measure(start: Start, hosts: readonly string[]): Promise<Record<'change' | 'requests' | 'memory', number>> {
  return inWorkspace(async (workspace) => {
    const { agents, countRequests, change, hasChanged } = await start(workspace);
    await sleep(limits.heartbeatMs / 2);
    const requests = await countRequests(limits.heartbeatMs);
    const memory = median(agents.map((agent) => megabytes(agent, 'RssAnon')));
    return {
      requests,
      memory,
      change: await timeUntil('every file has changed', change, () => hosts.every(hasChanged)),
    };
  });
}

async function startAgents(
  workspace: Workspace,
  hosts: readonly string[],
  program: readonly string[],
): Promise<Contender> {
  const fleet = await startFleet(workspace, { program });
  const agents: ChildProcess[] = [];
  for (const host of hosts) agents.push(await fleet.startAgent(host));
  const countHeartbeats = async (): Promise<number> => {
    const metrics = await (await fetch(`http://127.0.0.1:${fleet.hub.address.metricsPort}/metrics`)).text();
    return Number(/^rollcall_heartbeats_total\{.*"ok".*\} (\d+)/m.exec(metrics)?.[1]);
  };
  return {
    agents,
    countRequests: async (ms) => {
      const before = await countHeartbeats();
      await sleep(ms);
      return (await countHeartbeats()) - before;
    },
    change: () => fleet.ask('/v1/rotations', { secret: 'api' }),
    hasChanged: (host) => JSON.parse(fleet.read(host, 'tokens.json')).accept.length === 2,
  };
}

async function startVaultAgents(workspace: Workspace, hosts: readonly string[], settings: object): Promise<Contender> {
  const { dir } = workspace;
  const vault = await startVault(workspace);
  const { call } = vault;
  const read = (name: string) => readFileSync(join(dir, name), 'utf8');
  const store = await storeSecret(vault, { token: 'old' });
  const agents: ChildProcess[] = [];
  for (const host of hosts) {
    const template = [{ contents: fieldOf('token'), destination: join(dir, host) }];
    agents.push(await startVaultAgent(workspace, vault, host, { ...settings, template }));
    await waitFor(`${host} has the token`, () => read(host) === 'old');
  }
  return {
    agents,
    // The audit device is on only for the count, so that it does not slow down the change.
    countRequests: async (ms) => {
      await call('PUT', 'sys/audit/count', { type: 'file', options: { file_path: join(dir, 'audit.log') } });
      await sleep(ms);
      const requests = read('audit.log')
        .split('\n')
        .filter((line) => line.includes('"type":"request"') && line.includes('secret/data/api'));
      await call('DELETE', 'sys/audit/count');
      return requests.length;
    },
    change: () => store({ token: 'new' }),
    hasChanged: (host) => read(host) === 'new',
  };
}
