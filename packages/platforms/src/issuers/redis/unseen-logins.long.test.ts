import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { parseCredential } from '@rollcall/core/internal/credentials';
import { describe, expect, it, onTestFinished } from 'vitest';
import { openIssuer } from '../../../../../tests/contracts/issuer.ts';
import {
  findRedis,
  REDIS_PASSWORD,
  type RedisFlavor,
  startRedisServer,
} from '../../../../../tests/e2e/harness/redis-server.ts';
import type { UsageCursor } from '../../issuer.ts';
import { recordUnseen } from './unseen-logins.ts';

const AUTH = `AUTH app ${REDIS_PASSWORD}`;

async function say(socket: Socket, line: string): Promise<void> {
  socket.write(`${line}\r\n`);
  await once(socket, 'data');
}

/** A primary and its replica, at the start of the quiet window. */
async function setUp(flavor: RedisFlavor) {
  const server = await startRedisServer(flavor);
  onTestFinished(server.stop);
  const replica = await startRedisServer(flavor, {
    lines: [`replicaof 127.0.0.1 ${server.port}`, `masterauth ${REDIS_PASSWORD}`],
  });
  onTestFinished(replica.stop);
  await expect.poll(() => replica.send('INFO'), { timeout: 60_000 }).toContain('master_link_status:up');
  await replica.addLogin('app');
  const value = parseCredential(await server.addLogin('app'));
  const { redis, password_file: passwordFile } = server.settings;
  const open = () =>
    openIssuer({ redis, passwordFile, logins: ['app', 'app_b'], replicas: [`127.0.0.1:${replica.port}`] });
  const cursor: UsageCursor = {};
  const read = async (phase = 'observe'): Promise<string> => {
    const { gaps } = await (await open()).usage([{ version: 1, value }], cursor, () => undefined, { phase });
    return gaps.find(({ code }) => code === 'logins_unseen')?.place ?? 'none';
  };
  const dial = async ({ port } = server): Promise<Socket> => {
    const socket = connect(port, '127.0.0.1').on('error', () => undefined);
    await once(socket, 'connect');
    return socket;
  };
  const job = async (line = AUTH, at = server): Promise<void> => {
    const socket = await dial(at);
    await say(socket, line);
    await once(socket.end(), 'close');
  };
  for (const phase of ['accept', 'switch']) {
    await read(phase);
    await job();
  }
  expect(await read()).toBe('none');
  return { server, replica, value, cursor, open, read, dial, job };
}

it('forgets a missed login after a day, but not while it decides a rotation', () => {
  const after = (hours: number, phase: string) =>
    recordUnseen({ unseen: { readings: {}, phase, count: 1, lastMs: 0 } }, [], phase, hours * 3_600_000).length;
  expect([after(24, 'done'), after(26, 'done'), after(999, 'observe'), after(999, 'reverting')]).toEqual([1, 0, 1, 1]);
});

for (const flavor of ['redis', 'valkey'] as const) {
  // Skipped where this server is not installed.
  describe.skipIf(findRedis(flavor) === undefined)(`with ${flavor}`, { timeout: 120_000 }, () => {
    it('misses nothing of kept connections, health checks, refusals and a second issuer', async () => {
      const { value, open, read, dial, job } = await setUp(flavor);
      const slow = await dial();
      await say(await dial(), `HELLO 3 ${AUTH}`);
      expect(await read()).toBe('none');
      await say(slow, AUTH);
      expect(await read()).toBe('none');
      await job('PING');
      await job('AUTH app wrong');
      const other = await open();
      for (let round = 0; round < 20; round += 1)
        expect(await Promise.all([other.test(value), read(), other.test(value)])).toEqual([true, 'none', true]);
    });

    it('counts each missed login until the next switch', async () => {
      const { replica, cursor, read, dial, job } = await setUp(flavor);
      cursor.hasMissed = false;
      const kept = await dial();
      await say(kept, 'PING');
      await job();
      expect(await read()).toBe('it has missed 1 login since the switch');
      await job(`HELLO 2 ${AUTH}`, replica);
      expect(await read()).toContain('2 logins');
      for (const line of [AUTH, 'RESET']) await say(kept, line);
      for (const phase of ['observe', 'observe', 'done', 'accept']) expect(await read(phase)).toContain('3 logins');
      expect(cursor.hasMissed).toBe(false);
      expect(await read()).toBe('none');
      expect(cursor.hasMissed).toBe(true);
    });

    it('has no proof after a restart or a reset of the counts', async () => {
      const { server, replica, read } = await setUp(flavor);
      for (const lose of [() => server.send('CONFIG', 'RESETSTAT'), () => replica.kill().then(replica.start)]) {
        await read('accept');
        expect(await read()).toBe('none');
        await lose();
        // The replica's new link may be halfway through its login, which adds a number.
        for (const phase of ['observe', 'reverting'])
          expect(await read(phase)).toMatch(/lost its login count|at least/);
      }
    });
  });
}
