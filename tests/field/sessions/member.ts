/** Express with signed cookies on two hosts. Users must stay logged in while the key of those cookies rotates. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { connectKey } from '../harness/connect-key.ts';
import type { Member } from '../harness/member.ts';
import { rollBack, rotateOnSchedules } from '../harness/rotations.ts';
import { underUsers } from '../harness/users.ts';

const RECIPE = 'Express sessions';

export const sessions: Member = {
  recipe: RECIPE,
  packages: ['nodejs', 'node-express', 'node-cookie-parser'],
  hosts: ['web-1', 'web-2'],
  async run(site, isShort) {
    await connectKey(site, {
      recipe: RECIPE,
      unit: 'web',
      files: join(import.meta.dirname, 'files'),
      variables: `SESSION_SECRET=${randomBytes(32).toString('hex')}\n`,
      path: '/login?name=operator',
    });
    await underUsers(site, async () => {
      await rotateOnSchedules(site, ['session'], isShort ? 1 : 2);
      if (!isShort) await rollBack(site, 'session');
    });
    site.report({
      measure: 'Calls for a person',
      result: `${site.calls().length}`,
      bound: '0',
      isMet: site.calls().length === 0,
    });
  },
};
