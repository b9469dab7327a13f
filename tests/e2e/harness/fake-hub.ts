/**
 * A scriptable hub with valid keys, so that real agents trust it. Tests make it replay, forge, hang and reset. It uses
 * only core and x509, and none of the real hub's code.
 */
import { createHash, generateKeyPairSync } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { Socket } from 'node:net';
import type { JsonValue } from '@rollcall/core/json';
import { deriveHostKeys, encodeHubRootFile, encodeJoinToken, type HubRootFile, SecretBytes } from '@rollcall/core/keys';
import {
  type Assignment,
  createHubKey,
  createHubRoot,
  type Envelope,
  type HostPublicKey,
  type HubKey,
  parseHostPublicKey,
  sealDelivery,
} from '@rollcall/core/seal';
import type { HeartbeatBody, JoinBody, PinState } from '@rollcall/protocol';
import { createAuthority, hubId, issueCertificate } from '@rollcall/x509';
import { freePort } from './fleet.ts';
import { random } from './raw-host.ts';

/** What to do with a heartbeat: answer it, or misbehave over the open connection. */
export type Behave = (heartbeat: ReceivedHeartbeat, response: ServerResponse, request: IncomingMessage) => void;

export interface ReceivedHeartbeat {
  readonly host: string;
  readonly bearer: string;
  readonly body: HeartbeatBody;
  /** From `performance.now()`. */
  readonly atMs: number;
}

export interface FakeHub {
  readonly url: string;
  readonly trust: HubRootFile;
  readonly hubKey: HubKey;
  /** Signed by an untrusted root. */
  readonly untrustedKey: HubKey;
  readonly joinToken: (host: string) => string;
  readonly hubRootFile: () => string;
  /** Every heartbeat that arrived, oldest first. */
  readonly heard: ReceivedHeartbeat[];
  behave: Behave;
  /** The key that the host published last. */
  readonly hostKeyOf: (host: string) => HostPublicKey;
  readonly seal: (host: string, assignment: AssignmentSpec, hubKey?: HubKey, as?: string) => Envelope;
  /** Ends the connection by a TCP reset. */
  readonly reset: (response: ServerResponse) => void;
  readonly close: () => Promise<void>;
}

export interface AssignmentSpec {
  readonly epoch: number;
  readonly revision: number;
  readonly versions: readonly number[];
  readonly send: number;
}

export function answerHeartbeat(
  response: ServerResponse,
  deliveries: readonly JsonValue[] = [],
  nextHeartbeatMs = 150,
  pin: PinState = 'pinned',
): void {
  const body = {
    time: new Date().toISOString(),
    nextHeartbeatMs,
    pin: { state: pin },
    deliveries,
    statements: [],
  };
  send(response, 200, body);
}

export async function createFakeHub(): Promise<FakeHub> {
  const trustDomain = 'fake.test';
  const generateKeyPair = () => generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const issuing = { generateKeyPair, random, nowMs: Date.now(), lifetimeMs: 3_600_000 };
  const authority = createAuthority({ trustDomain, commonName: 'fake', ...issuing });
  const { publicKey, privateKey } = generateKeyPair();
  const certificate = issueCertificate({
    authority,
    subjectPublicKey: publicKey,
    commonName: 'hub',
    uri: hubId(trustDomain),
    ipAddresses: ['127.0.0.1'],
    usage: 'serverAuth',
    ...issuing,
  });
  const root = createHubRoot(random);
  const hubKey = createHubKey(random, root, 1);
  const spki = createHash('sha256')
    .update(publicKey.export({ format: 'der', type: 'spki' }))
    .digest();
  const url = `https://127.0.0.1:${await freePort()}`;
  const trust: HubRootFile = {
    trustDomain,
    root: root.public,
    spki: [Uint8Array.from(spki)],
    hubs: [url],
    suite: 'x-wing',
  };
  const bundle = bundleOf(authority.certificateDer);
  const hostKeys = new Map<string, HostPublicKey>();
  const sockets = new Map<number, Socket>();

  const fake: FakeHub = {
    url,
    trust,
    hubKey,
    untrustedKey: createHubKey(random, createHubRoot(random), 1),
    joinToken: (host) => {
      const secret = new SecretBytes('join-token', random(32));
      return encodeJoinToken({ ...trust, hosts: host, secret, expiresAtMs: Date.now() + 600_000 });
    },
    hubRootFile: () => encodeHubRootFile(trust),
    heard: [],
    behave: (_heartbeat, response) => answerHeartbeat(response),
    hostKeyOf: (host) => {
      const key = hostKeys.get(host);
      if (key === undefined) throw new Error(`${host} has shown no key`);
      return key;
    },
    seal: (host, spec, signer = hubKey, as = host) =>
      sealDelivery({
        host: as,
        assignment: toAssignment(host, spec),
        recipient: fake.hostKeyOf(host),
        hubKey: signer,
        random,
      }),
    reset: (response) => sockets.get(response.socket?.remotePort ?? 0)?.resetAndDestroy(),
    close: () => closeServer(server),
  };

  const server = createServer(
    {
      key: privateKey.export({ format: 'pem', type: 'pkcs8' }),
      cert: certificate.certificatePem,
      minVersion: 'TLSv1.3',
    },
    (request, response) => {
      const atMs = performance.now();
      readBody(request).then(
        (text) => serve(fake, { request, response, text, atMs, bundle, hostKeys }),
        () => response.destroy(),
      );
    },
  );
  // Below TLS: a TLS socket cannot be reset.
  server.on('connection', (socket: Socket) => sockets.set(socket.remotePort ?? 0, socket));
  await new Promise<void>((resolve) => server.listen(Number(new URL(url).port), '127.0.0.1', resolve));
  return fake;
}

interface Served {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly text: string;
  readonly atMs: number;
  readonly bundle: JsonValue;
  readonly hostKeys: Map<string, HostPublicKey>;
}

function serve(fake: FakeHub, { request, response, text, atMs, bundle, hostKeys }: Served): void {
  if (request.url === '/v1/trust-bundle') {
    send(response, 200, bundle);
    return;
  }
  if (request.url === '/v1/time') {
    send(response, 200, { statements: [] });
    return;
  }
  if (request.url === '/v1/join') {
    const body = JSON.parse(text) as JoinBody;
    hostKeys.set(body.host, parseHostPublicKey(body.hostKey));
    const first = fake.seal(body.host, { epoch: 1, revision: 1, versions: [1], send: 1 });
    send(response, 200, {
      trustDomain: fake.trust.trustDomain,
      bundle,
      deliveries: [first as unknown as JsonValue],
    });
    return;
  }
  const body = JSON.parse(text) as HeartbeatBody;
  const host = String(request.headers['x-rollcall-host']);
  if (typeof body.hostKey === 'object') hostKeys.set(host, parseHostPublicKey(body.hostKey));
  if (!hostKeys.has(host)) {
    answerHeartbeat(response, [], undefined, 'unknown');
    return;
  }
  const heartbeat = { host, bearer: String(request.headers.authorization), body, atMs };
  fake.heard.push(heartbeat);
  fake.behave(heartbeat, response, request);
}

/** Returns a deterministic master key for each version. */
export function fakeMaster(version: number): Uint8Array {
  return Uint8Array.from(createHash('sha256').update(`fake master ${version}`).digest());
}

function toAssignment(host: string, { epoch, revision, versions, send }: AssignmentSpec): Assignment {
  const accept = versions.map((version) => {
    const keys = deriveHostKeys({ version, master: fakeMaster(version) }, host, 1);
    const sealed = Object.entries(keys).map(([purpose, key]) => [purpose, new SecretBytes('host-key', key)] as const);
    return { version, value: { incarnation: 1, keys: Object.fromEntries(sealed) } };
  });
  return { secret: 'master', epoch, revision, accept, send, issuedAt: new Date().toISOString() };
}

function bundleOf(certificateDer: Uint8Array): JsonValue {
  const key = {
    kty: 'EC',
    crv: 'P-256',
    x: '',
    y: '',
    use: 'x509-svid',
    x5c: [Buffer.from(certificateDer).toString('base64')],
  };
  return { keys: [key], spiffe_sequence: 1, spiffe_refresh_hint: 300 };
}

export function send(
  response: ServerResponse,
  status: number,
  body: JsonValue,
  headers: Record<string, string> = {},
): void {
  response.writeHead(status, { 'content-type': 'application/json', ...headers });
  response.end(JSON.stringify(body));
}

async function readBody(request: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  for await (const chunk of request as AsyncIterable<Buffer>) chunks.push(chunk);
  return Buffer.concat(chunks).toString('utf8');
}

function closeServer(server: Server): Promise<void> {
  server.closeAllConnections();
  return new Promise((resolve) => server.close(() => resolve()));
}
