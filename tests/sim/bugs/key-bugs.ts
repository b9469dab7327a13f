/** Deliberate bugs in the rotation of keys that sign or encrypt. */
import type { Bug } from './bug.ts';

const inKeys = { scenario: 'keys', breaks: 'readable keys' };
const inCommands = { ...inKeys, scenario: 'key-commands' };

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
  {
    name: 'compromise-rotates-a-likely-key',
    description: 'the hub rotates a likely key of a compromised host like a token',
    file: 'core/dist/uses/key-gate.js',
    from: "case 'compromise':",
    to: "case 'compromise': return need === 'likely' && BUG();",
    ...inCommands,
  },
  {
    name: 'leak-destroys-a-likely-key',
    description: 'the hub destroys the leaked version of a likely key',
    file: 'core/dist/uses/key-gate.js',
    from: "case 'leak':",
    to: "case 'leak': return loss.by === 'leak' && BUG();",
    ...inCommands,
    breaks: 'two versions',
  },
  {
    name: 'deadline-ends-an-encryption-key',
    description: 'a deadline takes the old key from data that is not re-encrypted',
    file: 'core/dist/uses/key-gate.js',
    from: "return need === 'likely';",
    to: "return need === 'likely' || BUG();",
    ...inCommands,
  },
  {
    name: 'one-proof-for-all-hosts',
    description: 'the proof of one instance counts for the data on other hosts',
    file: 'core/dist/uses/end-of-key.js',
    from: '!isEvicted(participant)',
    to: '!isEvicted(participant) && !(participant.id.endsWith(2) && BUG())',
    ...inCommands,
  },
  {
    name: 'list-loses-earlier-keys',
    description: 'the wrapper overrides the keys that a list had before Rollcall',
    file: 'run/dist/credentials/environment.js',
    from: 'listed?.keys ?? []',
    to: 'BUG() && []',
    ...inCommands,
  },
  {
    name: 'file-omits-the-other-key',
    description: 'a managed file gets only the key to encrypt with',
    file: 'agent/dist/managed-files/plan-file.js',
    from: 'holdingOf(send, list &&',
    to: 'holdingOf(send, BUG() ? undefined : list &&',
    ...inCommands,
  },
];
