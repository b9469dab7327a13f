/**
 * An attacker who can write to the database, but does not have the key-encryption key, can destroy data, but not forge
 * it.
 */

import { FakeClock } from '@rollcall/core/testing';
import { beforeEach, describe, expect, it } from 'vitest';
import { findSession } from '../../access/sign-in/sessions.ts';
import { createLink, endSessions, signIn, signOut } from '../../access/sign-in/sign-in.ts';
import { listAudit } from '../../audit/audit.ts';
import { createHubClock } from '../../continuity/clock/hub-clock.ts';
import { readMeta, writeMeta } from '../../database/meta.ts';
import { transact } from '../../database/transaction.ts';
import { findPin } from '../../fleet/pins/host-keys.ts';
import { isUnreadable } from '../../fleet/registry/registry.ts';
import { addExisting, attackerBearer, createHostKey, joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, DAY_MS, HOUR_MS, operator, START_MS, type TestHub } from '../../hub.fixture.ts';
import { readRotation, viewRotation } from '../../secrets/master-key/view.ts';
import { acceptFirstUse, showExposure } from '../pin-keys/accept-first-use.ts';
import { approvePin } from '../pin-keys/decide-pin.ts';
import { rotateSecret } from '../rotate/rotation.fixture.ts';
import { stepRotations } from '../rotate/rotation.ts';

let hub: TestHub;
let host: TestHost;
beforeEach(async () => {
  hub = await createTestHub();
  host = await joinNew(hub, 'agent-7');
});

async function rotate(reason: 'planned' | 'leak'): Promise<void> {
  await rotateSecret(hub, { reason });
  while (await stepRotations(hub));
  await host.heartbeat(hub);
  await host.heartbeat(hub);
  while (await stepRotations(hub));
}

describe('a forged row', () => {
  it('of a pending change cannot put another key under the fingerprint that an operator approves', async () => {
    const reinstalled = createHostKey();
    const attacker = createHostKey();
    const { fingerprint } = reinstalled.public;
    await host.heartbeat(hub, { key: reinstalled });
    hub.tamper(`update host_keys set public = ? where state = 'pending'`, Buffer.from(attacker.public.bytes));
    expect(await codeOf(approvePin(hub, 'agent-7', fingerprint, operator))).toBe('store_unreadable');
    hub.tamper(`update host_keys set public = ? where state = 'pending'`, Buffer.from(reinstalled.public.bytes));
    expect((await findPin(hub.db, hub.vault, 'agent-7'))?.fingerprint).toBe(host.key.public.fingerprint);
    expect((await approvePin(hub, 'agent-7', fingerprint, operator)).pin?.fingerprint).toBe(fingerprint);
  });

  it('of an observed key cannot substitute another key for the approved fingerprint', async () => {
    const older = await addExisting(hub, 'older');
    const attacker = createHostKey();
    const { fingerprint, bytes } = older.key.public;
    await older.heartbeat(hub, { bearer: attackerBearer(hub, 'older', 1, 1) });
    hub.tamper(`update host_keys set public = ? where state = 'observed'`, Buffer.from(attacker.public.bytes));
    expect(await codeOf(approvePin(hub, 'older', fingerprint, operator))).toBe('store_unreadable');
    hub.tamper(`update host_keys set public = ? where state = 'observed'`, Buffer.from(bytes));
    expect((await approvePin(hub, 'older', fingerprint, operator)).pin?.fingerprint).toBe(fingerprint);
  });

  it('of an observed key cannot make a new key old enough for first use', async () => {
    const older = await addExisting(hub, 'older');
    await older.heartbeat(hub, { bearer: attackerBearer(hub, 'older', 1, 1), key: createHostKey() });
    hub.tamper(`update host_keys set since = since - ? where state = 'observed'`, 2 * DAY_MS);
    const until = new Date(hub.wall.now() + HOUR_MS).toISOString();
    expect(await codeOf(acceptFirstUse(hub, { on: true, exposed: 0, until }, operator))).toBe(
      'exposure_not_acknowledged',
    );
    expect(await codeOf(acceptFirstUse(hub, { on: true, exposed: 1, until }, operator))).toBe('nothing_eligible');
    expect(await showExposure(hub)).toMatchObject({ eligible: [], hosts: [{ id: 'older', why: 'keys_unreadable' }] });
  });

  it('of an assignment cannot send a host back to a leaked version', async () => {
    await rotate('leak');
    expect(host.assignment).toMatchObject({ send: 2, accept: [{ version: 2 }] });
    hub.tamper(`update assignments set accept = '[1]', send = 1, revision = revision + 1`);
    await hub.registry.reload('agent-7');
    await codeOf(host.heartbeat(hub));
    expect(host.assignment).toMatchObject({ send: 2, accept: [{ version: 2 }] });
  });

  it('of an assignment cannot fake a proof', async () => {
    await rotateSecret(hub);
    while (await stepRotations(hub));
    hub.tamper(`update assignments set acked_revision = revision`);
    await hub.registry.reload('agent-7');
    expect((await host.heartbeat(hub)).deliveries).toEqual([]);
    const view = await viewRotation(hub, hub.db, await readRotation(hub, hub.db, 'master'));
    expect(view.blockers.map(({ code }) => code)).toContain('host_data_damaged');
  });

  it('of a rotation cannot send the fleet back to a leaked version', async () => {
    await rotate('leak');
    hub.tamper(`update rotations set from_version = 2, to_version = 1, phase = 'switch'`);
    await codeOf(stepRotations(hub));
    await hub.registry.reload('agent-7');
    await codeOf(host.heartbeat(hub));
    expect(host.assignment).toMatchObject({ send: 2, accept: [{ version: 2 }] });
  });

  it('of a rotation cannot change its reason or its excluded hosts', async () => {
    await rotateSecret(hub, { reason: 'leak' });
    hub.tamper(`update rotations set reason = 'planned', excluded_hosts = '["agent-7"]'`);
    expect(await codeOf(stepRotations(hub))).toBe('store_unreadable');
  });

  it.each(['hosts set incarnation', 'host_keys set since', 'assignments set revision'])(
    'with an invalid number (%s) affects only its own host',
    async (column) => {
      const other = await joinNew(hub, 'agent-8');
      hub.tamper(`update ${column} = 1.5 where ${column.startsWith('hosts') ? 'id' : 'host'} = 'agent-7'`);
      await hub.registry.reloadAll();
      const entry = hub.registry.get('agent-7');
      const good = hub.registry.get('agent-8');
      expect([entry, good].map((of) => of !== undefined && isUnreadable(of))).toEqual([true, false]);
      await other.heartbeat(hub);
    },
  );

  it.each(["role = 'admin'", "name = 'grace'", 'expires_at = expires_at + 1', 'epoch = 2', "auth_method = 'oidc'"])(
    'of a session cannot set %s',
    async (change) => {
      const { code } = await createLink(hub, { ...operator, role: 'viewer' });
      const { cookie, csrfToken } = await signIn(hub, code, '127.0.0.1');
      const find = () => findSession(hub, hub.db, ['session', cookie, csrfToken]);
      expect(await find()).toMatchObject({ role: 'viewer' });
      hub.tamper(`update sessions set ${change}`);
      expect(await codeOf(find())).toBe('store_unreadable');
    },
  );

  it('of the audit log is reported, and earlier records can still be read', async () => {
    const records = await listAudit(hub.db, 0, 100);
    hub.tamper(`update audit set details = '{"a":' where seq = ?`, records.length);
    expect(await codeOf(listAudit(hub.db, 0, 100))).toBe('store_unreadable');
    expect(await listAudit(hub.db, 0, records.length - 1)).toEqual(records.slice(0, -1));
  });

  it('of a host cannot remove it from the registry', async () => {
    const start = () => codeOf(rotateSecret(hub));
    hub.tamper(`update hosts set status = 'removed' where id = 'agent-7'`);
    expect(await start()).toBe('hosts_without_pin');
    hub.tamper(`update hosts set status = 'active' where id = 'agent-7'`);
    expect(await start()).toBe('done');
  });

  it.each(['hub_root', 'epoch', 'listen', 'trust_domain', 'clock'] as const)(
    'of the value `%s` is reported as damaged',
    async (key) => {
      await transact(hub.db, (tx) => writeMeta(tx, hub.vault, key, 'as it was written'));
      expect(await readMeta(hub.db, hub.vault, key)).toBe('as it was written');
      hub.tamper('update meta set value = ? where key = ?', 'an attacker’s', key);
      expect(await codeOf(readMeta(hub.db, hub.vault, key))).toBe('store_unreadable');
      hub.tamper('delete from meta where key = ?', key);
      expect(await codeOf(readMeta(hub.db, hub.vault, key))).toBe('store_unreadable');
    },
  );

  it('of the clock cannot set it back, and neither can deleting the row', async () => {
    await hub.wall.advance(HOUR_MS);
    await hub.clock.save(hub.db);
    const start = () => createHubClock(hub.db, hub.vault, new FakeClock(START_MS));
    expect((await start()).now()).toBe(START_MS + HOUR_MS);
    hub.tamper(`update meta set value = '{"floorMs":0,"jumped":false}' where key = 'clock'`);
    expect(await codeOf(start())).toBe('store_unreadable');
    hub.tamper(`delete from meta where key = 'clock'`);
    expect(await codeOf(start())).toBe('store_unreadable');
  });
});

it.each([
  ['assignments', 'host, secret, epoch, revision, accept, send, issued_at, acked_revision, acked_at'],
  ['host_keys', 'public, fingerprint, trust_source, since'],
])('a row of %s is damaged if it is copied to another host', async (table, columns) => {
  const other = await joinNew(hub, 'agent-8');
  const names = columns.split(', ').filter((name) => name !== 'host' && name !== 'secret');
  hub.tamper(
    `update ${table} set (${[...names, 'mac'].join(', ')}) =
      (select ${[...names, 'mac'].join(', ')} from ${table} where host = 'agent-8') where host = 'agent-7'`,
  );
  await hub.registry.catchUp();
  const entries = [host, other].map(({ id }) => hub.registry.get(id));
  expect(entries.map((entry) => entry !== undefined && isUnreadable(entry))).toEqual([true, false]);
  expect(await codeOf(other.heartbeat(hub))).toBe('done');
});

it('a copy of the table `sessions` contains no code, cookie or CSRF token', async () => {
  const link = async () => (await createLink(hub, { ...operator, role: 'viewer' })).code;
  const code = await link();
  const { cookie, csrfToken } = await signIn(hub, await link(), '127.0.0.1');
  const rows = await hub.db.selectFrom('sessions').selectAll().execute();
  expect(rows).toHaveLength(2);
  for (const secret of [code, cookie, csrfToken]) {
    for (const form of [secret, Buffer.from(secret, 'base64url').toString('hex')]) {
      expect(JSON.stringify(rows)).not.toContain(form);
    }
  }
  for (const { digest } of rows) expect(await codeOf(signIn(hub, digest, '127.0.0.1'))).toBe('sign_in_refused');
  expect(await codeOf(signIn(hub, code, '127.0.0.1'))).toBe('done');
});

describe('an old row that is put back', () => {
  const viewer = { ...operator, role: 'viewer' } as const;

  async function copySessions(): Promise<() => Promise<unknown>> {
    const rows = await hub.db.selectFrom('sessions').selectAll().execute();
    return () => hub.db.insertInto('sessions').values(rows).execute();
  }

  it.each(['signed out', 'revoked'])('revives no session that was %s, on any replica', async (how) => {
    const other = await hub.replica('b');
    const { session, cookie, csrfToken } = await signIn(hub, (await createLink(hub, viewer)).code, '127.0.0.1');
    const find = (at: TestHub) => findSession(at, at.db, ['session', cookie, csrfToken]);
    await other.trust.save();
    expect([await find(hub), await find(other)]).toEqual([session, session]);
    const putBack = await copySessions();
    await (how === 'revoked' ? endSessions(hub, '*', operator) : signOut(hub, session));
    await other.trust.save();
    await putBack();
    expect([await find(hub), await find(other)]).toEqual([undefined, undefined]);
    expect(await find(await hub.restart())).toBeUndefined();
  });

  it('revives no used link', async () => {
    const { code } = await createLink(hub, viewer);
    const putBack = await copySessions();
    expect(await codeOf(signIn(hub, code, '127.0.0.1'))).toBe('done');
    await putBack();
    expect(await codeOf(signIn(hub, code, '127.0.0.1'))).toBe('sign_in_refused');
  });
});
