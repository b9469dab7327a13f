/**
 * What an operator waits for, with 20 real agents and default settings: a rotation under traffic, and an eviction. Each
 * host has one service that checks the token and one that checks certificates, both with the TypeScript libraries.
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

/** The libraries are not compiled, so they are loaded from source. */
interface Libraries {
  Rollcall: new (
    path: string,
  ) => {
    middleware(request: IncomingMessage, response: ServerResponse, next: () => void): void;
    tokenToSend(): string;
  };
  Identity: new (path: string) => { createServer(allowed: () => boolean, listener: RequestListener): Server };
}

const load = (name: string) => import(join(import.meta.dirname, `../../../integrations/typescript/${name}.ts`));

interface Host {
  readonly id: string;
  readonly url: string;
  readonly mtlsUrl: string;
  readonly tokenToSend: () => string;
}

export function benchFleet(size = 20): Promise<BenchResult[]> {
  return inWorkspace(async (workspace) => {
    const fleet = await startFleet(workspace, { program: [buildExecutable(workspace.dir)] });
    const hosts: Host[] = [];
    for (let index = 0; index < size; index += 1) hosts.push(await startHost(workspace, fleet, `web-${index}`));
    await sleep(limits.heartbeatMs);
    const rotation = await rotate(fleet, hosts);
    // The agents now search for copies of the old token, each in a new process, and all on this one machine.
    await sleep(limits.heartbeatMs);
    return [...rotation, await evict(workspace, fleet, hosts)];
  });
}

async function listen({ atEnd }: Workspace, server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  atEnd(() => server.close().closeAllConnections());
  return `127.0.0.1:${(server.address() as AddressInfo).port}/`;
}

export interface LibraryService {
  /** For its token file. */
  readonly settings: { readonly probe_url: string; readonly socket: string };
  /** Call this once the token file exists. */
  readonly start: () => Pick<Host, 'tokenToSend'>;
}

export async function openService(workspace: Workspace, path: string): Promise<LibraryService> {
  const { Rollcall }: Pick<Libraries, 'Rollcall'> = await load('rollcall');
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

/** An agent, and a service that checks the token and that the agent probes. */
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
  const { Identity }: Pick<Libraries, 'Identity'> = await load('identity');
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
      // From the file, which changes before the library reads it.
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
  /** Copies the certificate and keeps connections open, so that only the services can end the access. */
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

export function isServed(request: ClientRequest): Promise<boolean> {
  return new Promise((resolve) => {
    request.on('response', (response) => resolve(response.resume().statusCode === 200));
    request.on('error', () => resolve(false));
  });
}
