import { spawn } from 'node:child_process';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseCredential } from '@rollcall/core/internal/credentials';
import { describe, expect, it, onTestFinished } from 'vitest';
import { freePort } from '../../../../../examples/quickstart/free-port.ts';
import { issuerContract, openIssuer } from '../../../../../tests/contracts/issuer.ts';
import { root } from '../../../../../tests/e2e/harness/child.ts';
import {
  connectRedis,
  findRedis,
  REDIS_PASSWORD,
  type RedisOptions,
  type RedisServer,
  redisAccepts,
  sendOnce,
  startRedisServer,
} from '../../../../../tests/e2e/harness/redis-server.ts';
import { runTool } from '../../../../../tests/e2e/harness/tool.ts';
import type { Issuer, UsageCursor, Use } from '../../issuer.ts';
import { NotYet } from '../../not-yet.ts';
import type { RedisSettings } from './settings.ts';

const NEW = 'ab'.repeat(32);
const WAIT = { timeout: 60_000, interval: 100 };
const logins = ['app', 'app_b'];

const addressOf = ({ port }: RedisServer): string => `127.0.0.1:${port}`;
const open = ({ settings }: RedisServer, more: RedisSettings = { logins }): Promise<Issuer> =>
  openIssuer({ redis: settings.redis, passwordFile: settings.password_file, ...more });
const create = async (issuer: Issuer, current: string, seed = NEW): Promise<string> =>
  (await issuer.changes?.create(current, { seed, sinceMs: 0 })) ?? '';
const disable = async (issuer: Issuer, old: string, next: string, isUrgent = false): Promise<void> =>
  issuer.changes?.disable(old, { keep: [next], isUrgent });
const accepted = (...urls: string[]): Promise<boolean[]> => Promise.all(urls.map(redisAccepts));
const isLinked = (replica: RedisServer): Promise<void> =>
  expect.poll(() => replica.send('INFO', 'replication'), WAIT).toContain('master_link_status:up');

async function observe(
  issuer: Issuer,
  values: string[],
  cursor: UsageCursor = {},
): Promise<{ uses: Use[]; gaps: string[] }> {
  const uses: Use[] = [];
  const versions = values.map((value, at) => ({ version: at + 1, value }));
  const { gaps } = await issuer.usage(versions, cursor, (use) => void uses.push(use));
  return { uses, gaps: gaps.map(({ code }) => code) };
}

/** Runs the commands of the reference page that match. */
async function follow(server: RedisServer, pattern: RegExp): Promise<void> {
  const page = readFileSync(new URL('../../../../../docs/reference/redis.md', import.meta.url), 'utf8');
  for (const line of page.split('\n').filter((one) => pattern.test(one))) await server.send(...line.split(' '));
}

for (const flavor of ['redis', 'valkey'] as const) {
  // Skipped where this server is not installed.
  describe.skipIf(findRedis(flavor) === undefined)(`with ${flavor}`, { timeout: 120_000 }, () => {
    const start = async (options?: RedisOptions): Promise<RedisServer> => {
      const server = await startRedisServer(flavor, options);
      onTestFinished(server.stop);
      return server;
    };
    const startPair = async (): Promise<[RedisServer, RedisServer]> => {
      const primary = await start({ saves: 'config' });
      const replica = await start({
        saves: 'config',
        lines: [`replicaof 127.0.0.1 ${primary.port}`, `masterauth ${REDIS_PASSWORD}`],
      });
      await isLinked(replica);
      return [primary, replica];
    };

    it('keeps the contract with two users, and with default alone', async () => {
      const server = await start();
      for (const [url, settings] of [
        [await server.addLogin('app'), { logins }],
        [server.urlOf(''), {}],
      ] as const) {
        expect(await issuerContract(() => open(server, settings), parseCredential(url))).toMatchObject([
          { name: 'usage answers for each credential', result: 'unsupported' },
        ]);
      }
    });

    it('copies keys, channels and selectors, and notices a later change', async () => {
      const server = await start();
      const rules = [
        '~é:*',
        '%R~shared:*',
        '&news',
        '+@read',
        '-keys',
        '+@connection',
        '+publish',
        '(+set ~job(1) &jobs)',
      ];
      const issuer = await open(server);
      const old = parseCredential(await server.addLogin('app', rules));
      await server.send('ACL', 'SETUSER', 'app_b', 'off', '>stale', '+@all', '(+del ~*)');
      const next = await create(issuer, old);
      await issuer.assertUsable?.(next, old);
      const run = (line: string): Promise<unknown> => sendOnce(server.urlOf('app_b', NEW), ...line.split(' '));
      for (const line of ['GET é:1', 'GET shared:1', 'PUBLISH news x', 'SET job(1) x']) await run(line);
      for (const line of ['GET other', 'SET shared:1 x', 'PUBLISH other x', 'KEYS *', 'DEL é:1'])
        await expect(run(line)).rejects.toThrow('NOPERM');
      expect(await accepted(server.urlOf('app_b', 'stale'))).toEqual([false]);

      await server.send('ACL', 'SETUSER', 'app', '~other');
      await expect(issuer.assertUsable?.(next, old)).rejects.toThrow('the ACL rules of app and app_b differ');
      await server.send('ACL', 'SETUSER', 'app_b', '~other');
      await issuer.assertUsable?.(next, old);
    });

    it('names each obstacle until it is removed', async () => {
      const server = await start();
      const issuer = await open(server);
      const current = parseCredential(await server.addLogin('app'));
      for (const [fault, cause, repair] of [
        ['app_b on >theirs', 'app_b can log in', 'app_b off'],
        ['app >second', 'has an additional password', 'app <second'],
        ['app nopass', 'accepts any password', `app >${REDIS_PASSWORD}`],
        ['rollcall -client|kill', 'is not allowed to run CLIENT KILL', 'rollcall +client|kill'],
        ['rollcall off', 'cannot log in at', 'rollcall on'],
      ] as const) {
        await server.send('ACL', 'SETUSER', ...fault.split(' '));
        await expect(issuer.check?.(current)).rejects.toThrow(cause);
        await server.send('ACL', 'SETUSER', ...repair.split(' '));
        await issuer.check?.(current);
      }
      await expect(disable(issuer, parseCredential(server.urlOf('admin')), current)).rejects.toThrow(
        'not listed in the setting',
      );
    });

    it.each(['aclfile', 'config'] as const)(
      'leaves default and returns to it, across restarts with %s',
      async (saves) => {
        const server = await start({ saves });
        const issuer = await open(server, { logins: ['default', 'app_b'] });
        const old = parseCredential(server.urlOf('default'));
        const oldFile = readFileSync(server.file);
        const urls = [server.urlOf(''), server.urlOf('app_b', NEW), server.urlOf('', `${NEW}3`)];
        const afterRestart = (): Promise<boolean[]> =>
          server
            .kill()
            .then(server.start)
            .then(() => accepted(...urls));
        expect(await issuer.warn?.(old, {})).toEqual(
          ['sends only the password', ...(saves === 'config' ? ['has no aclfile', '`requirepass`'] : [])].map((text) =>
            expect.stringContaining(text),
          ),
        );
        const passing = await create(issuer, old);
        expect(await afterRestart()).toEqual([true, true, false]);
        await disable(issuer, old, passing);
        expect(await afterRestart()).toEqual([false, true, false]);
        const last = await create(issuer, passing, `${NEW}3`);
        await disable(issuer, passing, last);
        expect(await afterRestart()).toEqual([false, false, true]);
        expect([passing, last].map((value) => issuer.original?.isLoginOf(value))).toEqual([false, true]);
        expect(readFileSync(server.file, 'utf8')).not.toContain(NEW);

        writeFileSync(server.file, oldFile);
        expect(await afterRestart()).toEqual([true, false, false]);
        await expect(issuer.check?.(last)).rejects.toThrow('restarted with an outdated file');
        expect(await issuer.list?.([last])).toEqual([
          { id: `a password of default at ${addressOf(server)}`, isKnown: false },
        ]);
        await server.send('ACL', 'SETUSER', 'default', 'on', 'resetpass', `>${NEW}3`);
        await issuer.check?.(last);
      },
    );

    it('stops if the server cannot save its users', async () => {
      const without = await start({ saves: 'nowhere' });
      const server = await start();
      const issuer = await open(server, {});
      const old = parseCredential(server.urlOf(''));
      const unsaved = await open(without, {});
      await expect(unsaved.check?.(old)).rejects.toThrow('start it with an aclfile');
      const next = await create(unsaved, old);
      await expect(unsaved.assertUsable?.(next, old)).rejects.toThrow('start it with an aclfile');
      await unsaved.assertUsable?.(next, old, { isLeak: true });
      const dir = dirname(server.file);
      renameSync(dir, `${dir}.away`);
      await expect(create(issuer, old)).rejects.toThrow('ACL SAVE fails');
      expect(await accepted(server.urlOf('', NEW))).toEqual([false]);
      renameSync(`${dir}.away`, dir);
      expect(await issuer.test(await create(issuer, old))).toBe(true);
    });

    it('names open connections, and each refusal once, but none of its own tests', async () => {
      const server = await start();
      const issuer = await open(server);
      const url = await server.addLogin('app');
      const cursor = {};
      const old = parseCredential(url);
      await accepted(server.urlOf('app', 'before-the-issuer'));
      const next = await create(issuer, old);
      const worker = await connectRedis(url, 'worker');
      expect(await observe(issuer, [old, next], cursor)).toEqual({
        uses: [{ version: 1, address: '127.0.0.1', userAgent: 'worker', open: 1 }],
        gaps: ['logins_unseen'],
      });
      await disable(issuer, old, next);
      expect(await worker.sendCommand(['PING'])).toBe('PONG');
      worker.destroy();
      for (const refused of [2, 0, 1]) {
        await accepted(...Array<string>(refused).fill(url));
        expect(await issuer.test(old)).toBe(false);
        const { uses } = await observe(await open(server), [old, next], cursor);
        expect(uses.filter((use) => use.refused)).toMatchObject(
          refused ? [{ version: 1, address: '127.0.0.1', refused }] : [],
        );
      }
    });

    it('protects replication with requirepass, and ends leaked connections at both servers', async () => {
      const [primary, replica] = await startPair();
      const both = [primary, replica];
      const alone = await open(primary, {});
      const issuer = await open(primary, { replicas: [addressOf(replica)] });
      const old = parseCredential(primary.urlOf(''));
      await expect(alone.check?.(old)).rejects.toThrow('the replica at 127.0.0.1 logs in as default');
      await expect((await open(replica, {})).check?.(old)).rejects.toThrow('with masterauth');
      for (const server of both) await follow(server, /^(ACL SETUSER replication|CONFIG|CLIENT KILL) /);
      await isLinked(replica);
      await expect(alone.check?.(old)).rejects.toThrow(`the replica ${addressOf(replica)} would keep`);
      await expect((await open(replica, {})).check?.(old)).rejects.toThrow(`the primary ${addressOf(primary)}`);
      expect((await observe(alone, [old])).gaps).toEqual(['usage_unsupported', 'standby_unseen', 'sessions_unseen']);
      const ignoring = await open(primary, { ignoreReplicas: ['127.0.0.1'] });
      await ignoring.check?.(old);
      expect((await observe(ignoring, [old])).gaps).toEqual(['usage_unsupported', 'sessions_unseen']);
      await issuer.check?.(old);

      const leaked = await Promise.all(both.map((server) => connectRedis(server.urlOf(''))));
      const next = await create(issuer, old);
      await disable(issuer, old, next, true);
      for (const session of leaked) await expect(session.sendCommand(['PING'])).rejects.toThrow();
      const worker = await connectRedis(primary.urlOf('', NEW));
      await disable(issuer, old, next, true);
      expect(await worker.sendCommand(['PING'])).toBe('PONG');
      await replica.kill().then(replica.start);
      await isLinked(replica);
      expect(await accepted(replica.urlOf(''), replica.urlOf('', NEW))).toEqual([false, true]);
    });

    it('does not wait for a replica after a leak, and updates it when it is back', async () => {
      const [primary, replica] = await startPair();
      const url = await primary.addLogin('app');
      const atReplica = await replica.addLogin('app');
      const issuer = await open(primary, { logins, replicas: [addressOf(replica)] });
      const old = parseCredential(url);
      await replica.kill();
      await expect(issuer.check?.(old)).rejects.toThrow(addressOf(replica));
      const next = await create(issuer, old);
      await expect(issuer.assertUsable?.(next, old)).rejects.toThrow(NotYet);
      await issuer.assertUsable?.(next, old, { isLeak: true });
      await expect(disable(issuer, old, next, true)).rejects.toThrow(addressOf(replica));
      expect(await accepted(url)).toEqual([false]);
      await replica.start();
      const leaked = await connectRedis(atReplica);
      await disable(issuer, old, next, true);
      await expect(leaked.sendCommand(['PING'])).rejects.toThrow();
      await isLinked(replica);
      expect(await accepted(atReplica, replica.urlOf('app_b', NEW))).toEqual([false, true]);
    });

    it('tests a disabled password at the address in the credential', async () => {
      const server = await start();
      const other = await start();
      const issuer = await open(server, {});
      const old = parseCredential(other.urlOf(''));
      const next = await create(issuer, old);
      await expect(disable(issuer, old, next, true)).rejects.toThrow(`still works at ${addressOf(other)}`);
      expect(await accepted(server.urlOf(''))).toEqual([false]);
      for (const rule of ['nopass', 'resetpass']) {
        await other.send('ACL', 'SETUSER', 'default', rule);
        await disable(issuer, old, next);
      }
      await other.kill();
      await disable(issuer, old, next);
    });

    it('names the other nodes of a cluster, and changes them once they are listed', async () => {
      const node = (bus: number): Promise<RedisServer> =>
        start({ lines: ['cluster-enabled yes', `cluster-port ${bus}`] });
      const bus = await freePort();
      const one = await node(await freePort());
      const other = await node(bus);
      await one.send('CLUSTER', 'MEET', '127.0.0.1', String(other.port), String(bus));
      const alone = await open(one, {});
      const old = parseCredential(one.urlOf(''));
      await expect
        .poll(() => alone.check?.(old).then(String, String), WAIT)
        .toContain(`cluster node ${addressOf(other)}`);
      const issuer = await open(one, { replicas: [addressOf(other)] });
      await issuer.check?.(old);
      await create(issuer, old);
      expect(await accepted(other.urlOf('', NEW))).toEqual([true]);
    });

    it('stops for a Sentinel with the same user, and warns of one with its own', async () => {
      const server = await start();
      const port = await freePort();
      const config = join(dirname(server.settings.password_file), 'sentinel.conf');
      const lines = [`sentinel monitor NAME 127.0.0.1 ${server.port} 2`, `sentinel auth-pass NAME ${REDIS_PASSWORD}`];
      writeFileSync(config, ['bind 127.0.0.1', `port ${port}`, ...lines].join('\n'));
      const sentinel = spawn(findRedis(flavor) ?? flavor, [config, '--sentinel'], { stdio: 'ignore' });
      onTestFinished(() => void sentinel.kill('SIGKILL'));
      const issuer = await open(server, {});
      const old = parseCredential(server.urlOf(''));
      const check = (): Promise<string> | undefined => issuer.check?.(old).then(() => 'passes', String);
      await expect.poll(check, WAIT).toContain('the sentinel at 127.0.0.1 logs in as default');
      await follow(server, /^ACL SETUSER sentinel /);
      await follow({ ...server, send: (...words) => sendOnce(`redis://127.0.0.1:${port}`, ...words) }, /^SENTINEL /);
      await expect.poll(check, WAIT).toBe('passes');
      await expect.poll(() => issuer.warn?.(old, {}), WAIT).toEqual([expect.stringContaining('Sentinel watches')]);
    });

    it('verifies the certificate of the server, and presents its own', async () => {
      const server = await start();
      const port = await freePort();
      const cert = `${server.settings.password_file}.crt`;
      const key = `${server.settings.password_file}.key`;
      const request = 'req -x509 -newkey ed25519 -nodes -subj /CN=cache -addext subjectAltName=IP:127.0.0.1';
      await runTool('openssl', [...request.split(' '), '-out', cert, '-keyout', key]);
      await server.send(
        'CONFIG',
        'SET',
        'tls-cert-file',
        cert,
        'tls-key-file',
        key,
        'tls-ca-cert-file',
        cert,
        'tls-port',
        String(port),
      );
      const redis = `rediss://rollcall@127.0.0.1:${port}?cert=${cert}&key=${key}`;
      const old = parseCredential(server.urlOf(''));
      await expect((await open(server, { redis })).test(old)).rejects.toThrow('self-signed');
      expect(await (await open(server, { redis: `${redis}&cacert=${cert}` })).test(old)).toBe(true);

      // Node reads the machine's trust store once, so this needs a new process.
      const script = `import { openIssuer } from './tests/contracts/issuer.ts';
        const [settings, value] = JSON.parse(process.env.GIVEN);
        console.log(await (await openIssuer(settings)).test(value));`;
      const GIVEN = JSON.stringify([{ redis, passwordFile: server.settings.password_file }, old]);
      const args = ['--conditions=rollcall-source', '--input-type=module', '-e', script];
      const ran = await runTool(process.execPath, args, {
        cwd: root,
        env: { GIVEN, SSL_CERT_FILE: cert },
        withinMs: 90_000,
      });
      expect(String(ran.stdout), ran.stderr).toBe('true\n');

      // The address in a credential gets the password only with the TLS that the credential asks for.
      await server.send('CONFIG', 'SET', 'tls-auth-clients', 'no');
      const elsewhere = await open(await start(), {});
      const url = `rediss://:${REDIS_PASSWORD}@127.0.0.1:${port}`;
      const next = await create(elsewhere, parseCredential(url));
      await disable(elsewhere, parseCredential(url), next);
      await expect(disable(elsewhere, parseCredential(`${url}?ssl=require`), next)).rejects.toThrow('still works');
    });
  });
}
