/** An attacker who can write to the database changes its triggers, or the `changes` table. */
import { routes } from '@rollcall/protocol';
import { beforeEach, describe, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestTls } from '../../http/fleet-tls.fixture.ts';
import { codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import type { HubStatus } from '../../monitoring/health/hub-status.ts';
import { createSelfChecks } from '../../monitoring/health/self-checks.ts';
import { issueHostToken } from '../../operations/manage-access/issue-host-token.ts';
import { addOperator } from '../../operations/manage-access/manage-operators.ts';
import { evictHost } from '../../operations/manage-hosts/end-host.ts';
import { acceptRestore } from '../../operations/restore/accept-restore.ts';
import { createCode, createTestDashboard, openSession } from '../../server/dashboard.fixture.ts';
import { createOperatorTcp } from '../../server/operator-listener.ts';

let hub: TestHub;
let host: TestHost;
let admin: string;
beforeEach(async () => {
  hub = await createTestHub();
  host = await joinNew(hub, 'web-1');
  admin = (await addOperator(hub, 'ada', 'admin', operator)).token;
});

async function post(url: string, payload: object = {}, token = admin) {
  const app = createOperatorTcp(hub, createTestTls(), async () => [], {} as HubStatus);
  const response = await app.inject({ method: 'POST', url, payload, headers: { authorization: `Bearer ${token}` } });
  return { outcome: response.statusCode === 200 ? 'done' : response.body, answer: response.json() };
}

function dropTriggers(...tables: string[]): void {
  for (const table of tables)
    for (const event of ['insert', 'update', 'delete'])
      hub.tamper(`drop trigger if exists ${table}_${event}_is_a_change`);
}

/** Copies the rows. Returns the statements that put them back. */
function copyRows(...tables: string[]): string {
  for (const table of tables) hub.tamper(`create table old_${table} as select * from ${table}`);
  return tables.map((table) => `insert or replace into ${table} select * from old_${table};`).join(' ');
}

const endings = [
  ['/v1/hosts/web-1/evict', { ban: true }],
  ['/v1/hosts/web-1/remove', {}],
  ['/v1/hosts/web-1/suspend', {}],
] as const;

describe('without triggers', () => {
  beforeEach(() => dropTriggers('hosts', 'host_keys', 'host_tokens', 'assignments', 'operators', 'auth_policies'));

  it.each(endings)('%s takes effect, and survives replayed rows and a restart', async (url, body) => {
    const putBack = copyRows('hosts', 'host_keys');
    expect(await codeOf(host.heartbeat(hub))).toBe('done');
    expect((await post(url, body)).outcome).toBe('done');
    expect(await codeOf(host.heartbeat(hub))).toBe('unauthenticated');
    hub.tamper(`pragma foreign_keys = off; ${putBack}`);
    expect(await codeOf(host.heartbeat(await hub.restart()))).toBe('unauthenticated');
  });

  it.each(['remove', 'rotate-token'])('operator %s survives a replayed row', async (verb) => {
    const { token } = await addOperator(hub, 'eve', 'admin', operator);
    const putBack = copyRows('operators');
    expect((await post('/v1/hosts', { host: 'web-2' }, token)).outcome).toBe('done');
    expect((await post(`/v1/operators/eve/${verb}`)).outcome).toBe('done');
    hub.tamper(putBack);
    expect((await post('/v1/hosts', { host: 'web-3' }, token)).outcome).toContain('token invalid');
  });

  it('the check of the trust record lists the missing triggers', async () => {
    const certificate = { hasEnded: false, isLate: false };
    const checks = await createSelfChecks(hub, { areJobsAlive: () => true, certificate })();
    const hint = expect.stringContaining('hosts_insert_is_a_change');
    expect(checks.find(({ code }) => code === 'trust_record')).toMatchObject({ ok: false, isWarning: true, hint });
  });
});

describe.each([true, false])('a trigger that undoes the write: %s', (isHostile) => {
  const outcome = isHostile ? 'revocation_unconfirmed' : 'done';
  const undo = (event: string, table: string, first = '') => {
    const putBack = copyRows(table);
    if (isHostile) hub.tamper(`create trigger undo after ${event} on ${table} begin ${first} ${putBack} end`);
  };

  it.each(endings)('%s', async (url, body) => {
    undo('update', 'hosts');
    expect((await post(url, body)).outcome).toContain(outcome);
  });

  it('operator remove', async () => {
    await addOperator(hub, 'eve', 'admin', operator);
    undo('delete', 'operators');
    expect((await post('/v1/operators/eve/remove')).outcome).toContain(outcome);
  });

  it('operator sign-out', async () => {
    await openSession(createTestDashboard(hub), await createCode(hub));
    undo('delete', 'sessions');
    expect((await post(routes.endSessions.path, { name: '*' })).outcome).toContain(outcome);
  });

  it('the revocation of a host token', async () => {
    const { id } = await issueHostToken(hub, 'web-1', operator);
    undo('delete', 'host_tokens');
    const url = routes.revokeHostToken.path.replace(':host', 'web-1').replace(/:\w+/, id);
    expect((await post(url)).outcome).toContain(outcome);
  });

  it('auth-method deny', async () => {
    const url = routes.decideAuthMethod.path.replace(/:\w+/, 'shared-token');
    expect((await post(url, { isAccepted: true, reason: 'test' })).outcome).toBe('done');
    undo('update', 'auth_policies', 'delete from auth_policies;');
    expect((await post(url, { isAccepted: false, reason: 'test' })).outcome).toContain(outcome);
  });
});

it.each([undefined, 'ENOSPC'])('an eviction reports the write error of the trust record: %s', async (error) => {
  hub.trustStorage.error = error;
  const { outcome, answer } = await post('/v1/hosts/web-1/evict');
  expect([outcome, answer.trustRecordError]).toEqual(['done', error]);
  expect(await codeOf(host.heartbeat(hub))).toBe('unauthenticated');
});

it.each([undefined, 'ENOSPC'])('other revocations report the write error of the trust record: %s', async (error) => {
  await addOperator(hub, 'eve', 'admin', operator);
  const { id } = await issueHostToken(hub, 'web-1', operator);
  hub.trustStorage.error = error;
  for (const [url, body] of [
    ['/v1/operators/eve/rotate-token', {}],
    ['/v1/operators/eve/remove', {}],
    [`/v1/hosts/web-1/tokens/${id}/revoke`, {}],
    ['/v1/auth-methods/shared-token', { isAccepted: false, reason: 'test' }],
    [routes.endSessions.path, { name: '*' }],
  ] as const) {
    const { outcome, answer } = await post(url, body);
    expect([url, outcome, answer.trustRecordError]).toEqual([url, 'done', error]);
  }
});

it('every replica follows changes again after a forged change number and accept-restore', async () => {
  const replicas = [hub, await hub.replica('b')];
  const sync = async () => {
    for (const { trust, registry } of replicas) await trust.save().then(registry.catchUp);
  };
  hub.tamper(`insert into changes values ('zz', 1000)`);
  await sync();
  hub.tamper(`delete from changes where host = 'zz'`);
  await sync();
  await acceptRestore(hub, operator);
  await sync();
  for (const replica of replicas) expect(await codeOf(host.heartbeat(replica))).toBe('done');
  await evictHost(hub, 'web-1', true, operator);
  await sync();
  for (const replica of replicas) expect(await codeOf(host.heartbeat(replica))).toBe('unauthenticated');
});
