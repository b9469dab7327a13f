/**
 * A scriptable HTTPS server that stands in for the hub, for testing how real agents react to a faulty or hostile hub.
 * It has valid keys, so agents trust it and can join it. Tests set `behave` to make it replay or forge deliveries (the
 * encrypted messages that carry secrets to a host), hang, or reset connections. It shares no code with the hub package.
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

/** Handles a heartbeat, either by answering it or by misbehaving on the open connection. */
export type Behave = (heartbeat: ReceivedHeartbeat, response: ServerResponse, request: IncomingMessage) => void;

export interface ReceivedHeartbeat {
  readonly host: string;
  /** The whole `Authorization` header. */
  readonly bearer: string;
  readonly body: HeartbeatBody;
  /** From `performance.now()`. */
  readonly atMs: number;
}

export interface FakeHub {
  readonly url: string;
  /** The contents of the hub-root file, from which an agent learns to trust this hub. */
  readonly trust: HubRootFile;
  readonly hubKey: HubKey;
  /** A hub key that is certified by a root that agents do not trust. */
  readonly untrustedKey: HubKey;
  readonly joinToken: (host: string) => string;
  readonly hubRootFile: () => string;
  /** Every heartbeat from a host whose key is known, oldest first. */
  readonly heard: ReceivedHeartbeat[];
  /** Handles each heartbeat in `heard`. By default it answers without deliveries. */
  behave: Behave;
  /** Returns the key that the host published last. Throws if it has published none. */
  readonly hostKeyOf: (host: string) => HostPublicKey;
  /**
   * Builds a delivery that is encrypted to the host's key. To forge one, pass another signing key as `hubKey`, or
   * another host's name as `as`.
   */
  readonly seal: (host: string, assignment: AssignmentSpec, hubKey?: HubKey, as?: string) => Envelope;
  /** Aborts the response's connection with a TCP reset. */
  readonly reset: (response: ServerResponse) => void;
  readonly close: () => Promise<void>;
}

/** The versions of the master key that a host should accept and send. `epoch` and `revision` order assignments. */
export interface AssignmentSpec {
  readonly epoch: number;
  readonly revision: number;
  readonly versions: readonly number[];
  readonly send: number;
}

/** Sends a successful heartbeat answer with these deliveries. */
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

/** Generates new keys and certificates, and starts a fake hub on a free loopback port. */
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
  // Keep the underlying TCP sockets, because a TLS socket cannot be reset.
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

/** Answers requests for the trust bundle, for the time and to join. Treats any other request as a heartbeat. */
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

/** Sends a JSON response. */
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
