import { expect, it } from 'vitest';
import { propose } from './propose.ts';

const BODY = 'q7Lw2Zr9Tb4Xn6Vc1Hd8Kf3MuY5pS0eA';
const HEX = '5f1c9a7e3b2d4c6f8a0e1d3c5b7a9f2e4d6c8b0a';

it.each([
  [`$6$salt$${BODY}`, true],
  [`$2y$10$${BODY}`, true],
  [`$argon2id$v=19$m=65540,t=3,p=4$c2FsdA$${BODY}`, true],
  [`{SSHA}${BODY}`, true],
  [`{${HEX}g/ss4dhH`, true],
  [BODY, false],
  [HEX, false],
  [`$${BODY}`, false],
])('leaves %s out of a proposal as a password hash: %s', (value, isHash) => {
  const variables = new Map([['RPC_PASSWORD', { value, line: 1 }]]);
  const [entry] = propose({ name: 'app', variables, usedBy: ['all'] }).entries;
  expect([entry?.isLeftOut === true, entry?.comment.includes('password hash')]).toEqual([isHash, isHash]);
});
