import { RollcallError } from '@rollcall/core/errors';
import { deriveReport, RecordSelection } from '@rollcall/core/internal/report';
import type { HeartbeatBody } from '@rollcall/protocol';
import { beforeEach, expect, it } from 'vitest';
import { authenticate } from '../../access/authentication/authenticate.ts';
import { listAudit } from '../../audit/audit.ts';
import { addWebPool, EXPIRE_AFTER_MS, joinWith, leave, recover, runFor } from '../../fleet/pools/pool.fixture.ts';
import { createTestHost, joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { listDependents } from '../../secrets/dependents/list-dependents.ts';
import { issueJoinToken } from '../join/add-host.ts';
import { evictHost, removeHost } from '../manage-hosts/end-host.ts';
import { changeParticipants } from '../manage-secrets/create-secret.ts';
import { acceptUnverified } from '../rotate/accept-unverified.ts';
import { observeRotations } from '../rotate/observe-rotations.ts';
import { importToken, probeHub, rotateSecret } from '../rotate/rotation.fixture.ts';
import { advanceRotation, stepRotations } from '../rotate/rotation.ts';
import { showRotation } from '../rotate/show-rotation.ts';
import { expireSilentHosts } from './expire-hosts.ts';

const WINDOW_MS = 3 * MINUTE_MS;

let hub: TestHub;
let token: string;
let hosts: TestHost[];
let launched: number;
let answerProbe: (text: string) => ReturnType<typeof probeHub>;
beforeEach(async () => {
  answerProbe = (text) => probeHub(hub, text);
  hub = await createTestHub({
    settings: { quietWindowMs: WINDOW_MS },
    ask: { replica: (text) => answerProbe(text) },
  });
  token = await addWebPool(hub);
  await importToken(hub, ['pool:web']);
  [hosts, launched] = [[], 0];
  for (let count = 0; count < 4; count += 1) await launch();
  await pass(10_000);
});

async function launch(id = `web-${++launched}`): Promise<TestHost> {
  const host = await joinWith(hub, token, id);
  hosts.push(host);
  return host;
}

/** A service that accepts what its host accepts. */
function reportOf(host: TestHost, oldUses = 0): Partial<HeartbeatBody> {
  const { revision = 0, accept = [], refuse = [] } = host.tokens.get('fleet') ?? {};
  const accepts = accept.map(({ version }) => version);
  const refuses = refuse.map(({ version }) => version);
  const probe = { secret: 'fleet', revision, accepts, refuses, randomRefused: true, at: new Date(0).toISOString() };
  const usage = { secret: 'fleet', counter: host.instance, uses: [{ version: 1, count: oldUses }], samples: [] };
  return { services: [{ name: 'api', secret: 'fleet', probe, usage }] };
}

function pass(ms: number, meanwhile?: () => Promise<unknown>): Promise<void> {
  return runFor(hub, ms, async () => {
    for (const host of [...hosts, ...hosts]) await host.heartbeat(hub, { body: reportOf(host) });
    await meanwhile?.();
    do await observeRotations(hub, new AbortController().signal);
    while (await stepRotations(hub));
  });
}

async function replace({ oldUses = 0, keepsName = false } = {}): Promise<void> {
  const oldest = hosts.shift() as TestHost;
  await leave(hub, oldest, reportOf(oldest, oldUses));
  await hub.wall.advance(keepsName ? 1 : 0);
  await launch(keepsName ? oldest.id : undefined);
}

async function status(): Promise<string[]> {
  const { rotation, blockers, unverified = [] } = await showRotation(hub, 'fleet');
  const open = [...blockers, ...unverified.filter(({ accepted }) => accepted === undefined)];
  return [rotation.phase, ...rotation.excluded, ...open.map(({ who, code }) => `${who} ${code}`)];
}

const start = () => rotateSecret(hub, { secret: 'fleet', auto: 'to_disable', batch: 10 });

it.each([false, true])(
  'ends the quiet window although no host lives that long (names are reused: %s)',
  async (keepsName) => {
    // The first hosts are no longer new.
    await hub.wall.advance(6 * MINUTE_MS);
    await pass(10_000);
    await start();
    await pass(WINDOW_MS - 10_000, () => replace({ keepsName }));
    expect(await status()).toContain('pool:web quiet_window');
    await pass(2 * MINUTE_MS, () => replace({ keepsName }));
    expect(await status()).toEqual(['observe']);
  },
);

it('restarts the window for a use that only the last report of a leaving host shows', async () => {
  await start();
  await pass(WINDOW_MS + MINUTE_MS);
  expect(await status()).toEqual(['observe']);
  await replace({ oldUses: 1 });
  await pass(WINDOW_MS - 10_000);
  expect(await status()).toEqual(['observe', 'pool:web quiet_window']);
  await pass(10_000);
  expect(await status()).toEqual(['observe']);
});

it('names the hosts that left, were removed or were evicted in the report', async () => {
  await start();
  await pass(MINUTE_MS);
  await replace();
  hosts.splice(0, 2);
  await removeHost(hub, 'web-2', operator);
  await evictHost(hub, 'web-3', false, operator);
  await pass(WINDOW_MS + MINUTE_MS);
  await advanceRotation(hub, 'fleet', 'observe', operator);
  const selection = new RecordSelection((await showRotation(hub, 'fleet')).rotation.id);
  for (const record of await listAudit(hub.db, 0, 500)) selection.add(record);
  const [leg] = deriveReport(selection, 'test')?.legs ?? [];
  expect(leg?.departed).toEqual({ names: ['web-1'], count: 1 });
  expect(leg?.exclusions).toMatchObject([{ names: ['web-2'], by: { id: operator.id } }]);
  expect(leg?.notProven.find(({ code }) => code === 'evicted')?.text).toMatch(/: web-3\.$/);
});

it('waits for a new host that has seen the old token', async () => {
  await start();
  await pass(WINDOW_MS + MINUTE_MS);
  const host = await launch();
  await host.heartbeat(hub, { body: reportOf(host, 1) });
  expect(await status()).toEqual(['observe', 'web-5/api quiet_window']);
});

it('lists the gap of a vanished host as unverified, until an operator accepts it for the pool', async () => {
  await start();
  await pass(WINDOW_MS + MINUTE_MS);
  hosts.shift();
  for (const ms of [MINUTE_MS, EXPIRE_AFTER_MS]) {
    await pass(ms);
    expect(await status()).toEqual(['observe', 'pool:web hosts_vanished']);
  }
  await acceptUnverified(hub, 'fleet', { code: 'hosts_vanished', who: ['pool:web'], reason: 'spot' }, operator);
  hosts.shift();
  await pass(MINUTE_MS);
  expect(await status()).toEqual(['observe']);
});

it('keeps the gap of a host that leaves, unless it is an accepted risk', async () => {
  await acceptUnverified(
    hub,
    'fleet',
    { code: 'log_truncated', who: ['pool:web'], inAdvance: true, reason: 'logrotate' },
    operator,
  );
  await start();
  await pass(WINDOW_MS + MINUTE_MS);
  for (const [code = '', ...open] of [['log_truncated'], ['log_lost', 'pool:web hosts_vanished']]) {
    const host = hosts.shift() as TestHost;
    const report = reportOf(host);
    await leave(hub, host, {
      ...report,
      services: report.services?.map((one) => ({ ...one, gaps: [{ code }] })) ?? [],
    });
    expect(await status()).toEqual(['observe', ...open]);
  }
});

it('waits for a partitioned pool, and for an offline host outside the pool', async () => {
  const db = await joinNew(hub, 'db-1');
  await changeParticipants(hub, 'fleet', { add: ['db-1'] }, operator);
  hosts.push(db);
  await start();
  await pass(WINDOW_MS + MINUTE_MS);
  hosts.length = 1;
  await pass(2 * EXPIRE_AFTER_MS);
  expect(await status()).toEqual(expect.arrayContaining(['db-1/api host_offline', 'web-2/api host_offline']));
});

it('waits for a host that vanished before it accepted the new token, until that host expires', async () => {
  hosts.shift();
  await start();
  await pass(MINUTE_MS);
  expect(await status()).toEqual(['accept', 'web-1/api host_offline']);
  expect((await launch()).tokens.get('fleet')).toMatchObject({ send: 1, accept: [{ version: 2 }, { version: 1 }] });
  await pass(EXPIRE_AFTER_MS);
  expect(await status()).toEqual(['accept', 'pool:web/api service_vanished']);
  await acceptUnverified(hub, 'fleet', { code: 'service_vanished', reason: 'spot' }, operator);
  await pass(MINUTE_MS);
  expect((await status())[0]).toBe('observe');
});

it('keeps a service on record that outlives its agent, until the host is back', async () => {
  const orphans = async () => (await listDependents(hub, hub.db)).filter(({ health }) => health === 'orphaned');
  const [ended, stopped] = hosts.splice(0, 2) as [TestHost, TestHost];
  await leave(hub, ended, { ...reportOf(ended), keepsKey: true });
  await leave(hub, stopped, { ...reportOf(stopped), keepsKey: true, stillRunning: ['api'] });
  expect(await orphans()).toMatchObject([{ host: stopped.id, health: 'orphaned' }]);
  await recover(hub, stopped);
  hosts.push(stopped);
  await pass(MINUTE_MS);
  expect(await orphans()).toEqual([]);
});

it('names the paused expiry, and goes on after `pool expire`', async () => {
  hosts.length = 1;
  await start();
  await pass(4 * EXPIRE_AFTER_MS);
  expect((await status()).slice(0, 2)).toEqual(['accept', 'pool:web pool_expiry_paused']);
  await expireSilentHosts(hub, 'web', operator);
  expect((await showRotation(hub, 'fleet')).blockers).toEqual([]);
});

it('expires hosts that were replaced at once, after three periods', async () => {
  hosts.length = 0;
  await launch();
  await pass(3 * EXPIRE_AFTER_MS);
  expect(hub.registry.size).toBe(5);
  await pass(10_000);
  expect(hub.registry.size).toBe(1);
});

it.each(['dead', 'stuck'])(
  'switches healthy hosts before the deadline of a leak, although one is %s',
  async (state) => {
    await changeParticipants(hub, 'fleet', { add: ['all'] }, operator);
    const other = await joinNew(hub, 'db-1');
    const repeat = () => other.heartbeat(hub, { body: reportOf(other), lost: true });
    await repeat();
    const meanwhile = state === 'stuck' ? repeat : undefined;
    await rotateSecret(hub, { secret: 'fleet', reason: 'leak', deadlineMs: hub.clock.now() + 12 * MINUTE_MS });
    await pass(7 * MINUTE_MS - 10_000, meanwhile);
    expect((await status())[0]).toBe('accept');
    await pass(2 * MINUTE_MS, meanwhile);
    for (const { tokens } of hosts)
      expect(tokens.get('fleet')).toMatchObject({ send: 2, accept: [{ version: 2 }, { version: 1 }] });
  },
);

it('switches nobody before the deadline of a leak until the hub has passed its own probe', async () => {
  await rotateSecret(hub, { secret: 'fleet', reason: 'leak', deadlineMs: hub.clock.now() + 12 * MINUTE_MS });
  answerProbe = () => Promise.reject(new RollcallError('unavailable'));
  await pass(8 * MINUTE_MS);
  expect(await status()).toEqual(['accept', 'replica:local hub_not_probed']);
  answerProbe = (text) => probeHub(hub, text);
  await pass(2 * MINUTE_MS);
  for (const { tokens } of hosts) expect(tokens.get('fleet')?.send).toBe(2);
});

it('switches callers while an unconfirmed clock makes the hub answer the leaked version with 503', async () => {
  const deadlineMs = hub.clock.now() + 60 * MINUTE_MS;
  await rotateSecret(hub, { secret: 'fleet', reason: 'leak', deadlineMs, auto: 'to_disable' });
  for (const host of [...hosts, ...hosts]) await host.heartbeat(hub, { body: reportOf(host) });
  hub.wall.setWall(deadlineMs + MINUTE_MS);
  const present = (text = '') => codeOf(authenticate(hub, { rawHeaders: ['X-Node-Token', text] }));
  const old = hosts[0]?.tokenText('fleet', 1);
  answerProbe = async (text) => {
    if ((await present(text)) === 'unavailable') throw new RollcallError('unavailable');
    return probeHub(hub, text);
  };
  await observeRotations(hub, new AbortController().signal);
  while (await stepRotations(hub));
  expect((await status())[0]).toBe('switch');
  expect([await present(old), await present(hosts[0]?.tokenText('fleet', 2))]).toEqual(['unavailable', 'done']);
});

it('does not wait for the spare names of a join token, but lists them while the token is an imported one', async () => {
  await changeParticipants(hub, 'fleet', { add: ['all'] }, operator);
  const spare = await issueJoinToken(hub, { hosts: 'db-[1-3]' }, operator);
  await rotateSecret(hub);
  await start();
  await pass(MINUTE_MS);
  expect(await status()).toEqual(['accept', 'fleet names_unused']);
  await acceptUnverified(hub, 'fleet', { code: 'names_unused', reason: 'no such machines' }, operator);
  await pass(MINUTE_MS);
  const late = createTestHost('db-2');
  await late.join(hub, spare.token);
  expect([late.assignment?.send, late.tokens.get('fleet')?.send]).toEqual([2, 2]);
});
