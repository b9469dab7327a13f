/** For tests: a control plane and real daemons in one process, connected by mTLS. The test controls hub and clock. */
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { request, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { createAuthority, encodeCertificatePem, issueCertificate } from '@rollcall/x509';
import { onTestFinished } from 'vitest';
import { Identity } from '../../../integrations/typescript/identity.ts';
import { Rollcall } from '../../../integrations/typescript/rollcall.ts';
import { Daemon } from '../host/daemon.ts';
import { ProcessRuntime } from '../host/process/runtime.ts';
import { reconcile } from '../host/reconcile.ts';
import { createHostServer } from '../host/routes.ts';
import { callJson } from '../shared/http.ts';
import { CONTROL_PLANE, daemonIdentity } from '../shared/identities.ts';
import type { Sandbox } from './api.ts';
import { connectDaemons } from './daemons.ts';
import { HubTable, hostRow } from './hub.fixture.ts';
import { ControlPlane } from './plane.ts';
import { createHostsServer, createUserServer } from './servers.ts';
import { openSql } from './sql.ts';

export type TestPlane = Awaited<ReturnType<typeof startPlane>>;

const TOKEN = 'token-of-users';
const base = { commonName: 'test', random: randomBytes, nowMs: Date.now() };
const generateKeyPair = () => generateKeyPairSync('ec', { namedCurve: 'P-256' });
const authority = createAuthority({ ...base, trustDomain: 'test', generateKeyPair, lifetimeMs: 864_000_000 });

export async function startPlane() {
  const directory = mkdtempSync(`${tmpdir()}/plane-`);
  onTestFinished(() => rmSync(directory, { recursive: true, force: true, maxRetries: 10 }));
  const identity = writeIdentity(`${directory}/tls`, CONTROL_PLANE);
  writeFileSync(`${directory}/tokens.json`, JSON.stringify({ send: 1, accept: [{ version: 1, token: TOKEN }] }));
  const hub = new HubTable();
  const sql = await openSql(':memory:');
  const clock = { nowMs: 0 };
  const plane = new ControlPlane({ hub, sql, daemons: connectDaemons(identity) }, () => clock.nowMs);
  const usersUrl = await listen(createUserServer(`${directory}/tls`, new Rollcall(directory), plane));
  const hostsUrl = await listen(createHostsServer(identity, plane));
  const asUser = { agent: identity.createAgent([CONTROL_PLANE]), headers: { 'x-node-token': TOKEN } };
  const open = (method: string, path: string) => request(usersUrl + path, { ...asUser, method });
  const call = <T = Sandbox>(method: string, path: string, body?: object) => callJson<T>(open(method, path), body);

  async function addHost(id: string, slots = 4) {
    const home = `${directory}/${id}`;
    const own = writeIdentity(home, daemonIdentity(id));
    const runtime = new ProcessRuntime(`${home}/process`);
    const daemon = await Daemon.open({
      directory: home,
      runtime,
      limits: { slots, memoryMb: 2 ** 20, diskFloorMb: 0 },
    });
    await daemon.setLease({ held: true, fence: 1 });
    const sandboxes = async () => (await runtime.list()).sandboxes;
    onTestFinished(async () => void (await Promise.all((await sandboxes()).map((one) => daemon.delete(one)))));
    const server = createHostServer(own, daemon);
    const url = await listen(server);
    plane.fleet.update(hub.change(id, hostRow(id, { slots }, { url })));
    const agent = own.createAgent([CONTROL_PLANE]);
    const send = <T>(method: string, path: string) => callJson<T>(request(hostsUrl + path, { agent, method }));
    const cleanUp = () =>
      reconcile(daemon, {
        assigned: (fence) => send('GET', `/assigned?fence=${fence}`),
        reportLost: (sandbox) => send('POST', `/sandboxes/${sandbox}/lost`),
      });
    return { daemon, server, url, sandboxes, call: send, reconcile: cleanUp };
  }

  const stateOf = async ({ id }: Sandbox) => (await plane.records.sandbox(id)).state;
  return { plane, hub, sql, clock, open, call, addHost, stateOf, create: () => call('POST', '/sandboxes') };
}

function writeIdentity(directory: string, path: string): Identity {
  const { publicKey: subjectPublicKey, privateKey } = generateKeyPair();
  const uri = `spiffe://test${path}`;
  const issued = issueCertificate({ ...base, authority, subjectPublicKey, uri, usage: 'both', lifetimeMs: 86_400_000 });
  mkdirSync(directory);
  writeFileSync(`${directory}/cert.pem`, issued.certificatePem);
  writeFileSync(`${directory}/key.pem`, privateKey.export({ type: 'pkcs8', format: 'pem' }));
  writeFileSync(`${directory}/bundle.pem`, encodeCertificatePem(authority.certificate.der));
  writeFileSync(`${directory}/spiffe-id`, uri);
  return new Identity(directory);
}

async function listen(server: Server): Promise<string> {
  server.keepAliveTimeout = 600_000;
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
