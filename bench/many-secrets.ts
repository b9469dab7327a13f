/**
 * Compares the unchanged heartbeats of hosts with 200 secrets and of hosts with one. Each group has its own hub, and they take turns.
 * A turn is a short burst, because the time of the hub's background jobs would pull the ratio toward 1.
 */
import { Agent } from 'node:https';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { AddHostAnswer } from '@rollcall/protocol';
import { type Asked, startProcess } from './heartbeat/process.ts';
import { askOperator } from './heartbeat/registry.ts';
import type { ServerAnswers } from './heartbeat/server.ts';
import { type Bytes, Connection } from './many-secrets/connection.ts';
import { joinAndApply } from './many-secrets/host.ts';
import { atMost, type BenchResult, figure, median } from './measure.ts';
import { inWorkspace, type Workspace } from './workspace.ts';

const SECRETS = 200;
const HOSTS_PER_GROUP = 16;
const WARM_UP_ROUNDS = 15;
const ROUNDS = 21;
/** For each host. With the pause, that stays below its rate limits. */
const HEARTBEATS_PER_TURN = 20;
const PAUSE_MS = 500;

interface Cost extends Bytes {
  readonly cpuMs: number;
}

interface Group {
  readonly hub: Asked<ServerAnswers>;
  readonly connections: readonly Connection[];
}

type Groups<T> = Record<'one' | 'many', T>;

export function benchManySecrets(): Promise<BenchResult[]> {
  return inWorkspace(async (workspace) => {
    const rounds = await measure({ many: await startGroup(workspace, SECRETS), one: await startGroup(workspace, 1) });
    const ratio = (of: keyof Cost): number => median(rounds.map(({ one, many }) => many[of] / one[of]));
    const ofMany = (of: keyof Cost): number => median(rounds.map(({ many }) => many[of]));
    const unit = 'of a host with one secret';
    return [
      figure('many_secrets.hub_time', ofMany('cpuMs') * 1_000, 'µs for each heartbeat'),
      figure('many_secrets.bytes', ofMany('sent') + ofMany('received'), 'bytes of HTTP, in both directions'),
      atMost('many_secrets.hub_time_of_one', ratio('cpuMs'), unit, 1.5),
      atMost('many_secrets.request_bytes_of_one', ratio('sent'), unit, 1.5),
      atMost('many_secrets.response_bytes_of_one', ratio('received'), unit, 1.5),
    ];
  });
}

async function startGroup({ dir, atEnd }: Workspace, secrets: number): Promise<Group> {
  const hub = startProcess<ServerAnswers>('server.js', ['hub', join(dir, `hub-${secrets}`)], undefined);
  atEnd(hub.end);
  const address = await hub.ask('started');
  await askOperator(address, '/v1/secrets', { name: 'master' });
  for (let index = 0; index < secrets; index += 1)
    await askOperator(address, '/v1/secrets', { name: `service-token-${index}`, usedBy: ['all'] });
  const agent = new Agent({ keepAlive: true, rejectUnauthorized: false });
  const requests: string[] = [];
  for (let index = 0; index < HOSTS_PER_GROUP; index += 1) {
    const host = `agent-${index}`;
    const { token = '' } = (await askOperator(address, '/v1/hosts', { host })) as AddHostAnswer;
    requests.push(await joinAndApply(address, agent, host, token));
  }
  agent.destroy();
  const connections = requests.map((request) => new Connection(address.port, request));
  for (const connection of connections) atEnd(() => connection.close());
  await Promise.all(connections.map((connection) => connection.heartbeat()));
  return { hub, connections };
}

async function measure(groups: Groups<Group>): Promise<Groups<Cost>[]> {
  const rounds: Groups<Cost>[] = [];
  for (let round = 0; round < WARM_UP_ROUNDS + ROUNDS; round += 1)
    rounds.push({ one: await takeTurn(groups.one), many: await takeTurn(groups.many) });
  return rounds.slice(WARM_UP_ROUNDS);
}

/** Returns the cost of one heartbeat. */
async function takeTurn({ hub, connections }: Group): Promise<Cost> {
  await sleep(PAUSE_MS);
  const all: Bytes[] = [];
  const beforeMs = await hub.ask('cpuMs');
  for (let count = 0; count < HEARTBEATS_PER_TURN; count += 1)
    all.push(...(await Promise.all(connections.map((connection) => connection.heartbeat()))));
  const cpuMs = ((await hub.ask('cpuMs')) - beforeMs) / all.length;
  const mean = (of: keyof Bytes): number => all.reduce((sum, bytes) => sum + bytes[of], 0) / all.length;
  return { cpuMs, sent: mean('sent'), received: mean('received') };
}
