import { expect, it } from 'vitest';
import type { Hub } from '../../hub.ts';
import { dataNeedOf } from './data-need.ts';
import { kindOfSecret } from './kind-of.ts';

it.for([
  [undefined, 'none'],
  ['sent', 'none'],
  ['encrypts', 'declared'],
  ['fixed', 'declared'],
] as const)('keeps the versions that the use %s needs, even if the cache lists an issuer', ([use, need]) => {
  const secrets = { declaration: () => ({ use }), isIssued: () => true } as unknown as Hub['secrets'];
  expect(dataNeedOf({ secrets }, 'key')).toBe(need);
  expect(kindOfSecret(secrets, 'key').isCheckedElsewhere).toBe(true);
});
