import { expect, it } from 'vitest';
import type { Declaration } from '../uses/declaration.ts';
import { assertDeclaration, assertValueFits, mergeDeclaration } from './change-declaration.ts';

const signs = { use: 'signs', lifetime: '14d', list: 'comma', format: 'hex:32' } as const;
const invalid = expect.objectContaining({ code: 'declaration_invalid' });

it.each<[Declaration, Declaration]>([
  [{}, signs],
  [
    { use: 'encrypts', format: 'none' },
    { use: 'encrypts', list: 'comma' },
  ],
  [
    { use: 'sent', expires: '2030-01-31' },
    { use: 'sent', expires: '2030-01-31' },
  ],
])('keeps what still applies after %j', (change, after) => {
  expect(mergeDeclaration(signs, change)).toEqual(after);
  assertDeclaration(after);
});

it.each<Declaration>([
  { lifetime: 'none' },
  { lifetime: '0s' },
  { lifetime: '14' },
  { use: 'encrypts', lifetime: '1d' },
  { use: 'fixed', list: 'json' },
  { list: 'LD_PRELOAD=space' },
  { format: 'chars:50:a-z,' },
  { expires: '2030-01-31' },
  { use: 'sent', expires: '90d' },
  { use: 'sent', expires: '01/02/2030' },
])('refuses %j', (change) => {
  expect(() => assertDeclaration(mergeDeclaration(signs, change))).toThrow(invalid);
});

it('refuses a value that is a list, or would split one', () => {
  const two = `${'a'.repeat(43)}=,${'b'.repeat(43)}=`;
  expect(() => assertValueFits({ use: 'encrypts' }, two)).toThrow(invalid);
  expect(() => assertValueFits(signs, 'a,b')).toThrow(invalid);
  assertValueFits({ use: 'fixed' }, two);
  assertValueFits({ ...signs, list: 'json' }, 'a,b');
});
