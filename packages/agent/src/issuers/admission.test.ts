import { LOGIN_TEST } from '@rollcall/core/internal/login-test';
import type { IssuerOrder } from '@rollcall/core/issuers';
import { expect, it } from 'vitest';
import { collectUsage } from './collect-usage.ts';
import { withAdmission } from './evaluate-admission.ts';
import type { Issuer, Use } from './issuer.ts';
import { newJournal } from './journal.ts';

const orderIn = (phase: string, isUrgent = false): IssuerOrder => ({
  phase,
  rotation: 'r',
  request: null,
  everyMs: 1_000,
  versions: [
    { version: 1, id: '1', goal: 'retiring', value: 'old', isUrgent },
    { version: 2, id: '2', goal: 'working', value: 'new', isUrgent: false },
  ],
});

function follow() {
  const random = (length: number) => new Uint8Array(length);
  const journal = newJournal(random);
  return (order: IssuerOrder, ...uses: Partial<Use>[]) => {
    const usage: Issuer['usage'] = async (_versions, _cursor, note) => {
      for (const use of uses) note({ version: 1, address: 'web', userAgent: '', ...use });
      return { delayMs: 0, gaps: [] };
    };
    return collectUsage({ issuer: { usage }, journal, random }, order, String);
  };
}

it('lets no counted test hide a caller at the same address', async () => {
  const read = follow();
  const counted = { version: 2, mayBeTest: true };
  await read(orderIn('accept'), { mayBeTest: true }, counted, { ...counted, refused: 1 });
  const { callers, refusals } = await read(orderIn('switch'), counted);
  expect([callers, refusals]).toMatchObject([[{ version: 1, isLatest: true }], undefined]);
  expect((await read(orderIn('switch'), counted)).callers).toMatchObject([{ version: 2 }, { isLatest: false }]);
});

it.each([
  ['accept', true, 1, 0],
  ['observe', false, 0, 0],
  ['observe', false, 1, 1],
  ['observe', true, 0, 1],
])('counts a named test in %s, urgent: %s, open: %i, as %i callers', async (phase, isUrgent, open, count) => {
  expect((await follow()(orderIn(phase, isUrgent), { userAgent: LOGIN_TEST, open })).callers).toHaveLength(count);
});

const fine = { kind: 'postgres', accepts: [2], refuses: [], usage: { session: '', delayMs: 0, callers: [], gaps: [] } };
const doubted = { ...fine, usage: { ...fine.usage, gaps: [{ code: 'login_unproven', place: 'line 3' }] } };
const judge = (order: IssuerOrder, finding: string, nowMs = 0, oldWorks = true) => {
  const issuer = { admits: async () => ({ [finding]: 'line 3' }), test: async () => oldWorks };
  return withAdmission({ issuer, order, clock: { monotonic: () => nowMs } }, fine, String);
};

it('waits for the tests of hosts before it doubts, and doubts only before the switch', async () => {
  const order = orderIn('accept');
  expect(await judge(order, 'unproven')).toEqual({ ...fine, waitsFor: expect.any(String) });
  expect(await judge(order, 'unproven', 20_000)).toEqual(doubted);
  expect(await judge(orderIn('observe'), 'unproven')).toEqual(fine);
});

it('waits for as long as the hub spreads the tests of a large fleet', async () => {
  const order = { ...orderIn('accept'), testSpreadMs: 120_000 };
  for (const nowMs of [0, 139_999]) expect(await judge(order, 'unproven', nowMs)).toHaveProperty('waitsFor');
  expect(await judge(order, 'unproven', 140_000)).toEqual(doubted);
});

it('asks for a return only to a login that works, and has no deadline', async () => {
  expect(await judge(orderIn('observe'), 'refused')).toMatchObject({ accepts: [], refuses: [2], problem: 'line 3' });
  expect(await judge(orderIn('observe'), 'refused', 0, false)).toMatchObject({ refuses: [], problem: 'line 3' });
  expect(await judge(orderIn('observe', true), 'refused')).toEqual(doubted);
});
