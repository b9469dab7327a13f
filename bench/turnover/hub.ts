/**
 * The child process of `bench/turnover.ts`, which checks that a hub does not slow down or grow after many short-lived
 * hosts have joined and left. It runs a hub with its background jobs in the directory given as its argument. The parent
 * process calls the methods of `answers`.
 *
 * The simulated hosts call the hub's handlers directly. Without the cost of TLS, any slowdown in the hub is more
 * visible.
 */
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

const liveHosts: Host[] = [];
let nextHostNumber = 0;
const nextId = () => `runner-${String(nextHostNumber++).padStart(6, '0')}`;
const sendHeartbeat = ({ request, next }: Host) => receiveHeartbeat(hub, request, async () => next());

/** Adds a new host to the pool `ci`, sends its first heartbeat, and returns the host. */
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
  await sendHeartbeat(host);
  // Lets the jobs run.
  await clock.sleep(0);
  return host;
}

const answers = {
  /** Adds hosts until `hosts` of them are live. */
  async join(hosts: number) {
    while (liveHosts.length < hosts) liveHosts.push(await joinOne());
  },
  /** Lets `hosts` hosts join, send one heartbeat and leave. Returns the number of hosts per processor second. */
  async comeAndGo(hosts: number) {
    const startMs = cpuMs();
    for (let count = 0; count < hosts; count += 1) {
      const { request, next } = await joinOne();
      await leaveFleet(hub, request, next());
    }
    return (1_000 * hosts) / (cpuMs() - startMs);
  },
  /**
   * A faster form of `comeAndGo` that writes the database rows directly, in batches. The hub's host registry and its
   * trust record (the file that records evictions and similar changes) still see each host join and leave.
   */
  async comeAndGoInBulk(hosts: number) {
    const templateHost = await readHost(db, vault, liveHosts[0]?.id ?? '');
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
            ids.map((id) => ({ ...templateHost, id, lowercase_id: id, status })),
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
  /** Sends five heartbeats from each live host. Returns heartbeats per processor second, including the jobs' time. */
  async heartbeats() {
    const startMs = cpuMs();
    const passes = 5;
    for (let pass = 0; pass < passes; pass += 1) {
      await Promise.all(liveHosts.map(sendHeartbeat));
      await clock.sleep(0);
    }
    return (1_000 * passes * liveHosts.length) / (cpuMs() - startMs);
  },
  /**
   * Returns the memory in use after garbage collection, and the number of hosts in the trust record. Throws unless the
   * registry has as many hosts as are live.
   */
  async sizes() {
    await hub.trust.save();
    if (hub.registry.size !== liveHosts.length) throw new Error(`the registry has ${hub.registry.size} hosts`);
    // The second collection waits until the first has released all buffers.
    globalThis.gc?.();
    globalThis.gc?.();
    const { heapUsed, external } = process.memoryUsage();
    return { liveBytes: heapUsed + external, recordedHosts: hub.trust.record.lowestIncarnations.size };
  },
};
export type TurnoverAnswers = typeof answers;
answerParent(answers);
