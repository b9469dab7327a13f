/**
 * Benchmarks a rotation of Rollcall's certificate authority. It measures the time from the start of the switch phase,
 * in which hosts must replace their certificates, until 10,000 hosts have reported a new certificate.
 *
 * The hub is real, with its database, rate limits and default heartbeat interval. The hosts are simulated in this
 * process, so they generate their keys in advance and share TLS connections, with 100 hosts for each source address.
 */

import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { encodeBase64url } from '@rollcall/core/bytes';
import { deriveHostKey, encodeToken } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { answerChallenge, type SignedStatement } from '@rollcall/core/seal';
import { signAuthority } from '@rollcall/hub';
import { generateP256KeyPair, systemRandom } from '@rollcall/hub/parts';
import type { AuthorityRequest, CertificateAnswer, ChallengeAnswer } from '@rollcall/protocol';
import { createCertificateRequest } from '@rollcall/x509';
import { startProcess, usableCores } from './heartbeat/process.ts';
import { askOperator } from './heartbeat/registry.ts';
import type { ServerAnswers } from './heartbeat/server.ts';
import { atMost, type BenchResult, figure } from './measure.ts';
import { firstRevision, hostIds, hostKey, master, seedHub } from './scale/seed.ts';

const ADDRESSES = 100;
const HOSTS = 10_000;

/**
 * Runs the benchmark. Returns the time in seconds, and its ratio to one heartbeat interval plus an ordinary renewal of
 * all certificates. Returns no results on systems other than Linux.
 */
export async function benchReissue(): Promise<BenchResult[]> {
  // Other systems have only one loopback address.
  if (process.platform !== 'linux') return [];
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-bench-'));
  await seedHub({ dir: join(dir, 'hub') }, HOSTS);
  const server = startProcess<ServerAnswers>('server.js', ['hub', join(dir, 'hub')], usableCores()[0]);
  try {
    const hub = await server.ask('started');
    const hosts: Awaited<ReturnType<typeof startHost>>[] = [];
    const agents = Array.from(
      { length: ADDRESSES },
      (_, at) =>
        new Agent({
          port: hub.port,
          localAddress: `127.0.1.${at + 1}`,
          keepAlive: true,
          maxSockets: 4,
          rejectUnauthorized: false,
        }),
    );
    const ids = hostIds(HOSTS);
    for (let first = 0; first < HOSTS; first += ADDRESSES)
      hosts.push(...(await Promise.all(agents.map((agent, at) => startHost(agent, ids[first + at] ?? '')))));

    // The baseline: every host sends the same requests, but without a rotation and without waiting for a heartbeat.
    const renewingAt = performance.now();
    await Promise.all(hosts.map((host) => host.renewAndReport()));
    const renewalSeconds = (performance.now() - renewingAt) / 1_000;

    const { request: csr } = (await askOperator(hub, '/v1/authority/request', {})) as AuthorityRequest;
    const { chain } = signAuthority(csr, { file: readFileSync(join(dir, 'hub.offline-root-key.ca.pem'), 'utf8') });
    await askOperator(hub, '/v1/authority/rotate', { chain });
    const startedAt = performance.now();
    await askOperator(hub, '/v1/rotations/authority/advance', { from: 'accept' });
    let waiting = hosts.length;
    let seconds = 0;
    const run = async (host: (typeof hosts)[number], at: number) => {
      await sleep((limits.heartbeatMs * (1 + limits.heartbeatJitterShare) * at) / hosts.length);
      await host.renewAndReport();
      waiting -= 1;
      seconds = (performance.now() - startedAt) / 1_000;
      // Hosts that have finished continue to send heartbeats, as real hosts would.
      while (await sleep(limits.heartbeatMs).then(() => waiting > 0)) await host.heartbeat();
    };
    await Promise.all(hosts.map(run));
    // The shared connections carry no client certificate. The hub counts a host's report of a new certificate on such a
    // connection only if mTLS is denied for the host.
    await askOperator(hub, '/v1/auth-methods/mtls', { isAccepted: false, reason: 'benchmark' });
    // This verifies the result, because it fails if the hub is still waiting for a host.
    await askOperator(hub, '/v1/rotations/authority/advance', { from: 'switch' });
    const baseline = limits.heartbeatMs / 1_000 + renewalSeconds;
    return [
      figure('reissue.10000_hosts', seconds, 's'),
      atMost('reissue.over_renewal', seconds / baseline, 'times one interval plus an ordinary renewal of all', 1.5),
    ];
  } finally {
    await server.end();
    rmSync(dir, { recursive: true });
  }
}

/**
 * Simulates a host that `seedHub` has already registered, and obtains its first certificate. Returns functions that
 * send a heartbeat, and that renew the certificate between two heartbeats.
 */
async function startHost(agent: Agent, host: string) {
  const state = {
    host,
    instance: encodeBase64url(systemRandom(16)),
    hostKey: hostKey.public.fingerprint,
    held: { master: firstRevision },
    refused: [],
    agent: { version: '0.1.0' },
    startup: 'restored',
    seq: 0,
  };
  const authorization = `Bearer ${encodeToken('rcb', deriveHostKey(master, 'heartbeat', host, 1))}`;
  let bundle = { id: '', issuer: '' };

  const heartbeat = async () => {
    state.seq += 1;
    const body = { ...state, bundle: bundle.id, sentAt: new Date().toISOString() };
    const { statements } = await post<{ statements: SignedStatement[] }>(agent, '/v1/heartbeat', body, {
      authorization,
      'x-rollcall-host': host,
    });
    bundle = { ...bundle, ...statements.find(({ kind }) => kind === 'trust-bundle')?.body };
  };
  const certify = async (csr: Uint8Array) => {
    const { challenge } = await post<ChallengeAnswer>(agent, '/v1/challenge', {
      host,
      purpose: 'certificate',
      suite: 'x-wing',
    });
    const subject = { purpose: 'certificate', csr, csrUse: 'client' } as const;
    const { id, answer } = answerChallenge(challenge, { host, hostKeys: [hostKey], subject });
    const body = {
      host,
      id: encodeBase64url(id),
      answer: encodeBase64url(answer),
      csr: encodeBase64url(csr),
      use: 'client',
      sentAt: new Date().toISOString(),
    };
    const { certificate } = await post<CertificateAnswer>(agent, '/v1/certificates', body);
    if (certificate[1] !== bundle.issuer) throw new Error(`${host} got a certificate from another issuer`);
  };
  const createRequest = () => createCertificateRequest(generateP256KeyPair().privateKey, host);
  await heartbeat();
  await certify(createRequest());
  const prepared = [createRequest(), createRequest()];
  const renewAndReport = async (): Promise<void> => {
    await heartbeat();
    await certify(prepared.pop() ?? createRequest());
    await heartbeat();
  };
  return { heartbeat, renewAndReport };
}

/**
 * Posts JSON to the hub, and returns the parsed response. After status 429, it waits for `Retry-After` and repeats the
 * request. Throws for any other status than 200.
 */
export async function post<T>(
  agent: Agent,
  path: string,
  body: object,
  more: Readonly<Record<string, string>> = {},
): Promise<T> {
  const headers = { 'content-type': 'application/json', ...more };
  for (;;) {
    const sent = request({ agent, host: '127.0.0.1', method: 'POST', path, headers }).end(JSON.stringify(body));
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    const answer = await json(response);
    if (response.statusCode === 200) return answer as T;
    if (response.statusCode !== 429) throw new Error(`${path}: ${JSON.stringify(answer)}`);
    await sleep(1_000 * Number(response.headers['retry-after']));
  }
}
