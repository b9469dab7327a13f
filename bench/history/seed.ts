/** Gives a new hub the token `api` with a history. The real engine rotates it for a scripted host, which then leaves. */
import { readFile, writeFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { encodeBase64url } from '@rollcall/core/bytes';
import { deriveHostKey, encodeToken } from '@rollcall/core/keys';
import { generateHostKey } from '@rollcall/core/seal';
import { observeRotations, stepRotations } from '@rollcall/hub/internal/seed';
import {
  addPool,
  admitToPool,
  assembleHub,
  createSecret,
  destroyDisabledVersion,
  generateP256KeyPair,
  type Hub,
  issuePoolToken,
  leaveFleet,
  openDatabase,
  openStorage,
  receiveHeartbeat,
  showRotation,
  startRotation,
  systemRandom,
} from '@rollcall/hub/parts';
import type { HeartbeatBody } from '@rollcall/protocol';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { createLog } from '@rollcall/protocol/adapters/log';

export interface History {
  readonly rotations: number;
  /** How many disabled versions stay. The earlier ones are destroyed. */
  readonly kept: number;
}

const operator = { id: 'bench', kind: 'operator', authMethod: 'unix-socket', verified: false } as const;
const HOST = 'scripted';
const MOST_STEPS = 1_000;

export async function seedHistory(dir: string, { rotations, kept }: History): Promise<void> {
  const { paths, vault } = openStorage({ dir });
  const { db, close } = await openDatabase(paths.database, { create: false });
  const clock = createSystemClock();
  const unused = () => Promise.reject(new Error('the scripted host has no listener'));
  const replica = async (token: string) => (isAccepted(hub, token) ? 'accepted' : 'refused');
  const { hub }: { hub: Hub } = await assembleHub(
    db,
    { quietWindowMs: 1 },
    {
      ...{ vault, clock, random: systemRandom, generateKeyPair: generateP256KeyPair, log: createLog('error') },
      trustStorage: { read: () => readFile(paths.trustRecord), write: (bytes) => writeFile(paths.trustRecord, bytes) },
      nudgeRotation: () => undefined,
      ask: { replica, host: unused, url: unused },
    },
  );
  const master = systemRandom(32);
  await createSecret(hub, { name: 'master', value: encodeBase64url(master) }, operator);
  await createSecret(hub, { name: 'api', usedBy: ['all'] }, operator);
  const { request, report } = await admitHost(hub, master);
  for (let from = 1; from <= rotations; from += 1) {
    await startRotation(
      hub,
      { secret: 'api', reason: 'planned', exclude: [], deadlineMs: null, auto: 'all' },
      operator,
    );
    for (let step = 0; hub.secrets.rotation('api')?.phase !== 'done'; step += 1) {
      if (step === MOST_STEPS) throw new Error(JSON.stringify(await showRotation(hub, 'api')));
      await clock.sleep(1);
      hub.evidence.tick();
      await receiveHeartbeat(hub, request(), async () => report());
      await observeRotations(hub, new AbortController().signal);
      await stepRotations(hub);
    }
    if (from > kept) await destroyDisabledVersion(hub, 'api', from - kept, operator);
  }
  await leaveFleet(hub, request(), report());
  await hub.trust.save();
  await close();
}

function isAccepted(hub: Hub, token: string): boolean {
  const found = hub.secrets.findToken(token);
  return found !== undefined && hub.secrets.isAccepted(found.secret, found.version);
}

/** The host acknowledges each assignment without opening it, and sends the assigned token. */
async function admitHost(hub: Hub, master: Uint8Array) {
  await addPool(hub, 'seed', { maxHosts: 1, expireAfterMs: 3_600_000 }, operator);
  await issuePoolToken(hub, 'seed', {}, operator);
  const pool = hub.pools.get('seed');
  const key = generateHostKey(systemRandom).public;
  if (pool?.tokens[0] === undefined) throw new Error('the pool has no token');
  const instance = encodeBase64url(systemRandom(16));
  const joining = { pool, tokenId: pool.tokens[0].id, host: HOST, instance, hostKey: key.published };
  await admitToPool(hub, { ...joining, method: 'pool-token', from: '127.0.0.1' });
  const bearer = encodeToken('rcb', deriveHostKey(master, 'heartbeat', HOST, 1));
  const assigned = () => (hub.registry.get(HOST)?.assignments ?? []).flatMap(({ wanted }) => wanted ?? []);
  let seq = 0;
  return {
    request(): IncomingMessage {
      const send = assigned().find(({ secret }) => secret === 'api')?.send ?? 1;
      const token = Buffer.from(hub.secrets.read('api', send).value.reveal()).toString();
      const rawHeaders = ['authorization', `Bearer ${bearer}`, 'x-rollcall-host', HOST, 'x-node-token', token];
      return { rawHeaders, headers: {}, socket: { remoteAddress: '127.0.0.1' } } as unknown as IncomingMessage;
    },
    report: (): HeartbeatBody => ({
      ...{ instance, seq: ++seq, leaseHolder: instance, hostKey: key.fingerprint, refused: [] },
      held: Object.fromEntries(assigned().map(({ secret, epoch, revision }) => [secret, { epoch, revision }])),
      scan: { id: hub.clock.now(), copies: [], more: 0, unread: 0, skipped: [], isComplete: true, gaps: [] },
      agent: { version: '1.0.0' },
      startup: 'fresh',
      sentAt: new Date().toISOString(),
    }),
  };
}
