import { expect, it } from 'vitest';
import { toHttpsFront } from './https-front.ts';

const CHECK = { command: 'the check', secret: 'api' };
const PORTS = [
  { host: '127.0.0.1', port: 80, listen: ':80', protocol: 'http' },
  { host: '127.0.0.1', port: 443, listen: ':443', protocol: 'tls' },
] as const;
const flagsFor = (example: string) => toHttpsFront(example, CHECK, PORTS, ['api'])?.flags;

it.each([
  `curl -H 'X-Key: TOKEN' :443/orders`,
  `curl -H 'X-Key: TOKEN' https://api.test/orders`,
  `curl --cacert /etc/ca.pem --resolve api.test:443:127.0.0.1 -H 'X-Key: TOKEN' https://api.test:443/orders`,
])('replaces the check with a front for %s', (example) => {
  expect(flagsFor(example)).toEqual({ listen: [':443'], header: ['X-Key'], sharePort: true, readyPath: ['/orders'] });
});

it.each([
  [`curl -X POST -H 'X-Key: TOKEN' :443/jobs`, 'POST /jobs'],
  ['curl :443/jobs?key=TOKEN', '/jobs'],
])('keeps the check beside the front for %s', (example, path) => {
  expect(flagsFor(example)).toMatchObject({ readyPath: [path], check: CHECK.command });
});

it.each([
  ['a command of another protocol', 'log-in --password-file "$SECRET_FILE"'],
  ['a plain port', `curl -H 'X-Key: TOKEN' :80/orders`],
  ['the port of another program', `curl -H 'X-Key: TOKEN' https://api.test:8443/orders`],
])('proposes no front for %s', (_what, example) => {
  expect(flagsFor(example)).toBeUndefined();
});
