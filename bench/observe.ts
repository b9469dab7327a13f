/**
 * What do waiting rotations cost? Compares a hub that has a tenth of its secrets in observe with one that has none. Both
 * run at once, because the speed of a shared processor varies by more than they differ.
 */
import { once } from 'node:events';
import { cp, mkdir } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '@rollcall/core/limits';
import type { RotationStatus } from '@rollcall/protocol';
import { startProcess } from './heartbeat/process.ts';
import { readOperator } from './heartbeat/registry.ts';
import { atMost, type BenchResult, figure } from './measure.ts';
import type { LoadAnswers } from './observe/load-main.ts';
import { listSecrets, type SeededSecret, seedSecrets } from './observe/secrets.ts';
import { type Replica, startReplica } from './scale/replica.ts';
import { seedHub } from './scale/seed.ts';
import { inWorkspace, type Workspace } from './workspace.ts';

interface Run {
  readonly hosts: number;
  readonly windowMs: number;
  /** With a webhook and scrapes. */
  readonly isMonitored: boolean;
}

interface Cost {
  /** Of the whole hub, for each heartbeat, so that an overloaded hub gains nothing by falling behind. */
  readonly cpuMs: number;
  readonly heartbeatsPerSecond: number;
}

export function benchObserve(hosts = 10_000, windowMs = 60_000, monitoring = [false, true]): Promise<BenchResult[]> {
  return inWorkspace(async ({ dir }) => {
    const idleDir = join(dir, 'idle');
    const rotatingDir = join(dir, 'rotating');
    const idleSecrets = listSecrets(hosts, false);
    const rotatingSecrets = listSecrets(hosts, true);
    await mkdir(idleDir, { mode: 0o700 });
    await seedHub({ dir: join(idleDir, 'hub') }, hosts);
    await seedSecrets({ dir: join(idleDir, 'hub') }, idleSecrets);
    await cp(idleDir, rotatingDir, { recursive: true });
    await seedSecrets({ dir: join(rotatingDir, 'hub') }, rotatingSecrets.filter(isRotating));
    const results: BenchResult[] = [];
    for (const isMonitored of monitoring) {
      const run = { hosts, windowMs, isMonitored };
      const [idle, rotating] = await inWorkspace(async (workspace) => {
        const first = await connect(workspace, idleDir, idleSecrets, run);
        const second = await connect(workspace, rotatingDir, rotatingSecrets, run);
        const costs = await Promise.all([first.measure(), second.measure()]);
        // Two fleets can keep two cores so busy that an operator's request times out.
        await first.end();
        for (const { secret } of rotatingSecrets.filter(isRotating)) await assertWaiting(second.hub, secret);
        return costs;
      });
      const id = isMonitored ? 'observe.monitored' : 'observe';
      const ratio = [
        `${id}.over_idle`,
        rotating.cpuMs / idle.cpuMs,
        'times the processor time with none rotating',
      ] as const;
      results.push(toFigure(`${id}.idle`, idle), toFigure(`${id}.rotating`, rotating));
      results.push(isMonitored ? figure(...ratio) : atMost(...ratio, 1.2));
    }
    return results;
  });
}

function toFigure(id: string, { cpuMs, heartbeatsPerSecond }: Cost): BenchResult {
  return figure(id, cpuMs, `ms per heartbeat, at ${Math.round(heartbeatsPerSecond)} a second`);
}

function isRotating({ version }: SeededSecret): boolean {
  return version > 1;
}

async function connect(
  workspace: Workspace,
  seeded: string,
  secrets: readonly SeededSecret[],
  run: Run,
): Promise<{ readonly hub: Replica; readonly measure: () => Promise<Cost>; readonly end: () => Promise<void> }> {
  const copy = join(workspace.dir, basename(seeded));
  await cp(seeded, copy, { recursive: true });
  const webhook = run.isMonitored && { webhookUrlFile: await openWebhook(workspace) };
  const hub = await startReplica({ dir: join(copy, 'hub'), ...webhook });
  workspace.atEnd(hub.end);
  const load = startProcess<LoadAnswers>('../observe/load-main.js', [], undefined);
  workspace.atEnd(() => load.end());
  await load.ask('connect', { port: hub.address.port, hosts: run.hosts, secrets });
  const measure = async (): Promise<Cost> => {
    await load.ask('begin');
    if (run.isMonitored) await load.ask('scrape', hub.address.metricsPort);
    // Hosts answer the request for a scan, and then settle.
    await sleep(3 * limits.heartbeatMs);
    const before = await hub.ask('usage');
    const sentBefore = await load.ask('count');
    await sleep(run.windowMs);
    const after = await hub.ask('usage');
    const sent = (await load.ask('count')) - sentBefore;
    return { cpuMs: (after.cpuMs - before.cpuMs) / sent, heartbeatsPerSecond: (1_000 * sent) / run.windowMs };
  };
  return { hub, measure, end: () => load.end().then(hub.end) };
}

/** Returns the file with the URL. */
async function openWebhook({ write, atEnd }: Workspace): Promise<string> {
  const server = createServer((_request, response) => response.end()).listen(0, '127.0.0.1');
  atEnd(() => server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  return write(`webhook-${port}`, `slack http://127.0.0.1:${port}/`);
}

async function assertWaiting({ address }: Replica, secret: string): Promise<void> {
  const { rotation, blockers } = (await readOperator(address, `/v1/rotations/${secret}`)) as RotationStatus;
  const codes = [...new Set(blockers.map(({ code }) => code))].join(', ');
  if (rotation.phase !== 'observe' || codes !== 'quiet_window')
    throw new Error(`${secret} should wait for its quiet window, but is in ${rotation.phase} with: ${codes}`);
}
