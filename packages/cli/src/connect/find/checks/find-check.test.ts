/** The questions go to real HTTP servers on loopback. */

import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, it, type TestContext } from 'vitest';
import { askPort } from '../../../adapters/ask-port.ts';
import { findCheck, type Get, USUAL_PATHS } from './find-check.ts';

const TOKEN = '0a'.repeat(16);
const OTHER = '1b'.repeat(16);
const candidates = [
  { secret: 'mail', token: OTHER, wrong: 'wrong' },
  { secret: 'api', token: TOKEN, wrong: 'wrong' },
];

async function search(
  { onTestFinished }: TestContext,
  judge: (request: IncomingMessage) => number,
  paths = USUAL_PATHS,
) {
  const seen: string[] = [];
  const server = createServer((request, response) => {
    seen.push(`${request.method} ${request.url}`);
    response.writeHead(judge(request)).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const get: Get = (path, headers) =>
    askPort({ host: '127.0.0.1', port, path, headers }).then((one) => (one.kind === 'http' ? one.status : undefined));
  const check = await findCheck(get, paths, candidates);
  expect(seen.filter((line) => !paths.includes(line.replace(/^GET /, '')))).toEqual([]);
  return check;
}

describe('the check of a server', { concurrent: true, timeout: 60_000 }, () => {
  it('is found behind public pages, with its secret and each header that it takes', async (test) => {
    const check = await search(test, ({ url, headers }) => {
      if (url !== '/api/status') return url === '/' ? 200 : 404;
      return headers.authorization === `token ${TOKEN}` || headers['x-api-key'] === TOKEN ? 200 : 403;
    });
    expect(check).toEqual({ secret: 'api', path: '/api/status', places: { header: ['Authorization', 'X-API-Key'] } });
  });

  it('is not claimed for a server that takes any token, or only another', async (test) => {
    const any = search(test, ({ headers }) => (headers.authorization ? 200 : 401), ['/']);
    expect([await any, await search(test, () => 401, ['/'])]).toEqual([undefined, undefined]);
  });

  it('is found at an unusual path only if that is named', async (test) => {
    const judge = ({ url, headers }: IncomingMessage) =>
      url !== '/orders' ? 404 : headers['x-node-token'] === TOKEN ? 204 : 401;
    expect(await search(test, judge)).toBeUndefined();
    expect(await search(test, judge, ['/orders'])).toMatchObject({
      secret: 'api',
      places: { header: ['X-Node-Token'] },
    });
  });
});
