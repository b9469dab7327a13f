import { expect, it } from 'vitest';
import { transcript } from '../../fixtures/transcript.fixture.ts';

it('reclaims a host and prints the new fencing number', async () => {
  const answers = { reclaimHost: { host: 'web-7', fencingNumber: 8 } };
  const { asked, stdout } = await transcript(['host', 'reclaim', 'web-7'], { answers });
  expect(asked).toMatchObject([{ path: '/v1/hosts/web-7/reclaim' }]);
  expect(stdout).toMatch(/below\s8/);
});
