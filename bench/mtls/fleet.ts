/** A hub on an SQLite file in this process, with hosts that have joined. */
import { join } from 'node:path';
import { encodeBase64url } from '@rollcall/core/bytes';
import { deriveHostKey, encodeToken, joinKey, joinProof, parseJoinToken, SecretBytes } from '@rollcall/core/keys';
import { answerChallenge, generateHostKey } from '@rollcall/core/seal';
import {
  addHost,
  assembleHub,
  challengeHost,
  createInitialData,
  createSecret,
  createVault,
  generateP256KeyPair,
  type Hub,
  joinHost,
  migrate,
  openSqlite,
  systemRandom as random,
  readHost,
  storeInitialData,
} from '@rollcall/hub/parts';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { createLog } from '@rollcall/protocol/adapters/log';
import { createCertificateRequest } from '@rollcall/x509';
import { FIRST_SEQ } from '../heartbeat/first-seq.ts';
import { toRequest } from '../heartbeat/registry.ts';

export type BenchHost = Awaited<ReturnType<typeof addJoinedHost>>;

const from = '127.0.0.1';
const operator = { id: 'bench', kind: 'operator', authMethod: 'unix-socket', verified: false } as const;
const master = random(32);

export async function createFleet(dir: string, size: number) {
  const { db } = await openSqlite(join(dir, 'hub.db'), { create: true });
  await migrate(db);
  const vault = createVault(new SecretBytes('kek', random(32)), random);
  const names = { trustDomain: 'bench.example', listen: `${from}:7443` };
  const data = createInitialData({ ...names, random, generateKeyPair: generateP256KeyPair, nowMs: Date.now() });
  await storeInitialData(db, vault, data);
  const unused = () => Promise.reject(new Error('this benchmark runs no rotation'));
  const ports = {
    vault,
    random,
    generateKeyPair: generateP256KeyPair,
    clock: createSystemClock(),
    log: createLog('silent'),
    nudgeRotation: () => undefined,
    ask: { replica: unused, host: unused, url: unused },
    trustStorage: { read: async () => undefined, write: async () => undefined },
  };
  const { hub, certificate } = await assembleHub(db, {}, ports);
  await createSecret(hub, { name: 'master', value: encodeBase64url(master) }, operator);
  const hosts: BenchHost[] = [];
  for (let index = 0; index < size; index += 1) hosts.push(await addJoinedHost(hub, `agent-${index}`));
  return { hub, hosts, tls: certificate.tls };
}

async function addJoinedHost(hub: Hub, host: string) {
  const { token = '', incarnation } = await addHost(hub, { host }, operator);
  const key = generateHostKey(random);
  const instance = random(16);
  const proof = joinProof(joinKey(parseJoinToken(token).secret), { host, hostPublicKey: key.public.bytes, instance });
  const self = { host, instance: encodeBase64url(instance) };
  const hostKey = { suite: key.public.suite, public: encodeBase64url(key.public.bytes) };
  const { deliveries } = await joinHost(hub, { ...self, hostKey, proof: encodeBase64url(proof) }, from);
  const bearer = encodeToken('rcb', deriveHostKey(master, 'heartbeat', host, incarnation));
  const heartbeat = toRequest({ port: 443 }, host, bearer, {
    ...self,
    seq: FIRST_SEQ,
    hostKey: key.public.fingerprint,
    held: Object.fromEntries(deliveries.map(({ secret, epoch, revision }) => [secret, { epoch, revision }])),
    refused: [],
    agent: { version: '0.1.0' },
    startup: 'restored',
    sentAt: new Date().toISOString(),
  });
  return { record: await readHost(hub.db, hub.vault, host), key, heartbeat };
}

/** A new key, and the call that requests its certificate. */
export function prepareRenewal(hub: Hub, { record, key }: BenchHost) {
  const host = record.id;
  const { privateKey } = generateP256KeyPair();
  const csr = createCertificateRequest(privateKey, host);
  const { challenge } = challengeHost(hub, { host, purpose: 'certificate', suite: 'x-wing' }, key.public.bytes);
  const subject = { purpose: 'certificate', csr, csrUse: 'client' } as const;
  const { id, answer } = answerChallenge(challenge, { host, hostKeys: [key], subject });
  const proof = { id: encodeBase64url(id), answer: encodeBase64url(answer), csr: encodeBase64url(csr) };
  const body = { host, ...proof, use: 'client', sentAt: new Date().toISOString() };
  return { record, privateKey, csr, call: { body, from, checkRateLimit: () => undefined } };
}
