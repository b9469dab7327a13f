import { expect, it } from 'vitest';
import { limits } from '../limits.ts';
import {
  decideKeyProof,
  judgeWaitingRecovery,
  type KeyProof,
  keyRotationDueMs,
  noProofs,
  type ProofContext,
  type ProofHistory,
  unfreeze,
} from './key-proof.ts';

const NOW = 10_000_000;
const history: ProofHistory = { ...noProofs, counter: 3, attempt: 'last' };
const proof: KeyProof = { wants: 'recovery', counter: 3, attempt: 'new', counterAtChallenge: 3 };
const context: ProofContext = { policy: 'automatic', isExcludedAfterLeak: false, nowMs: NOW };
const rotation = { wants: 'rotation' } as const;
const operator = { policy: 'operator' } as const;
const counted = { counter: 4, attempt: 'new' };
const frozen = { isFrozen: true };
const approved = (agoMs: number) => ({ approvedAtMs: NOW - agoMs });
const waiting = { atMs: 1, from: '192.0.2.1', because: 'policy' } as const;

type Case = [string, Partial<ProofHistory>, Partial<KeyProof>, Partial<ProofContext>, string, Partial<ProofHistory>];

// biome-ignore format: a table
const cases: Case[] = [
  ['a recovery',                      { waiting }, {}, {}, 'granted', { ...counted, waiting: null }],
  ['a rotation',                      {}, rotation, operator, 'granted', counted],
  ['a retry',                         {}, { counter: 2, attempt: 'last' }, {}, 'granted', {}],
  ['a host ahead of a restored hub',  {}, { counter: 7, counterAtChallenge: 0 }, {}, 'granted', { ...counted, counter: 8 }],
  ['a copy that recovers',            {}, { counter: 2 }, {}, 'copied_disk', frozen],
  ['a copy that rotates',             { ...frozen, ...approved(0) }, { ...rotation, counter: 2 }, {}, 'frozen', {}],
  ['an old counter, the last attempt', {}, { counter: 1, attempt: 'last' }, {}, 'copied_disk', frozen],
  ['a delayed request',               {}, { counter: 1, counterAtChallenge: 1 }, {}, 'late', {}],
  ['the right counter while frozen',  frozen, {}, {}, 'copied_disk', {}],
  ['a rotation while frozen',         frozen, rotation, {}, 'frozen', {}],
  ['an approved copy',                { ...frozen, ...approved(0) }, { counter: 1 }, {}, 'granted', {}],
  ['a copy found after an approval',  approved(0), { counter: 1 }, {}, 'copied_disk', { ...frozen, approvedAtMs: null }],
  ['a copy that tries to rotate first', {}, { ...rotation, counter: 2 }, {}, 'frozen', frozen],
  ['an exclusion after a leak',       {}, {}, { isExcludedAfterLeak: true }, 'excluded_after_leak', {}],
  ['no approval',                     {}, {}, { ...operator, nowMs: 1 }, 'policy', {}],
  ['a retry without approval',        {}, { counter: 2, attempt: 'last' }, operator, 'policy', {}],
  ['an approval about to expire',     approved(limits.recoveryApprovalMs - 1), {}, operator, 'granted', counted],
  ['an expired approval',             approved(limits.recoveryApprovalMs), {}, operator, 'policy', {}],
  ['an approval from the future',     approved(-1), {}, operator, 'policy', {}],
];

it.each(cases)('decides on %s', (_name, stored, sent, given, outcome, changes) => {
  const before = { ...history, ...stored };
  const decision = decideKeyProof(before, { ...proof, ...sent }, { ...context, ...given });
  expect(decision.kind === 'needs_approval' ? decision.because : decision.kind).toBe(outcome);
  expect(decision.history).toEqual({ ...before, ...changes });
});

it('asks for a new key within the last day of its lifetime, unless the key must not change', () => {
  const pin = { fingerprint: '00000000ff'.padEnd(64, 'a'), trustSource: 'join-token', sinceMs: NOW } as const;
  expect(keyRotationDueMs(pin, history)).toBe(NOW + limits.hostKeyLifetimeMs - 255);
  expect(keyRotationDueMs({ ...pin, trustSource: 'first-use' }, history)).toBeNull();
  expect(keyRotationDueMs(pin, { ...history, ...frozen })).toBeNull();
  expect(keyRotationDueMs(pin, unfreeze({ ...history, ...frozen }))).toBe(0);
});

it.each([
  [true, 100, 'waiting'],
  [false, 100, 'waiting'],
  [true, 101, 'copied'],
  [false, 101, 'ended'],
])('a recovery at 100 (lacks a token: %s) with a heartbeat at %i is %s', (lacksToken, seenAtMs, expected) => {
  expect(judgeWaitingRecovery({ atMs: 100, from: '', because: 'policy', lacksToken }, seenAtMs)).toBe(expected);
});
