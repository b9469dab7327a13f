/** Which connections of a proxy may rest on version 1, while version 2 replaces it. */
import { FakeClock } from '@rollcall/core/testing';
import { beforeEach, expect, it } from 'vitest';
import type { ConnectionList } from './open-connections.ts';
import { createProxyWatch, type ProxyWatch } from './watch-proxy.ts';

const client = { address: '10.0.4.7', port: 40_112 };
const OPEN = [{ code: 'connections_open', version: 1, place: client.address, count: 1 }];
const UNKNOWN = [{ code: 'connections_unknown' }];

let list: ConnectionList | undefined;
let lookups: number;
let uncounted: number;
let watch: ProxyWatch;

const connect = (remotes = [client], port = 8080) => {
  list = { isListening: true, connections: remotes.map((remote) => ({ port, remote })) };
};
const request = (version: number | undefined, { http = 1, isLate = false, isForwarded = false } = {}) =>
  watch.note({ ...client, http, isLate }, version, isForwarded);
const settle = async (isProven = true) => {
  await watch.poll(isProven);
  await watch.poll(isProven);
  return watch.gaps();
};

beforeEach(() => {
  [lookups, uncounted] = [0, 0];
  connect([]);
  const listConnections = async () => {
    lookups += 1;
    if (list === undefined) throw new Error('no table');
    return list;
  };
  const onUncountedUse = () => {
    uncounted += 1;
  };
  watch = createProxyWatch(
    { clock: new FakeClock(), listConnections },
    { probeUrl: 'http://127.0.0.1:8080/', kept: [], onUncountedUse },
  );
  watch.hold([1], 1);
  watch.hold([1, 2], 2);
});

it.each([
  ['no reported request', [], {}, OPEN],
  ['the old version', [2, 1], {}, OPEN],
  ['a caller that has switched', [1, 2], {}, []],
  ['a refused request', [undefined], {}, []],
  ['both versions in HTTP/2', [1, 2], { http: 2 }, OPEN],
  ['the new version in HTTP/2', [2], { http: 2 }, []],
  ['a finished request with the new version', [2], { isLate: true }, []],
  ['a finished request without a token', [undefined], { isLate: true }, OPEN],
  ['a finished request in HTTP/2', [2], { isLate: true, http: 2 }, OPEN],
  ['a finished request of a load balancer', [2], { isLate: true, isForwarded: true }, OPEN],
])('judges a connection with %s', async (_, versions, how, expected) => {
  await settle();
  connect();
  for (const version of versions) request(version, how);
  expect(await settle()).toEqual(expected);
});

it('reports an HTTP/2 connection from before the rotation, and counts it as a use until it closes', async () => {
  connect();
  request(2, { http: 2 });
  expect([await settle(), uncounted]).toEqual([OPEN, 0]);
  connect([]);
  expect([await settle(), uncounted]).toEqual([[], 1]);
});

it('ignores a short connection', async () => {
  connect();
  await watch.poll(true);
  expect(watch.gaps()).toEqual([]);
  connect([]);
  expect([await settle(), uncounted]).toEqual([[], 0]);
});

it('follows a reported connection to another port of the proxy', async () => {
  connect([client], 443);
  expect(await settle()).toEqual([]);
  request(1);
  expect(await settle()).toEqual(OPEN);
});

it('reports connections opened while the proxy accepts the old version, and stops listing once they close', async () => {
  await settle();
  watch.hold([2], 2);
  await settle(false);
  connect();
  await settle();
  const later = { address: '10.0.4.8', port: 1 };
  connect([client, later]);
  expect([await settle(), watch.hasRetired(), watch.encode()]).toEqual([OPEN, true, [2, 1]]);
  connect([later]);
  await settle();
  lookups = 0;
  expect([await settle(), lookups, watch.encode()]).toEqual([[], 0, [2]]);
});

it('counts the connections of addresses beyond the first three in one gap', async () => {
  connect(Array.from({ length: 20 }, (_, at) => ({ address: `10.0.4.${at}`, port: 1 })));
  expect((await settle()).map(({ count }) => count)).toEqual([1, 1, 1, 17]);
});

it.each([
  ['without a table', undefined],
  ['if the proxy is not on this host', { isListening: false, connections: [] }],
])('says that it cannot see connections %s, also after the old version is disabled', async (_, found) => {
  list = found;
  expect(await settle()).toEqual(UNKNOWN);
  watch.hold([2], 2);
  expect(await settle()).toEqual(UNKNOWN);
});

it.each([
  ['in a container', () => watch.probedFrom('172.17.0.1')],
  ['of HTTP/3', () => request(1, { http: 3 })],
])('says that it cannot see connections %s', async (_, learn) => {
  watch.probedFrom('127.0.0.1');
  expect(await settle()).toEqual([]);
  learn();
  expect(await settle()).toEqual(UNKNOWN);
});
