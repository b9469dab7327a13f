/** One host reports callers by address, and another reports the pods. */
import type { PodAddress } from '@rollcall/core/internal/callers';
import { beforeEach, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { importToken, probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';
import { changePolicy } from '../../operations/schedule/policies.ts';
import { issuerCounterpart } from '../issued-login/issuer-counterpart.ts';
import type { IssuerRecord } from '../issued-login/issuer-record.ts';

/** More rounds than a quiet window and the phases before it take. */
const LONG = 12;
const heartbeatMs = 10_000;
const WORKER = 'shop/deployment/worker';
const JOB = 'shop/cronjob/report';

let hub: TestHub;
let api: TestHost;
let cluster: TestHost;
let counts: number[];
let pods: PodAddress[];

beforeEach(async () => {
  hub = await createTestHub({ settings: { heartbeatMs }, ask: { replica: (token) => probeHub(hub, token) } });
  [api, cluster] = [await joinNew(hub, 'api-1'), await joinNew(hub, 'cluster')];
  [counts, pods] = [[0, 0], []];
  await importToken(hub);
  await changePolicy(hub, 'fleet', { set: { unattended: true, quietWindow: '1m' } }, operator);
  await rounds(2);
});

/** `calls` has the version that each address sends. The hub learns of a new pod only after its first call. */
async function rounds(times: number, calls: Record<string, number> = {}): Promise<void> {
  for (let round = 0; round < times; round += 1) {
    const at = new Date(hub.wall.now()).toISOString();
    await hub.wall.advance(heartbeatMs);
    const { revision = 0, accept = [], refuse = [] } = api.tokens.get('fleet') ?? {};
    const samples = Object.entries(calls).map(([address, version]) => {
      counts[version - 1] = (counts[version - 1] ?? 0) + 1;
      return { at, address, userAgent: 'curl/8', route: '', host: null, version };
    });
    const accepts = accept.map(({ version }) => version);
    const refuses = refuse.map(({ version }) => version);
    const probe = { secret: 'fleet', revision, accepts, refuses, randomRefused: true, at };
    const uses = counts.map((count, index) => ({ version: index + 1, count }));
    const usage = { secret: 'fleet', counter: api.instance, uses, samples };
    await api.heartbeat(hub, { body: { services: [{ name: 'api', secret: 'fleet', probe, usage }] } });
    await hub.callers.flush();
    await cluster.heartbeat(hub, { body: { pods: { id: at, namespaces: ['shop'], pods } } });
    do await observeRotations(hub, new AbortController().signal);
    while (await stepRotations(hub));
  }
}

function startPod(workload: string, address: string, end: Pick<PodAddress, 'untilMs'> = {}): void {
  pods.push({ id: `${address}-${hub.wall.now()}`, workload, address, fromMs: hub.wall.now(), ...end });
}

async function runJob(address: string, version: number): Promise<void> {
  startPod(JOB, address, { untilMs: hub.wall.now() });
  await rounds(1, { [address]: version });
  await rounds(1);
}

async function status(): Promise<string> {
  const { rotation, blockers, unverified = [] } = await showRotation(hub, 'fleet');
  return [rotation.phase, ...[...blockers, ...unverified].flatMap(({ address }) => address ?? [])].join(' ');
}

const start = (): Promise<unknown> => rotateSecret(hub, { secret: 'fleet', auto: 'all', batch: 10 });

it('holds a rotation for a CronJob whose address another workload gets, until a run has the new version', async () => {
  await runJob('10.0.0.1', 1);
  hub = await hub.restart();
  await start();
  await rounds(LONG);
  expect(await status()).toBe(`observe ${JOB}`);
  await runJob('10.0.0.2', 1);
  await runJob('10.0.0.3', 1);
  expect(await status()).toBe(`observe ${JOB} ${JOB}`);
  startPod(WORKER, '10.0.0.3');
  await rounds(LONG, { '10.0.0.3': 2 });
  expect(await status()).toBe(`observe ${JOB}`);
  await runJob('10.0.0.4', 2);
  await rounds(4);
  expect(await status()).toBe('done');
  expect((await hub.callers.recent(hub.db, 'fleet')).map(({ address }) => address)).toEqual([JOB, WORKER]);
  await runJob('10.0.0.5', 1);
  expect(hub.refused.of('fleet', 1)).toMatchObject([{ address: JOB }]);
});

it('waits for a silent pod beside one that has switched, but not once it has ended', async () => {
  startPod(WORKER, '10.0.0.1');
  await start();
  await rounds(LONG, { '10.0.0.1': 1 });
  startPod(WORKER, '10.0.0.2');
  await rounds(LONG, { '10.0.0.2': 2 });
  expect(await status()).toBe(`observe ${WORKER}`);
  pods.shift();
  await rounds(5);
  expect(await status()).toBe('done');
});

it('names the logins at an issuer, only for a secret that the reporting host has', async () => {
  await runJob('10.0.0.1', 1);
  const callers = [{ version: 1, address: '10.0.0.1', atMs: hub.clock.now(), isLatest: true }];
  const issuer = { host: 'db', evidence: { usage: { callers } } } as unknown as IssuerRecord;
  const named = ['fleet', 'other'].flatMap((secret) => issuerCounterpart(hub, secret, issuer).listCallersOf(1));
  expect(named.map(({ address }) => address)).toEqual([JOB, '10.0.0.1']);
});
