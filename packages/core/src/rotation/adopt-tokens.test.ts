import { expect, it } from 'vitest';
import { assertMayAdopt, type OfferedVersion } from './adopt-tokens.ts';
import type { Phase } from './phases.ts';

type Stored = OfferedVersion['stored'];

// The file sends version 3, and also accepts version 2.
// biome-ignore format: a table
it.each<[string, Stored, Stored, (number | null)[], Phase | null, string | null]>([
  ['two lost versions',           'unknown',     'unknown',     [3],       null,          null],
  ['hosts that are switching',    'unknown',     'accepted',    [2, 3],    null,          null],
  ['a version enabled again',     'accepted',    'disabled',    [3],       null,          null],
  ['no report',                   'unknown',     'unknown',     [],        null,          'no_host_ahead'],
  ['a host with another token',   'unknown',     'unknown',     [3, null], null,          'tokens_mismatch'],
  ['a token that no host sends',  'unknown',     'accepted',    [2],       null,          'tokens_mismatch'],
  ['a number with another value', 'unknown',     'other_value', [3],       null,          'tokens_mismatch'],
  ['a disabled version in use',   'disabled',    'accepted',    [3],       null,          'tokens_mismatch'],
  ['a destroyed version',         'unknown',     'destroyed',   [3],       null,          'version_destroyed'],
  ['a leaked version',            'accepted',    'accepted',    [3],       'switch',      'version_leaked'],
  ['a leak that was rolled back', 'unknown',     'accepted',    [3],       'rolled_back', null],
])('adopting with %s', (_what, sent, other, sends, leakPhase, code) => {
  const offered = [{ version: 3, stored: sent }, { version: 2, stored: other }];
  const senders = sends.map((version, at) => ({ host: `web-${at}`, sends: version }));
  const rotations = leakPhase === null ? [] : [{ reason: 'leak', phase: leakPhase, to: 3 } as const];
  const adopt = () => assertMayAdopt(3, offered, senders, rotations);
  if (code === null) expect(adopt).not.toThrow();
  else expect(adopt).toThrow(expect.objectContaining({ code }));
});
