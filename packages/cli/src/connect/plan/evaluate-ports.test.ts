import { expect, it } from 'vitest';
import { findPortObstacle, findUnitObstacle, type PortListener, routesOf, type WantedPort } from './evaluate-ports.ts';

const usual = { reusesAddress: true, hasDevice: false, takesBoth: false };
const at = (address: string, options = {}, isOwn = true): PortListener => ({
  ...{ address, isOwn },
  options: { ...usual, ...options },
});
const port = (host: string | undefined, ...listeners: PortListener[]): WantedPort => ({
  listen: { port: 80, ...(host && { host }) },
  readyPath: undefined,
  listeners,
});
const routes = (wanted: WantedPort, guards = false): string[] =>
  routesOf([wanted], guards).routes.map(({ address, listener }) => `${address} ${listener === 0 ? 'front' : 'closed'}`);

it.for([
  ['all addresses', port(undefined, at('0.0.0.0')), undefined],
  ['its own address', port('127.0.0.1', at('127.0.0.1'), at('127.0.0.53', {}, false)), undefined],
  ['no listener', port(undefined), 'does not listen'],
  ['only the listener of another unit', port(undefined, at('0.0.0.0', {}, false)), 'does not listen'],
  ['a port that two units share', port(undefined, at('::'), at('::', {}, false)), 'shares port'],
  ['a command that would open loopback', port(undefined, at('127.0.0.1')), 'a different address'],
  ['a command that would narrow it', port('127.0.0.1', at('0.0.0.0')), 'a different address'],
  ['one interface', port(undefined, at('::', { hasDevice: true })), 'one interface'],
  ['no reuse', port(undefined, at('::', { reusesAddress: false })), 'SO_REUSEADDR'],
  ['a hidden socket', port(undefined, { ...at('::'), options: undefined }), 'does not show'],
] as const)('judges %s', ([, wanted, reason]) => {
  expect(findPortObstacle(wanted)).toEqual(reason && expect.stringContaining(reason));
});

it('leaves a unit to the wrapper if a front would lack its limits or its addresses', () => {
  const changes = [{}, { ActiveState: 'inactive' }, { IPAddressDeny: '0.0.0.0/0' }, { TriggeredBy: 'web.socket' }];
  const found = changes.map((change) => findUnitObstacle({ ActiveState: 'active', ...change }) !== undefined);
  expect(found).toEqual([false, true, true, true]);
});

it('takes only the addresses of the server, and closes the others where it may be the only check', () => {
  expect(routes(port(undefined, at('::', { takesBoth: true })))).toEqual(['0.0.0.0 front', ':: front']);
  expect(routes(port(undefined, at('0.0.0.0')))).toEqual(['0.0.0.0 front']);
  expect(routes(port(undefined, at('0.0.0.0')), true)).toEqual(['0.0.0.0 front', ':: closed']);
  expect(routes(port(undefined, at('0.0.0.0'), at('::', {}, false)), true)).toEqual(['0.0.0.0 front']);
  expect(routes(port('127.0.0.1', at('::1'), at('127.0.0.1')), true)).toEqual([
    '127.0.0.1 front',
    '::1 front',
    '0.0.0.0 closed',
    ':: closed',
  ]);
});

it('covers IPv4 for an MPTCP listener whose kernel hides IPV6_V6ONLY, unless IPv4 has a listener of its own', () => {
  const hidden = at('::', { takesBoth: undefined });
  expect(routes(port(undefined, hidden), true)).toEqual(['0.0.0.0 front', ':: front']);
  expect(routes(port(undefined, at('::')), true)).toEqual([':: front', '0.0.0.0 closed']);
  const besideNeighbor = port(undefined, hidden, at('0.0.0.0', {}, false));
  expect([findPortObstacle(besideNeighbor), routes(besideNeighbor, true)]).toEqual([undefined, [':: front']]);
});
