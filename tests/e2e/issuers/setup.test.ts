/** `agent issuer-setup` at real servers, with an agent that has started without issuers. */
import { randomBytes } from 'node:crypto';
import {
  chmodSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { createFleet, type Fleet, type Ran } from '../harness/fleet.ts';
import { hasMysql, startMysqlServer } from '../harness/mysql-server.ts';
import { findPostgres, startPostgresServer } from '../harness/postgres-server.ts';
import { findRedis, REDIS_PASSWORD, sendOnce, startRedisServer } from '../harness/redis-server.ts';
import { type Dialog, runOnTerminal } from '../harness/terminal.ts';
import { HOST, hubFlags, IssuedSecret } from './issued-secret.ts';

const PASSWORD = randomBytes(16).toString('hex');
const ADMIN_PASSWORD = randomBytes(16).toString('hex');
/** The command looks only here, so it never meets a server of this machine. */
const sockets = mkdtempSync(join(tmpdir(), 'rollcall-'));
let fleet: Fleet;

beforeAll(async () => {
  fleet = await createFleet({ hubFlags, env: { PGHOST: sockets, MYSQL_UNIX_PORT: join(sockets, 'mysql') } });
  fleet.write('searched/notes', 'nothing');
  fleet.startAgent(
    HOST,
    '--config',
    fleet.write('agent.yaml', '{}'),
    '--join',
    fleet.write('token', await fleet.addHost(HOST)),
  );
  await fleet.waitUntil('the agent runs', () => fleet.agentStatus(HOST).catch(() => false), { withinMs: 90_000 });
}, 180_000);
afterAll(() => fleet.close().finally(() => rmSync(sockets, { recursive: true })));

const pathOf = (name: string): string => join(fleet.dir, 'agent.d', name);
const asAdmin = (user: string, password: string): string[] => [
  '--yes',
  '--admin',
  user,
  '--admin-password-file',
  fleet.write('admin', `${password}\r\n`),
];

async function setUp(secret: string, url: string, flags = ['--yes']): Promise<Ran> {
  const source = ['--env-file', fleet.write('app.env', `URL=${url}\n`), '--variable', 'URL'];
  const agent = ['--state', fleet.stateOf(HOST), '--config', join(fleet.dir, 'agent.yaml')];
  const ran = await fleet.rollcall('agent', 'issuer-setup', secret, ...source, ...agent, ...flags);
  expect(ran.stdout + ran.stderr).not.toMatch(/[\da-f]{32}|SCRAM-SHA-256\$/i);
  return ran;
}

/** Agrees to the statements, and then answers one more question. */
async function setUpOnTerminal(secret: string, url: string, last: Dialog[number]): Promise<Ran> {
  const source = ['--env-file', fleet.write('app.env', `URL=${url}\n`), '--variable', 'URL'];
  const agent = ['--state', fleet.stateOf(HOST), '--config', join(fleet.dir, 'agent.yaml')];
  const args = ['agent', 'issuer-setup', secret, ...source, ...agent];
  // An agent can have only eight issuers.
  onTestFinished(() => rmSync(pathOf(`${secret}.issuer.yaml`), { force: true }));
  const { code, output } = await runOnTerminal(args, { HOME: fleet.dir, PGHOST: sockets }, [[/Continue\?/, 'y'], last]);
  expect(output).not.toMatch(/[\da-f]{32}/i);
  return { code, stdout: output, stderr: '' } as Ran;
}

function expectExit({ code, stdout, stderr }: Ran, expected: number, words = ''): void {
  expect(code, stdout + stderr).toBe(expected);
  expect((stdout + stderr).replaceAll(/\s+/g, ' ')).toContain(words);
}

/** Only a running issuer with all its rights gets a rotation this far. */
async function expectNewVersion(name: string, url: string): Promise<IssuedSecret> {
  expectExit(
    await fleet.rollcall(
      'secret',
      'import',
      name,
      '--file',
      fleet.write('url', url),
      '--issuer',
      HOST,
      '--used-by',
      HOST,
    ),
    0,
  );
  const secret = new IssuedSecret(fleet, name);
  await secret.until('the rotation starts', () =>
    secret
      .start()
      .catch(() => secret.status())
      .catch(() => undefined),
  );
  await secret.reach('observe');
  return secret;
}

describe('agent issuer-setup', { timeout: 400_000 }, () => {
  // Runs only where PostgreSQL is installed.
  it.runIf(findPostgres(15))('uses the socket of PostgreSQL, and prints lines that mend pg_hba.conf', async () => {
    const { port, dir, query, stop } = await startPostgresServer(15, ['log_connections=off']);
    onTestFinished(stop);
    symlinkSync(join(dir, `.s.PGSQL.${port}`), join(sockets, `.s.PGSQL.${port}`));
    // Root opens the socket as the user postgres.
    for (const path of [sockets, dir]) chmodSync(path, 0o711);
    await query(
      `create role app login password '${PASSWORD}'; create role app_a; create role "o'b" login password '${PASSWORD}'`,
    );
    const admit = async (...lines: string[]): Promise<void> => {
      const loadedAt = async () => JSON.stringify(await query('select pg_conf_load_time()::text'));
      const before = await loadedAt();
      writeFileSync(
        join(dir, 'data/pg_hba.conf'),
        [...lines, 'local all all trust', 'host all app 127.0.0.0/8 md5\n'].join('\n'),
      );
      await query('select pg_reload_conf()');
      await fleet.waitUntil('the server has reloaded', async () => (await loadedAt()) !== before);
    };
    const url = `postgresql://app:${PASSWORD}@127.0.0.1:${port}/postgres`;
    await admit();
    expectExit(await setUp('shop', url, []), 2, 'CREATE ROLE');
    expect(await query(`select from pg_roles where rolname like 'rollcall%'`)).toEqual([]);

    const refused = await setUp('shop', url);
    expectExit(refused, 1, 'host all app_b,app_c 127.0.0.0/8 md5');
    expect(existsSync(pathOf('shop.issuer.yaml'))).toBe(false);
    await admit(...(refused.stdout.match(/^ {2}host .*/gm) ?? []));
    expectExit(await setUp('shop', url), 0);
    expect(statSync(pathOf('shop.issuer-password')).mode & 0o777).toBe(0o600);
    expect(await query('show log_connections')).toEqual([{ log_connections: 'on' }]);

    await admit('host all all 127.0.0.0/8 md5');
    expectExit(await setUp('second', url), 2, 'already rotates this login');
    expectExit(await setUp('second', url.replace('app', 'o%27b')), 0);
    await expectNewVersion('shop', url);
    expectExit(await setUp('shop', url), 0, 'were not tested');
  });

  // Runs only where PostgreSQL is installed.
  it.runIf(findPostgres(15))('mends pg_hba.conf itself if a person agrees', async () => {
    const { port, dir, query, stop } = await startPostgresServer(15);
    onTestFinished(stop);
    symlinkSync(join(dir, `.s.PGSQL.${port}`), join(sockets, `.s.PGSQL.${port}`));
    for (const path of [sockets, dir]) chmodSync(path, 0o711);
    const file = join(dir, 'data/pg_hba.conf');
    const own = '# ours\nlocal all all trust\nhost all git 127.0.0.0/8 md5\n';
    writeFileSync(file, own);
    await query(`create role git login password '${PASSWORD}'; select pg_reload_conf()`);
    const { uid, mode } = statSync(file);
    const url = `postgresql://git:${PASSWORD}@127.0.0.1:${port}/postgres`;
    expectExit(await setUpOnTerminal('git', url, [/Add these lines and reload/, 'n']), 1, 'Left to do');
    expect(readFileSync(file, 'utf8')).toBe(own);
    expectExit(await setUpOnTerminal('git', url, [/Add these lines and reload/, 'y']), 0);
    expect(readFileSync(file, 'utf8').split('\n')).toEqual([
      expect.stringMatching(/^host postgres rollcall_git_\w+ samehost scram-sha-256$/),
      ...own.replace('host all git', 'host all git_a,git_b 127.0.0.0/8 md5\n$&').split('\n'),
    ]);
    expect(statSync(file)).toMatchObject({ uid, mode });
    await expectNewVersion('git', url);
  });

  // Runs only where Redis is installed.
  it.runIf(findRedis('redis'))('removes requirepass if a person agrees, and lets no stranger in', async () => {
    const server = await startRedisServer('redis', { saves: 'config' });
    onTestFinished(() => server.stop());
    const hasCopy = (): boolean => readFileSync(server.file, 'utf8').includes(REDIS_PASSWORD);
    expectExit(await setUpOnTerminal('sessions', server.urlOf(''), [/Remove requirepass/, 'n']), 0);
    expect(hasCopy()).toBe(true);
    expectExit(await setUpOnTerminal('sessions', server.urlOf(''), [/Remove requirepass/, 'y']), 0);
    expect(hasCopy()).toBe(false);
    for (const restarts of [false, true]) {
      if (restarts) await server.kill().then(() => server.start());
      await expect(sendOnce(`redis://127.0.0.1:${server.port}`, 'GET', 'a')).rejects.toThrow('NOAUTH');
      expect(await sendOnce(server.urlOf(''), 'PING')).toBe('PONG');
    }
    await expectNewVersion('sessions', server.urlOf(''));
  });

  // Runs only where PostgreSQL 18 is installed.
  it.runIf(findPostgres(18))('takes the password of an administrator who is no superuser', async () => {
    const { port, query, stop } = await startPostgresServer(18);
    onTestFinished(stop);
    await query(
      `create role admin login createrole password '${ADMIN_PASSWORD}'; grant pg_monitor, pg_signal_backend to admin with admin option`,
    );
    await query(`create role app login password '${PASSWORD}'`, 'admin');
    const url = `postgresql://app:${PASSWORD}@127.0.0.1:${port}/postgres`;
    expectExit(await setUp('managed', url, asAdmin('admin', PASSWORD)), 1, 'cannot log in as admin');
    expectExit(
      await setUp('managed', url.replace(PASSWORD, ADMIN_PASSWORD), asAdmin('admin', ADMIN_PASSWORD)),
      1,
      'refuses the application',
    );
    expectExit(await setUp('managed', url, asAdmin('admin', ADMIN_PASSWORD)), 0, 'cannot see short connections');
    await expectNewVersion('managed', url);
  });

  it.for((['mariadb', 'mysql'] as const).filter(hasMysql))(
    'gives the rights of the printed script at %s',
    async (flavor) => {
      const server = await startMysqlServer(flavor, flavor === 'mysql' ? { logins: ['app'] } : {});
      onTestFinished(() => server.stop());
      rmSync(join(sockets, 'mysql'), { force: true });
      symlinkSync(server.socket, join(sockets, 'mysql'));
      // As on Debian.
      if (flavor === 'mariadb' && process.getuid?.() === 0)
        await server.query(
          `alter user root@localhost identified via mysql_native_password using 'invalid' or unix_socket`,
        );
      const url = await server.addLogin('app');
      expectExit(await setUp(flavor, url), 0, flavor === 'mysql' ? '["app"]' : '["app","app_b"]');
      const [user = ''] = /rollcall_\w+/.exec(readFileSync(pathOf(`${flavor}.issuer.yaml`), 'utf8')) ?? [];
      const grantsOf = async (name: string): Promise<string[]> =>
        (await server.query<object>(`show grants for ${name}`))
          .map((row) =>
            Object.values(row)
              .join()
              .replace(name, '')
              .replace(/'\*\w+'/, ''),
          )
          .sort();
      expect(await grantsOf(user)).toEqual(await grantsOf('rollcall'));
      rmSync(pathOf(`${flavor}.issuer-password`));
      await server.query(`create user boss@localhost identified by '${ADMIN_PASSWORD}';
        grant all on *.* to boss@localhost with grant option`);
      expectExit(await setUp(flavor, url, asAdmin('boss', ADMIN_PASSWORD)), 0);
      await expectNewVersion(flavor, url);
    },
  );

  // Runs only where Redis is installed.
  it.runIf(findRedis('redis'))('saves its user at Redis, and keeps the password of another issuer', async () => {
    const server = await startRedisServer('redis', { saves: 'config' });
    onTestFinished(() => server.stop());
    const url = await server.addLogin('app');
    expectExit(await setUp('cache', url), 1, '--admin-password-file');
    expectExit(await setUp('cache', url, asAdmin('default', REDIS_PASSWORD)), 0);
    expectExit(
      await setUp('queue', server.urlOf(''), ['--yes', '--config', fleet.write('other.yaml', '{}')]),
      1,
      'did not load',
    );
    expect(existsSync(join(fleet.dir, 'other.d/queue.issuer.yaml'))).toBe(false);
    expectExit(await setUp('queue', server.urlOf('')), 0);
    expectExit(await setUp('rival', server.urlOf('')), 2, 'another issuer already manages the same user');
    await server.kill();
    await server.start();
    const cache = await expectNewVersion('cache', url);

    const configure = (settings: object): string =>
      fleet.write(
        'agent.d/cache.issuer.yaml',
        JSON.stringify({ issuers: [{ secret: 'cache', logins: ['app', 'app_b'], ...settings }] }),
      );
    configure({ ...server.settings, password_file: fleet.write('wrong', PASSWORD) });
    expectExit(await setUp('cache', url, asAdmin('default', REDIS_PASSWORD)), 1, 'WRONGPASS');
    expectExit(await fleet.rollcall('agent', 'reload', '--state', fleet.stateOf(HOST)), 0, 'Reloaded: issuers');
    await cache.problem('WRONGPASS');
    configure(server.settings);
    expectExit(await setUp('cache', url, asAdmin('default', REDIS_PASSWORD)), 0);
    await cache.until('the issuer works again', async () => (await cache.show()).issuer?.problem === undefined);
  });
});
