import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { NEEDRESTART_RULE } from './needrestart.ts';

it('suggests the same rule that the package installs', () => {
  const shipped = readFileSync(new URL('../../../../deploy/debian/needrestart.conf', import.meta.url), 'utf8');
  expect(shipped.split('\n').filter((line) => /^[^#]/.test(line))).toEqual([NEEDRESTART_RULE]);
});
