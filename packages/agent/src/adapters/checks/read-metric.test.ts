import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { readMetric } from './read-metric.ts';

async function readFrom(answer: RequestListener) {
  const server = createServer(answer);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return readMetric(`http://127.0.0.1:${(server.address() as AddressInfo).port}/metrics`, 'hits{kind="old"}');
}

it.each([
  ['hits{kind="old"} 3\nhits{kind="new"} 9\n', 3],
  ['hits{kind="new"} 9\n', undefined],
])('reads the counter from the page %j', async (page, value) => {
  expect(await readFrom((_request, response) => response.end(page))).toEqual({ kind: 'read', value });
});

it.each([302, 401, 503])('fails at status %i, even if the page has the counter', async (status) => {
  const reading = await readFrom((_request, response) => response.writeHead(status).end('hits{kind="old"} 3\n'));
  expect(reading).toEqual({ kind: 'failed', cause: expect.stringMatching(`answered with status ${status}$`) });
});

it('fails if the page is cut off, because a part of a number is a lower count', async () => {
  const reading = await readFrom((_request, response) => {
    response.writeHead(200, { 'content-length': 100 }).write('hits{kind="old"} 3', () => response.destroy());
  });
  expect(reading).toEqual({ kind: 'failed', cause: expect.stringContaining('did not answer') });
});
