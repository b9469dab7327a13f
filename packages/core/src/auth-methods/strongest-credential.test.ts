import { expect, it } from 'vitest';
import { judgeCredentials } from './strongest-credential.ts';

const credentials = (names: string) => ({
  certificate: names.includes('certificate'),
  derivedToken: names.includes('derived'),
});

it.each([
  ['random', 'random', 'strongest'],
  ['derived', 'random', 'strongest'],
  ['derived', 'derived', 'strongest'],
  ['random', 'derived', 'weaker'],
  ['certificate derived', 'derived', 'strongest'],
  ['certificate derived', 'certificate derived', 'strongest'],
  ['certificate', 'certificate derived', 'weaker'],
  ['derived', 'certificate derived', 'no_certificate'],
  ['random', 'certificate derived', 'no_certificate'],
  ['derived', 'certificate', 'no_certificate'],
])('%s from a host that has used %s: %s', (presented, used, verdict) => {
  expect(judgeCredentials(credentials(presented), credentials(used))).toBe(verdict);
});
