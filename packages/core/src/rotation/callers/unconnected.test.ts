import { expect, it } from 'vitest';
import { UNVERIFIED_PROBE } from '../evidence/callers.ts';
import { findUnconnectedCallers } from './unconnected.ts';

const file = { name: 'app', isCurrent: true, isReloaded: true, problem: null };
const hosts = [
  { id: 'web', kind: 'host', seesUnits: true, tokenFiles: [file] },
  { id: 'batch', kind: 'host', seesUnits: true, tokenFiles: [] },
  { id: 'silent', kind: 'host', seesUnits: true, tokenFiles: null },
  { id: 'library', kind: 'host', tokenFiles: [] },
] as const;
const call = { address: '192.0.2.9', userAgent: 'job', host: null, atMs: 5, version: 2, verifier: 'web/api' };

it.each([
  ['a host without a connected program', { place: 'batch' }, ['batch']],
  ['a host to which the secret is not assigned', { place: 'other' }, ['other']],
  ['an address that identifies no host', {}, [null]],
  [
    'the socket of a database whose host has only the issuer',
    { address: '[local]', verifier: 'issuer:batch' },
    ['batch'],
  ],
  ['a container beside a connected one', { address: 'compose:blog/web', verifier: 'issuer:web' }, []],
  ['a container on a host with only the issuer', { address: 'compose:blog/web', verifier: 'issuer:batch' }, ['batch']],
  ['a host that the database reports by its name', { address: 'batch' }, ['batch']],
  ['a connected host that the database reports by its name', { address: 'web' }, []],
  ['an origin that the database does not know', { address: 'unknown' }, []],
  ['a host with a connected program', { place: 'web' }, []],
  ['loopback on a connected host', { address: '127.0.0.1' }, []],
  ['a host that has not reported its files', { place: 'silent' }, []],
  ['a host whose agent may be a library', { place: 'library' }, []],
  ['a Kubernetes workload', { address: 'shop/cronjob/report' }, []],
  ['a host that last sent a disabled version', { place: 'batch', version: 1 }, []],
  ['an agent that probes', { place: 'batch', userAgent: UNVERIFIED_PROBE }, []],
])('evaluates a caller from %s', (_what, changes, expected) => {
  expect(findUnconnectedCallers([{ ...call, ...changes }], hosts, [2]).map(({ host }) => host)).toEqual(expected);
});

it('lists a caller of two servers once, with its last request', () => {
  const calls = [call, { ...call, verifier: 'web/admin', atMs: 3 }];
  expect(findUnconnectedCallers(calls, hosts, [2])).toEqual([
    { host: null, address: '192.0.2.9', userAgent: 'job', atMs: 5 },
  ]);
});
