/** One login at each kind of database server, whose issuer has only the rights of the printed setup. */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { issuerProviderOf } from '@rollcall/platforms/internal/issuers';
import { expect } from 'vitest';
import { queryOnce } from '../../../examples/database/servers.ts';
import { type MysqlFlavor, queryMysql, startMysqlServer } from '../harness/mysql-server.ts';
import { type PostgresVersion, startPostgresServer } from '../harness/postgres-server.ts';
import { type RedisFlavor, redisAccepts, startRedisServer } from '../harness/redis-server.ts';

export interface DatabaseLogin {
  /** With the user `app`. */
  readonly url: string;
  readonly issuer: object;
  /** Makes one short connection. Rejects without a clear answer. */
  accepts(url: string): Promise<boolean>;
  /** How many of the issuer's logins are enabled. */
  remaining(): Promise<number>;
  stop(): Promise<void>;
}

const logins = ['app', 'app_b'];

/** Only with `isOwner` does a rotation return to `app`. As at a managed server, the administrator is no superuser. */
export async function startPostgresLogin(version: PostgresVersion, isOwner: boolean): Promise<DatabaseLogin> {
  const { port, dir, log, query, psql, stop } = await startPostgresServer(version);
  const password = randomBytes(16).toString('hex');
  const own = randomBytes(16).toString('hex');
  const postgres = `postgresql://rollcall@127.0.0.1:${port}/postgres`;
  const issuer = { postgres, password_file: join(dir, 'password'), log, logins, owner: isOwner ? 'app' : 'shop' };
  writeFileSync(issuer.password_file, own, { mode: 0o600 });
  await query('create role admin login createrole; grant pg_monitor, pg_signal_backend to admin with admin option');
  const script = [
    `create role app login password '${password}';`,
    isOwner ? '' : 'create role shop role app, admin; alter role app set role to shop;',
    ...((await issuerProviderOf(issuer)?.setupOf?.(issuer)) ?? []),
    `alter role rollcall password '${own}';`,
  ];
  expect(await psql(script.join('\n'), 'admin')).toMatchObject({ code: 0, stderr: '' });
  const enabled = `select from pg_user where usename like 'app%' and coalesce(valuntil > now(), true)`;
  return {
    url: `postgresql://app:${password}@127.0.0.1:${port}/postgres`,
    issuer,
    // Class 28 is a refused login, and 57P01 a session that the issuer has ended.
    accepts: (url) => queryOnce(url, '', 'job').then(() => true, refusedIf(/^(28|57P01)/)),
    remaining: async () => (await query(enabled)).length,
    stop,
  };
}

export async function startMysqlLogin(flavor: MysqlFlavor): Promise<DatabaseLogin> {
  const server = await startMysqlServer(flavor);
  const enabled =
    flavor === 'mysql'
      ? `mysql.user where account_locked = 'N'`
      : `mysql.global_priv where priv not rlike '"account_locked": ?true'`;
  const accepts = (url: string): Promise<boolean> =>
    queryMysql(url, 'do 1').then(() => true, refusedIf(/Access denied/));
  return {
    url: await server.addLogin('app'),
    issuer: { ...server.settings, logins },
    accepts: againIfCut(accepts),
    remaining: async () => (await server.query(`select 1 from ${enabled} and user like 'app%'`)).length,
    stop: server.stop,
  };
}

export async function startRedisLogin(flavor: RedisFlavor): Promise<DatabaseLogin> {
  const server = await startRedisServer(flavor);
  return {
    url: await server.addLogin('app'),
    issuer: { ...server.settings, logins },
    accepts: againIfCut(redisAccepts),
    remaining: async () =>
      (await server.send<string[]>('ACL', 'LIST')).filter((line) => /^user app\w* on /.test(line)).length,
    stop: server.stop,
  };
}

function refusedIf(pattern: RegExp): (error: unknown) => false {
  return (error) => {
    if (pattern.test(`${(error as { code?: string }).code} ${String(error)}`)) return false;
    throw error;
  };
}

/** After a leak, the issuer may end the connection without an answer. Only a login that is then refused excuses that. */
function againIfCut(accepts: DatabaseLogin['accepts']): DatabaseLogin['accepts'] {
  return (url) =>
    accepts(url).catch(async (error: unknown) => {
      if (await accepts(url)) throw error;
      return false;
    });
}
