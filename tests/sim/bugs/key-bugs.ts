/** Deliberate bugs in the rotation of keys that sign or encrypt. */
import type { Bug } from './bug.ts';

const inKeys = { scenario: 'keys', breaks: 'readable keys' };

export const keyBugs: readonly Bug[] = [
  {
    name: 'claim-omits-the-other-key',
    description: 'a process claims only the key that it writes with, so nothing waits until it can read the new one',
    file: 'core/dist/run/holding.js',
    from: 'other === undefined ?',
    to: 'other === undefined || BUG() ?',
    ...inKeys,
  },
  {
    name: 'lifetime-from-the-phase',
    description: 'the lifetime counts from the start of a rollback, when programs still sign with the new key',
    file: 'core/dist/uses/end-of-key.js',
    from: '(ending?.sinceMs ?? nowMs)',
    to: '(BUG() && rotation.phaseStartedAtMs)',
    ...inKeys,
  },
  {
    name: 'reencryption-is-believed',
    description: 'a re-encryption that exits with 0 counts, although the data still needs the old key',
    file: 'run/dist/reencrypt/reencrypt.js',
    from: "return 'incomplete';",
    to: "return BUG() && 'passed';",
    ...inKeys,
  },
];
