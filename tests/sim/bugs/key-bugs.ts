/** Deliberate bugs in the rotation of keys that sign or encrypt. */
import type { Bug } from './bug.ts';

const inKeys = { scenario: 'keys', breaks: 'readable keys' };
const inCommands = { ...inKeys, scenario: 'key-commands' };
const inAbsences = { ...inKeys, scenario: 'key-absences' };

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
    file: 'core/dist/secret-kinds/signing-key/rules.js',
    from: '(progress?.sinceMs ?? nowMs)',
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
    file: 'core/dist/secret-kinds/encryption-key/reencrypt-in-turns.js',
    // A name without the host would do no harm in `dataOf`, because a group passes only if each member has.
    from: 'progress?.passed?.includes(dataOf(one))',
    to: 'progress?.passed?.some((data) => data === dataOf(one) || (data.endsWith(one.service) && BUG()))',
    ...inAbsences,
  },
  {
    name: 'connect-takes-an-old-key',
    description: 'a host that has missed a rotation is connected without its key',
    file: 'core/dist/uses/key-gate.js',
    from: "case 'connect':",
    to: "case 'connect': if (loss.by === 'connect') return BUG();",
    ...inAbsences,
  },
  {
    name: 'restore-overwrites-a-key',
    description: 'a restored hub overwrites the key that only the hosts have',
    file: 'core/dist/uses/key-gate.js',
    from: "case 'overwrite':",
    to: "case 'overwrite': return loss.by === 'overwrite' && BUG();",
    ...inAbsences,
  },
  {
    name: 'vanished-host-needs-no-key',
    description: 'a rotation ends without the proof of a pool host that has vanished',
    file: 'core/dist/rotation/evidence/orphan-items.js',
    from: '{ locksData, ruleOf }, isLeftOut, rotation) {',
    to: '{ locksData, ruleOf }, isLeftOut, rotation) { if (locksData && BUG()) return false;',
    ...inAbsences,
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
    from: 'holdingOf(send, listOf(held) &&',
    to: 'holdingOf(send, BUG() ? undefined : listOf(held) &&',
    ...inCommands,
  },
];
