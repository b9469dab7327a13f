import { expect, it } from 'vitest';
import { transcript } from '../../fixtures/transcript.fixture.ts';

const identity = '/service/control-plane';
const former = {
  identity,
  host: 'api-1',
  assigned: false,
  hostStatus: 'active',
  expiresAt: '2026-03-02T12:00:00.000Z',
};
const answer = { identities: [former, { ...former, host: 'api-2', assigned: true, expiresAt: null }] };
const answers = { listIdentities: answer, assignIdentity: answer, unassignIdentity: answer };

it('lists former holders, and holders without a certificate', async () => {
  const { stdout } = await transcript(['identity', 'list'], { answers });
  expect(stdout).toMatch(/api-1 +unassigned +2026-03-02T12:00:00Z\n.*api-2 +active +no certificate/);
});

it('assigns an identity to hosts and ranges', async () => {
  const { asked } = await transcript(['identity', 'assign', identity, 'api-[1-2]', 'db'], { answers });
  expect(asked).toMatchObject([{ path: '/v1/identities/assign', body: { identity, hosts: ['api-1', 'api-2', 'db'] } }]);
});

it('says how long a copied key stays valid', async () => {
  const { stdout } = await transcript(['identity', 'unassign', identity, 'api-1'], { answers });
  expect(stdout).toContain(former.expiresAt);
});

it('refuses an id outside of /service', async () => {
  expect(await transcript(['identity', 'assign', '/hub', 'api-1'], { answers })).toMatchObject({ exit: 2, asked: [] });
});
