import { expect, it } from 'vitest';
import { isLeftoverLabel } from './file-calls.ts';

it.each([
  ['security.selinux', [], true],
  ['security.selinux', ['security.selinux'], false],
  ['security.NTACL', [], false],
  ['system.posix_acl_access', [], false],
])('may drop %s if a new file gets %j: %s', (name, ofNewFile, mayDrop) => {
  expect(isLeftoverLabel(name, ofNewFile)).toBe(mayDrop);
});
