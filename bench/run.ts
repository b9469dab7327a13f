/**
 * Benchmarks the proxy of `rollcall run --listen`, which checks the token of each request, against Caddy and nginx as
 * plain reverse proxies. Each proxy is pinned to one core, and forwards to the same nginx backend. The backend and the
 * load generator share another core, so rates are given per second of the proxy's processor time.
 *
 * gRPC is measured in the same way, against Caddy only, with a separate backend and separate proxy processes.
 */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RotationStatus } from '@rollcall/protocol';
import type { RealFleet } from './fleet/real-fleet.ts';
import { freePort } from './free-port.ts';
import type { GrpcLoadAnswers } from './grpc/load.ts';
import { startProcess, usableCores } from './heartbeat/process.ts';
import { atLeast, atMost, type BenchResult, figure, median } from './measure.ts';
import type { OtherLoadAnswers } from './run/other-load.ts';
import {
  backendAt,
  configureNginx,
  isServed,
  type Listener,
  onCore,
  startHost,
  startWrapper,
} from './run/processes.ts';
import { measureHttpRates, measureRates } from './run/rates.ts';
import { waitFor } from './wait-for.ts';
import { inWorkspace, type Workspace } from './workspace.ts';

const ROTATIONS = 10;
const CALLERS = 16;
/** How long to wait after the load before measuring memory, because V8 releases memory only after a delay. */
const REST_MS = 60_000;
const names = ['run', 'caddy', 'nginx'] as const;

type Proxies = Readonly<Record<(typeof names)[number], Listener>>;

/**
 * Runs the `run` benchmark. It measures the request rates for HTTP/1.1 and gRPC, the requests that fail during ten
 * rotations, and the proxy's memory before and after the load.
 */
export async function benchRun(): Promise<BenchResult[]> {
  return [...(await inWorkspace(benchHttp1)), ...(await inWorkspace(benchGrpc))];
}

/** Runs the `run-traffic` benchmark, which measures the rates of new connections and of large downloads. */
export function benchRunTraffic(): Promise<BenchResult[]> {
  return inWorkspace(benchConnectionsAndDownloads);
}

async function benchHttp1(workspace: Workspace): Promise<BenchResult[]> {
  const fleet = await startHost(workspace);
  const proxies = await startProxies(workspace);
  const token = fleet.read('web', 'send');
  for (const name of names) await waitFor(`${name} serves`, () => isServed(proxies[name].port, token), 100);
  await sleep(5_000);
  const idle = atMost('run.idle_private', privateMb(proxies.run.pid), 'MB', 60);
  const results = [
    ...(await compareRequestRates(workspace, proxies, token)),
    ...(await rotateUnderTraffic(fleet, proxies.run.port)),
  ];
  await sleep(REST_MS);
  return [...results, idle, atMost('run.idle_private_after_load', privateMb(proxies.run.pid), 'MB', 60)];
}

/** Measures requests that each open a new connection, and downloads of one megabyte. */
async function benchConnectionsAndDownloads(workspace: Workspace): Promise<BenchResult[]> {
  const token = (await startHost(workspace)).read('web', 'send');
  workspace.write('large', randomBytes(500_000).toString('hex'));
  const proxies = await startProxies(workspace);
  for (const name of names) await waitFor(`${name} serves`, () => isServed(proxies[name].port, token), 100);
  const load = startProcess<OtherLoadAnswers>('../run/other-load.js', [], usableCores()[1]);
  workspace.atEnd(() => load.end());
  const measure = async (kind: keyof OtherLoadAnswers, path: string, warmUp: number, unit: string, target: number) => {
    const request = `GET ${path} HTTP/1.1\r\nHost: bench\r\nX-Node-Token: ${token}\r\nUser-Agent: bench/1\r\n\r\n`;
    const ask = (name: string, ms: number): Promise<{ count: number }> =>
      load.ask(kind, { port: proxies[name as keyof Proxies].port, request, ms });
    const rounds = await measureRates(proxies, ask, warmUp);
    return [
      ...names.map((name) => figure(`run.${kind}_of_${name}`, median(rounds.map((rates) => rates[name])), unit)),
      atLeast(`run.${kind}_ratio`, median(rounds.map(({ run, caddy }) => run / caddy)), 'of the rate of Caddy', target),
    ];
  };
  return [
    ...(await measure('connections', '/', 20_000, 'connections/s on one core', 0.7)),
    ...(await measure('downloads', '/large', 1_000, 'MB/s on one core', 0.8)),
  ];
}

async function benchGrpc(workspace: Workspace): Promise<BenchResult[]> {
  const token = (await startHost(workspace)).read('web', 'send');
  const backend = await freePort();
  const proxies = {
    run: await startWrapper(workspace, '--listen', backend, [
      process.execPath,
      `${import.meta.dirname}/grpc/server.js`,
      `${backend}`,
    ]),
    caddy: await startCaddy(workspace, `h2c://127.0.0.1:${backend}`, 'servers {\nprotocols h1 h2 h2c\n}\n'),
  };
  const load = startProcess<GrpcLoadAnswers>('../grpc/load.js', [], usableCores()[1]);
  workspace.atEnd(() => load.end());
  for (const [name, { port }] of Object.entries(proxies))
    await waitFor(`${name} serves gRPC`, () => load.ask('open', { name, port, token }), 100);
  const rounds = await measureRates(proxies, (name, ms) => load.ask('run', { name, ms }));
  return [
    ...(['run', 'caddy'] as const).map((name) =>
      figure(`run.grpc_rate_of_${name}`, median(rounds.map((rates) => rates[name])), 'calls/s on one core'),
    ),
    figure('run.grpc_of_caddy', median(rounds.map(({ run, caddy }) => run / caddy)), 'of the rate of Caddy'),
  ];
}

async function startCaddy({ write, start }: Workspace, backend: string, options = ''): Promise<Listener> {
  const port = await freePort();
  const file = write(
    'Caddyfile',
    `{\nadmin off\n${options}}\nhttp://:${port} {\nbind 127.0.0.1\nreverse_proxy ${backend}\n}\n`,
  );
  return { port, pid: start(onCore(0, ['caddy', 'run', '--config', file, '--adapter', 'caddyfile'])).pid ?? 0 };
}

async function startProxies(workspace: Workspace): Promise<Proxies> {
  const { dir, start } = workspace;
  const backend = await freePort();
  const nginx = await freePort();
  const pass = 'proxy_pass http://backend; proxy_http_version 1.1; proxy_set_header Connection "";';
  const site = `upstream backend { server 127.0.0.1:${backend}; keepalive 32; } server { listen 127.0.0.1:${nginx}; location / { ${pass} } }`;
  return {
    run: await startWrapper(workspace, '--listen', backend, backendAt(workspace, backend)),
    caddy: await startCaddy(workspace, `127.0.0.1:${backend}`),
    nginx: {
      port: nginx,
      pid:
        start(onCore(0, ['nginx', '-p', dir, '-e', 'errors', '-c', configureNginx(workspace, 'proxy', site)])).pid ?? 0,
    },
  };
}

async function compareRequestRates(workspace: Workspace, proxies: Proxies, token: string): Promise<BenchResult[]> {
  const rounds = await measureHttpRates(workspace, proxies, token);
  return [
    ...names.map((name) =>
      figure(`run.rate_of_${name}`, median(rounds.map((rates) => rates[name])), 'requests/s on one core'),
    ),
    atLeast('run.of_caddy', median(rounds.map(({ run, caddy }) => run / caddy)), 'of the rate of Caddy', 1.3),
  ];
}

/**
 * Rotates the token `ROTATIONS` times while `CALLERS` clients send requests continuously. Returns the number of failed
 * requests and the duration of the slowest request.
 */
async function rotateUnderTraffic(fleet: RealFleet, port: number): Promise<BenchResult[]> {
  let sent = 0;
  let failed = 0;
  let longestMs = 0;
  let shouldStop = false;
  const callers = Array.from({ length: CALLERS }, async () => {
    while (!shouldStop) {
      const startMs = performance.now();
      if (!(await isServed(port, fleet.read('web', 'send')).catch(() => false))) failed += 1;
      longestMs = Math.max(longestMs, performance.now() - startMs);
      sent += 1;
    }
  });
  const advance = async (): Promise<boolean> =>
    ((await fleet.ask('/v1/rotations/api/advance', { from: 'observe' })) as RotationStatus).rotation.phase ===
    'disable';
  try {
    for (let count = 1; count <= ROTATIONS; count += 1) {
      const old = fleet.read('web', 'send');
      await waitFor(
        `rotation ${count} starts`,
        () => fleet.ask('/v1/rotations', { secret: 'api', auto: 'to_disable' }),
        200,
      );
      await waitFor(`rotation ${count} disables the old token`, advance, 200);
      await waitFor('the old token is refused', async () => !(await isServed(port, old)), 200);
    }
  } finally {
    shouldStop = true;
    await Promise.all(callers);
  }
  return [
    atMost('run.failed_requests', failed, `of ${sent} in ${ROTATIONS} rotations`, 0),
    figure('run.longest_request', longestMs, 'ms'),
  ];
}

/** Returns the resident memory that a process does not share with any other process, in megabytes. */
function privateMb(pid: number): number {
  const lines = readFileSync(`/proc/${pid}/smaps_rollup`, 'latin1').matchAll(/^Private_\w+:\s+(\d+)/gm);
  return [...lines].reduce((sum, [, kibibytes]) => sum + (Number(kibibytes) * 1_024) / 1e6, 0);
}
