/**
 * The entry point of the daemon that runs sandboxes on one host of the sandbox cloud example. The host's Rollcall agent
 * provides the daemon's certificate and its lease, which is the host's right to run work.
 *
 * The daemon starts its HTTPS servers, prints their URLs as one line of JSON, and then runs three loops:
 * - It follows changes of the lease, and applies them to the sandboxes.
 * - It reconciles its sandboxes with those that the control plane has assigned to this host.
 * - It reports its inventory (free capacity and URLs) to the agent, which passes it on to the hub, the Rollcall server.
 */
import { once } from 'node:events';
import { request, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { totalmem } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { AgentClient, SignOnVerifier } from '@rollcall/client';
import { Identity } from '../../../integrations/typescript/identity.ts';
import { type HostInventory, parseInteger } from '../shared/host-api.ts';
import { callJson } from '../shared/http.ts';
import { CONTROL_PLANE } from '../shared/identities.ts';
import { Daemon } from './daemon.ts';
import { lockUntilExit } from './lock.ts';
import { type ControlPlane, reconcile } from './reconcile.ts';
import { createHostServer } from './routes.ts';
import { runtimes } from './runtimes.ts';
import { createUserServer } from './user-server.ts';

const HELP = `Usage: node host/main.ts --state DIR --identity DIR --agent SOCKET --control-plane URL [options]

  --state DIR            where sandboxes and snapshots are stored
  --identity DIR         the agent's token file with the identity /service/sandbox-host-HOST
  --agent SOCKET         a socket from daemon_api in the agent's configuration
  --control-plane URL    the control plane's listener for hosts
  --listen HOST:PORT     default: 127.0.0.1:0
  --url URL              where the control plane reaches this daemon (default: the address of --listen)
  --sign-on DIR          the agent's token file with sign_on_from; users can then read logs on a second, random port
  --runtime NAME         one of: ${Object.keys(runtimes).join(', ')} (default: process)
  --slots N              the maximum number of sandboxes (default: 16)
  --memory-mb N          memory for all sandboxes together (default: the machine's)
  --disk-floor-mb N      refuse sandboxes, snapshots and uploads below this much free disk (default: 256)
  --cgroup DIR           a delegated cgroup v2 directory, to limit each sandbox's memory and processes
  --pause-on-lease-loss  also stop running sandboxes while the host has no lease`;

const OPTIONS = {
  state: { type: 'string' },
  identity: { type: 'string' },
  agent: { type: 'string' },
  'control-plane': { type: 'string' },
  listen: { type: 'string', default: '127.0.0.1:0' },
  url: { type: 'string' },
  'sign-on': { type: 'string' },
  runtime: { type: 'string', default: 'process' },
  slots: { type: 'string', default: '16' },
  'memory-mb': { type: 'string', default: `${Math.floor(totalmem() / 2 ** 20)}` },
  'disk-floor-mb': { type: 'string', default: '256' },
  cgroup: { type: 'string' },
  'pause-on-lease-loss': { type: 'boolean', default: false },
  help: { type: 'boolean' },
} as const;

type Urls = { url: string; user_url?: string };

const TICK_MS = 500;
const RECONCILE_MS = 30_000;
const MAX_ASSIGNED_BYTES = 16 * 2 ** 20;

await main().catch((error: unknown) => fail((error as Error).message));

async function main(): Promise<void> {
  const { values: flags } = parseArgs({ options: OPTIONS });
  if (flags.help) return console.log(HELP);
  const text = (name: keyof typeof OPTIONS) => String(flags[name] ?? fail(`--${name} is required. See --help.`));
  const count = (name: keyof typeof OPTIONS) => parseInteger(`--${name}`, Number(text(name)), 0, 2 ** 31);
  const [, host = '', port] = /^(.+):(\d+)$/.exec(flags.listen) ?? fail('--listen must be HOST:PORT.');
  const createRuntime = runtimes[flags.runtime] ?? fail('Unknown --runtime. See --help.');

  const identity = new Identity(text('identity'));
  const agent = new AgentClient({ socket: text('agent') });
  const controlPlane = connectToControlPlane(
    identity,
    URL.parse(text('control-plane')) ?? fail('--control-plane must be a URL.'),
  );
  lockUntilExit(text('state'));
  const daemon = await Daemon.open({
    directory: text('state'),
    runtime: createRuntime(`${text('state')}/${flags.runtime}`, flags.cgroup),
    limits: { slots: count('slots'), memoryMb: count('memory-mb'), diskFloorMb: count('disk-floor-mb') },
    pauseOnLeaseLoss: flags['pause-on-lease-loss'],
  });
  const ownPort = await listen(createHostServer(identity, daemon), host, Number(port));
  const urls: Urls = { url: flags.url ?? `https://${host}:${ownPort}` };
  if (flags['sign-on'] !== undefined) {
    const verifier = new SignOnVerifier({ directory: flags['sign-on'] });
    const userPort = await listen(createUserServer(text('identity'), verifier, daemon), host, 0);
    urls.user_url = `https://${new URL(urls.url).hostname}:${userPort}`;
  }
  console.log(JSON.stringify(urls));

  await Promise.all([
    followLease(agent, daemon),
    keepReconciled(daemon, controlPlane),
    repeatForever('Reporting the inventory', () => agent.setInventory(inventoryOf(daemon, urls, flags.runtime))),
  ]);
}

/** Starts listening, and returns the port. The system chooses a free port if `port` is 0. */
async function listen(server: Server, host: string, port: number): Promise<number> {
  await once(server.listen(port, host.replace(/^\[|\]$/g, '')), 'listening');
  return (server.address() as AddressInfo).port;
}

/** Passes each change of the host's lease from the agent to the daemon, and logs when the lease is gained or lost. */
async function followLease(agent: AgentClient, daemon: Daemon): Promise<void> {
  for await (const { state, fencingNumber } of agent.watchLease()) {
    const before = daemon.state().lease;
    const lease = { held: state === 'held', fence: fencingNumber ?? before.fence };
    if (lease.held !== before.held) console.error(`Lease ${lease.fence} is ${lease.held ? 'held' : 'lost'}.`);
    // Do not wait: a long snapshot must not delay the next change of the lease.
    void daemon.setLease(lease);
  }
}

function inventoryOf(daemon: Daemon, urls: Urls, runtime: string): HostInventory {
  const { free, isDraining } = daemon.state();
  // Free disk space changes constantly. Rounding it to two significant digits keeps the inventory stable, which saves
  // database writes at the hub.
  const capacity = { ...free, disk_mb: Number(free.disk_mb.toPrecision(2)) };
  return { capacity, attributes: { ...urls, runtime, draining: `${isDraining}` } };
}

/** Reconciles the sandboxes with the control plane whenever the lease changes, and otherwise every 30 seconds. */
function keepReconciled(daemon: Daemon, controlPlane: ControlPlane): Promise<never> {
  let last = { held: false, fence: 0, atMs: 0 };
  return repeatForever('Reconciling with the control plane', async () => {
    const now = { ...daemon.state().lease, atMs: performance.now() };
    const isSameLease = now.held === last.held && now.fence === last.fence;
    if (isSameLease && now.atMs < last.atMs + RECONCILE_MS) return;
    await reconcile(daemon, controlPlane);
    last = now;
  });
}

/** Returns a client for the control plane that uses mutual TLS, and accepts only the control plane's identity. */
function connectToControlPlane(identity: Identity, url: URL): ControlPlane {
  const agent = identity.createAgent([CONTROL_PLANE]);
  const open = (method: string, path: string) =>
    request(url, { agent, method, path, signal: AbortSignal.timeout(10_000) });
  return {
    assigned: (fence) => callJson(open('GET', `/assigned?fence=${fence}`), undefined, MAX_ASSIGNED_BYTES),
    reportLost: (id) => callJson(open('POST', `/sandboxes/${id}/lost`)),
  };
}

/**
 * Calls `step` forever, with a pause of half a second. Each consecutive failure lengthens the pause, up to five
 * seconds. Only the first failure of a series is logged.
 */
async function repeatForever(what: string, step: () => Promise<unknown>): Promise<never> {
  let failures = 0;
  for (;;) {
    try {
      await step();
      failures = 0;
    } catch (error) {
      if (failures === 0) console.error(`${what} failed, and the daemon retries: ${(error as Error).message}`);
      failures += 1;
    }
    await sleep(TICK_MS * Math.min(1 + failures, 10));
  }
}

function fail(message: string): never {
  console.error(`error: ${message}`);
  process.exit(1);
}
