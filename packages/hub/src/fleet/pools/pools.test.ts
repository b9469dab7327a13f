import { copyFileSync, rmSync } from 'node:fs';
import { RETURN_MS } from '@rollcall/core/internal/turnover';
import { beforeEach, describe, expect, it } from 'vitest';
import { readLastChange } from '../../database/changes.ts';
import { createTestHost, joinNew, type TestHost } from '../../host.fixture.ts';
import {
  auditOf,
  codeOf,
  createTestHub,
  DAY_MS,
  HOUR_MS,
  MINUTE_MS,
  operator,
  type TestHub,
} from '../../hub.fixture.ts';
import { changeIdentity } from '../../keys/certificates/assign-identity.ts';
import { poolValues } from '../../monitoring/metrics/collect-values.ts';
import { addHost } from '../../operations/join/add-host.ts';
import { addOperator, removeOperator } from '../../operations/manage-access/manage-operators.ts';
import { evictHost } from '../../operations/manage-hosts/end-host.ts';
import { suspendHost } from '../../operations/manage-hosts/suspend-host.ts';
import { issuePoolToken } from '../../operations/manage-pools/issue-pool-token.ts';
import { addPool, removePool, setPool } from '../../operations/manage-pools/manage-pools.ts';
import { createSecret } from '../../operations/manage-secrets/create-secret.ts';
import { deleteSecret } from '../../operations/manage-secrets/delete-secret.ts';
import { acceptRestore } from '../../operations/restore/accept-restore.ts';
import { cleanUpPools } from '../../operations/turnover/clean-up.ts';
import { expireSilentHosts } from '../../operations/turnover/expire-hosts.ts';
import { addWebPool, EXPIRE_AFTER_MS, joinWith, leave, recover, runFor } from './pool.fixture.ts';

let hub: TestHub;
let token: string;
beforeEach(async () => {
  hub = await createTestHub();
  token = await addWebPool(hub);
  await createSecret(hub, { name: 'api', usedBy: ['pool:web'] }, operator);
  await changeIdentity(hub, 'assign', { identity: '/service/web', hosts: ['pool:web'] }, operator);
});

const join = (id: string, given = token) => joinWith(hub, given, id);
const registered = () => hub.registry.entries().map(({ id }) => id);
const pass = (ms: number, ...alive: TestHost[]) =>
  runFor(hub, ms, () => Promise.all(alive.map((host) => host.heartbeat(hub))));
const LONG_MS = EXPIRE_AFTER_MS + 20_000;

async function grantsOf(host: TestHost): Promise<string[]> {
  const { identities } = await host.heartbeat(hub);
  return [
    ...[...host.tokens.values()].filter(({ accept }) => accept.length > 0).map(({ secret }) => secret),
    ...(identities ?? []),
  ];
}

describe('membership', () => {
  it('decides who has the secrets and identities of the pool', async () => {
    const member = await join('web-k7f2q');
    const other = await joinNew(hub, 'web-by-name');
    expect([await grantsOf(member), await grantsOf(other)]).toEqual([['api', '/service/web'], []]);
    await setPool(hub, 'web', { addHosts: [other.id], removeHosts: [member.id] }, operator);
    expect([await grantsOf(member), await grantsOf(other)]).toEqual([[], ['api', '/service/web']]);
    expect(poolValues(hub).rollcall_pool_hosts).toEqual([{ labels: { pool: 'web' }, value: 1 }]);
  });

  it('survives an eviction and a rejoin', async () => {
    const host = await join('web-1');
    await evictHost(hub, 'web-1', false, operator);
    await host.rejoin(hub);
    expect(await grantsOf(host)).toEqual(['api', '/service/web']);
  });

  it.each(['another pool', 'host add'])(
    'does not pass to a machine that reuses an expired id through %s',
    async (way) => {
      const former = await join('web-1');
      await createSecret(hub, { name: 'own', usedBy: ['web-1'] }, operator);
      await pass(LONG_MS);
      await addPool(hub, 'ci', {}, operator);
      const next = await (way === 'host add'
        ? joinNew(hub, 'web-1')
        : join('web-1', (await issuePoolToken(hub, 'ci', {}, operator)).token));
      expect(await grantsOf(next)).toEqual([]);
      expect([await codeOf(former.heartbeat(hub)), await codeOf(recover(hub, former))]).toEqual([
        'unauthenticated',
        'challenge_unopenable',
      ]);
    },
  );

  it('keeps a pool from being removed, and a later pool with its name inherits nothing', async () => {
    const former = await join('web-1');
    expect(await codeOf(removePool(hub, 'web', operator))).toBe('pool_not_empty');
    await pass(LONG_MS);
    await removePool(hub, 'web', operator);
    expect(await grantsOf(await join('web-2', await addWebPool(hub)))).toEqual([]);
    expect(await codeOf(recover(hub, former))).toBe('host_forgotten');
  });
});

describe('a pool token', () => {
  it.each<[string, string, () => Promise<unknown>]>([
    ['is full', 'web-2', () => setPool(hub, 'web', { maxHosts: 1 }, operator)],
    ['has expired', 'web-2', () => hub.wall.advance(31 * DAY_MS)],
    ['already registered', 'WEB-1', async () => undefined],
    ['is banned', 'web-1', () => evictHost(hub, 'web-1', true, operator)],
    ['does not match', 'web-2', () => setPool(hub, 'web', { hosts: 'www-*' }, operator)],
  ])('tells only the operator why a join fails, and stores nothing: %s', async (cause, id, change) => {
    await join('web-1');
    await change();
    const stored = async () => [
      await readLastChange(hub.db),
      await auditOf(hub),
      await hub.db.selectFrom('pool_joins').selectAll().execute(),
    ];
    const before = await stored();
    expect(await codeOf(join(id))).toBe('unauthenticated');
    expect(hub.pools.refusalsOf('web')[0]?.cause).toContain(cause);
    expect(await stored()).toEqual(before);
  });

  it('answers a retry, but admits a key only once, and no name outside its pattern', async () => {
    const host = await join('web-1');
    await host.join(hub, token);
    await leave(hub, host);
    expect([await codeOf(host.join(hub, token)), await codeOf(join('db-1')), await codeOf(join('web-1'))]).toEqual([
      'unauthenticated',
      'unauthenticated',
      'done',
    ]);
  });

  it('works during the overlap with its successor, also on another replica', async () => {
    const other = await hub.replica('b');
    const next = await issuePoolToken(hub, 'web', { overlapMs: HOUR_MS }, operator);
    await join('web-1');
    await createTestHost('web-2').join(other, next.token);
    await hub.wall.advance(HOUR_MS);
    expect([await codeOf(join('web-3')), await codeOf(join('web-3', next.token))]).toEqual(['unauthenticated', 'done']);
  });

  it('is revoked when the operator who issued it is removed', async () => {
    await addOperator(hub, 'eve', 'operator', operator);
    const hers = await issuePoolToken(hub, 'web', {}, { ...operator, id: 'eve', authMethod: 'operator-token' });
    expect(await removeOperator(hub, 'eve', operator)).toMatchObject({ revokedPoolTokens: ['web'] });
    expect([await codeOf(join('web-1', hers.token)), await codeOf(join('web-1'))]).toEqual(['unauthenticated', 'done']);
  });
});

it.each([true, false])('a restore undoes no revocation in a pool (revoked: %s)', async (revokes) => {
  await join('web-1');
  await join('web-2');
  hub.tamper(`vacuum into '${hub.file}.backup'`);
  await setPool(hub, 'web', { revokeTokens: revokes, removeHosts: revokes ? ['web-1'] : [] }, operator);
  if (revokes) await changeIdentity(hub, 'unassign', { identity: '/service/web', hosts: ['pool:web'] }, operator);
  await hub.close();
  for (const journal of ['-wal', '-shm']) rmSync(`${hub.file}${journal}`, { force: true });
  copyFileSync(`${hub.file}.backup`, hub.file);
  hub = await hub.restart();
  await acceptRestore(hub, operator);
  expect([await codeOf(join('web-3')), hub.registry.get('web-1')?.pool, hub.pools.get('web')?.identities]).toEqual(
    revokes ? ['unauthenticated', null, []] : ['done', 'web', ['/service/web']],
  );
});

describe('an ephemeral host', () => {
  it('can leave permanently, but only while its pool is ephemeral', async () => {
    const first = await join('web-1');
    const second = await join('web-2');
    await leave(hub, first);
    expect(await auditOf(hub)).toContain('host.left web-1 done');
    expect([await codeOf(first.heartbeat(hub)), await codeOf(recover(hub, first))]).toEqual([
      'unauthenticated',
      'host_forgotten',
    ]);
    await setPool(hub, 'web', { expireAfterMs: null }, operator);
    expect(await codeOf(leave(hub, second))).toBe('pool_not_ephemeral');
    await pass(LONG_MS);
    expect(registered()).toEqual(['web-2']);
  });

  it('expires, and returns with its key unless it was banned meanwhile', async () => {
    const [alive, quiet, banned] = [await join('web-1'), await join('web-2'), await join('web-3'), await join('web-4')];
    await suspendHost(hub, 'web-4', operator);
    await pass(EXPIRE_AFTER_MS, alive);
    expect(registered()).toHaveLength(4);
    await pass(10_000, alive);
    expect(registered()).toEqual(['web-1', 'web-4']);
    expect(await codeOf(quiet.heartbeat(hub))).toBe('unauthenticated');
    await evictHost(hub, 'web-3', true, operator);
    await recover(hub, quiet);
    expect(await grantsOf(quiet)).toEqual(['api', '/service/web']);
    expect(await codeOf(recover(hub, banned))).toBe('challenge_unopenable');
    expect(await auditOf(hub)).toEqual(expect.arrayContaining(['host.expired web-2 done', 'host.returned web-2 done']));
  });

  it.each(['restarted', 'frozen'])('gets the whole period after the hub was %s', async (how) => {
    await join('web-1');
    await hub.liveness.writeAll();
    await hub.wall.advance(3 * MINUTE_MS);
    if (how === 'restarted') hub = await hub.restart();
    await pass(EXPIRE_AFTER_MS);
    expect(registered()).toEqual(['web-1']);
    await pass(30_000);
    expect(registered()).toEqual([]);
  });

  it('does not expire while much of its pool is silent, until an operator decides', async () => {
    const [alive] = [await join('web-1'), await join('web-2'), await join('web-3'), await join('web-4')];
    await pass(2 * LONG_MS, alive);
    expect(registered()).toHaveLength(4);
    expect((await auditOf(hub)).filter((line) => line.startsWith('pool.expiry_paused'))).toHaveLength(1);
    expect(poolValues(hub).rollcall_pool_expiry_paused[0]?.value).toBe(1);
    expect(await expireSilentHosts(hub, 'web', operator)).toEqual(['web-2', 'web-3', 'web-4']);
  });

  it('has time to reconnect after the rest of its pool is back', async () => {
    const [late, ...others] = [await join('web-1'), await join('web-2'), await join('web-3')];
    await pass(LONG_MS);
    await pass(MINUTE_MS, ...others);
    expect(registered()).toContain(late.id);
    await pass(LONG_MS, ...others);
    expect(registered()).not.toContain(late.id);
  });

  it('leaves nothing in memory or in the trust record, and its credentials stay invalid after its rows are deleted', async () => {
    const former = await join('web-1');
    await former.heartbeat(hub, { body: { leaseHolder: former.instance } });
    await leave(hub, former, { listener: { address: '127.0.0.1:8443', open: true } });
    await runFor(hub, 10 * MINUTE_MS, () => hub.leases.expire());
    expect([hub.leases.describe('web-1'), hub.reports.of('web-1', 1).listener]).toEqual([null, null]);
    expect(await hub.leases.reclaim('web-1', operator)).toMatchObject({ fencingNumber: 2 });
    await hub.wall.advance(RETURN_MS);
    await cleanUpPools(hub);
    expect(await hub.db.selectFrom('hosts').select('id').execute()).toEqual([]);
    await join('web-1');
    expect(await codeOf(former.heartbeat(hub))).toBe('unauthenticated');
    await hub.trust.save();
    expect(hub.trust.record.lowestIncarnations.size).toBe(0);
  });
});

it('`secret delete` waits for a host with an agent, but not for one without', async () => {
  await addHost(hub, { host: 'printer', token: true }, operator);
  for (const name of ['first', 'second']) await createSecret(hub, { name, usedBy: ['all'] }, operator);
  await deleteSecret(hub, 'first', operator);
  await join('web-1');
  await expect(deleteSecret(hub, 'second', operator)).rejects.toMatchObject({ details: { hosts: ['web-1'] } });
});
