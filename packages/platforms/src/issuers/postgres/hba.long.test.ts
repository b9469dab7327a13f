import { writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { parseCredential } from '@rollcall/core/internal/credentials';
import { type LoginTarget, loginTargetOf } from '@rollcall/core/internal/login-test';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { openIssuer } from '../../../../../tests/contracts/issuer.ts';
import {
  findPostgres,
  type PostgresServer,
  startPostgresServer,
} from '../../../../../tests/e2e/harness/postgres-server.ts';
import type { Issuer, UsageCursor } from '../../issuer.ts';
import { setupOf } from './setup.ts';
import { tryLogin } from './try-login.ts';

const PASSWORD = 'the-password-of-each-role';
const NEAR = 'host all all 127.0.0.1/32 md5';
const BY_NAME = 'host postgres app 127.0.0.2/32 md5';
const FOR_ALL = 'host postgres app,app_a,app_b 127.0.0.2/32 md5';

// Skipped where PostgreSQL 15 is not installed.
describe.skipIf(!findPostgres(15))('pg_hba.conf', () => {
  let server: PostgresServer;
  beforeAll(async () => {
    server = await startPostgresServer(15);
    await server.query(`create role app login password '${PASSWORD}';
      create role app_a login password '${PASSWORD}' in role app;
      create role issuer login createrole password '${PASSWORD}' in role pg_read_all_stats`);
    writeFileSync(join(server.dir, 'issuer'), PASSWORD, { mode: 0o600 });
  }, 180_000);
  afterAll(() => server?.stop());

  const credentialOf = (user: string, query = '') =>
    parseCredential(`postgresql://${user}:${PASSWORD}@127.0.0.1:${server.port}/postgres${query}`);
  const testAtHost = (user: string, query = '') =>
    tryLogin(loginTargetOf(credentialOf(user, query)) as LoginTarget, 60_000);
  const settings = () => ({
    postgres: `postgresql://issuer@127.0.0.1:${server.port}/postgres`,
    passwordFile: join(server.dir, 'issuer'),
    log: server.log,
    owner: 'app',
    logins: ['app', 'app_a', 'app_b'],
  });

  const edit = (...lines: string[]) =>
    writeFileSync(join(server.dir, 'data/pg_hba.conf'), ['local all all trust', ...lines, ''].join('\n'));
  const load = async (...lines: string[]) => {
    edit(...lines);
    const loadedAt = () => server.query('select pg_conf_load_time()::text');
    const before = await loadedAt();
    await server.query('select pg_reload_conf()');
    await expect.poll(loadedAt, { timeout: 60_000 }).not.toEqual(before);
  };

  const call = async (user: string, localAddress = '127.0.0.2', password = PASSWORD, database = 'postgres') => {
    const address = { host: '127.0.0.1', port: server.port };
    const socket = new Socket();
    const connect = socket.connect.bind(socket);
    socket.connect = () => connect({ ...address, localAddress });
    const client = new pg.Client({ ...address, user, password, database, stream: () => socket });
    const isAdmitted = await client.connect().then(
      () => true,
      () => false,
    );
    await client.end();
    return isAdmitted;
  };

  const watch = async (cursor: UsageCursor = {}) => {
    const issuer = (await openIssuer(settings())) as Required<Issuer>;
    onTestFinished(() => issuer.close());
    const look = async () => {
      await issuer.usage([{ version: 1, value: credentialOf('app') }], cursor, () => undefined);
      return issuer.admits(credentialOf('app_a'), credentialOf('app'));
    };
    await look();
    return { issuer, look, cursor };
  };

  it('new_login_refused: the line admits the new login', async () => {
    await load('host all app 127.0.0.1/32 md5');
    await testAtHost('app');
    await expect(testAtHost('app_a')).rejects.toThrow('no pg_hba.conf entry for host "127.0.0.1", user "app_a"');
    await load('host all app,app_a 127.0.0.1/32 md5');
    await testAtHost('app_a');
    await expect(testAtHost('app_a', '?sslmode=require')).rejects.toThrow('does not support SSL');
  });

  it.each(['a host', 'the issuer'])('is proven by a test of %s through the line of the callers', async (who) => {
    await load('host all all 127.0.0.0/8 md5');
    const { issuer, look } = await watch();
    await call('app');
    expect((await look()).unproven).toContain('127.0.0.2 (line 2)');
    await (who === 'a host' ? testAtHost('app_a') : issuer.test(credentialOf('app_a')));
    expect(await look()).toEqual({});
  });

  it('login_unproven: the issuer may read the rules, and the server is reloaded', async () => {
    await load(NEAR, BY_NAME);
    const earlier = await watch();
    await call('app');
    await testAtHost('app_a');
    await earlier.look();
    const { issuer, look } = await watch(JSON.parse(JSON.stringify(earlier.cursor)));
    expect(await look()).toEqual({
      unproven: 'pg_hba.conf allows app from 127.0.0.2 (line 3), but app_a has not been seen to connect from there',
    });

    expect((await server.psql(setupOf(settings()).join('\n'))).code).toBe(0);
    const closed = 'pg_hba.conf admits app, but not app_a, from 127.0.0.2/32 (line 3)';
    const warnings = async () => (await issuer.warn(credentialOf('app'), {})).join();
    expect(await warnings()).toContain(closed);
    edit(NEAR, FOR_ALL);
    expect([await look(), await call('app_a', '127.0.0.2', 'any')]).toEqual([{ unproven: closed }, false]);
    for (const line of [FOR_ALL, 'host postgres +app 127.0.0.2/32 md5']) {
      await load(NEAR, line);
      expect([await look(), await call('app_a')]).toEqual([{}, true]);
      expect(await warnings()).not.toContain('pg_hba.conf');
    }
  });

  it('reports the refusal of a known caller until a reload, and none of a stranger', async () => {
    await load(NEAR, FOR_ALL);
    const { look } = await watch();
    await call('app');
    const strangers = [
      () => call('app_a', '127.0.0.2', 'wrong'),
      () => call('app_a', '127.0.0.3'),
      () => call('app_a', '127.0.0.2', 'wrong', 'other'),
    ];
    for (const stranger of strangers) expect([await stranger(), (await look()).refused]).toEqual([false, undefined]);
    expect(await call('app_a')).toBe(true);

    await load(NEAR, BY_NAME);
    await look();
    expect(await call('app_a')).toBe(false);
    await look();
    expect((await look()).refused).toBe(
      'pg_hba.conf refuses app_a from 127.0.0.2 (line 3); allow app,app_a,app_b in pg_hba.conf, and reload the server',
    );
    await load(NEAR, FOR_ALL);
    expect((await look()).refused).toBeUndefined();
  });
});
