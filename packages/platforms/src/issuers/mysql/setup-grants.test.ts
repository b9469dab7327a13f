import { expect, it } from 'vitest';
import { type Facts, grantsInContainer } from './setup-grants.ts';

const MARIADB: Facts = { users: [], isMariadb: true, isRds: false, hasPerformanceSchema: false, hasErrorLog: false };

it('asks for SUPER, with the reason, only if a restart would stop the counters of a container', () => {
  const grantsWith = (facts: Partial<Facts>): string[] => grantsInContainer({ ...MARIADB, ...facts }, 'issuer');
  expect(grantsWith({})).toEqual([expect.stringMatching(/^GRANT SUPER ON \*\.\* TO issuer \/\* .*userstat.* \*\/$/)]);
  expect([grantsWith({ hasPerformanceSchema: true }), grantsWith({ isMariadb: false })]).toEqual([[], []]);
});
