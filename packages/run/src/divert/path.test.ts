import { expect, it } from 'vitest';
import { fatesOf } from './follow-order.ts';
import { isUnusedIPv6, type PathFault, type PathHealth, updateHealth } from './path.ts';

function healthAfter(faults: readonly (PathFault | undefined)[], hasBacklog = false): string | undefined {
  return faults.reduce<PathHealth | undefined>((last, fault) => updateHealth(last, { fault, hasBacklog }), undefined)
    ?.is;
}

it('reports a path that has never worked at once, and a working one after two failures in a row', () => {
  expect(healthAfter(['dropped'])).toBe('broken');
  expect(healthAfter([undefined, 'dropped', undefined, 'refused'])).toBe('suspect');
  expect(healthAfter([undefined, 'dropped', 'dropped'])).toBe('broken');
  expect(healthAfter(['dropped', undefined])).toBe('working');
});

it('does not take an overloaded server for a firewall', () => {
  expect(healthAfter([undefined, 'dropped', 'dropped'], true)).toBe('working');
  expect(healthAfter([undefined, 'refused', 'refused'], true)).toBe('broken');
});

it.for([
  ['holds', false, ['divert', 'pass', 'pass']],
  ['shares', false, ['divert', 'pass', 'pass']],
  ['shares', true, ['divert', 'divert', 'refuse']],
  ['guards', false, ['divert', 'divert', 'refuse']],
] as const)('opens a broken path only where it is safe: a front that %s, disabled version %s', (row) => {
  const [role, hasDisabledVersion, expected] = row;
  const standing = { role, hasDisabledVersion, isAside: false, server: 'expected', isStopping: false } as const;
  const paths = ['working', 'partly_broken', 'broken'] as const;
  expect(paths.map((path) => fatesOf({ ...standing, path }).present)).toEqual(expected);
});

it('does not report blocked IPv6 on a host where no caller can use it', () => {
  const known = { diverted: ['127.0.0.1', '::1'], ofHost: [] };
  expect(isUnusedIPv6('::1', 'dropped', known)).toBe(true);
  expect([
    isUnusedIPv6('::1', 'dropped', { ...known, ofHost: ['2001:db8::1'] }),
    isUnusedIPv6('::1', 'dropped', { ...known, diverted: ['::1'] }),
    isUnusedIPv6('::1', 'exhausted', known),
    isUnusedIPv6('127.0.0.1', 'dropped', known),
  ]).toEqual([false, false, false, false]);
});
