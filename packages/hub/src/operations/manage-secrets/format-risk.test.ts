import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { describePlan } from '@rollcall/core/internal/plan-wording';
import { expect, it } from 'vitest';
import { joinNew } from '../../host.fixture.ts';
import { createTestHub, operator } from '../../hub.fixture.ts';
import { planRotation } from '../rotate/plan.ts';
import { rotateSecret } from '../rotate/rotation.fixture.ts';
import { showRotation } from '../rotate/show-rotation.ts';
import { createSecret } from './create-secret.ts';

const HEX = '0123456789abcdef'.repeat(2);

it.each<[string, object, string | undefined]>([
  [HEX, {}, 'hex'],
  ['vrrp-pw1', { weak: true }, 'short'],
  [HEX, { format: 'keep' }, undefined],
  [HEX, { format: 'rcf' }, undefined],
  [HEX, { use: 'signs', lifetime: '1d' }, undefined],
  ['the-token-that-the-fleet-has-had-for-years', {}, undefined],
])('import, plan and rotation of %s with %j warn: %s', async (text, declared, risk) => {
  const hub = await createTestHub();
  await joinNew(hub, 'a');
  const body = { name: 'api', value: encodeBase64url(utf8(text)), usedBy: ['all'], ...declared };
  const imported = await createSecret(hub, body, operator);
  const plan = await planRotation(hub, 'api');
  await rotateSecret(hub, { secret: 'api' });
  expect([imported, plan, await showRotation(hub, 'api')].map((one) => one.formatRisk)).toEqual([risk, risk, risk]);
  const warning = describePlan(plan, (names) => names.join()).find(([label]) => label === 'warning');
  expect(/^api is (\w+)/.exec(warning?.[1] ?? '')?.[1]).toBe(risk === 'hex' ? 'hexadecimal' : risk);
});
