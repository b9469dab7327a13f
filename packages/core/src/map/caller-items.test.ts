import { expect, it } from 'vitest';
import type { Caller } from '../rotation/evidence/callers.ts';
import { type CallerFacts, callerItems } from './caller-items.ts';

const use = (version: number, atMs: number): Caller => ({
  address: '10.0.0.7',
  userAgent: 'curl/8',
  host: null,
  verifier: 'web-1/api',
  version,
  atMs,
});
const observing: CallerFacts = {
  recent: [],
  unsettled: [],
  refused: [],
  phase: 'observe',
  staying: 2,
  accepted: [2, 1],
};
const done = { phase: undefined, accepted: [2] };

it.each<[string, Partial<CallerFacts>, number, string]>([
  ['has switched', { recent: [use(1, 1), use(2, 2)] }, 2, 'ordinary'],
  ['need not have switched yet', { phase: 'switch', unsettled: [use(1, 1)] }, 1, 'ordinary'],
  ['is behind', { unsettled: [use(1, 1)] }, 1, 'warn'],
  ['may be two programs', { recent: [use(2, 2)], unsettled: [{ ...use(1, 1), isAmbiguous: true }] }, 1, 'warn'],
  ['is behind in a rollback', { phase: 'reverting', staying: 1, unsettled: [use(2, 1)] }, 2, 'warn'],
  ['never came back', { ...done, recent: [use(1, 1)] }, 1, 'unseen'],
  ['is refused', { ...done, recent: [use(1, 1)], refused: [use(1, 2)] }, 1, 'bad'],
  ['was fixed after a refusal', { ...done, recent: [use(2, 3)], refused: [use(1, 2)] }, 2, 'ordinary'],
  ['uses a version that was enabled again', { phase: undefined, recent: [use(1, 1)] }, 1, 'warn'],
])('a caller that %s', (_what, facts, version, state) => {
  expect(callerItems({ ...observing, ...facts })).toMatchObject([{ versions: [version], state }]);
});

it('the pods of a workload are one caller', () => {
  const recent = ['10.1.0.1', '10.1.0.2'].map((pod) => ({ ...use(2, 1), address: 'shop/deployment/web', pod }));
  expect(callerItems({ ...observing, recent })).toMatchObject([{ name: 'shop/deployment/web' }]);
});
