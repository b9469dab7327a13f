import { expect, it } from 'vitest';
import { findMissingActivity } from './health.ts';
import type { Activity } from './observation.ts';

/** A program on a host with `ip_local_port_range = 1024 65535`. As in the driver, ports from 32768 on are only counted. */
function listeningAt(...ports: number[]): Activity {
  const addresses = ports.filter((port) => port < 32_768).map((port) => `:${port}`);
  return {
    addresses,
    hasProcesses: true,
    ephemeral: { first: 1_024, count: ports.filter((port) => port >= 1_024).length },
  };
}

it.each([
  [[8080, 13_181], [8080, 20_001], undefined],
  [[8080, 13_181], [8080, 40_001], undefined],
  [[8080, 13_181], [20_001], 'no longer listens at :8080'],
  [[8080, 40_001], [20_001], 'no longer listens at :8080'],
  [[80, 13_181], [20_001, 20_002], 'no longer listens at :80'],
])('compares the ports %j with %j in a widened range of random ports', (before, after, missing) => {
  expect(findMissingActivity(listeningAt(...before), listeningAt(...after))).toBe(missing);
});

it('requires the same port outside that range', () => {
  const at = (port: number): Activity => ({ addresses: [`:${port}`], hasProcesses: true });
  expect([8080, 8081].map((port) => findMissingActivity(at(8080), at(port)))).toEqual([
    undefined,
    'no longer listens at :8080',
  ]);
});
