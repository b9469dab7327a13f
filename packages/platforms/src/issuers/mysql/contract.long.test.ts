import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { loginOf, parseCredential } from '@rollcall/core/internal/credentials';
import { type ConnectionOptions, createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { issuerContract, openIssuer } from '../../../../../tests/contracts/issuer.ts';
import {
  hasMysql,
  type MysqlServer,
  queryMysql,
  startMysqlServer,
} from '../../../../../tests/e2e/harness/mysql-server.ts';
import type { Issuer, UsageCursor } from '../../issuer.ts';
import { NotYet } from '../../not-yet.ts';

const WAIT = { timeout: 60_000, interval: 100 };
const passwordOf = (value: string): string => loginOf(value, 'mysql')?.password ?? '';
const create = async (issuer: Issuer, current: string, returns = false): Promise<string> =>
  (await issuer.changes?.create(current, { seed: randomBytes(32).toString('hex'), sinceMs: 0, returns })) ?? '';
const disable = async (issuer: Issuer, value: string, isUrgent = false): Promise<void> =>
  issuer.changes?.disable(value, { keep: [], isUrgent });
const failureOf = async (act: Promise<unknown> | undefined): Promise<string> =>
  (await act?.then(() => '', String)) ?? '';

async function observe(issuer: Issuer, value: string, cursor: UsageCursor): Promise<string[]> {
  const seen: string[] = [];
  cursor.hasMissed = false;
  const { gaps } = await issuer.usage([{ version: 1, value }], cursor, ({ address, open, refused }) => {
    seen.push(refused ? `refused ${refused}` : `${open ? 'open' : 'login'} ${address}`);
  });
  return [...gaps.map(({ code, place }) => `${code}: ${place}`), ...seen, ...(cursor.hasMissed ? ['missed'] : [])];
}

for (const flavor of ['mariadb', 'mysql'] as const) {
  // Skipped where this server is not installed.
  describe.skipIf(!hasMysql(flavor))(`with ${flavor}`, { timeout: 300_000 }, () => {
    const isMysql = flavor === 'mysql';
    const LOGIN = isMysql ? 'login 127.0.0.1' : 'login unknown';
    let server: MysqlServer;
    beforeAll(async () => {
      server = await startMysqlServer(flavor);
    }, 500_000);
    afterAll(() => server?.stop(), 120_000);

    const open = (user: string, more: object = {}): Promise<Issuer> =>
      openIssuer({
        mysql: server.settings.mysql,
        passwordFile: server.settings.password_file,
        logins: [user, `${user}_b`],
        ...more,
      });
    const adopt = async (user: string) => ({
      issuer: await open(user),
      current: parseCredential(await server.addLogin(user)),
    });
    const as = (value: string, port = server.port): ConnectionOptions => ({
      host: '127.0.0.1',
      port,
      user: loginOf(value, 'mysql')?.user ?? '',
      password: passwordOf(value),
      database: 'app',
      ...(isMysql && { ssl: { rejectUnauthorized: false } }),
    });
    const stayConnected = async (value: string, port?: number) => {
      const connection = await createConnection(as(value, port));
      connection.on('error', () => undefined);
      onTestFinished(() => connection.destroy());
      return connection;
    };
    const follow = (advice = ''): Promise<unknown> =>
      server.query(/\brun (.*)/i.exec(advice)?.[1] ?? expect.unreachable(advice));
    /** The server's own description of an account, without its name and hash. */
    const describeAccount = async (user: string, host: string): Promise<string[]> => {
      const [, ...results] = await server.query<object[]>(
        `set @a = 1 /*!80017 , print_identified_with_as_hex = 1 */; show create user ${user}@'${host}'; show grants for ${user}@'${host}'`,
      );
      return results
        .flat()
        .map((row) =>
          String(Object.values(row)[0])
            .replaceAll(`\`${user}\`@`, '@')
            .replace(/ AS \S+|\*\w{40}/, '')
            // A limit of 0 is no limit, and MySQL prints it only sometimes.
            .replaceAll(/ MAX_\w+ 0\b/g, '')
            .replace(' WITH PASSWORD', ' PASSWORD'),
        )
        .sort();
    };

    it('keeps the contract', async () => {
      const user = "o'd\\d é?";
      const { current } = await adopt(user);
      expect(await issuerContract(() => open(user), current)).toEqual([]);
    });

    it('keeps the contract with a single login', async () => {
      const user = "s'n\\g é?";
      const { current } = await adopt(user);
      const run = () => issuerContract(() => open(user, { logins: [user] }), current);
      expect(await run()).toEqual([{ name: 'usage answers for each credential', result: 'unsupported' }]);
      if (!isMysql) return;
      await server.query(
        'grant select on performance_schema.error_log to rollcall; set global log_error_verbosity = 3',
      );
      expect(await run()).toEqual([]);
    });

    it('waits for a replica, counts its logins, and ends sessions everywhere after a leak', async () => {
      const { issuer: unaware, current } = await adopt('spread');
      const replica = await server.startReplica(['--performance-schema=ON']);
      onTestFinished(() => replica.stop());
      const issuer = await open('spread', { replicas: [`127.0.0.1:${replica.port}`] });
      const cursor = {};
      await expect.poll(() => failureOf(queryMysql(as(current, replica.port), 'do 1')), WAIT).toBe('');
      expect(await observe(unaware, current, {})).toContainEqual(expect.stringMatching(/^standby_unseen.*127.0.0.1/));
      const ignoring = await open('spread', { ignoreReplicas: ['copier'] });
      await expect
        .poll(() => observe(ignoring, current, {}), WAIT)
        .toEqual(['sessions_unseen: a replica at 127.0.0.1', 'missed']);
      await expect.poll(() => observe(issuer, current, cursor), WAIT).toEqual([]);
      await queryMysql(as(current, replica.port), 'do 1');
      expect(await observe(issuer, current, cursor)).toContain('login 127.0.0.1');

      await replica.query('stop replica sql_thread');
      const next = await create(issuer, current);
      await expect(issuer.assertUsable?.(next, current)).rejects.toThrow(NotYet);
      const replicas = [`127.0.0.1:${replica.port}`];
      const delayed = await open('spread', { replicas, ignoreReplicas: replicas });
      expect(await failureOf(delayed.assertUsable?.(next, current))).toBe('');
      expect(await observe(delayed, current, {})).toContain(`sessions_unseen: the replica ${replicas[0]}`);
      await replica.query('start replica');
      await expect.poll(() => failureOf(issuer.assertUsable?.(next, current)), WAIT).toBe('');

      const leaked = [await stayConnected(current), await stayConnected(current, replica.port)];
      const healthy = await stayConnected(next, replica.port);
      await replica.query('stop replica sql_thread');
      await expect(disable(issuer, current, true)).rejects.toThrow('still accepts spread');
      for (const session of leaked) await expect(session.query('do 1')).rejects.toThrow();
      await healthy.query('do 1');
      await expect.poll(() => failureOf(disable(delayed, current, true)), WAIT).toBe('');
      await replica.query('start replica');
      await expect.poll(() => failureOf(disable(issuer, current, true)), WAIT).toBe('');

      await replica.stop();
      expect(await observe(issuer, current, cursor)).toContainEqual(
        expect.stringMatching(/^sessions_unseen: the replica/),
      );
      // The primary notices a lost replica only when it has something to send.
      await expect
        .poll(() => server.query('flush privileges').then(() => observe(unaware, current, {})), WAIT)
        .toEqual(['missed']);
    });

    it('copies every account with the privileges that it asks for, and logs no password', async () => {
      const { issuer, current } = await adopt('rich');
      const password = passwordOf(current);
      await server.query(`create database other; create table other.t (a int, \`b, c) TO d\` int);
        create procedure other.p() do 1; create role reader, writer; grant select on other.* to reader;
        grant reader to rich; grant writer to rich with admin option; set default role reader ${isMysql ? 'to' : 'for'} rich;
        grant update (\`b, c) TO d\`), insert on other.t to rich with grant option; grant execute on procedure other.p to rich;
        grant all on \`tmp\\_%\`.* to rich; grant reload, index on *.* to rich;
        alter user rich with max_user_connections 9 /*M! max_statement_time 90.5 */ password expire interval 90 day;
        create user rich@'192.0.2.%' identified /*!80000 with sha256_password */ by '${password}' require subject '/CN=it''s' and issuer '/CN=ca';
        grant select on app.* to rich@'192.0.2.%';
        create user rich@'192.0.2.9' identified by '${password}' require x509 account lock`);
      if (isMysql)
        await server.query(`set global partial_revokes = 1; revoke index on other.* from rich; grant backup_admin on *.* to rich;
          alter user rich require ssl password history 3 password require current failed_login_attempts 1 password_lock_time unbounded`);
      await server.query(`set global general_log_file = '${server.dir}/general.log', global general_log = 1`);
      await expect(issuer.check?.(current)).rejects.toThrow('lacks a privilege');
      for (let round = 0; round < 6; round++)
        await issuer.check?.(current).catch((error: unknown) => follow(String(error)));
      const next = await create(issuer, current);
      await issuer.assertUsable?.(next, current);
      const describeAll = (user: string) =>
        Promise.all(['%', '192.0.2.%', '192.0.2.9'].map((host) => describeAccount(user, host)));
      const before = await describeAll('rich');
      expect(await describeAll('rich_b')).toEqual(before);
      expect(await queryMysql(as(next), 'select a from other.t')).toEqual([]);

      await disable(issuer, current);
      await expect(queryMysql(as(current), 'do 1')).rejects.toThrow('Access denied');
      await issuer.changes?.enable(current);
      await queryMysql(as(current), 'do 1');
      expect(await describeAll('rich')).toEqual(before);
      await disable(issuer, current);
      await queryMysql(as(await create(issuer, next, true)), 'select a from other.t');
      expect(await describeAll('rich')).toEqual(before);
      await server.query('set global general_log = 0');
      const log = readFileSync(`${server.dir}/general.log`, 'utf8');
      expect(['ALTER USER', password, passwordOf(next)].map((text) => log.includes(text))).toEqual([
        true,
        false,
        false,
      ]);
    });

    it('follows grants that change, and never undoes a change to the original login', async () => {
      const { issuer, current } = await adopt('drift');
      const next = await create(issuer, current);
      await server.query('revoke delete on app.* from drift');
      await follow(await failureOf(issuer.assertUsable?.(next, current)));
      await issuer.assertUsable?.(next, current);
      await disable(issuer, current);
      await server.query('revoke drop on app.* from drift_b; grant delete on app.* to drift_b');
      await expect(create(issuer, next, true)).rejects.toThrow('differs from');
      await follow((await issuer.warn?.(next, {}))?.[0]);
      expect(await issuer.warn?.(next, {})).toEqual([]);
      await server.query('revoke insert on app.* from drift_b');
      await create(issuer, next);
      expect(await describeAccount('drift', '%')).toEqual(await describeAccount('drift_b', '%'));
    });

    it.each([
      ['taken', 'create user taken_b', 'can log in'],
      ['mixed', `create user mixed@'192.0.2.1' identified by 'other'`, 'a different password'],
      ['stray', `create user stray_b@'127.0.0.1' account lock`, 'has no account'],
      [
        'stale',
        'create table app.gone (a int); grant select on app.gone to stale; drop table app.gone',
        'no longer exists',
      ],
      ['weak', 'revoke create user on *.* from rollcall', 'GRANT CREATE USER'],
      ['blind', 'revoke process on *.* from rollcall', 'GRANT PROCESS'],
    ])('check fails like create, and its remedy works: %s', async (user, fault, cause) => {
      const { issuer, current } = await adopt(user);
      await server.query(fault);
      await expect(create(issuer, current)).rejects.toThrow(cause);
      await follow(await failureOf(issuer.check?.(current)));
      await queryMysql(as(await create(issuer, current)), 'do 1');
    });

    it('leaves no second way into an account', async () => {
      const { issuer, current } = await adopt('double');
      const password = passwordOf(current);
      if (isMysql) await server.query(`alter user 'double' identified by 'newer' retain current password`);
      else {
        await server.query(
          `alter user 'double' identified via mysql_native_password using password('${password}') or unix_socket`,
        );
        await expect(issuer.check?.(current)).rejects.toThrow('mysql_native_password+unix_socket');
        await server.query(`alter user 'double' identified by '${password}'`);
      }
      expect(await issuer.test(current)).toBe(true);
      const next = await create(issuer, current);
      await disable(issuer, current);
      await queryMysql(as(await create(issuer, next, true)), 'do 1');
      await expect(queryMysql(as(current), 'do 1')).rejects.toThrow('Access denied');
    });

    it('warns of a return to a login that wrong passwords can block', async () => {
      const { issuer, current } = await adopt('touchy');
      await server.query(
        isMysql
          ? 'alter user touchy failed_login_attempts 3 password_lock_time 1'
          : 'set global max_password_errors = 3',
      );
      onTestFinished(
        async () => void (await server.query('set @a = 1 /*M! , global max_password_errors = default */')),
      );
      expect(await issuer.warn?.(current, { returns: true })).toEqual([expect.stringContaining('alternate: true')]);
      expect(await issuer.warn?.(current, {})).toEqual([]);
    });

    it('changes neither root nor a user outside of logins', async () => {
      const issuer = await open('root');
      const { current } = await adopt('outside');
      const root = parseCredential(`mysql://root:${passwordOf(current)}@127.0.0.1:${server.port}/app`);
      await expect(issuer.check?.(root)).rejects.toThrow('a separate user for the programs');
      await expect(disable(issuer, current)).rejects.toThrow('not listed in the setting logins');
      await queryMysql(as(current), 'do 1');
    });

    it('rotates a login that the issuer cannot use, and that an operator has locked', async () => {
      const { issuer, current } = await adopt('far');
      await server.query(`alter user far account lock; rename user far to far@'192.0.2.%'`);
      const next = await create(issuer, current);
      await issuer.assertUsable?.(next, current);
      expect([await issuer.test(current), await issuer.test(next)]).toEqual([false, true]);
    });

    it('says beforehand that it cannot end sessions, and still locks the login', async () => {
      const { issuer, current } = await adopt('stuck');
      const session = await stayConnected(current);
      await server.query(`revoke connection${isMysql ? '_' : ' '}admin on *.* from rollcall`);
      const warnings = await issuer.warn?.(current, {});
      await expect(disable(issuer, current, true)).rejects.toThrow('lacks the privilege to kill session');
      expect(await issuer.test(current)).toBe(false);
      await follow(warnings?.[0]);
      await disable(issuer, current, true);
      await expect(session.query('do 1')).rejects.toThrow();
    });

    it('keeps the views, triggers and events of the old definer running, and counts them as no use', async () => {
      const { issuer, current } = await adopt('maker');
      const cursor = {};
      await server.query('set global event_scheduler = 1, global log_bin_trust_function_creators = 1');
      await queryMysql(
        as(current),
        `create table ticks (a int); create view seen as select a from ticks;
        create trigger mark before insert on ticks for each row set new.a = 7;
        create event tick on schedule every 1 second do begin insert into ticks values (1); do sleep(1.5); end`,
      );
      onTestFinished(async () => void (await server.query('drop event app.tick')));
      expect(await issuer.warn?.(current, {})).toEqual([expect.stringContaining('seen, mark, tick')]);
      expect(await issuer.warn?.(current, { returns: true })).toEqual([expect.stringContaining('logins: [maker]')]);
      const next = await create(issuer, current);
      await disable(issuer, current);
      await observe(issuer, current, cursor);
      await queryMysql(as(next), 'delete from ticks');
      await expect.poll(() => queryMysql(as(next), 'select a from seen where a = 7 limit 3'), WAIT).toHaveLength(3);
      expect(await observe(issuer, current, cursor)).toEqual([]);
      await queryMysql(as(await create(issuer, next, true)), 'alter view seen as select 1 as a');
    });

    it('counts short logins across restarts of the agent, but not its own', async () => {
      const { issuer, current } = await adopt('job');
      const cursor = {};
      const next = await create(issuer, current);
      expect(await observe(issuer, next, cursor)).toEqual(['missed']);
      await issuer.assertUsable?.(next, current);
      expect(await observe(issuer, next, cursor)).toEqual([]);
      await queryMysql(as(next), 'do 1');
      const seen = await observe(await open('job'), next, JSON.parse(JSON.stringify(cursor)));
      expect([seen.includes(LOGIN), seen.includes('missed')]).toEqual([true, false]);
      await stayConnected(next);
      await disable(issuer, next);
      await expect(queryMysql(as(next), 'do 1')).rejects.toThrow('Access denied');
      expect(await observe(issuer, next, { ...cursor })).toContain('open 127.0.0.1');
      if (!isMysql) await expect.poll(() => observe(issuer, next, cursor), WAIT).toContain('refused 1');
    });

    it('sends no password to a server that fails the TLS settings', async () => {
      const { current } = await adopt('secure');
      const test = async (query: string) =>
        (await open('secure', { mysql: `${server.settings.mysql}?${query}` })).test(current);
      writeFileSync(`${server.dir}/empty.pem`, '');
      await expect(test(`ssl-ca=${server.dir}/empty.pem`)).rejects.toThrow('is empty');
      await expect(test(`ssl-ca=${server.settings.password_file}`)).rejects.toThrow(/certificate|secure connection/);
      expect(await test(isMysql ? `ssl-ca=${server.dir}/data/ca.pem` : `socket=${server.dir}/data.sock`)).toBe(true);
    });

    it.each(['end', 'resetAndDestroy', 'pause'] as const)('survives a handshake that breaks: %s', async (fault) => {
      const { current } = await adopt(`cut_${fault}`);
      const relay = createServer((client) => {
        const upstream = connect(server.port, '127.0.0.1').once('data', (greeting) => client.write(greeting));
        client.once('data', () => client[fault]());
        for (const socket of [client, upstream]) sockets.push(socket.on('error', () => undefined));
      }).listen(0, '127.0.0.1');
      const sockets: Socket[] = [];
      onTestFinished(() => {
        relay.close();
        for (const socket of sockets) socket.destroy();
      });
      await once(relay, 'listening');
      const mysql = `mysql://rollcall@127.0.0.1:${(relay.address() as AddressInfo).port}`;
      // An error without a listener would fail the run.
      expect(await failureOf((await open(`cut_${fault}`, { mysql, timeoutMs: 500 })).test(current))).not.toBe('');
    });

    it('notices a reset, counters that are off or full, and a restart', async () => {
      const { issuer, current } = await adopt('reset');
      const cursor = {};
      for (const logins of [1, 1, 3]) {
        await server.query(isMysql ? 'truncate performance_schema.accounts' : 'flush user_statistics');
        for (let login = 0; login < logins; login++) await queryMysql(as(current), 'do 1');
        expect(await observe(issuer, current, cursor)).toContain('missed');
        await expect.poll(() => observe(issuer, current, cursor), WAIT).toEqual([]);
      }
      await server.query(
        isMysql ? 'revoke select on performance_schema.accounts from rollcall' : 'set global userstat = 0',
      );
      await follow((await observe(issuer, current, cursor)).find((one) => one.startsWith('logins_unseen')));
      expect(await observe(issuer, current, cursor)).toEqual(['missed']);
      await server.restart(isMysql ? ['--performance-schema-accounts-size=1'] : ['--userstat']);
      expect(await observe(issuer, current, cursor)).toEqual([
        expect.stringMatching(isMysql ? /^logins_unseen.*cannot count all logins/ : /^missed/),
      ]);
    });
  });
}
