import { expect, it } from 'vitest';
import { type Account, assertSupported, hasPassword } from './accounts.ts';
import { hashPassword } from './password-hash.ts';

it('rejects an unknown hash format, and states the format in the error', () => {
  const plugin = 'caching_sha2_password';
  const hash = hashPassword(plugin, 'secret', 's'.repeat(20));
  const known = { name: 'app', plugin, hash, secondHash: '', isLocked: false } as Account;
  const unknown = { ...known, hash: hash.replace('$A$005', () => '$B$FFF') };
  expect([known, unknown].map((one) => hasPassword(one, 'secret'))).toEqual([true, false]);
  assertSupported(known);
  expect(() => assertSupported(unknown)).toThrow('the format $B$');
});
