/** Deliberate bugs in what the hub does without evidence: after a restore, after a replayed row, and at unverified items. */
import type { Bug } from './bug.ts';

export const restoreBugs: readonly Bug[] = [
  {
    name: 'silence-is-a-report',
    description: 'a restored hub changes a token before its hosts have reported',
    file: 'hub/dist/secrets/assignments/hosts-ahead.js',
    from: "return isUnknown ? 'unreported' : null;",
    to: 'return (isUnknown && BUG(), null);',
    scenario: 'restores',
    breaks: 'containment',
  },
  {
    name: 'adopts-one-version',
    description: 'an adoption drops the second version, which some hosts still send',
    file: 'hub/dist/operations/restore/adopt-tokens.js',
    from: 'await storeVersions(hub, tx, secret, offered,',
    to: 'await storeVersions(hub, tx, secret, offered.filter((one) => one.version === send || !BUG()),',
    scenario: 'restores',
    breaks: 'containment',
  },
  {
    name: 'revision-used-twice',
    description: 'the hub takes the proof of another assignment with the same revision',
    file: 'core/dist/rotation/restore/hosts-ahead.js',
    from: 'held.issuedAtMs !== issued.issuedAt',
    to: 'held.issuedAtMs !== issued.issuedAt && !BUG()',
    scenario: 'restores',
    breaks: 'proof by use',
    script: 'replayed-row',
  },
  {
    name: 'unverified-is-proven',
    description: 'a rotation advances automatically past an unverified item',
    file: 'core/dist/rotation/evidence/unverified.js',
    from: 'items.some(({ accepted }) => accepted === undefined)',
    to: 'items.some(({ accepted }) => accepted === undefined && !BUG())',
    breaks: 'proof by use',
    script: 'unverified-steps',
  },
];
