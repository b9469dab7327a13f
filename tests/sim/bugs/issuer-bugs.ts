/** Deliberate bugs in the rotation of issued credentials. */
import type { Bug } from './bug.ts';

export const issuerBugs: readonly Bug[] = [
  {
    name: 'attempt-not-repeated',
    description: 'each retry is a new attempt, so a key whose answer was lost keeps the second place',
    file: 'agent/dist/issuers/follow-order.js',
    from: 'changes.create(current, attempt)',
    to: 'changes.create(current, (BUG(), { ...attempt, seed: encodeHex(pass.random(32)) }))',
    breaks: 'liveness',
    scenario: 'issuers',
  },
  {
    name: 'disable-not-tested',
    description: 'the issuer reports a key as refused without testing it',
    file: 'agent/dist/issuers/follow-order.js',
    from: 'if (!(await issuer.test(value)))\n                reached.set(',
    to: 'if (BUG())\n                reached.set(',
    breaks: 'proof by use',
    scenario: 'issuers',
  },
  {
    name: 'leak-disables-at-once',
    description: 'after a leak, the issuer disables the only key before it has created another',
    file: 'core/dist/secret-kinds/issued-login/order.js',
    from: 'if (one.version === running.from)',
    to: "if (one.version === running.from && !(running.reason === 'leak' && BUG()))",
    breaks: 'containment',
    scenario: 'issuers',
  },
  {
    name: 'late-value-keeps-deadline',
    description: 'a deadline that passed while the vendor was down leaves hosts no time to switch',
    file: 'core/dist/secret-kinds/issued-login/next-version.js',
    from: 'Math.max(terms.deadlineMs, earliestMs)',
    to: '(BUG(), terms.deadlineMs)',
    breaks: 'hub clock',
    scenario: 'issuers',
  },
  {
    name: 'issued-key-authenticates',
    description: "the hub takes the vendor's key as a shared token",
    file: 'hub/dist/access/authentication/authenticate.js',
    from: 'isKnownElsewhere = isCheckedElsewhere ||',
    to: 'isKnownElsewhere = (isCheckedElsewhere && !BUG()) ||',
    breaks: 'no trust from a bearer',
    scenario: 'issuers',
  },
];
