import { randomBytes } from 'node:crypto';
import { loginOf, parseCredential } from '@rollcall/core/internal/credentials';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { freePort } from '../../../../../examples/quickstart/free-port.ts';
import { logIn, RDS_ADMIN } from '../../../../../tests/contracts/deployments/mysql.ts';
import { openIssuer } from '../../../../../tests/contracts/issuer.ts';
import {
  hasMysql,
  type MysqlServer,
  queryMysql,
  type Running,
  startMysqlServer,
} from '../../../../../tests/e2e/harness/mysql-server.ts';
import { sweepsAll } from '../../../../../tests/e2e/harness/sweep.ts';
import { findServer, runTool } from '../../../../../tests/e2e/harness/tool.ts';
import type { Ending, Issuer, UsageCursor } from '../../issuer.ts';

const WAIT = { timeout: 60_000, interval: 100 };
const accountOf = (value: string) => loginOf(value, 'mysql') ?? expect.unreachable();
const create = async (issuer: Issuer, current: string, isLeak = false): Promise<string> =>
  (await issuer.changes?.create(current, { seed: randomBytes(32).toString('hex'), sinceMs: 0, isLeak })) ?? '';
const failureOf = async (act: Promise<unknown> | undefined): Promise<string> =>
  (await act?.then(() => '', String)) ?? '';
const tryDisable = (
  issuer: Issuer,
  value: string,
  keep: string[],
  isUrgent = false,
  more: Partial<Ending> = {},
): Promise<string> => failureOf(issuer.changes?.disable(value, { keep, isUrgent, ...more }));
const disable = async (...given: Parameters<typeof tryDisable>): Promise<void> => {
  await expect.poll(() => tryDisable(...given), WAIT).toBe('');
};

/** Each call returns what is new. `values` are versions 1 and 2. */
function observer(issuer: Issuer, values: readonly string[]): () => Promise<string[]> {
  let cursor: UsageCursor = {};
  return async () => {
    const seen: string[] = [];
    cursor = { ...JSON.parse(JSON.stringify(cursor)), hasMissed: false };
    const versions = values.map((value, at) => ({ value, version: at + 1 }));
    const { gaps } = await issuer.usage(versions, cursor, ({ version, address, open, refused }) => {
      seen.push(refused ? `refused ${refused}` : `v${version} ${open ? `open ${open}` : address}`);
    });
    return [...gaps.map(({ code }) => code), ...seen, ...(cursor.hasMissed ? ['missed'] : [])];
  };
}

for (const flavor of ['mariadb', 'mysql'] as const) {
  // Skipped where this server is not installed.
  describe.skipIf(!hasMysql(flavor))(`a managed ${flavor} with a replica`, { timeout: 300_000 }, () => {
    const isMysql = flavor === 'mysql';
    const flags = isMysql ? ['--log-error-verbosity=3', '--mysql-native-password=ON'] : ['--userstat'];
    let server: MysqlServer;
    let replica: Running;
    beforeAll(async () => {
      server = await startMysqlServer(flavor, { flags, admin: RDS_ADMIN, logins: ['app'] });
      replica = await server.startReplica(flags);
      await server.query(`grant all on app.* to rollcall with grant option; create table app.beat (id int); insert into app.beat values (0);
        grant usage /*M! , slave monitor */ on *.* to rollcall`);
    }, 500_000);
    afterAll(async () => {
      await replica?.stop();
      await server?.stop();
    }, 120_000);

    let beats = 0;
    const catchUp = async (): Promise<void> => {
      await server.query(`update app.beat set id = ${++beats}`);
      await expect.poll(() => replica.query('select id from app.beat'), WAIT).toEqual([{ id: beats }]);
    };
    const open = (logins: string[], replicas = [`127.0.0.1:${replica.port}`], query = ''): Promise<Issuer> =>
      openIssuer({
        mysql: server.settings.mysql + query,
        passwordFile: server.settings.password_file,
        logins,
        replicas,
      });
    const adopt = async (user: string, ...others: string[]) => {
      const url = await server.addLogin(user);
      await catchUp();
      return { issuer: await open([user, ...others]), current: parseCredential(url), url };
    };
    const connect = async (value: string, port = server.port) => {
      const session = await logIn(port, accountOf(value));
      onTestFinished(() => session?.close());
      return session;
    };
    /** Also waits until the server has forgotten the session. */
    const visit = async (value: string, { port, query }: Running = server): Promise<void> => {
      const { user, password } = accountOf(value);
      const [own] = await queryMysql<{ id: number }>(
        { host: '127.0.0.1', port, user, password },
        'select connection_id() as id',
      );
      await expect
        .poll(() => query(`select 1 from information_schema.processlist where id = ${own?.id}`), WAIT)
        .toEqual([]);
    };
    const working = async (...values: string[]): Promise<boolean[]> => {
      await catchUp();
      const at = (port: number) => Promise.all(values.map(async (value) => (await connect(value, port)) !== undefined));
      const found = await at(server.port);
      expect(await at(replica.port)).toEqual(found);
      return found;
    };

    describe('one login', () => {
      it('rolls back, and enables an old password again, without refusing the one that stays', async () => {
        const { issuer, current } = await adopt('back');
        const withdrawn = await create(issuer, current);
        expect(await working(current, withdrawn)).toEqual([true, true]);
        await expect(create(issuer, current)).rejects.toThrow('already has two passwords');
        await disable(issuer, withdrawn, [current]);
        expect(await working(current, withdrawn)).toEqual([true, false]);
        const next = await create(issuer, current);
        await disable(issuer, current, [next]);
        expect(await working(current, next)).toEqual([false, true]);
        await issuer.changes?.enable(current);
        expect(await working(current, next, withdrawn)).toEqual([true, true, false]);
      });

      it('ends sessions once after a leak, also if a replica is late or the agent restarts', async () => {
        const { issuer, current } = await adopt('leaky');
        const next = await create(issuer, current, true);
        await catchUp();
        const stolen = await connect(current);
        await replica.query('stop replica sql_thread');
        expect(await tryDisable(issuer, current, [next], true)).toMatch(/still accepts.*replication is stopped/);
        const healthy = await connect(next);
        const late = await connect(current, replica.port);
        await replica.query('start replica');
        await disable(issuer, current, [next], true);
        await disable(await open(['leaky']), current, [next], true);
        expect(await Promise.all([stolen, late, healthy].map(async (one) => one?.isOpen()))).toEqual([
          false,
          false,
          true,
        ]);
      });

      it('names the grant for rds_kill, and a new agent finishes the ending of sessions', async () => {
        const { issuer, current } = await adopt('stuck');
        expect(await issuer.warn?.(current, {})).toEqual([]);
        const stolen = await connect(current);
        const next = await create(issuer, current);
        await server.query('revoke execute on procedure mysql.rds_kill from rollcall');
        const [warning = ''] = (await issuer.warn?.(current, {})) ?? [];
        expect(await tryDisable(issuer, current, [next], true)).toContain('GRANT EXECUTE ON PROCEDURE mysql.rds_kill');
        expect(await working(current, next)).toEqual([false, true]);
        await server.runScript(warning.replace(/.*Run /, ''), RDS_ADMIN.user);
        await disable(await open(['stuck']), current, [next], true);
        expect(await stolen?.isOpen()).toBe(false);
      });

      it('ends a leak although the password was changed by hand, or has no successor', async () => {
        const { issuer, current, url } = await adopt('changed');
        const stolen = await connect(current);
        await server.query(`alter user changed identified by 'set-by-hand-in-an-emergency'`);
        const byHand = parseCredential(url.replace(accountOf(current).password, 'set-by-hand-in-an-emergency'));
        const next = await create(issuer, current, true);
        expect(await working(current, byHand, next)).toEqual([false, true, true]);
        await disable(issuer, current, [next], true, { isFirst: true });
        expect([await stolen?.isOpen(), ...(await working(byHand, next))]).toEqual([false, false, true]);
        await disable(issuer, next, [], true);
        expect(await working(next, await create(issuer, next, true))).toEqual([false, true]);
      });

      it('ends sessions once although an operator has removed the leaked password', async () => {
        const { issuer, current } = await adopt('early');
        const stolen = await connect(current);
        const next = await create(issuer, current, true);
        await server.query(
          `alter user early ${isMysql ? 'discard old password' : `identified by '${accountOf(next).password}'`}`,
        );
        await disable(issuer, current, [next], true, { isFirst: true });
        const healthy = await connect(next);
        await disable(issuer, current, [next], true, { isFirst: true });
        expect([await stolen?.isOpen(), await healthy?.isOpen()]).toEqual([false, true]);
      });

      it('keeps a password that the hub does not know at the start of a leak', async () => {
        const { issuer, current: earlier } = await adopt('spare');
        const leaked = await create(issuer, earlier);
        await disable(issuer, earlier, [leaked]);
        const unknown = await create(issuer, leaked);
        const session = await connect(unknown);
        await issuer.changes?.destroy(earlier, { keep: [leaked], isUrgent: true });
        const next = await create(issuer, leaked, true);
        expect([await session?.isOpen(), ...(await working(leaked, unknown, next))]).toEqual([true, false, true, true]);
      });

      it('ends no session with an enabled old version while the leaked one stays', async () => {
        const { issuer, current: enabled } = await adopt('twice');
        const leaked = await create(issuer, enabled);
        const session = await connect(leaked);
        await disable(issuer, enabled, [leaked], true, { isFirst: true, keepsUrgent: true });
        expect([await session?.isOpen(), ...(await working(enabled, leaked))]).toEqual([true, false, true]);
      });

      it('takes over from two users, and leaves the other name alone', async () => {
        const { issuer: before, current } = await adopt('moved', 'moved_b');
        const other = await create(before, current);
        const issuer = await open(['moved']);
        expect(await tryDisable(issuer, other, [current])).toContain('not listed in the setting logins');
        await disable(before, other, [current]);
        await issuer.changes?.destroy(other, { keep: [current], isUrgent: false });
        expect([await issuer.test(other), await issuer.test(await create(issuer, current))]).toEqual([false, true]);
      });
    });

    describe('replication', () => {
      it('survives a role, a table and a second user that an unlisted replica lacks', async () => {
        const { current } = await adopt('sparse');
        await server.query(`set sql_log_bin = 0; create role reader; grant reader to rollcall with admin option; grant reader to sparse;
          set default role reader ${isMysql ? 'to' : 'for'} sparse; grant update on mysql.* to rollcall;
          create table app.here (a int); grant select on app.here to sparse;
          create user sparse_b account lock; grant insert on app.here to sparse_b`);
        await create(await open(['sparse', 'sparse_b'], []), current);
        await catchUp();
      });

      it('names a replica that a grant would stop, and shows its error if a leak has forced the grant', async () => {
        const { issuer, current } = await adopt('caller', 'caller_b');
        await server.query(
          'set sql_log_bin = 0; create procedure app.p() do 1; grant execute on procedure app.p to caller',
        );
        await expect(create(issuer, current)).rejects.toThrow(
          `would stop replication at the replica 127.0.0.1:${replica.port}`,
        );
        const unaware = await open(['caller', 'caller_b'], []);
        expect(await unaware.warn?.(current, {})).toEqual([
          expect.stringContaining('app.p exist at a replica at 127.0.0.1'),
        ]);
        const next = await create(issuer, current, true);
        const status = () => failureOf(issuer.assertUsable?.(next, current));
        await expect.poll(status, WAIT).toMatch(/replication has failed \(1305: .*does not exist/);
        await replica.query('stop replica; create procedure app.p() do 1; start replica');
        await expect.poll(status, WAIT).toBe('');
      });

      it('names the grant that shows why a replica is late', async () => {
        const { issuer, current } = await adopt('blind');
        await replica.query(
          `stop replica sql_thread; revoke ${isMysql ? 'replication client' : 'slave monitor'} on *.* from rollcall`,
        );
        const next = await create(issuer, current);
        const status = () => failureOf(issuer.assertUsable?.(next, current));
        await replica.query(/run (.*) there/.exec(await status())?.[1] ?? '');
        expect(await status()).toContain('replication is stopped');
        await replica.query('start replica');
      });

      it('refuses a filter that skips changes to accounts', async () => {
        const { issuer, current } = await adopt('filtered');
        const filter = async (...patterns: string[]): Promise<void> => {
          const change = isMysql
            ? `change replication filter replicate_wild_do_table = (${patterns.map((one) => `'${one}'`).join()})`
            : `set global replicate_wild_do_table = '${patterns.join()}'`;
          await replica.query(`stop replica; ${change}; start replica`);
        };
        onTestFinished(() => filter(), 60_000);
        await filter('app.%');
        expect(await issuer.warn?.(current, {})).toEqual([expect.stringMatching(`${replica.port}.*replicate mysql.%`)]);
        await expect(issuer.check?.(current)).rejects.toThrow('replicate mysql.%');
        await filter('app.%', 'mysql.%');
        await issuer.check?.(current);
        await expect.poll(() => issuer.warn?.(current, {}), WAIT).toEqual([]);
        expect(await working(await create(issuer, current))).toEqual([true]);
      });

      it('names a delay, and a change that was skipped', async () => {
        const { issuer, current } = await adopt('tardy');
        const change = isMysql ? 'change replication source to source_delay' : 'change master to master_delay';
        const delay = (seconds: number) => replica.query(`stop replica; ${change} = ${seconds}; start replica`);
        await delay(3_600);
        const next = await create(issuer, current);
        const status = () => failureOf(issuer.assertUsable?.(next, current));
        await expect.poll(status, WAIT).toMatch(/delay changes by 3600 s; wait, or add it to ignore_replicas/);
        await delay(0);
        await expect.poll(status, WAIT).toBe('');
        await replica.query(`set sql_log_bin = 0; alter user tardy identified by '${accountOf(current).password}'`);
        await expect.poll(status, WAIT).toMatch(/was skipped.*roll back/);
      });
    });

    describe('a filter of the binary log', () => {
      const restartWith = async (...filters: string[]): Promise<void> => {
        await replica.query('stop replica');
        await server.shutDown();
        // With statements, the filter would also drop the update of `catchUp`.
        await server.restart([...filters, '--binlog-format=ROW']);
        await replica.query('start replica');
      };
      afterAll(() => restartWith(), 300_000);

      const harmless = isMysql ? '--binlog-do-db=app' : '--binlog-ignore-db=mysql';
      it(`lets a rotation through with ${harmless}`, async () => {
        const { issuer, current } = await adopt('logged');
        await restartWith(harmless);
        await issuer.check?.(current);
        const next = await create(issuer, current);
        await disable(issuer, current, [next]);
        expect(await working(current, next)).toEqual([false, true]);
      });

      if (isMysql) return;

      it('refuses binlog_do_db only for a replica that needs the login, and not after a leak', async () => {
        const { issuer, current } = await adopt('omitted', 'omitted_b');
        await restartWith('--binlog-do-db=app');
        const cause = /replica 127.*binlog_do_db at the primary.*replace it with binlog_ignore_db/;
        await expect(issuer.check?.(current)).rejects.toThrow(cause);
        await expect(create(issuer, current)).rejects.toThrow(cause);

        const local = await adopt('primary_only');
        await local.issuer.assertUsable?.(await create(local.issuer, local.current), local.current);
        const replicas = [`127.0.0.1:${replica.port}`];
        const { mysql, password_file: passwordFile } = server.settings;
        const ignoring = await openIssuer({
          mysql,
          passwordFile,
          logins: ['omitted'],
          replicas,
          ignoreReplicas: replicas,
        });
        await ignoring.check?.(current);

        const next = await create(issuer, current, true);
        const status = () => failureOf(issuer.assertUsable?.(next, current));
        await server.query('revoke replication client on *.* from rollcall');
        await expect.poll(status, WAIT).toContain('to see why');
        await server.query(/run (.*) at the primary/.exec(await status())?.[1] ?? '');
        expect(await status()).toMatch(cause);
        expect(await tryDisable(issuer, current, [next], true)).toMatch(/binlog_do_db.*lock that user at the replica/);
        expect(await connect(current)).toBeUndefined();
        await replica.query('set sql_log_bin = 0; alter user omitted account lock');
        await disable(issuer, current, [next], true);
      });
    });

    describe('the address in the credential', () => {
      it('must refuse a disabled password, if the issuer can reach it as the credential asks', async () => {
        const { url, current } = await adopt('proxied');
        const issuer = await open(['proxied'], []);
        const next = await create(issuer, current);
        const at = (port: number, query = '') =>
          parseCredential(`${url.replace(`:${server.port}/`, `:${port}/`)}${query}`);
        // A stopped replica is a server with its own list of users.
        await replica.query('stop replica sql_thread');
        await expect
          .poll(() => tryDisable(issuer, at(replica.port), [next]), WAIT)
          .toContain(`${replica.port} still accepts the old password`);
        expect(await tryDisable(issuer, at(replica.port, '?ssl-mode=VERIFY_IDENTITY'), [next])).toBe('');
        expect(await tryDisable(issuer, at(await freePort()), [next])).toBe('');
        await replica.query('start replica');
        await disable(issuer, at(replica.port), [next]);
      });

      const atReplica = (url: string): string => parseCredential(url.replace(`:${server.port}/`, `:${replica.port}/`));

      it('has not refused a password while it is full, which holds no rollback', async () => {
        const current = atReplica((await adopt('busy')).url);
        const issuer = await open(['busy'], []);
        await replica.query('stop replica sql_thread; alter user busy with max_user_connections 1');
        const session = await connect(current, replica.port);
        await expect
          .poll(() => tryDisable(issuer, current, []), WAIT)
          .toMatch(/does not show whether.*max_user_connections/);
        expect(await tryDisable(issuer, current, [], false, { isRollback: true })).toBe('');
        await session?.close();
        await expect.poll(() => tryDisable(issuer, current, []), WAIT).toContain('still accepts');
        await replica.query('start replica');
      });

      it('causes a warning if its sessions are at no known server, but not as a second name', async () => {
        const { issuer, url } = await adopt('named');
        const warn = async () => (await open(['named'], [])).warn?.(atReplica(url), {});
        await expect.poll(warn, WAIT).toEqual([expect.stringContaining('is a proxy')]);
        for (const value of [parseCredential(url), atReplica(url)])
          expect(await issuer.warn?.(value.replaceAll('127.0.0.1', 'localhost'), {})).toEqual([]);
      });

      it.each(['ssl-ca=/programs/ca.pem', 'ssl-mode=VERIFY_CA'])('needs the CA of the issuer for %s', async (query) => {
        const user = `tls${query.length}`;
        const current = atReplica(`${(await adopt(user)).url.replace('127.0.0.1', 'localhost')}?${query}`);
        const warn = async () => (await open([user], [])).warn?.(current, {});
        await expect.poll(warn, WAIT).toEqual([expect.stringMatching(/will not test.*ssl-ca/)]);
        // Only MySQL generates certificates.
        if (!isMysql) return;
        const issuer = await open([user], [], `?ssl-ca=${server.dir}/data/ca.pem`);
        await replica.query('stop replica sql_thread');
        await expect.poll(() => tryDisable(issuer, current, []), WAIT).toContain('still accepts');
        await replica.query('start replica');
      });

      it('is not tried where that could block the login', async () => {
        const { issuer, url } = await adopt('touchy');
        const current = parseCredential(url.replace('127.0.0.1', 'localhost'));
        await server.query(
          isMysql
            ? 'alter user touchy failed_login_attempts 1 password_lock_time 1'
            : 'set global max_password_errors = 1',
        );
        onTestFinished(
          async () => void (await server.query('set @a = 1 /*M! , global max_password_errors = default */')),
        );
        expect(await issuer.warn?.(current, {})).toContainEqual(expect.stringContaining('will not test'));
        const next = await create(issuer, current);
        await disable(issuer, current, [next]);
        await visit(next);
      });
    });

    if (!isMysql) {
      it('does not count its test at another address as a refused caller', async () => {
        const { issuer, url } = await adopt('alias', 'alias_b');
        const current = parseCredential(url.replace('127.0.0.1', 'localhost'));
        const observe = observer(issuer, [current]);
        await visit(current);
        await observe();
        await disable(issuer, current, []);
        const denied = `select denied_connections as count from information_schema.user_statistics where user = 'alias'`;
        await expect.poll(() => server.query(denied), WAIT).toEqual([{ count: 1 }]);
        expect(await observe()).not.toContain('refused 1');
        await connect(current);
        await expect.poll(observe, WAIT).toContain('refused 1');
      });
      return;
    }

    it('warns of clients that depend on the cache of passwords, and fills it at each server', async () => {
      const { issuer, current, url } = await adopt('plain');
      const warn = (query: string) => issuer.warn?.(parseCredential(`${url}?useSSL=false${query}`), {});
      expect(await warn('')).toEqual([expect.stringContaining('disables TLS')]);
      expect(await warn('&allowPublicKeyRetrieval=true')).toEqual([]);
      const expectCached = async (value: string): Promise<void> => {
        for (const { port } of [server, replica]) {
          const { user, password } = accountOf(value);
          await queryMysql({ host: '127.0.0.1', port, user, password, allowPublicKeyRetrieval: false }, 'do 1');
        }
      };
      await expect(expectCached(current)).rejects.toThrow(/public key/i);
      const next = await create(issuer, current);
      await catchUp();
      await issuer.assertUsable?.(next, current);
      await expectCached(current);
      await disable(issuer, current, [next]);
      await expectCached(next);
    });

    describe('the use of two passwords', () => {
      const begin = async (user: string, plugin = 'caching_sha2_password') => {
        const { issuer, current } = await adopt(user);
        await server.query(`alter user ${user} identified with ${plugin} by '${accountOf(current).password}'`);
        await catchUp();
        const values = [current];
        const observe = observer(issuer, values);
        await observe();
        const early = await connect(current);
        const next = await create(issuer, current);
        values.push(next);
        await catchUp();
        await expect.poll(observe, WAIT).toEqual(['v1 open 1']);
        return { issuer, current, next, observe, early };
      };

      it.each(['caching_sha2_password', 'sha256_password', 'mysql_native_password'])(
        'shows with %s',
        async (plugin) => {
          const { current, next, observe, early } = await begin(`u_${plugin}`, plugin);
          await early?.close();
          await expect.poll(observe, WAIT).toEqual([]);
          // The second login at a server comes from its cache.
          for (const at of [server, replica, replica])
            for (const [index, value] of [current, next].entries()) {
              await visit(value, at);
              expect(await observe()).toEqual([`v${index + 1} 127.0.0.1`]);
            }
          for (const value of [next, current, next]) await connect(value);
          expect(await observe()).toEqual(['v1 127.0.0.1', 'v1 open 1', 'v2 127.0.0.1', 'v2 open 2']);
          expect(await observe()).toEqual(['v1 open 1', 'v2 open 2']);
        },
      );

      it('keeps the version of a session after its password is disabled', async () => {
        const { issuer, current, next, observe } = await begin('stays');
        for (const value of [current, next]) await connect(value);
        await disable(issuer, current, [next]);
        await observe();
        await expect.poll(observe, WAIT).toEqual(['v1 open 2', 'v2 open 1']);
      });

      it.each([
        ['log_error_verbosity', '2', '3'],
        ['log_error_suppression_list', `'MY-013302'`, `''`],
      ])('is unknown while %s hides it, also between two readings', async (name, off, on) => {
        const { issuer, current, observe } = await begin(name);
        await server.query(`set global ${name} = ${off}`);
        await connect(current);
        await server.query(`set global ${name} = ${on}`);
        expect(await observe()).toEqual(['v1 open 2', 'missed']);
        await replica.query(`set global ${name} = ${off}`);
        expect(await observe()).toContain('usage_unsupported');
        expect(await issuer.warn?.(current, {})).toEqual([expect.stringMatching(`${replica.port}.*${name}`)]);
        await replica.query(`set global ${name} = ${on}`);
      });

      if (!sweepsAll) return;

      it('starts again after the log has dropped entries, and after a restart', async () => {
        const { current, next, observe } = await begin('lossy');
        await connect(current);
        // Each such login writes an entry, and the log holds 5 MB.
        const input = 'connect\n'.repeat(40_000);
        const args = ['--no-defaults', `--socket=${server.socket}`, '--user=lossy'];
        const env = { MYSQL_PWD: accountOf(current).password };
        await runTool(findServer('mysql-client', 'mysql') ?? '', args, { input, env, withinMs: 240_000 });
        expect(await observe()).toContain('missed');
        await expect.poll(observe, WAIT).toEqual(['v1 open 2']);
        await server.restart();
        for (const value of [current, next]) await connect(value);
        expect(await observe()).toEqual(expect.arrayContaining(['v1 open 1', 'v2 open 1', 'missed']));
      });
    });
  });
}
