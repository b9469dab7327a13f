import { expect, it } from 'vitest';
import { createTestVault } from '../hub.fixture.ts';
import { openOnce } from './open-once.ts';
import { openRow, sealRow } from './trust-row.ts';

const vault = createTestVault('open once');
const stored = () => sealRow(vault, 'things', { name: 'a', state: 'disabled', value: Uint8Array.of(1, 2) });
const createOpen = () =>
  openOnce(
    (row: object) => String((row as { name: unknown }).name),
    (using, row) => openRow(using, 'things', row as { mac: Uint8Array }),
  );

it('opens an unchanged row once, and a rewritten one again', () => {
  const open = createOpen();
  const first = open(vault, stored());
  expect(open(vault, stored())).toBe(first);
  expect(open(vault, sealRow(vault, 'things', { name: 'a', state: 'destroyed', value: null }))).toEqual({
    name: 'a',
    state: 'destroyed',
    value: null,
  });
});

it.for([
  ['a text', { state: 'current' }],
  ['a byte', { value: Uint8Array.of(1, 3) }],
  ['the type of a column', { value: '1,2' }],
  ['the MAC', { mac: new Uint8Array(32) }],
  ['the set of columns', { added: 1 }],
] as const)('refuses a row that it has opened before, once %s has changed', ([_what, damage]) => {
  const open = createOpen();
  const first = open(vault, stored());
  expect(() => open(vault, { ...stored(), ...damage })).toThrow(expect.objectContaining({ code: 'store_unreadable' }));
  expect(open(vault, stored())).toBe(first);
});

it('verifies a row again under another key', () => {
  const open = createOpen();
  expect(open(vault, stored())).toMatchObject({ name: 'a' });
  expect(() => open(createTestVault('another'), stored())).toThrow(
    expect.objectContaining({ code: 'store_unreadable' }),
  );
});
