import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import type { CreateSecretBody } from '@rollcall/protocol';
import { beforeEach, expect, it } from 'vitest';
import { joinNew } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { probeHub } from '../rotate/rotation.fixture.ts';
import { createSecret } from './create-secret.ts';

const WRONG = 'Qm7xW2pLr9Tz4Kd8Hn3Vb6Yc';
const RIGHT = 'Zt5Rk8Nw2Bd7Hx4Lp9Cs3Gv6';
const KNOWN = 'Hb4Jn7Xc2Vf9Qs5Wd8Ty3Mk6';
const encode = (text: string): string => encodeBase64url(utf8(text));

let hub: TestHub;
beforeEach(async () => {
  hub = await createTestHub();
});

const create = (body: Partial<CreateSecretBody>) =>
  codeOf(createSecret(hub, { name: 'fleet', usedBy: ['caller:deploy'], ...body }, operator));
const replace = (body: Partial<CreateSecretBody> = {}) => create({ value: encode(RIGHT), replace: true, ...body });

it('replaces an imported value', async () => {
  await create({ value: encode(WRONG) });
  expect(await replace()).toBe('done');
  expect([await probeHub(hub, WRONG), await probeHub(hub, RIGHT)]).toEqual(['refused', 'accepted']);
});

it.each<[string, Partial<CreateSecretBody>]>([
  ['weak_secret', { value: encode('short') }],
  ['secret_value_known', { value: encode(KNOWN) }],
  ['host_unknown', { usedBy: ['missing'] }],
  ['secret_received', {}],
])('keeps the present value after %s, and validates the new one first', async (code, body) => {
  await joinNew(hub, 'agent-7');
  await create({ name: 'other', value: encode(KNOWN) });
  await create({ value: encode(WRONG), usedBy: ['all'] });
  const audit = await auditOf(hub);
  expect([await replace(body), await probeHub(hub, WRONG), await auditOf(hub)]).toEqual([code, 'accepted', audit]);
});

it.each<[string, Partial<CreateSecretBody>]>([
  ['a generated token', {}],
  ['a generated value in another format', { format: 'hex:32' }],
  ['a key that encrypts data', { value: encode(WRONG), use: 'encrypts' }],
  ['a fixed value', { value: encode(WRONG), use: 'fixed' }],
])('does not replace %s', async (_what, body) => {
  expect([await create(body), await replace()]).toEqual(['done', 'secret_exists']);
});
