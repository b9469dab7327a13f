/** The time from running `rollcall hub start` until the hub serves hosts, and until it has loaded all of them. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { get } from 'node:https';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort } from '../free-port.ts';
import { readOperator } from '../heartbeat/registry.ts';
import { median } from '../measure.ts';
import { connectTo } from './connections.ts';
import { createHost, sendHeartbeat } from './host.ts';
import type { HubLocation } from './replica.ts';
import { command } from './seed.ts';

/** In seconds: the medians of three starts. The hub is ready when `/readyz` passes and `lastHost` has got a response. */
export async function measureStart({ dir }: HubLocation, lastHost: string) {
  const starts = [await startOnce(dir, lastHost), await startOnce(dir, lastHost), await startOnce(dir, lastHost)];
  return { ready: median(starts.map(({ ready }) => ready)), loaded: median(starts.map(({ loaded }) => loaded)) };
}

async function startOnce(dir: string, lastHost: string) {
  const port = await freePort();
  const flags = ['--dir', dir, '--listen', `127.0.0.1:${port}`, '--metrics', '127.0.0.1:0', '--log-level', 'error'];
  const startedAt = performance.now();
  const hub = spawn(process.execPath, [command, 'hub', 'start', ...flags], { stdio: ['ignore', 'ignore', 'inherit'] });
  const connections = connectTo(port);
  const ended = once(hub, 'exit');
  try {
    const signal = AbortSignal.timeout(60_000);
    while (!(await isReady(port))) await sleep(25, undefined, { signal });
    await sendHeartbeat(createHost(lastHost), connections);
    const ready = (performance.now() - startedAt) / 1_000;
    // Requests of operators wait until all hosts are loaded.
    await readOperator({ operatorSocket: join(dir, 'operator.sock') }, `/v1/hosts/${lastHost}`);
    return { ready, loaded: (performance.now() - startedAt) / 1_000 };
  } finally {
    connections.close();
    hub.kill('SIGKILL');
    await ended;
  }
}

function isReady(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    get({ host: '127.0.0.1', port, path: '/readyz', rejectUnauthorized: false, agent: false })
      .on('response', (response) => resolve(response.resume().statusCode === 200))
      .on('error', () => resolve(false));
  });
}
