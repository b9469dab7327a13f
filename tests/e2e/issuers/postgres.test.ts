/** The PostgreSQL issuer against a real server, as a user with CREATEROLE: faults, kills and leaks. */
import { globSync, readFileSync, rmSync } from 'node:fs';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Database, queryOnce, startDatabase } from '../../../examples/database/servers.ts';
import { type Child, startChild } from '../harness/child.ts';
import { runTool } from '../harness/tool.ts';
import { useFleet } from '../harness/use-fleet.ts';
import { whileCalling } from '../harness/while-calling.ts';
import { addIssuerHost, HOST, hasPostgres, hubFlags, IssuedSecret } from './issued-secret.ts';

const ODD = `b"; drop role x; --'$(id) :\\ü%`;

// Runs only where PostgreSQL is installed.
describe.runIf(hasPostgres)('the PostgreSQL issuer', { timeout: 180_000 }, () => {
  const fleet = useFleet({ hubFlags });
  let database: Database;
  let startAgent: () => Child;
  let agent: Child;

  beforeAll(async () => {
    database = await startDatabase();
    const issuers = ['odd', 'rights', 'usage', 'leak', 'kills', 'drill'].map((secret) => {
      return {
        secret,
        ...database.settings,
        owner: `${secret} Owner`,
        logins: [`${secret}_a`, secret === 'odd' ? ODD : `${secret}_b`],
      };
    });
    startAgent = await addIssuerHost(fleet(), [
      ...issuers,
      { secret: 'shop', ...database.settings, owner: 'shop', logins: ['shop', 'shop_a', 'shop_b'], alternate: true },
      { secret: 'till', ...database.settings, owner: 'till', logins: ['till', 'till_a'] },
    ]);
    agent = startAgent();
  }, 120_000);
  afterAll(() => database?.stop());

  const adopt = async (name: string) =>
    new IssuedSecret(fleet(), name).import(`\ufeff${await database.addLogin(`${name} Owner`, `${name}_a`)}\r\n`);
  const works = (url: string, application?: string) =>
    queryOnce(url, 'select 1', application).then(Boolean, () => false);
  const configure = async (setting: string) => {
    await database.query(`alter system set ${setting}`);
    await database.query('select pg_reload_conf()');
  };
  const connect = async (url: string) => {
    const client = new pg.Client({ connectionString: url, application_name: 'worker' }).on('error', () => undefined);
    await client.connect();
    return client;
  };

  it('leaves a working login and no unknown one if hub, agent and database are killed at every step', async () => {
    const secret = await adopt('kills');
    const old = secret.read('url');
    const killAll = async () => {
      await Promise.all([fleet().hub().kill('SIGKILL'), agent.kill('SIGKILL'), database.crash()]);
      expect(await works(secret.read('url'))).toBe(true);
      await fleet().startHub();
      agent = startAgent();
    };
    /** Kills while the issuer's statement waits for a lock. */
    const killInStatement = async (trigger: () => unknown) => {
      void database.query('begin; lock pg_authid in share mode; select pg_sleep(120)').catch(() => undefined);
      const waits = (event: string) =>
        secret.until(
          event,
          async () => (await database.query(`select from pg_stat_activity where wait_event = '${event}'`)).length > 0,
        );
      await waits('PgSleep');
      await trigger();
      await waits('relation');
      await killAll();
    };
    await killInStatement(() => void secret.start({ auto: 'off' }).catch(() => undefined));
    await secret.advance('accept');
    await killAll();
    await secret.advance('switch');
    await killInStatement(() => secret.advance('observe'));
    await secret.reach('done');
    expect([await works(old), await works(secret.read('url'))]).toEqual([false, true]);
    expect(await database.query(`select usename from pg_user where usename like 'kills%'`)).toEqual([
      { usename: 'kills_b' },
    ]);
    expect((await secret.show()).versions.map(({ state }) => state)).toEqual(['disabled', 'current']);
  });

  it('adopts a login that keeps its schema and grants, and alternates without it', async () => {
    await database.query(`create role shop login password 'the-password-of-the-shop'; grant shop to rollcall with admin option;
      create schema authorization shop create table orders (); create table prices (); grant select on prices to shop`);
    const old = `postgresql://shop:the-password-of-the-shop@127.0.0.1:${database.port}/postgres`;
    const secret = await new IssuedSecret(fleet(), 'shop').import(old);
    for (const user of ['shop_a', 'shop_b']) {
      await secret.start();
      await secret.advance('observe');
      await secret.reach('done');
      const rows = await queryOnce(secret.read('url'), 'select session_user, count(*) from orders, prices');
      expect([rows, await works(old)]).toEqual([[{ session_user: user, count: '0' }], false]);
      if (user === 'shop_b') break;
      const enabled = await fleet().rollcall('secret', 'enable', 'shop', '--version', '1', '--for', '1h');
      expect(enabled.stdout).toContain('will enable version 1');
      await secret.until('the old login works', () => works(old));
      await fleet().ask('POST', '/v1/secrets/shop/disable', { version: 1 });
    }
  });

  it('lets a forgotten job back in after two legs, and returns by itself, across kills', async () => {
    await database.query(
      `create role till login password 'thé ｆirst password of the till'; grant till to rollcall with admin option`,
    );
    const old = `postgresql://till:${encodeURIComponent('thé ｆirst password of the till')}@127.0.0.1:${database.port}/postgres`;
    const secret = await new IssuedSecret(fleet(), 'till').import(old);
    const endOn = (version: number) =>
      secret.until(`version ${version}`, async () => {
        const { rotation } = await secret.status();
        return rotation.phase === 'done' && rotation.to === version;
      });
    const restart = async () => {
      await Promise.all([fleet().hub().kill('SIGKILL'), agent.kill('SIGKILL')]);
      await fleet().startHub();
      agent = startAgent();
    };
    const results = await whileCalling(
      () => works(secret.read('url'), 'program'),
      async () => {
        await secret.start({ auto: 'all' });
        await endOn(3);
        expect(await works(old, 'job')).toBe(false);
        const advice = await secret.until('the advice', async () => {
          const { stdout } = await fleet().rollcall('secret', 'show', 'till');
          return /rollcall (secret enable .*)/.exec(stdout)?.[1];
        });
        const enabled = await fleet().rollcall(...advice.split(' '));
        expect([enabled.code, enabled.stdout]).toEqual([0, expect.stringContaining('Version 1 does not work yet')]);
        await restart();
        await secret.until('the old password works', () => works(old, 'job'));
        expect(secret.read('user')).toBe('till_a');
        await fleet().ask('POST', '/v1/secrets/till/enable', { version: 1, forMs: 1_000 });
        await restart();
        await endOn(5);
      },
    );
    expect([results, secret.read('user'), await works(old)]).toEqual([[true], 'till', false]);
  });

  it('keeps role names as data in SQL and in every format, and passwords out of all logs', async () => {
    const secret = await adopt('odd');
    await configure(`log_statement = 'ddl'`);
    await secret.start();
    await secret.until('the switch', async () => secret.read('user') === ODD);
    await configure(`log_statement = 'none'`);
    const psql = `psql -XwAt -h 127.0.0.1 -p ${database.port} -c 'select session_user, current_user'`;
    for (const script of [
      `set -a; . ./env; ${psql}`,
      `${psql} "$(cat url)"`,
      `PGPASSFILE=pgpass ${psql} -U "$(cat user)" postgres`,
    ]) {
      const ran = await runTool('sh', ['-c', script], { cwd: secret.path('') });
      expect(ran.stdout.toString(), ran.stderr).toBe(`${ODD}|odd Owner\n`);
    }
    const place = ['--state', fleet().stateOf(HOST), '--config', `${fleet().dir}/${HOST}.yaml`];
    const query = `psql -XwAt -c 'select session_user'`;
    const job = startChild({
      name: 'run',
      args: [
        'run',
        ...place,
        '--secret',
        'odd',
        '--',
        'sh',
        '-c',
        `${query}; env -i PATH="$PATH" ${query} "$DATABASE_URL"`,
      ],
      env: { PATH: process.env['PATH'] ?? '' },
      recorder: fleet().recorder,
    });
    expect([(await job.ended).code, job.stdout()], job.stderr()).toEqual([0, `${ODD}\n${ODD}\n`]);
    await secret.until('the login is seen', async () =>
      (await secret.show()).recentCallers?.some(({ version }) => version === 2),
    );
    const log = globSync(database.settings.log)
      .map((path) => readFileSync(path, 'utf8'))
      .join('');
    expect(log).toContain("password 'SCRAM-SHA-256$");
    const audit = JSON.stringify(await fleet().ask('GET', '/v1/audit'));
    expect(log + audit + agent.stderr() + fleet().hub().stderr()).not.toContain(secret.read('password'));
    await secret.advance('observe');
  });

  it('blocks with the cause for a missing privilege, a login in use, and different privileges', async () => {
    const secret = await adopt('rights');
    await database.query(
      `alter role rollcall nocreaterole; create table own (); grant select on own to rights_a; alter role rights_a set work_mem = '9MB'`,
    );
    await expect(secret.start()).rejects.toThrow(/issuer_pending.*permission denied/);
    const status = await fleet().rollcall('status');
    expect([status.code, status.stdout]).toEqual([3, expect.stringContaining('create: permission denied')]);
    await database.query(
      `alter role rollcall createrole; set role rollcall; create role rights_b login password 'of another team'`,
    );
    await secret.problem('rights_b can log in');
    await database.query('alter role rights_b nologin');
    await secret.blocker('issuer_problem', 'rights_a has objects or grants of its own');
    expect(secret.read('user')).toBe('rights_a');
    await database.query('revoke select on own from rights_a');
    await secret.advance('observe');
    expect(await queryOnce(secret.read('url'), 'show work_mem')).toEqual([{ work_mem: '9MB' }]);
  });

  it('names copies, open and short connections and refused callers, and is unverified without the log', async () => {
    const secret = await adopt('usage');
    const old = secret.read('url');
    const copy = fleet().write('searched/job.sh', `PGPASSWORD=${secret.read('password')} psql\n`);
    const worker = await connect(old);
    await secret.start();
    expect(await secret.blocker('old_login_connected')).toMatchObject({
      address: '127.0.0.1',
      userAgent: 'worker',
      version: 1,
    });
    expect(await secret.blocker('copy_found')).toMatchObject({ place: copy });
    rmSync(copy);
    await fleet().ask('POST', '/v1/secrets/usage/scan', {});

    // This login happens while the agent is down.
    await agent.kill('SIGKILL');
    expect(await works(old, 'nightly report')).toBe(true);
    agent = startAgent();
    const unverified = async () => JSON.stringify((await secret.status()).unverified);
    await secret.until('the job is named', async () => /127\.0\.0\.1[^}]*nightly report/.test(await unverified()));
    expect(await unverified()).not.toMatch(/logins_unlogged|rollcall-/);
    await configure('log_connections = off');
    await secret.until('usage is unverified', async () => (await unverified()).includes('logins_unlogged'));
    const advice = (await fleet().rollcall('rotation', 'status', 'usage')).stdout.replaceAll(/\s+/g, ' ');
    await configure(`${/Turn on `?(\w+)/.exec(advice)?.[1]} = on`);
    await secret.until('logins are seen again', async () => !(await unverified()).includes('logins_unlogged'));
    await expect(secret.post('advance', {})).rejects.toThrow('phase_blocked');
    expect(advice).toContain('Make that program reconnect with the credential in its token file.');
    await secret.until('the file has the new login', async () => secret.read('url') !== old);
    const reconnected = await connect(secret.read('url'));
    const results = await whileCalling(
      () => reconnected.query('select 1').then(Boolean),
      async () => {
        await worker.end();
        await secret.advance('observe');
        await secret.reach('done');
      },
    );
    await reconnected.end();
    expect(results).toEqual([true]);
    expect(await works(old, 'nightly report')).toBe(false);
    const refused = await secret.until('the refusal', async () => (await secret.show()).refusedCallers?.[0]);
    expect(refused).toMatchObject({ version: 1, userAgent: 'nightly report' });
  });

  it('rehearses, and reuses the second login for a leak during the next rehearsal', async () => {
    const secret = await adopt('drill');
    const old = secret.read('url');
    const rehearse = async (): Promise<pg.Client> => {
      // This connection keeps the rehearsal in the observe phase.
      const worker = await connect(old);
      await fleet().ask('POST', '/v1/rehearsals', { secret: 'drill', observeMs: 600_000 });
      await secret.reach('observe');
      await secret.until('the file has the new login', async () => secret.read('url') !== old);
      return worker;
    };
    const first = await rehearse();
    const rehearsed = secret.read('url');
    await first.end();
    await secret.reach('rolled_back');
    expect([secret.read('url'), await works(rehearsed)]).toEqual([old, false]);

    const second = await rehearse();
    const superseded = secret.read('url');
    await secret.start({ reason: 'leak', auto: 'all', deadline: new Date(Date.now() + 600_000).toISOString() });
    await secret.until('the file has a third login', async () => ![old, superseded].includes(secret.read('url')));
    await second.end();
    // The worker holds the rotation until it has used the new login.
    await secret.until(
      'done',
      async () => (await works(secret.read('url'), 'worker')) && (await secret.status()).rotation.phase === 'done',
    );
    expect([await works(old), await works(superseded), await works(secret.read('url'))]).toEqual([false, false, true]);
  });

  it('ends the connections of a leaked login, even if its password was changed', async () => {
    const secret = await adopt('leak');
    const session = await connect(secret.read('url'));
    await session.query(`set role none; alter role leak_a password 'changed'`);
    await secret.start({ reason: 'leak', deadline: new Date(Date.now() + 600_000).toISOString() });
    await secret.blocker('old_login_connected');
    // A deadline does not wait for token files.
    await secret.until('the file has the new login', async () => secret.read('user') === 'leak_b');
    await session.query(`begin; alter role leak_a password 'locked'`);
    await secret.post('deadline', { until: new Date().toISOString(), exclude: [] });
    await secret.reach('done');
    await expect(session.query('select 1')).rejects.toThrow();
    const ended = `select from pg_authid where rolname = 'leak_a' and rolpassword is null and not rolcanlogin`;
    await secret.until('the password is gone', async () => (await database.query(ended)).length === 1);
    expect(await queryOnce(secret.read('url'), 'select session_user')).toEqual([{ session_user: 'leak_b' }]);
  });

  it('keeps the current login and its tables for a user who follows the page on leaving', async () => {
    const page = readFileSync(new URL('../../../docs/guides/leave-rollcall.md', import.meta.url), 'utf8');
    const secret = new IssuedSecret(fleet(), 'shop');
    const password = readFileSync(database.settings.password_file, 'utf8').trim();
    const issuer = database.settings.postgres.replace('@', `:${password}@`);
    const query = () => queryOnce(secret.read('url'), 'select from orders, prices').then(Boolean);
    const results = await whileCalling(query, async () => {
      await agent.kill('SIGTERM');
      await fleet().hub().kill('SIGTERM');
      expect(await works(issuer)).toBe(true);
      await database.query(/`(ALTER ROLE .*?)`/.exec(page)?.[1] ?? '');
      rmSync(fleet().stateOf(HOST), { recursive: true });
    });
    expect([results, await works(issuer)]).toEqual([[true], false]);
    expect(await database.query('select usename from pg_user where isfinite(valuntil)')).toEqual([]);
  });
});
