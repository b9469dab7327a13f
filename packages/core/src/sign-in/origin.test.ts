import { expect, it } from 'vitest';
import { decideOrigin } from './origin.ts';

const DECLARED = 'https://rollcall.example.org';

it.each([
  ['127.0.0.1:7446', undefined, 'http://127.0.0.1:7446'],
  ['localhost:9000', 'http://localhost:9000', 'http://localhost:9000'],
  ['[::1]:7446', undefined, 'http://[::1]:7446'],
  ['LOCALHOST', undefined, 'http://localhost'],
  ['localhost:9000', 'http://localhost:9001', undefined],
  ['localhost:9000', 'null', undefined],
  ['attacker.example:7446', undefined, undefined],
  ['attacker.example:7446', 'http://attacker.example:7446', undefined],
  ['localhost.attacker.example', undefined, undefined],
  ['127.0.0.1.attacker.example', undefined, undefined],
  ['attacker.localhost', undefined, undefined],
  ['localhost:1@attacker.example', undefined, undefined],
  [undefined, undefined, undefined],
])('on loopback, Host %s with Origin %s gives %s', (host, origin, expected) => {
  expect(decideOrigin(undefined, { host, origin })).toBe(expected);
});

it.each([
  ['rollcall.example.org', undefined, DECLARED],
  ['rollcall.example.org:443', DECLARED, DECLARED],
  ['rollcall.example.org', 'http://rollcall.example.org', undefined],
  ['rollcall.example.org', 'https://other.example.org', undefined],
  ['rollcall.example.org:8443', undefined, undefined],
  ['localhost:7446', undefined, undefined],
])('with a declared origin, Host %s with Origin %s gives %s', (host, origin, expected) => {
  expect(decideOrigin(DECLARED, { host, origin })).toBe(expected);
});

it.each([
  ['same-origin', 'empty', DECLARED],
  ['none', 'document', DECLARED],
  ['cross-site', 'document', DECLARED],
  ['cross-site', 'image', undefined],
  ['cross-site', 'iframe', undefined],
  ['same-site', 'empty', undefined],
])('Sec-Fetch-Site %s with Sec-Fetch-Dest %s gives %s', (site, dest, expected) => {
  const headers = { host: 'rollcall.example.org', 'sec-fetch-site': site, 'sec-fetch-dest': dest };
  expect(decideOrigin(DECLARED, headers)).toBe(expected);
});
