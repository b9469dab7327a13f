import { expect, it } from 'vitest';
import type { Server } from './choose-front.ts';
import { findHttpsFront, type KnownChecks, readHttpsExample } from './https-front.ts';
import type { ServerPort } from './server-ports.ts';

const WORKING = { command: 'the check', secret: 'api' };
const SERVER: Server = {
  name: 'shop.service',
  ports: [],
  secrets: [{ secret: 'api', token: 'right', wrong: 'wrong', isKey: false }],
  tryCommand: async () => expect.unreachable(),
};

/** Port 80 has plain HTTP, and port 443 has TLS. Only those in `checking` check the token. */
function portsOf(checking: readonly number[]): ServerPort[] {
  return [80, 443].map((port) => ({
    ...{ host: '127.0.0.1', port, listen: `:${port}`, protocol: port === 80 ? 'http' : 'tls' },
    get: async (_path, headers) => (!checking.includes(port) ? 301 : headers['X-Key'] === 'right' ? 200 : 401),
  }));
}

async function flagsFor(known: string | KnownChecks, checking = [443]) {
  const ports = portsOf(checking);
  const checks = typeof known === 'string' ? readHttpsExample(known, WORKING, ports) : known;
  return (await findHttpsFront(SERVER, ports, checks, ['api']))?.flags;
}

it.each([
  `curl -H 'X-Key: TOKEN' :443/orders`,
  `curl -H 'X-Key: TOKEN' https://api.test/orders`,
  `curl --cacert /etc/ca.pem --resolve api.test:443:127.0.0.1 -H 'X-Key: TOKEN' https://api.test:443/orders`,
])('replaces the check with a front for %s', async (example) => {
  expect(await flagsFor(example)).toEqual({
    listen: [':443'],
    header: ['X-Key'],
    sharePort: true,
    readyPath: ['/orders'],
  });
});

it.each([
  [`curl -X POST -H 'X-Key: TOKEN' :443/jobs`, 'POST /jobs'],
  ['curl :443/jobs?key=TOKEN', '/jobs'],
])('keeps the check beside the front for %s', async (example, path) => {
  expect(await flagsFor(example)).toMatchObject({ readyPath: [path], check: WORKING.command });
});

it.each([
  ['a command of another protocol', 'log-in --password-file "$SECRET_FILE"'],
  ['a plain port', `curl -H 'X-Key: TOKEN' :80/orders`],
  ['the port of another program', `curl -H 'X-Key: TOKEN' https://api.test:8443/orders`],
])('proposes no front for %s', async (_what, example) => {
  expect(await flagsFor(example)).toBeUndefined();
});

it('covers each port that checks the token, whichever was found first', async () => {
  const atPlain = { checks: [{ secret: 'api', path: '/orders', places: { header: ['X-Key'] }, listen: ':80' }] };
  expect(await flagsFor(`curl -H 'X-Key: TOKEN' :443/orders`, [80, 443])).toMatchObject({ listen: [':443', ':80'] });
  expect(await flagsFor(atPlain, [80, 443])).toMatchObject({ listen: [':80', ':443'] });
  expect(await flagsFor(atPlain, [80])).toBeUndefined();
});
