import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseCredential } from '@rollcall/core/internal/credentials';
import { postgresLoginOf } from '@rollcall/core/issuers';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { issuerContract, openIssuer } from '../../../../../tests/contracts/issuer.ts';
import {
  findPostgres,
  type PostgresServer,
  startPostgresServer,
} from '../../../../../tests/e2e/harness/postgres-server.ts';
import type { Changes, Issuer } from '../../issuer.ts';
import { NotYet } from '../../not-yet.ts';
import { setupOf } from './setup.ts';
import { quoteName } from './sql.ts';

const PASSWORD = 'the-first-password-of-a-role';
const WAIT = { timeout: 60_000, interval: 200 };

/** On 18, the administrator has only what managed servers give. */
const servers = [
  { version: 15, admin: 'postgres' },
  { version: 18, admin: 'manager' },
] as const;

// Skipped where these versions are not installed.
describe.skipIf(servers.some(({ version }) => !findPostgres(version))).each(servers)(
  'roles of PostgreSQL $version, set up by $admin',
  ({ version, admin }) => {
    let server: PostgresServer;
    let attempts = 0;
    beforeAll(async () => {
      const settings = ['wal_level=logical', 'wal_retrieve_retry_interval=200ms', 'authentication_timeout=10min'];
      server = await startPostgresServer(version, [
        ...settings,
        `log_connections=${admin === 'postgres' ? 'off' : 'on'}`,
      ]);
      await server.query(
        'create role manager login createrole; grant pg_monitor, pg_signal_backend to manager with admin option',
      );
      writeFileSync(join(server.dir, 'issuer'), PASSWORD, { mode: 0o600 });
    }, 180_000);
    afterAll(() => server?.stop());

    /** For behavior that does not depend on the version. */
    const itOn = (chosen: number, name: string, test: () => Promise<void>): void => {
      if (chosen === version) it(name, test);
    };

    const settingsOf = (owner: string) => ({
      postgres: `postgresql://${encodeURIComponent(`${owner}_issuer`)}@127.0.0.1:${server.port}/postgres`,
      passwordFile: join(server.dir, 'issuer'),
      log: server.log,
      owner,
      logins: [owner, `${owner}_a`, `${owner}_b`],
    });
    const setUp = (owner: string) => server.psql(setupOf(settingsOf(owner)).join('\n'), admin);

    const adopt = async (owner: string) => {
      if (owner !== 'postgres') await server.query(`create role ${quoteName(owner)} login`, admin);
      const ran = await setUp(owner);
      expect([ran.code, ran.stderr]).toEqual([0, '']);
      await server.query(
        [owner, `${owner}_issuer`].map((role) => `alter role ${quoteName(role)} password '${PASSWORD}'`).join(';'),
      );
      const issuer = (await openIssuer(settingsOf(owner))) as Required<Issuer>;
      const first = parseCredential(
        `postgresql://${encodeURIComponent(owner)}:${PASSWORD}@127.0.0.1:${server.port}/postgres`,
      );
      return { issuer, changes: issuer.changes, first, printed: ran.stdout.toString() };
    };

    const create = (changes: Changes, current: string, returns = false) =>
      changes.create(current, { seed: String(++attempts).padStart(64, 'a'), sinceMs: 0, returns });
    const rotate = async (issuer: Required<Issuer>, current: string, returns = false): Promise<string> => {
      await issuer.check(current, { returns });
      const next = await create(issuer.changes, current, returns);
      await issuer.assertUsable(next, current);
      await issuer.changes.destroy(current, { keep: [next], isUrgent: false });
      return next;
    };

    const connect = async (value: string, beforePassword?: () => Promise<unknown>): Promise<pg.Client> => {
      const { user = '', password = '' } = postgresLoginOf(value) ?? {};
      const address = { host: '127.0.0.1', port: server.port, database: 'postgres' };
      const client = new pg.Client({
        ...address,
        user,
        password: async () => beforePassword?.().then(() => password) ?? password,
      });
      await client.on('error', () => undefined).connect();
      onTestFinished(() => client.end());
      return client;
    };
    const ask = async (value: string, text: string): Promise<unknown> =>
      (await (await connect(value)).query({ text, rowMode: 'array' })).rows[0];
    /** Runs one of the statements that a message names. */
    const follow = (message: unknown, index = 0) =>
      server.query(String(message).split('`')[1 + 2 * index] ?? 'no remedy');

    it('keeps the contract after the printed script, which keeps names as data and can be repeated', async () => {
      const owner = `O'$$"; :is_new \\gset %I ü`;
      expect(await setUp(owner)).toMatchObject({ code: 3, stderr: expect.stringContaining('does not exist') });
      const { first, printed } = await adopt(owner);
      expect(printed).toMatch(/^Set the password.*\n$/);
      const again = await setUp(owner);
      expect([again.code, again.stdout.toString(), again.stderr]).toEqual([0, '', '']);
      expect(await issuerContract(() => openIssuer(settingsOf(owner)), first)).toEqual([]);
    });

    itOn(18, 'names the script if the issuer lacks a right', async () => {
      const { issuer, first } = await adopt('weak');
      await server.query('alter role weak_issuer nocreaterole; revoke pg_signal_backend from weak_issuer', admin);
      await expect(issuer.check(first)).rejects.toThrow('rollcall agent issuer-setup contract');
      await follow((await issuer.warn(first, {})).find((text) => text.includes('needs after a leak')));
      expect(String(await issuer.warn(first, {}))).not.toContain('needs after a leak');
      await setUp('weak');
      await issuer.check(first);
    });

    itOn(18, 'copies settings, follows later changes, and leaves those of the owner', async () => {
      const { issuer, first } = await adopt('tuned');
      await server.query(String.raw`alter role tuned connection limit 9; alter role tuned set lock_timeout = '5s';
      alter role tuned set datestyle = sql, dmy; alter role tuned set application_name = 'a=b, ''c'' \';
      alter role tuned set search_path = ''; alter role tuned in database postgres set search_path = "$user", "A, ""b", public`);
      const names = ['lock_timeout', 'datestyle', 'application_name', 'search_path', 'work_mem'];
      const state = `select ${names.map((name) => `current_setting('${name}')`).join()}, rolconnlimit from pg_roles where rolname = session_user`;
      const original = await ask(first, state);
      const second = await rotate(issuer, first);
      expect(await ask(second, state)).toEqual(original);
      expect(await issuer.warn(second, { returns: true })).toEqual([]);

      const third = await rotate(issuer, second);
      const fourth = await create(issuer.changes, third);
      await server.query(
        `alter role tuned_b reset lock_timeout; alter role tuned_b set work_mem = '9MB'; alter role tuned_b connection limit 8`,
      );
      await issuer.assertUsable(fourth, third);
      expect(await ask(fourth, state)).toEqual(await ask(third, state));
      expect(String(await issuer.warn(fourth, { returns: true }))).toContain(
        'differ in lock_timeout, work_mem, CONNECTION LIMIT,',
      );
      expect(await ask(await rotate(issuer, fourth, true), state)).toEqual(original);
    });

    itOn(18, 'acts as the role that the owner acts as', async () => {
      const { issuer, first } = await adopt('member');
      await server.query('create role team role member; alter role member set role team');
      expect(await ask(await rotate(issuer, first), 'select session_user, current_user')).toEqual(['member_a', 'team']);
    });

    it.each([
      ['audited', `set log_statement = 'ddl'`, 0, `current_setting('log_statement') = 'ddl'`],
      ['tenant', `set app.key = 'private'`, 0, `current_setting('app.key') = 'private'`],
      ['streaming', 'replication', 0, 'rolreplication from pg_roles where rolname = session_user'],
      ['mighty', 'superuser', 1, `current_setting('is_superuser') = 'off'`],
    ])('names a remedy beforehand for the role %s with %s', async (owner, option, remedy, condition) => {
      const { issuer, first } = await adopt(owner);
      await issuer.check(first);
      await server.query(`alter role ${owner} ${option}`);
      const obstacle = await issuer.check(first).catch(String);
      expect(obstacle).not.toContain('private');
      await follow(obstacle, remedy);
      expect(await ask(await rotate(issuer, first), `select ${condition}`)).toEqual([true]);
    });

    itOn(18, 'rotates the first superuser only after an operator has made the issuer one', async () => {
      const { issuer, first, printed } = await adopt('postgres');
      expect(printed).toContain('ALTER ROLE postgres_issuer SUPERUSER');
      await expect(server.query('set role postgres', 'postgres_issuer')).rejects.toThrow('permission denied');
      const obstacle = await issuer.check(first).catch(String);
      expect(obstacle).not.toContain('NOSUPERUSER');
      await follow(obstacle);
      expect(String(await issuer.warn(first, {}))).toContain('postgres_a will act as a superuser');
      const passing = await rotate(issuer, first, true);
      expect(await ask(passing, 'select count(*) > 0 from pg_authid')).toEqual([true]);
      expect(await ask(await rotate(issuer, passing, true), 'select session_user')).toEqual(['postgres']);
    });

    itOn(15, 'lets programs cancel their queries after the return, and in passing after the remedy', async () => {
      const { issuer, first } = await adopt('knex');
      const cancel = async (value: string) =>
        ask(
          value,
          `select query, pg_cancel_backend(pid) from pg_stat_activity where pid = ${String(await ask(value, 'select pg_backend_pid()'))}`,
        );
      const passing = await rotate(issuer, first, true);
      await expect(cancel(passing)).rejects.toMatchObject({ code: '42501' });
      const back = await rotate(issuer, passing, true);
      expect([await cancel(back), await issuer.test(first)]).toEqual([['select pg_backend_pid()', true], false]);
      await follow(await issuer.warn(back, { returns: true }));
      expect(await issuer.warn(back, { returns: true })).toEqual([]);
      expect(await cancel(await rotate(issuer, back, true))).toEqual(['select pg_backend_pid()', true]);
    });

    itOn(18, 'disables only the password of an owner, whatever a session makes of it', async () => {
      const { issuer, changes, first } = await adopt('shop');
      const next = await create(changes, first);
      const ending = { keep: [next], isUrgent: false };
      await changes.disable(first, ending);
      expect([await issuer.test(first), await issuer.list([next])]).toEqual([false, [{ id: 'shop_a', isKnown: true }]]);
      await server.query(`alter role shop valid until 'infinity'`);
      await follow(await changes.enable(first).catch(String));
      await changes.enable(first);
      expect(await issuer.test(first)).toBe(true);
      await follow(await create(changes, next, true).catch(String));
      await issuer.check(next, { returns: true });
      await changes.destroy(first, ending);
      await ask(next, `alter role shop password '${PASSWORD}'`);
      expect(await issuer.test(first)).toBe(false);
      expect(await server.query('select session_user', 'shop')).toEqual([{ session_user: 'shop' }]);
    });

    it('ends the sessions of a leaked owner, also one that is still logging in', async () => {
      const { issuer, changes, first } = await adopt('leaked');
      const open = await connect(first);
      await server.query('alter role leaked connection limit 0');
      const ending = { keep: [await create(changes, first)], isUrgent: true };
      expect(await issuer.test(ending.keep[0] ?? '')).toBe(true);
      await server.query('alter role leaked connection limit -1');
      await open.query(`begin; alter role leaked password 'locked'`);
      const slow = await connect(first, () => expect(changes.disable(first, ending)).rejects.toThrow(NotYet));
      await changes.disable(first, ending);
      for (const session of [open, slow]) await expect(session.query('select pg_sleep(30)')).rejects.toThrow();
    });

    itOn(15, 'takes LOGIN from a leaked owner whose password the server does not check', async () => {
      const { issuer, changes, first } = await adopt('trusted');
      await changes.disable(first, { keep: [], isUrgent: false });
      const rules = join(server.dir, 'data/pg_hba.conf');
      writeFileSync(rules, `host all trusted 127.0.0.1/32 trust\n${readFileSync(rules, 'utf8')}`);
      await server.query('select pg_reload_conf()');
      await expect.poll(() => issuer.test(first), WAIT).toBe(true);
      await vi.waitFor(() => changes.disable(first, { keep: [], isUrgent: true }), WAIT);
      expect(await issuer.test(first)).toBe(false);
    });

    itOn(15, 'keeps a subscription of the owner running, and lets it start again', async () => {
      const { changes, first } = await adopt('subscriber');
      const made =
        await server.psql(`create publication news; select pg_create_logical_replication_slot('news', 'pgoutput');
      alter role subscriber superuser; set role subscriber;
      create subscription news connection 'host=${server.dir} port=${server.port} user=postgres' publication news
        with (create_slot = false, enabled = false);
      reset role; alter role subscriber nosuperuser; alter subscription news enable;`);
      expect(made.stderr).toBe('');
      const workers = () =>
        server.query<{ pid: number }>('select pid from pg_stat_subscription where received_lsn is not null');
      await expect.poll(workers, WAIT).toHaveLength(1);
      const [worker] = await workers();
      await vi.waitFor(() => changes.destroy(first, { keep: [], isUrgent: true }), WAIT);
      expect(await workers()).toEqual([worker]);
      await server.query(`select pg_terminate_backend(${worker?.pid})`);
      await expect.poll(async () => (await workers()).some(({ pid }) => pid !== worker?.pid), WAIT).toBe(true);
    });
  },
);
