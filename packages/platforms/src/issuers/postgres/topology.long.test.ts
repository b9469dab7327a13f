import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { parseCredential } from '@rollcall/core/internal/credentials';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { queryOnce } from '../../../../../examples/database/servers.ts';
import { freePort } from '../../../../../examples/quickstart/free-port.ts';
import { openIssuer } from '../../../../../tests/contracts/issuer.ts';
import { hasPgBouncer } from '../../../../../tests/e2e/harness/pgbouncer.ts';
import {
  findPostgres,
  type PostgresServer,
  startPostgresServer,
} from '../../../../../tests/e2e/harness/postgres-server.ts';
import type { Issuer, UsageCursor } from '../../issuer.ts';
import { NotYet } from '../../not-yet.ts';
import type { OwnRefusal, OwnRefusals } from '../../own-refusals.ts';
import type { PostgresSettings } from './settings.ts';

const WAIT = { timeout: 60_000, interval: 200 };
const PASSWORD = 'a-password-for-this-test';
const urlOf = (user: string, port: number, database = 'postgres'): string =>
  `postgresql://${user}:${PASSWORD}@127.0.0.1:${port}/${database}`;
const outcomeOf = (step: Promise<unknown>): Promise<string> =>
  step.then(
    () => 'done',
    (error: unknown) => `${error instanceof NotYet ? 'waits' : 'fails'}: ${(error as Error).message}`,
  );

async function hold(url: string): Promise<pg.Client> {
  const client = new pg.Client({ connectionString: url, application_name: 'worker' });
  client.on('error', () => undefined);
  await client.connect();
  onTestFinished(() => client.end());
  return client;
}

for (const version of [15, 18] as const) {
  const programs = findPostgres(version) ?? '';
  // Skipped where this version or PgBouncer is not installed.
  describe.skipIf(programs === '' || !hasPgBouncer)(`PostgreSQL ${version}`, () => {
    let primary: PostgresServer;
    let standby: PostgresServer;
    let replicas: string[];
    // Relative to the data directory, so each server reads its own.
    const logQuery = 'select public.read_log();';

    beforeAll(async () => {
      const logs = version === 18 ? [`log_connections='receipt,authorization'`, `log_line_prefix='%t-%c-'`] : [];
      primary = await startPostgresServer(version, ['wal_level=logical', ...logs]);
      await primary.query(`
        create role rollcall login createrole password '${PASSWORD}' in role pg_monitor, pg_signal_backend;
        create role pooler login superuser password '${PASSWORD}';
        create function read_log() returns text security definer return pg_read_file('../server.log')`);
      const source = `primary_conninfo='host=${primary.dir} port=${primary.port} user=postgres application_name=second'`;
      standby = await startPostgresServer(version, [source], primary);
      replicas = [`127.0.0.1:${standby.port}`];
      writeFileSync(join(standby.dir, 'admin'), PASSWORD);
    }, 180_000);
    afterAll(() => Promise.all([primary?.stop(), standby?.stop()]));

    const adopt = async (owner: string, port = primary.port) => {
      await primary.query(
        `create role ${owner} login password '${PASSWORD}'; grant ${owner} to rollcall with admin option`,
      );
      await expect.poll(() => standby.query(`select from pg_roles where rolname = '${owner}'`), WAIT).toHaveLength(1);
      const current = parseCredential(urlOf(owner, port));
      return async (settings: PostgresSettings = {}, ownRefusals?: OwnRefusals, cursor: UsageCursor = {}) => {
        const issuer = (await openIssuer(
          {
            postgres: `postgresql://rollcall@127.0.0.1:${primary.port}/postgres`,
            passwordFile: join(standby.dir, 'admin'),
            owner,
            logins: [owner, `${owner}_a`],
            ...settings,
          },
          ownRefusals,
        )) as Required<Issuer>;
        const uses: string[] = [];
        /** Returns the gaps and the open connections, and collects the other uses. */
        const look = async (): Promise<string> => {
          const seen: string[] = [];
          const { gaps } = await issuer.usage(
            [{ version: 1, value: current }],
            cursor,
            ({ open, refused, userAgent, address }) => {
              (open ? seen : uses).push(`${refused ? 'refused' : userAgent} at ${address}`);
            },
          );
          // The journal stores no fractions.
          expect(JSON.stringify(cursor)).not.toMatch(/":\d+\./);
          return [...gaps.map(({ code, place }) => `${code}: ${place}`), ...seen].join('\n');
        };
        return {
          issuer,
          current,
          uses,
          look,
          create: () => issuer.changes.create(current, { seed: PASSWORD.toUpperCase(), sinceMs: 0 }),
          accept: (next: string) => outcomeOf(issuer.assertUsable(next, current)),
          disable: (isUrgent: boolean) => outcomeOf(issuer.changes.disable(current, { keep: [], isUrgent })),
          warn: async () => (await issuer.warn(current, {})).join('\n'),
        };
      };
    };

    const resume = async (): Promise<void> => void (await standby.query('select pg_wal_replay_resume()'));
    const pause = async (): Promise<void> => {
      onTestFinished(resume);
      await standby.query('select pg_wal_replay_pause()');
      await expect
        .poll(() => standby.query(`select where pg_get_wal_replay_pause_state() = 'paused'`), WAIT)
        .toHaveLength(1);
    };

    it('waits for a standby, listed or not, unless it is ignored or the login has leaked', async () => {
      const open = await adopt('lag');
      const plain = await open();
      const listed = await open({ replicas });
      await pause();
      const next = await plain.create();
      expect(await plain.accept(next)).toMatch(/^waits: the standby second has not received.* add second to/);
      expect(await listed.accept(next)).toContain(`waits: the standby ${replicas[0]} does not accept`);
      expect(await (await open({ ignoreReplicas: ['second'] })).accept(next)).toBe('done');
      const afterLeak = () => outcomeOf(plain.issuer.assertUsable(next, plain.current, { isLeak: true }));
      if (version === 15) await expect.poll(afterLeak, { ...WAIT, interval: 3_000 }).toBe('done');
      await resume();
      await expect.poll(() => plain.accept(next), WAIT).toBe('done');
      expect(await listed.accept(next)).toBe('done');
    });

    it('waits for the slot of a disconnected standby, but not for an archiver or a subscriber', async () => {
      const { issuer, current, create, accept, warn, look } = await (await adopt('slots'))({
        ignoreReplicas: ['second'],
      });
      await primary.query(`select pg_create_physical_replication_slot('kept', true)`);
      const next = await create();
      expect(await warn()).toContain('will wait for the disconnected standby of the slot kept');
      expect(await accept(next)).toMatch(/^waits.*slot kept/);
      expect(await look()).toMatch(/standby_unseen.*slot kept/);
      const lenient = { isLenient: true };
      expect(await issuer.warn(current, lenient)).toContainEqual(
        expect.stringMatching(/^Hosts might switch.*slot kept/),
      );
      expect(await outcomeOf(issuer.assertUsable(next, current, lenient))).toBe('done');
      const { gaps } = await issuer.usage([], {}, () => undefined, lenient);
      expect(gaps.flatMap(({ code, place }) => (place?.includes('slot kept') ? code : []))).toEqual([
        'sessions_unseen',
      ]);
      const source = `host=${primary.dir} port=${primary.port} user=postgres application_name=other`;
      const children = [
        spawn(join(programs, 'pg_receivewal'), ['-d', source, '-nS', 'kept', '-D', primary.dir, '-s1', '--no-sync'], {
          stdio: 'ignore',
        }),
        spawn(join(programs, 'psql'), ['-X', `${source} dbname=postgres replication=database`]),
      ];
      onTestFinished(async () => {
        for (const child of children) child.kill('SIGKILL');
        await expect.poll(() => primary.query(`select pg_drop_replication_slot('kept')`), WAIT).toHaveLength(1);
      });
      await expect.poll(() => primary.query('select from pg_stat_replication'), WAIT).toHaveLength(3);
      await expect.poll(() => accept(next), WAIT).toBe('done');
      expect(await look()).not.toContain('standby_unseen');
    });

    it('standby_unseen, sessions_unseen: the standby is listed', async () => {
      const open = await adopt('leak');
      expect(await (await open()).look()).toMatch(
        /standby_unseen: the standby second.*sessions_unseen: the standby second/s,
      );
      const { issuer, current, look, uses, disable } = await open({ replicas, logQuery });
      await expect.poll(look, WAIT).toBe('');
      await queryOnce(urlOf('leak', standby.port), 'select', 'report');
      const session = await hold(urlOf('leak', standby.port));
      await expect.poll(look, WAIT).toBe('worker at 127.0.0.1');
      await expect.poll(() => look().then(() => uses), WAIT).toContain('report at 127.0.0.1');
      const late = await open({ replicas });
      const gapsWithoutVersion = async () => JSON.stringify(await late.issuer.usage([], {}, () => undefined));
      expect(await gapsWithoutVersion()).toContain(`the standby ${replicas[0]} (as leak)`);

      await pause();
      await expect.poll(() => disable(true), WAIT).toMatch(/^waits.*still accepts/);
      expect(await issuer.test(current)).toBe(false);
      await expect(session.query('select pg_sleep(60)')).rejects.toThrow();
      await resume();
      await expect.poll(() => disable(true), WAIT).toBe('done');
      await expect.poll(gapsWithoutVersion, WAIT).not.toContain('sessions_unseen');
    });

    it('reads the log from a command, and reports only the refusals of others', async () => {
      const logCommand = ['/bin/sh', '-c', `test "$LOG_PORT" = ${primary.port} && tac "$0"`, primary.log];
      const { issuer, current, look, uses } = await (await adopt('fetched'))({ logCommand });
      await expect.poll(look, WAIT).not.toContain('logins_unlogged');
      expect(await issuer.test(parseCredential(urlOf('fetched', primary.port).replace('this', 'that')))).toBe(false);
      expect(await issuer.test(current)).toBe(true);
      await expect(queryOnce(urlOf('fetched', primary.port).replace('this', 'that'), 'select')).rejects.toThrow();
      await queryOnce(urlOf('fetched', primary.port), 'select', 'job');
      await expect.poll(() => look().then(() => uses), WAIT).toEqual(['refused at 127.0.0.1', 'job at 127.0.0.1']);
    });

    it('knows its own refused login after a crash', async () => {
      const open = await adopt('crashed');
      const wrong = urlOf('crashed', primary.port).replace('this', 'that');
      const cursor = {};
      let stored = '[]';
      const start = () => {
        const list = JSON.parse(stored) as OwnRefusal[];
        const save = async () => {
          stored = JSON.stringify(list);
        };
        return open({ log: primary.log }, { at: () => list, save }, cursor);
      };
      const first = await start();
      await first.look();
      expect(await first.issuer.test(parseCredential(wrong))).toBe(false);
      await first.issuer.close();
      await expect(queryOnce(wrong, 'select')).rejects.toThrow();
      const { issuer, look, uses } = await start();
      await look();
      await issuer.close();
      expect(uses).toEqual(['refused at 127.0.0.1']);
    });

    const startPooler = async (...users: readonly string[]) => {
      const port = await freePort();
      const path = join(primary.dir, `pgbouncer-${port}`);
      writeFileSync(`${path}.users`, ['pooler', ...users].map((user) => `"${user}" "${PASSWORD}"\n`).join(''));
      const settings = `listen_addr=127.0.0.1 listen_port=${port} unix_socket_dir= pool_mode=transaction admin_users=pooler
        auth_type=scram-sha-256 auth_file=${path}.users ${users.length === 0 ? 'auth_user=pooler' : ''}`;
      writeFileSync(
        path,
        [
          '[databases]',
          `postgres = host=127.0.0.1 port=${primary.port}`,
          '[pgbouncer]',
          ...settings.split(/\s+/),
          '',
        ].join('\n'),
      );
      const env = { PATH: `${process.env['PATH']}:/usr/sbin` };
      const child = spawn('pgbouncer', [...(process.getuid?.() === 0 ? ['-u', 'nobody'] : []), path], {
        env,
        stdio: 'ignore',
      });
      onTestFinished(() => void child.kill('SIGKILL'));
      const admin = (command: string) => queryOnce(urlOf('pooler', port, 'pgbouncer'), command);
      await expect.poll(() => admin('SHOW VERSION'), WAIT).toHaveLength(1);
      return { port, admin, pgbouncer: [`postgresql://pooler@127.0.0.1:${port}/pgbouncer`] };
    };

    if (version === 15) {
      it('pooler_unseen: the console is configured', async () => {
        const { port, admin, pgbouncer } = await startPooler();
        const open = await adopt('pooled', port);
        const blind = await open();
        await blind.issuer.assertUsable(blind.current, undefined);
        expect(await blind.look()).toContain(`pooler_unseen: the pooler at 127.0.0.1:${port}`);

        const { issuer, current, look, uses, warn, disable } = await open({ pgbouncer, replicas, logQuery });
        await issuer.assertUsable(current, undefined);
        expect(await warn()).not.toMatch(
          /pooler|PgBouncer(?! at \S+ cannot disconnect individual clients| to 1\.24 or later)/,
        );
        await expect.poll(look, WAIT).toBe('');
        expect(await primary.query(`select from pg_stat_activity where usename = 'pooled'`)).not.toEqual([]);
        await queryOnce(urlOf('pooled', port), 'select', 'job');
        expect([await look(), ...uses]).toContain('job at 127.0.0.1');

        await hold(urlOf('pooled', port));
        await admin('RECONNECT');
        await expect.poll(look, WAIT).toBe('worker at 127.0.0.1');
        // Newer versions can end single clients, and need no remedy.
        for (const command of (await disable(true)).match(/(?:KILL|RESUME) "\w+"/g) ?? []) await admin(command);
        await expect.poll(look, WAIT).toBe('');
        await expect.poll(() => disable(true), WAIT).toBe('done');
      });

      it('sees the clients of a pooler whose console failed at first', async () => {
        const { port, pgbouncer } = await startPooler();
        const pgbouncerPasswordFile = join(primary.dir, 'console-password');
        writeFileSync(pgbouncerPasswordFile, 'wrong', { mode: 0o600 });
        const { issuer, current, look } = await (await adopt('mended', port))({ pgbouncer, pgbouncerPasswordFile });
        await issuer.assertUsable(current, undefined);
        expect(await look()).toContain('pooler_unseen');
        writeFileSync(pgbouncerPasswordFile, PASSWORD);
        expect(await look()).not.toContain('pooler_unseen');
      });

      it('warns of a pooler that has the password in a file', async () => {
        const { port, pgbouncer } = await startPooler('filed');
        expect(await (await (await adopt('filed', port))({ pgbouncer })).warn()).toContain(
          'will not accept the new login',
        );
      });

      it('takes a relay for no pooler', async () => {
        const port = await freePort();
        const relay = createServer((socket) =>
          pipeline(socket, connect(primary.port, '127.0.0.1'), socket, () => undefined),
        );
        await once(relay.listen(port, '127.0.0.1'), 'listening');
        onTestFinished(() => void relay.close());
        const { issuer, current, look } = await (await adopt('relayed', port))();
        await issuer.assertUsable(current, undefined);
        expect(await look()).not.toContain('pooler');
      });
    }

    it('disables without a synchronous standby, and finds the primary after a failover', async () => {
      const first = await (await adopt('stuck'))();
      const { create, accept, look } = await (await adopt('moved', standby.port))({ replicas });
      await primary.psql(`alter system set synchronous_standby_names = gone; select pg_reload_conf()`);
      await expect
        .poll(() => primary.query(`select where current_setting('synchronous_standby_names') = 'gone'`), WAIT)
        .toHaveLength(1);
      await expect.poll(() => first.disable(true), WAIT).toBe('done');
      expect(await first.issuer.test(first.current)).toBe(false);

      await primary.stop();
      await standby.query('select pg_promote()');
      expect(await accept(await create())).toBe('done');
      expect(await look()).toContain(`standby_unseen: the standby 127.0.0.1:${primary.port}`);
    });
  });
}
