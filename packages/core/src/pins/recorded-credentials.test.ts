import { expect, it } from 'vitest';
import type { AuthMethodPolicy } from '../auth-methods/policy.ts';
import { limits } from '../limits.ts';
import {
  findNewerPin,
  mergeCredentials,
  noCredentials,
  recordCredentials,
  restorePolicy,
} from './recorded-credentials.ts';

const rule = (isAccepted: boolean): AuthMethodPolicy => ({ mtls: { isAccepted, reason: 'r', sinceMs: 1 } });
const policies = { allowed: rule(true), denied: rule(false), none: {}, unreadable: { mtls: 'unreadable' } } as const;
type Name = keyof typeof policies;

const after = (...names: readonly Name[]) =>
  names
    .map((name) => ({ ...noCredentials, policies: new Map([['h', policies[name]]]) }))
    .reduce<Parameters<typeof recordCredentials>[0]>(recordCredentials, noCredentials);

it.each<[Name[], Name, Name]>([
  [['denied'], 'none', 'denied'],
  [['denied'], 'allowed', 'denied'],
  [['denied', 'unreadable'], 'allowed', 'denied'],
  [['denied', 'allowed'], 'allowed', 'allowed'],
  [['denied', 'allowed'], 'denied', 'denied'],
  [['denied', 'none'], 'none', 'none'],
  [['allowed'], 'none', 'allowed'],
  [['allowed'], 'unreadable', 'unreadable'],
  [['allowed', 'none'], 'allowed', 'none'],
  [['none'], 'allowed', 'allowed'],
])('after the rules %j, a restored rule %s becomes %s', (history, stored, result) => {
  expect(restorePolicy(after(...history), 'h', policies[stored])).toEqual(policies[result]);
});

it('keeps a denial, whichever record has it', () => {
  for (const merged of [
    mergeCredentials(after('denied'), after('allowed')),
    mergeCredentials(after('allowed'), after('denied')),
  ])
    expect(restorePolicy(merged, 'h', {})).toEqual(policies.denied);
});

it.each([
  [{ incarnation: 2 }, 'new'],
  [{ incarnation: 2, generation: 1 }, 'new'],
  [{ incarnation: 2, generation: 2 }, undefined],
  [{ incarnation: 1 }, undefined],
  [{ incarnation: 3 }, undefined],
])('replaces the stored key %j with: %s', (stored, key) => {
  const pinned = (incarnation: number, generation: number, name: string) => ({
    ...noCredentials,
    pins: new Map([['h', { incarnation, generation, sinceMs: 0, key: name }]]),
  });
  const all = [pinned(1, 5, 'former'), pinned(2, 2, 'new'), pinned(2, 1, 'old'), pinned(1, 5, 'former')];
  expect(findNewerPin(all.reduce(mergeCredentials, noCredentials), 'h', stored)?.key).toBe(key);
});

it('forgets the oldest key rotation first, also if it was recorded last', () => {
  const rotatedAt = (...times: readonly number[]) => ({
    ...noCredentials,
    pins: new Map(times.map((sinceMs) => [`h${sinceMs}`, { incarnation: 1, generation: 1, sinceMs, key: 'k' }])),
  });
  const full = rotatedAt(...Array.from({ length: limits.recordedPins }, (_, index) => index + 1));
  const { pins } = recordCredentials(full, rotatedAt(1e9, 0));
  expect(['h0', 'h1', 'h2', 'h1000000000'].map((host) => pins.has(host))).toEqual([false, false, true, true]);
});
