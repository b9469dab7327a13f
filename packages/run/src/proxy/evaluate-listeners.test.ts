import { expect, it } from 'vitest';
import { evaluateListeners } from './evaluate-listeners.ts';

it.each([
  [['127.0.0.1', '::1'], [], 'loopback'],
  [['127.0.0.1'], ['10.0.0.5'], 'loopback'],
  [['127.0.0.1', '10.0.0.5'], [], 'exposed'],
  [['::'], [], 'exposed'],
  [[], ['0.0.0.0'], 'foreign'],
  [[], [], 'unknown'],
])('takes its own listeners %j beside %j as %s', (own: string[], others: string[], verdict) => {
  const listeners = [...own, ...others].map((address) => ({ address, isOwn: own.includes(address) }));
  expect(evaluateListeners(listeners, '127.0.0.1')).toBe(verdict);
});
