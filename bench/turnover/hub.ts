/** A hub with its jobs, whose hosts call the handlers directly. Without TLS, any slowdown of the hub weighs more. */
import { readFile, writeFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { encodeBase64url } from '@rollcall/core/bytes';
import { deriveHostKey, encodeToken } from '@rollcall/core/keys';
import { generateHostKey } from '@rollcall/core/seal';
import { initHub } from '@rollcall/hub';
import {
  addPool,
  admitToPool,
  assembleHub,
  createSecret,
  generateP256KeyPair,
  inBatches,
  issuePoolToken,
  leaveFleet,
  openDatabase,
  openStorage,
  putHosts,
  readHost,
  receiveHeartbeat,
  runJobs,
  systemRandom,
  transact,
  writeAssignments,
  writeMembers,
} from '@rollcall/hub/parts';
import type { HeartbeatBody } from '@rollcall/protocol';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { createLog } from '@rollcall/protocol/adapters/log';
import { answerParent } from '../heartbeat/process.ts';
import { cpuMs } from '../measure.ts';

const dir = process.argv[2] ?? '';
await initHub({ dir, listen: '127.0.0.1:0' });
const { paths, vault } = openStorage({ dir });
const { db } = await openDatabase(paths.database, { create: false });
const clock = createSystemClock();
const unused = () => Promise.reject(new Error('the benchmark probes nothing'));
const { hub, certificate } = await assembleHub(
  db,
  { heartbeatMs: 1_000, leaseTimeoutMs: 15_000 },
  {
    vault,
    clock,
    random: systemRandom,
    generateKeyPair: generateP256KeyPair,
    log: createLog('error'),
    trustStorage: { read: () => readFile(paths.trustRecord), write: (bytes) => writeFile(paths.trustRecord, bytes) },
    nudgeRotation: () => undefined,
    ask: { replica: unused, host: unused, url: unused },
  },
);
runJobs(hub, clock, certificate);

const operator = { id: 'bench', kind: 'operator', authMethod: 'unix-socket', verified: false } as const;
const master = systemRandom(32);
const key = generateHostKey(systemRandom).public;
await createSecret(hub, { name: 'master', value: encodeBase64url(master) }, operator);
await addPool(hub, 'ci', { maxHosts: 10_000, expireAfterMs: 3_600_000 }, operator);
await issuePoolToken(hub, 'ci', {}, operator);

interface Host {
  readonly id: string;
  readonly request: IncomingMessage;
  readonly next: () => HeartbeatBody;
}

const alive: Host[] = [];
let named = 0;
const nextId = () => `runner-${String(named++).padStart(6, '0')}`;
const beat = ({ request, next }: Host) => receiveHeartbeat(hub, request, async () => next());

async function joinOne(): Promise<Host> {
  const id = nextId();
  const pool = hub.pools.get('ci');
  if (pool?.tokens[0] === undefined) throw new Error('the pool has no token');
  await admitToPool(hub, {
    pool,
    method: 'pool-token',
    tokenId: pool.tokens[0].id,
    host: id,
    instance: id,
    hostKey: key.published,
    from: '127.0.0.1',
  });
  const bearer = encodeToken('rcb', deriveHostKey(master, 'heartbeat', id, 1));
  const request = {
    rawHeaders: ['authorization', `Bearer ${bearer}`, 'x-rollcall-host', id],
    headers: {},
    socket: { remoteAddress: '127.0.0.1' },
  };
  const instance = encodeBase64url(systemRandom(16));
  let seq = 0;
  const next = (): HeartbeatBody => ({
    instance,
    seq: ++seq,
    leaseHolder: instance,
    hostKey: key.fingerprint,
    held: { master: { epoch: 1, revision: 1 } },
    refused: [],
    listener: { address: '127.0.0.1:8443', open: true },
    agent: { version: '1.0.0' },
    startup: 'fresh',
    sentAt: new Date().toISOString(),
  });
  const host = { id, request: request as unknown as IncomingMessage, next };
  await beat(host);
  // Lets the jobs run.
  await clock.sleep(0);
  return host;
}

const answers = {
  async join(hosts: number) {
    while (alive.length < hosts) alive.push(await joinOne());
  },
  async comeAndGo(hosts: number) {
    const startMs = cpuMs();
    for (let count = 0; count < hosts; count += 1) {
      const { request, next } = await joinOne();
      await leaveFleet(hub, request, next());
    }
    return (1_000 * hosts) / (cpuMs() - startMs);
  },
  /** Writes the rows directly. The registry and the trust record still see each host arrive and leave. */
  async comeAndGoInBulk(hosts: number) {
    const model = await readHost(db, vault, alive[0]?.id ?? '');
    const assignment = {
      secret: 'master',
      epoch: 1,
      revision: 1,
      accept: [1],
      send: 1,
      refuse: [],
      issuedAt: Date.now(),
      ackedRevision: 1,
      ackedAt: Date.now(),
    };
    for (const ids of inBatches(Array.from({ length: hosts }, nextId))) {
      for (const [status, state] of [
        ['active', 'member'],
        ['removed', 'left'],
      ] as const) {
        await transact(db, async (tx) => {
          await putHosts(
            tx,
            vault,
            ids.map((id) => ({ ...model, id, lowercase_id: id, status })),
          );
          await writeMembers(
            tx,
            vault,
            ids.map((host) => ({ host, pool: 'ci', state, since: Date.now(), incarnation: 1, joined_by: host })),
          );
          if (state === 'member')
            await writeAssignments(
              tx,
              vault,
              ids.map((host) => ({ ...assignment, host })),
            );
        });
        await hub.registry.catchUp();
        await hub.trust.save();
        await clock.sleep(0);
      }
    }
  },
  /** Per second of processor time, which includes the jobs. */
  async heartbeats() {
    const startMs = cpuMs();
    const passes = 5;
    for (let pass = 0; pass < passes; pass += 1) {
      await Promise.all(alive.map(beat));
      await clock.sleep(0);
    }
    return (1_000 * passes * alive.length) / (cpuMs() - startMs);
  },
  async sizes() {
    await hub.trust.save();
    if (hub.registry.size !== alive.length) throw new Error(`the registry has ${hub.registry.size} hosts`);
    // The second collection waits until the first has released all buffers.
    globalThis.gc?.();
    globalThis.gc?.();
    const { heapUsed, external } = process.memoryUsage();
    return { liveBytes: heapUsed + external, recordedHosts: hub.trust.record.lowestIncarnations.size };
  },
};
export type TurnoverAnswers = typeof answers;
answerParent(answers);
