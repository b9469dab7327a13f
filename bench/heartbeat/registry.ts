/** Fills a hub's registry with hosts that have joined and are up to date. */
import { randomBytes } from 'node:crypto';
import { request as httpRequest } from 'node:http';
import { Agent, request as httpsRequest } from 'node:https';
import { encodeBase64url } from '@rollcall/core/bytes';
import { deriveHostKey, encodeToken, joinKey, joinProof, parseJoinToken } from '@rollcall/core/keys';
import { generateHostKey } from '@rollcall/core/seal';
import type { AddHostAnswer, HeartbeatBody, JoinAnswer } from '@rollcall/protocol';
import { FIRST_SEQ } from './first-seq.ts';

const random = (n: number): Uint8Array => Uint8Array.from(randomBytes(n));

export interface HubAddress {
  readonly port: number;
  readonly metricsPort: number;
  readonly operatorSocket: string;
}

/** Returns the heartbeat of each host as a raw HTTP request. */
export async function joinRegistry(
  hub: HubAddress,
  hosts: number,
  fieldsOf: (index: number) => Partial<HeartbeatBody> = () => ({}),
  master: Uint8Array = random(32),
): Promise<readonly string[]> {
  await askOperator(hub, '/v1/secrets', { name: 'master', value: encodeBase64url(master) });
  const agent = new Agent({ keepAlive: true, maxSockets: 1, rejectUnauthorized: false });
  const requests: string[] = [];
  for (let index = 0; index < hosts; index += 1) {
    const host = `agent-${String(index).padStart(5, '0')}`;
    const { token = '', incarnation } = (await askOperator(hub, '/v1/hosts', { host })) as AddHostAnswer;
    const bearer = encodeToken('rcb', deriveHostKey(master, 'heartbeat', host, incarnation));
    const { body, revision } = await join(hub, agent, host, token);
    requests.push(toRequest(hub, host, bearer, { ...body, ...fieldsOf(index), held: { master: revision } }));
  }
  agent.destroy();
  return requests;
}

/** Also returns the heartbeat body of a host that has applied all deliveries. */
export async function join(
  hub: HubAddress,
  agent: Agent,
  host: string,
  token: string,
  hostKey = generateHostKey(random).public,
) {
  const { secret } = parseJoinToken(token);
  const instance = random(16);
  const proof = joinProof(joinKey(secret), { host, hostPublicKey: hostKey.bytes, instance });
  const published = { suite: hostKey.suite, public: encodeBase64url(hostKey.bytes) };
  const body = { host, hostKey: published, instance: encodeBase64url(instance), proof: encodeBase64url(proof) };
  const { deliveries } = (await send(
    httpsRequest({ port: hub.port, host: '127.0.0.1', method: 'POST', path: '/v1/join', agent, headers }),
    body,
  )) as JoinAnswer;
  const [delivery] = deliveries;
  if (delivery === undefined) throw new Error('the hub delivered nothing');
  return {
    deliveries,
    revision: { epoch: delivery.epoch, revision: delivery.revision },
    body: {
      instance: body.instance,
      seq: FIRST_SEQ,
      hostKey: hostKey.fingerprint,
      refused: [],
      agent: { version: '0.1.0' },
      startup: 'restored',
      sentAt: new Date().toISOString(),
    } satisfies Omit<HeartbeatBody, 'held'>,
  };
}

export function toRequest(
  { port }: Pick<HubAddress, 'port'>,
  host: string,
  bearer: string,
  body: HeartbeatBody,
): string {
  const text = JSON.stringify(body);
  return [
    'POST /v1/heartbeat HTTP/1.1',
    `host: 127.0.0.1:${port}`,
    `authorization: Bearer ${bearer}`,
    `x-rollcall-host: ${host}`,
    'content-type: application/json',
    `content-length: ${text.length}`,
    '',
    text,
  ].join('\r\n');
}

export function askOperator(hub: HubAddress, path: string, body: unknown): Promise<unknown> {
  return send(httpRequest({ socketPath: hub.operatorSocket, method: 'POST', path, headers }), body);
}

export function readOperator(hub: Pick<HubAddress, 'operatorSocket'>, path: string): Promise<unknown> {
  return send(httpRequest({ socketPath: hub.operatorSocket, path }), undefined);
}

/** Sends the heartbeat in a raw request once, with some fields replaced. */
export function sendChanged(
  { port }: HubAddress,
  agent: Agent,
  raw: string,
  changes: Partial<HeartbeatBody>,
): Promise<unknown> {
  const lines = raw.split('\r\n');
  const credentials = lines
    .filter((line) => /^(authorization|x-rollcall-host):/.test(line))
    .map((line) => line.split(': '));
  const all = { ...headers, ...Object.fromEntries(credentials) };
  const request = httpsRequest({ port, host: '127.0.0.1', method: 'POST', path: '/v1/heartbeat', agent, headers: all });
  return send(request, { ...JSON.parse(lines.at(-1) ?? ''), ...changes });
}

const headers = { 'content-type': 'application/json' };

function send(request: ReturnType<typeof httpRequest>, body: unknown): Promise<unknown> {
  return new Promise((resolve, reject) => {
    request.on('error', reject);
    request.on('response', (response) => {
      const parts: Buffer[] = [];
      response.on('data', (part: Buffer) => parts.push(part));
      response.on('end', () => {
        const text = Buffer.concat(parts).toString();
        if (response.statusCode === 200) resolve(JSON.parse(text));
        else reject(new Error(`${response.statusCode} ${text}`));
      });
    });
    request.end(JSON.stringify(body));
  });
}
