/**
 * The conformance cases for code that checks a shared token inside a service, such as Rollcall's libraries.
 * `services.ts` selects the cases for each test service, and `conformance.main.test.ts` runs them against a fake agent,
 * which writes the token file and receives usage reports.
 *
 * Each test service answers an accepted request with `version N`, and has these special paths:
 * - `/send` returns the token that the service itself would send.
 * - `/events` and `/socket` open an event stream and a WebSocket that stay open.
 * - `/crowd` checks the token on behalf of 11,000 different callers.
 */

import { rmSync } from 'node:fs';
import { expect } from 'vitest';
import { openStream, type StreamPath } from '../harness/open-stream.ts';
import { sleep, waitUntil } from '../harness/wait-until.ts';
import type { Use } from './fake-agent.ts';
import { type FakeAgent, tokenOf, withdrawnText } from './fake-agent.ts';

const REFUSED = '401 application/json {"error":"node token invalid"}';
/** Long enough for a service to notice a changed token file, which it reads again after one second. */
const READ_AGAIN_MS = 1_100;
const old = tokenOf(1);
const current = tokenOf(2);
const random = tokenOf(999);

/** A minimal valid token file. */
const whole = JSON.stringify({ send: 2, accept: [{ version: 2, token: current }] });
/** Invalid token files: one is empty, one accepts no tokens, and one is truncated. */
const unusable = ['', '{"send":2,"accept":[]}', whole.slice(0, -3)];

/** What one case works with: a fake agent, and one service. */
export interface World {
  readonly agent: FakeAgent;
  /** Starts the service, and resolves when it listens. */
  readonly start: () => Promise<void>;
  /**
   * Sends a request. `headers` alternates names and values. Returns the body on success, and otherwise the status, the
   * content type and the body.
   */
  readonly ask: (headers: readonly string[], path?: string) => Promise<string>;
  /** Like `ask`, with the token in the `X-Node-Token` header. */
  readonly send: (token: string, userAgent?: string) => Promise<string>;
  readonly port: () => number;
  readonly stderr: () => string;
}

export type Cases = Readonly<Record<string, (world: World) => Promise<void>>>;

/** The cases for every service, including one that checks tokens without a Rollcall library. */
export const checkCases: Cases = {
  'accepts both versions, and tells the application which': async ({ agent, start, ask, send }) => {
    agent.write({ accept: [2, 1] });
    await start();
    expect(await send(current)).toBe('version 2');
    expect(await send(old)).toBe('version 1');
    expect(await ask(['x-NODE-token', current])).toBe('version 2');
    expect(await ask(['X-Node-Token', `  ${current}\t`])).toBe('version 2');
  },

  'refuses everything else with the same answer': async ({ agent, start, ask, send }) => {
    agent.write({ accept: [2, 1] });
    await start();
    const refused: readonly (readonly string[])[] = [
      [],
      ['X-Node-Token', ''],
      ['X-Node-Token', ' '],
      ['X-Node-Token', random],
      ['X-Node-Token', current.slice(0, -1)],
      ['X-Node-Token', `${current}x`],
      ['X-Node-Token', `!${current.slice(1)}`],
      ['X-Node-Token', `${current.slice(0, -1)}!`],
      ['X-Node-Token', current.toUpperCase()],
      ['X-Node-Token', current.repeat(90)],
      ['X-Node-Token', `${current}\xff`],
      ['X-Node-Token', `Bearer ${current}`],
      ['X-Node-Token', current, 'X-Node-Token', current],
      ['X-Node-Token', current, 'x-node-token', random],
      ['X-Node-Token', '', 'X-Node-Token', current],
      ['X-Node-Token', `${current}, ${old}`],
      ['Authorization', `Bearer ${current}`],
    ];
    for (const headers of refused) expect([headers, await ask(headers)]).toEqual([headers, REFUSED]);
    expect(await send(current)).toBe('version 2');
  },

  'refuses every token after a withdrawal, until the host has the token again': async ({ agent, start, send }) => {
    agent.write({ accept: [1] });
    await start();
    expect(await send(old)).toBe('version 1');
    agent.write(withdrawnText);
    await sleep(READ_AGAIN_MS);
    expect([await send(old), await send('')]).toEqual([REFUSED, REFUSED]);
    agent.write({ accept: [2] });
    await sleep(READ_AGAIN_MS);
    expect([await send(current), await send(old)]).toEqual(['version 2', REFUSED]);
  },

  'reports who uses which version, also callers with a disabled version, and probes': async ({
    agent,
    start,
    ask,
    send,
  }) => {
    agent.write({ accept: [2], disabled: [1] });
    await start();
    expect(await send(current, 'app/1')).toBe('version 2');
    await waitUntil('the first use is reported', () => agent.uses.length === 1);
    expect(await send(old, 'nightly-report/1')).toBe(REFUSED);
    expect(await send(random, 'stranger/1')).toBe(REFUSED);
    for (let count = 0; count < 20; count += 1) await send(current, 'app/1');
    await send(current, 'rollcall-probe/abc');
    await ask(['X-Node-Token', current]);
    await waitUntil('all are reported', () => Object.keys(agent.counts()).length === 4);
    expect(agent.counts()).toEqual({
      '2 127.0.0.1 app/1': 21,
      '1 127.0.0.1 nightly-report/1': 1,
      '2 127.0.0.1 rollcall-probe/abc': 1,
      '2 127.0.0.1 ': 1,
    });
  },
};

/** The cases for every server that uses a Rollcall library. */
export const serverCases: Cases = {
  'accepts a token of 4 kB with every allowed character': async ({ agent, start, ask }) => {
    const token = Array.from({ length: 4_096 }, (_, at) => String.fromCharCode(0x21 + (at % 94))).join('');
    agent.write(JSON.stringify({ send: 1, accept: [{ version: 1, token }], header: 'Authorization' }));
    await start();
    expect(await ask(['Authorization', `Bearer ${token}`])).toBe('version 1');
    expect(await ask(['Authorization', `Bearer ${token.slice(0, -1)}=`])).toBe(REFUSED);
  },

  'reports an open event stream, and ends it with its version': (world) => followStreams(world, '/events'),

  'reads a bearer token': async ({ agent, start, ask }) => {
    agent.write({ accept: [2, 1], header: 'Authorization' });
    await start();
    expect(await ask(['Authorization', `Bearer ${current}`])).toBe('version 2');
    expect(await ask(['authorization', `bearer  ${old}`])).toBe('version 1');
    const refused: readonly (readonly string[])[] = [
      ['Authorization', current],
      ['Authorization', `Basic ${current}`],
      ['Authorization', 'Bearer'],
      ['Authorization', `Bearer ${current}`, 'Authorization', `Bearer ${random}`],
      ['X-Node-Token', current],
    ];
    for (const headers of refused) expect([headers, await ask(headers)]).toEqual([headers, REFUSED]);
  },

  'reads the Basic password of one user': async ({ agent, start, ask }) => {
    const token = `${current}:x`;
    agent.write(
      JSON.stringify({ send: 2, accept: [{ version: 2, token }], header: 'Authorization', basicUser: 'ops' }),
    );
    await start();
    const basic = (user: string, password = token) => `basic ${btoa(`${user}:${password}`)}`;
    expect(await ask(['Authorization', basic('ops')])).toBe('version 2');
    for (const value of [basic('dev'), basic('ops', random), `${basic('ops')}!`, 'Basic \xff', `Bearer ${token}`, ''])
      expect([value, await ask(['Authorization', value])]).toEqual([value, REFUSED]);
    expect(await ask(['Authorization', basic('ops'), 'Authorization', basic('ops')])).toBe(REFUSED);
  },

  'reads a query parameter, escaped or not': async ({ agent, start, ask }) => {
    const token = `+${current}/=`;
    agent.write(JSON.stringify({ send: 2, accept: [{ version: 2, token }], queryParameter: 'key' }));
    await start();
    for (const value of [token, encodeURIComponent(token)])
      expect(await ask([], `/?a=1&key=${value}`)).toBe('version 2');
    for (const query of ['', 'key=', 'key=%ff%', `key=${random}`, `monkey=${token}`, `key=&key=${token}`])
      expect([query, await ask([], `/?${query}`)]).toEqual([query, REFUSED]);
  },

  'takes the address of the caller from trusted proxies only': async ({ agent, start, ask }) => {
    const forwarded: readonly (readonly [header: string, source: string])[] = [
      ['192.0.2.7', '192.0.2.7'],
      ['198.51.100.1, 192.0.2.7', '192.0.2.7'],
      ['198.51.100.1, 192.0.2.7, 10.1.2.3', '192.0.2.7'],
      ['2001:db8::7, fd00::1', '2001:db8::7'],
      ['10.1.2.4,10.1.2.3', '10.1.2.4'],
      ['192.0.2.8, ::ffff:10.1.2.3', '192.0.2.8'],
      ['192.0.2.9:40112, 10.1.2.3:80', '192.0.2.9'],
      ['[2001:db8::9]:40112, [fd00::1]', '2001:db8::9'],
      ['unknown, 10.1.2.5', '10.1.2.5'],
      ['nonsense', '127.0.0.1'],
      ['', '127.0.0.1'],
    ];
    const asProxy = async () => {
      for (const [index, [header]] of forwarded.entries()) {
        await ask(['X-Node-Token', current, 'User-Agent', `${index}`, 'X-Forwarded-For', header]);
      }
      await waitUntil('all are reported', () => agent.uses.length === forwarded.length);
      return agent.uses
        .splice(0)
        .map(({ userAgent, source }) => `${userAgent} ${source}`)
        .sort();
    };
    agent.write({ accept: [2], trustedProxies: ['127.0.0.1', '10.1.0.5/16', 'fd00::5/8'] });
    await start();
    expect(await asProxy()).toEqual(forwarded.map(([, source], index) => `${index} ${source}`).sort());
    agent.write({ accept: [2], trustedProxies: ['10.1.0.0/16'] });
    await sleep(READ_AGAIN_MS);
    expect(await asProxy()).toEqual(forwarded.map((_, index) => `${index} 127.0.0.1`).sort());
  },
};

/** The cases for servers that support WebSockets. */
export const socketCases: Cases = {
  'reports an open WebSocket, and ends it with its version': (world) => followStreams(world, '/socket'),
};

/**
 * Checks that an open stream is reported repeatedly as a use of its version, and that the service closes it when that
 * version is disabled or the token is withdrawn from the host.
 */
async function followStreams({ agent, start, port }: World, path: StreamPath): Promise<void> {
  agent.write({ accept: [2, 1] });
  await start();
  const open = (token: string, userAgent: string) => openStream(port(), path, token, { userAgent });
  const stale = await open(old, 'stale');
  const fresh = await open(current, 'fresh');
  const left = await open(old, 'left');
  const usesOf = (version: number, name: string) => agent.counts()[`${version} 127.0.0.1 ${name}`] ?? 0;
  const moreUses = (version: number, name: string, wanted = usesOf(version, name) + 3) =>
    waitUntil(`${name} is reported again and again`, () => usesOf(version, name) >= wanted);
  left.close();
  await moreUses(1, 'stale');
  const usesOfClosed = usesOf(1, 'left');
  expect(stale.isOpen()).toBe(true);

  agent.write({ accept: [2], disabled: [1] });
  await waitUntil('the old stream has ended', () => !stale.isOpen());
  await expect(open(old, 'again')).rejects.toThrow(/40[13]/);
  await moreUses(2, 'fresh');
  expect([fresh.isOpen(), usesOf(1, 'left')]).toEqual([true, usesOfClosed]);

  agent.write(withdrawnText);
  await waitUntil('a withdrawal has ended the other stream', () => !fresh.isOpen());
}

/**
 * The cases that run on only one server for each library, because all its servers share the code that reads the token
 * file and reports usage.
 */
export const libraryCases: Cases = {
  'challenges a caller that sends no Basic password': async ({ agent, start, port }) => {
    agent.write(JSON.stringify({ ...JSON.parse(whole), header: 'Authorization', basicUser: '' }));
    await start();
    const get = (headers: Record<string, string>) => fetch(`http://127.0.0.1:${port()}/`, { headers });
    expect((await get({})).headers.get('www-authenticate')).toBe('Basic realm="service"');
    expect(await (await get({ authorization: `Basic ${btoa(`:${current}`)}` })).text()).toBe('version 2');
  },

  'adds up the uses of a second, and shortens user agents': async ({ agent, start, send }) => {
    agent.write({ accept: [2] });
    await start();
    for (let count = 0; count < 50; count += 1) await send(current, 'x'.repeat(1_000));
    await waitUntil('all are reported', () => agent.counts()[`2 127.0.0.1 ${'x'.repeat(128)}`] === 50);
    expect(agent.uses.length).toBeLessThan(25);
  },

  'reports everything once after the agent was down': async ({ agent, start, send }) => {
    agent.write({ accept: [2, 1] });
    await start();
    await agent.stop();
    for (let count = 0; count < 10; count += 1) expect(await send(old, 'app/1')).toBe('version 1');
    await sleep(1_500);
    expect(await send(current, 'app/2')).toBe('version 2');
    await agent.start();
    await waitUntil('the uses are reported', () => agent.uses.length >= 2);
    await sleep(1_500);
    expect(agent.counts()).toEqual({ '1 127.0.0.1 app/1': 10, '2 127.0.0.1 app/2': 1 });
    const [first, last] = agent.uses.toSorted((a, b) => a.version - b.version) as [Use, Use];
    expect(first.lastUs).toBeGreaterThan(first.firstUs);
    expect(last.firstUs - first.lastUs).toBeGreaterThan(1_400_000);
    expect(agent.clock.nowUs).toBeGreaterThanOrEqual(last.lastUs);
    expect(agent.clock.id).toMatch(/^[\w-]{8,40}$/);
    expect(Math.abs(agent.clock.unixMs - Date.now())).toBeLessThan(60_000);
  },

  'reports many callers in several parts': async ({ agent, start, send }) => {
    agent.write({ accept: [2] });
    await start();
    await agent.stop();
    for (let count = 0; count < 600; count += 1) await send(current, `app/${count}`);
    await agent.start();
    await waitUntil('all are reported', () => agent.uses.length >= 600);
    expect(new Set(Object.values(agent.counts()))).toEqual(new Set([1]));
  },

  'counts callers that it has no room to name': async ({ agent, start, ask, send }) => {
    agent.write({ accept: [2, 1] });
    await start();
    await agent.stop();
    await ask(['X-Node-Token', current], '/crowd');
    expect(await send(old, 'nightly-report/1')).toBe('version 1');
    await agent.start();
    const total = (version: number) =>
      agent.uses.reduce((sum, use) => sum + (use.version === version ? use.count : 0), 0);
    await waitUntil('every use is reported', () => total(2) === 11_001 && total(1) === 1);
    expect(agent.counts()['2 unknown ']).toBeGreaterThan(0);
  },

  'does not wait for an agent that does not answer': async ({ agent, start, send }) => {
    agent.write({ accept: [2] });
    await start();
    await send(current);
    agent.status = 0;
    const startedAt = performance.now();
    for (let count = 0; count < 20; count += 1) expect(await send(current, `app/${count}`)).toBe('version 2');
    // If the service waited for even one report, that would take 5 seconds.
    expect(performance.now() - startedAt).toBeLessThan(4_000);
  },

  'repeats a report when the agent is busy, and drops one that it refuses': async ({ agent, start, send, stderr }) => {
    agent.write({ accept: [2] });
    await start();
    agent.status = 429;
    await send(current, 'app/1');
    await sleep(500);
    agent.status = 204;
    await waitUntil('the report is repeated', () => agent.uses.length === 1);
    agent.status = 400;
    await send(current, 'app/2');
    await waitUntil('the service logs it', () => stderr().includes('status 400'));
    agent.status = 204;
    await send(current, 'app/3');
    await waitUntil('the next report arrives', () => agent.uses.length === 2);
    expect(agent.counts()).toEqual({ '2 127.0.0.1 app/1': 1, '2 127.0.0.1 app/3': 1 });
  },

  'follows a rotation under load without refusing a request': async ({ agent, start, ask, send }) => {
    agent.write({ accept: [1] });
    await start();
    let isOver = false;
    let token = old;
    const answers = new Set<string>();
    const callers = Array.from({ length: 4 }, async () => {
      for (; !isOver; await sleep(20)) answers.add(await send(token));
    });
    agent.write({ accept: [1, 2] });
    await sleep(READ_AGAIN_MS);
    expect(await ask(['X-Node-Token', current], '/send')).toBe(old);
    agent.write({ accept: [2, 1] });
    token = current;
    await sleep(READ_AGAIN_MS);
    expect(await ask(['X-Node-Token', current], '/send')).toBe(current);
    agent.write({ accept: [2], disabled: [1] });
    await sleep(READ_AGAIN_MS);
    expect(await send(old)).toBe(REFUSED);
    isOver = true;
    await Promise.all(callers);
    expect([...answers].sort()).toEqual(['version 1', 'version 2']);
  },

  'keeps the last tokens while the file cannot be read': async ({ agent, start, send, stderr }) => {
    agent.write({ accept: [1] });
    await start();
    for (const text of unusable) {
      agent.write(text);
      await sleep(READ_AGAIN_MS);
      expect([text, await send(old), await send(current)]).toEqual([text, 'version 1', REFUSED]);
    }
    rmSync(agent.directory);
    await sleep(READ_AGAIN_MS);
    expect(await send(old)).toBe('version 1');
    agent.write(whole);
    await sleep(READ_AGAIN_MS);
    expect([await send(old), await send(current)]).toEqual([REFUSED, 'version 2']);
    expect(stderr()).toContain('last tokens remain valid');
    expect(stderr()).not.toContain('rcf_');
  },

  'starts after a withdrawal, and reads another header from the first request on': async ({
    agent,
    start,
    ask,
    send,
  }) => {
    agent.write(withdrawnText);
    await start();
    expect(await send(current)).toBe(REFUSED);
    agent.write({ accept: [2], header: 'Authorization' });
    await sleep(READ_AGAIN_MS);
    expect(await ask(['Authorization', `Bearer ${current}`])).toBe('version 2');
  },

  'does not start without tokens': async ({ agent, start, send }) => {
    await expect(start()).rejects.toThrow('tokens.json');
    for (const text of unusable) {
      agent.write(text);
      const error = await start().catch(String);
      expect([text, error]).toEqual([text, expect.stringContaining('tokens.json has no valid tokens')]);
      expect(error).not.toContain('rcf_');
    }
    agent.write(whole);
    await start();
    expect(await send(current)).toBe('version 2');
  },
};
