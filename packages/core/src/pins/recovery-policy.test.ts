import { expect, it } from 'vitest';
import { lacksHostToken, mayGetDeliveries, type ProvingHost } from './recovery-policy.ts';

it.each<[Partial<ProvingHost>, number | null, boolean]>([
  [{}, 3, false],
  [{}, null, true],
  [{ hasX25519Key: true }, null, false],
  [{}, 2, true],
  [{ formerUntilMs: 101 }, 2, false],
  [{ formerUntilMs: 100 }, 2, true],
  [{ formerUntilMs: 101 }, 1, true],
])(
  'at 100, a host in incarnation 3 with %j and a token of incarnation %s lacks a token: %s',
  (changes, sent, expected) => {
    const host = { hasX25519Key: false, incarnation: 3, formerUntilMs: null, ...changes };
    expect(lacksHostToken(host, (incarnation) => incarnation === sent, 100)).toBe(expected);
  },
);

it.each([
  ['derived', true, false, true],
  ['random', false, true, true],
  ['random', true, true, false],
  ['random', false, false, false],
  ['none', false, true, false],
] as const)(
  'token: %s, has used a derived one: %s, current pin: %s, deliveries: %s',
  (token, hasUsed, isCurrent, expected) => {
    expect(mayGetDeliveries({ token, hasUsedDerivedToken: hasUsed }, () => isCurrent)).toBe(expected);
  },
);
