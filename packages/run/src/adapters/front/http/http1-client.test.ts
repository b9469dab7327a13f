/** When the front reuses its connection to the program, with a caller that keeps its own. */
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { NEW, WAIT } from '../front.fixture.ts';
import { standBefore } from './http.fixture.ts';

const request = (line: string, rest = '\r\n'): string =>
  `${line} HTTP/1.1\r\nHost: a\r\nAuthorization: ${NEW.token}\r\n${rest}`;
const answer = (body: string): string => `HTTP/1.1 200 OK\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
const LAST = 'Connection: close\r\n\r\n';

async function start(respond: RequestListener): Promise<{ caller: Socket; used: Socket[] }> {
  const used: Socket[] = [];
  const daemon = createServer((got, response) => {
    if (got.url === '/ready') return void response.end();
    used.push(got.socket);
    respond(got, response);
  });
  const caller = connect((await standBefore(daemon)).proxied[0].to);
  onTestFinished(() => void caller.destroy());
  return { caller, used };
}

it('sends pipelined requests and their bodies in order', async () => {
  const { caller } = await start((got, response) => void text(got).then((body) => response.end(`<${body.length}>`)));
  const put = (bytes: number): string => request('PUT /', `Content-Length: ${bytes}\r\n\r\n${'x'.repeat(bytes)}`);
  caller.write(put(2) + put(1_000_000) + put(3) + request('GET /', LAST));
  expect((await text(caller)).match(/<\d+>/g)).toEqual(['<2>', '<1000000>', '<3>', '<0>']);
});

it('repeats a pipelined request whose connection broke, even if a large response follows it', async () => {
  const { caller, used } = await start(({ socket, url }, response) => {
    if (used.length === 1) socket.destroy();
    else response.end(`<${url}>${'x'.repeat(1_000_000)}`);
  });
  caller.write(request('GET /1') + request('GET /2', LAST));
  expect((await text(caller)).match(/<.*?>/g)).toEqual(['</1>', '</2>']);
}, 10_000);

it('reuses a connection, and closes it when it is idle', async () => {
  const { caller, used } = await start((_, response) => response.end());
  caller.write(request('GET /') + request('GET /'));
  await vi.waitUntil(() => used.length === 2 && used[1]?.closed, WAIT);
  expect(used[0]).toBe(used[1]);
});

it.each(['with', 'after'])('never takes surplus bytes %s a response for the next response', async (when) => {
  const { caller, used } = await start(({ socket, url }) =>
    socket.write(answer(`<${url}>`) + (when === 'with' ? answer('<surplus>') : '')),
  );
  caller.write(request('POST /1'));
  await once(caller, 'data');
  if (when === 'after') used[0]?.write(answer('<surplus>'));
  caller.write(request('POST /2', LAST));
  expect((await text(caller)).match(/<.*?>/g)).toEqual(['</2>']);
});

it('sends no further pipelined request while the caller does not read', async () => {
  const body = Buffer.alloc(100_000);
  const { caller, used } = await start((_, response) => response.end(body));
  caller.write(request('GET /').repeat(299) + request('GET /', LAST));
  await vi.waitUntil(() => used.length > 0, WAIT);
  for (let before = 0; used.length > before; await sleep(100)) before = used.length;
  expect(used.length).toBeLessThan(300);
  await once(caller.resume(), 'end');
  expect(caller.bytesRead).toBeGreaterThan(300 * body.length);
});

it.each([
  ['end', true],
  ['resetAndDestroy', false],
] as const)('after a body without a length and %s, the response is complete: %s', async (close, isComplete) => {
  const { caller, used } = await start(({ socket }) => socket.write('HTTP/1.1 200 OK\r\n\r\nok'));
  let got = '';
  caller.on('data', (chunk) => (got += String(chunk))).write(request('GET /', LAST));
  await vi.waitUntil(() => got.endsWith('ok\r\n'), WAIT);
  used[0]?.[close]();
  await once(caller, 'close');
  expect(got.endsWith('0\r\n\r\n')).toBe(isComplete);
});
