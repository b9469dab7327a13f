/**
 * Measures how long an operator waits for two operations, with 20 real agents and default settings:
 * - A rotation under traffic, until every host sends the new token.
 * - An eviction, which revokes a host's credentials, until every other host rejects that host's certificate.
 *
 * Each host runs one service that checks the token and one that checks certificates. Both use the TypeScript libraries
 * in `integrations`.
 */
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import {
  type ClientRequest,
  createServer,
  type IncomingMessage,
  get as plainGet,
  type RequestListener,
  type Server,
  type ServerResponse,
} from 'node:http';
import { Agent, get } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '@rollcall/core/limits';
import { buildExecutable } from '../agent-memory.ts';
import { atMost, type BenchResult, figure } from '../measure.ts';
import { timeUntil, waitFor } from '../wait-for.ts';
import { inWorkspace, type Workspace } from '../workspace.ts';
import { type RealFleet, startFleet } from './real-fleet.ts';

/** The parts of the libraries that this file uses. The libraries are not compiled, so they are loaded from source. */
interface Libraries {
  Rollcall: new (
    path: string,
  ) => {
    middleware(request: IncomingMessage, response: ServerResponse, next: () => void): void;
    tokenToSend(): string;
  };
  Identity: new (path: string) => { createServer(allowed: () => boolean, listener: RequestListener): Server };
}

const loadLibrary = (name: string) => import(join(import.meta.dirname, `../../../integrations/typescript/${name}.ts`));

interface Host {
  readonly id: string;
  readonly url: string;
  readonly mtlsUrl: string;
  readonly tokenToSend: () => string;
}

/**
 * Runs the benchmark with `size` hosts. Returns both times as multiples of the heartbeat interval, and how many
 * requests were sent and rejected during the rotation.
 */
export function benchFleet(size = 20): Promise<BenchResult[]> {
  return inWorkspace(async (workspace) => {
    const fleet = await startFleet(workspace, { program: [buildExecutable(workspace.dir)] });
    const hosts: Host[] = [];
    for (let index = 0; index < size; index += 1) hosts.push(await startHost(workspace, fleet, `web-${index}`));
    await sleep(limits.heartbeatMs);
    const rotation = await rotate(fleet, hosts);
    // Let the agents finish searching for copies of the old token. Each search is a new process on this one machine.
    await sleep(limits.heartbeatMs);
    return [...rotation, await evict(workspace, fleet, hosts)];
  });
}

async function listen({ atEnd }: Workspace, server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  atEnd(() => server.close().closeAllConnections());
  return `127.0.0.1:${(server.address() as AddressInfo).port}/`;
}

/** An HTTP service that checks the shared token with the TypeScript library. */
export interface LibraryService {
  /** The settings for the service's token file, which is the directory to which the agent writes the tokens. */
  readonly settings: { readonly probe_url: string; readonly socket: string };
  /** Starts answering requests. Call this only after the agent has written the token file. */
  readonly start: () => Pick<Host, 'tokenToSend'>;
}

/**
 * Opens a port for a service whose token file is at `path`. The service does not answer until you call `start`, because
 * the agent needs the service's URL before it can write the token file.
 */
export async function openService(workspace: Workspace, path: string): Promise<LibraryService> {
  const { Rollcall }: Pick<Libraries, 'Rollcall'> = await loadLibrary('rollcall');
  const server = createServer();
  return {
    settings: { probe_url: `http://${await listen(workspace, server)}`, socket: `${path}.sock` },
    start: () => {
      const rollcall = new Rollcall(path);
      server.on('request', (request, response) => rollcall.middleware(request, response, () => response.end()));
      return { tokenToSend: () => rollcall.tokenToSend() };
    },
  };
}

/**
 * Starts an agent and a service that checks the token, and returns the host. The agent probes the service, which means
 * that it sends test requests to learn which versions the service accepts. `otherFiles` are further token files for the
 * agent's configuration.
 */
export async function startProbedHost(
  workspace: Workspace,
  fleet: RealFleet,
  id: string,
  ...otherFiles: object[]
): Promise<Omit<Host, 'mtlsUrl'>> {
  const { settings, start } = await openService(workspace, join(workspace.dir, id));
  await fleet.startAgent(id, settings, ...otherFiles);
  return { id, url: settings.probe_url, ...start() };
}

async function startHost(workspace: Workspace, fleet: RealFleet, id: string): Promise<Host> {
  const { Identity }: Pick<Libraries, 'Identity'> = await loadLibrary('identity');
  const path = join(workspace.dir, id);
  const identities = ['listener', 'caller'].map((name) => ({ name, path: `${path}-${name}`, identity: name }));
  const host = await startProbedHost(workspace, fleet, id, ...identities);
  await waitFor(`${id} has certificates`, () => identities.every(({ name }) => existsSync(`${path}-${name}/revoked`)));
  const mtls = new Identity(`${path}-listener`).createServer(
    () => true,
    (_request, response) => response.end(),
  );
  return { ...host, mtlsUrl: `https://${await listen(workspace, mtls)}` };
}

async function rotate(fleet: RealFleet, hosts: readonly Host[]): Promise<BenchResult[]> {
  const pick = () => hosts[Math.floor(Math.random() * hosts.length)] as Host;
  const old = pick().tokenToSend();
  const accepted: boolean[] = [];
  const ms = await timeUntil(
    'all hosts send the new token',
    () => fleet.ask('/v1/rotations', { secret: 'api', auto: 'to_disable' }),
    async () => {
      // Read the token directly from the file, which changes before the library notices. This is the stricter test.
      const headers = { 'x-node-token': fleet.read(pick().id, 'send') };
      accepted.push(await isServed(plainGet(pick().url, { headers })));
      return hosts.every((host) => host.tokenToSend() !== old);
    },
  );
  return [
    atMost('fleet.rotation', ms / limits.heartbeatMs, 'heartbeat intervals until all send the new token', 0.3),
    figure('fleet.requests', accepted.length, 'requests between hosts in that time'),
    atMost('fleet.refused', accepted.filter((ok) => !ok).length, 'of them', 0),
  ];
}

async function evict({ atEnd }: Workspace, fleet: RealFleet, hosts: readonly Host[]): Promise<BenchResult> {
  const [evicted, healthy] = hosts as [Host, Host];
  const others = hosts.slice(1);
  /**
   * Returns a function that calls a service with the given host's certificate. It copies the certificate and keeps its
   * connections open, so that only the services can cut off its access.
   */
  const callerOf = ({ id }: Host) => {
    const [cert, key] = ['cert.pem', 'key.pem'].map((file) => fleet.read(`${id}-caller`, file));
    const agent = new Agent({ cert, key, keepAlive: true, rejectUnauthorized: false });
    atEnd(() => agent.destroy());
    return ({ mtlsUrl }: Host) => isServed(get(mtlsUrl, { agent }));
  };
  const countAccepting = async (call: typeof isAccepted) =>
    (await Promise.all(others.map(call))).filter(Boolean).length;
  const isAccepted = callerOf(evicted);
  if ((await countAccepting(isAccepted)) < others.length)
    throw new Error('A service refused a host before its eviction.');
  const accepting = new Set(others);
  const ms = await timeUntil(
    'every service refuses the evicted host',
    () => fleet.ask(`/v1/hosts/${evicted.id}/evict`, {}),
    async () => {
      for (const host of accepting) {
        if (await isAccepted(host)) return false;
        accepting.delete(host);
      }
      return true;
    },
  );
  if ((await countAccepting(isAccepted)) > 0) throw new Error('A service accepted the evicted host again.');
  if ((await countAccepting(callerOf(healthy))) < others.length) throw new Error('A service refused a healthy host.');
  return atMost('fleet.eviction', ms / limits.heartbeatMs, 'heartbeat intervals until every service refuses', 0.2);
}

/** Returns whether the request is answered with status 200. A connection error counts as `false`. */
export function isServed(request: ClientRequest): Promise<boolean> {
  return new Promise((resolve) => {
    request.on('response', (response) => resolve(response.resume().statusCode === 200));
    request.on('error', () => resolve(false));
  });
}
