/** Express with signed cookies on two hosts. Users must stay logged in while the key of those cookies rotates. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { type Application, connectKey, deployKey } from '../harness/connect-key.ts';
import type { Member } from '../harness/member.ts';
import { rollBack, rotateOnSchedules } from '../harness/rotations.ts';
import { LIFETIME_S, underUsers } from '../harness/users.ts';
import { rotateUnaided } from '../unaided/operator.ts';

const RECIPE = 'Express sessions';

const application = (): Application => ({
  recipe: RECIPE,
  unit: 'web',
  files: join(import.meta.dirname, 'files'),
  variables: `SESSION_SECRET=${randomBytes(32).toString('hex')}\n`,
  path: '/login?name=operator',
});

export const sessions: Member = {
  recipe: RECIPE,
  packages: ['nodejs', 'node-express', 'node-cookie-parser'],
  hosts: ['web-1', 'web-2'],
  async run(site, isShort) {
    await connectKey(site, application(), isShort);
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
  async runUnaided(site) {
    await deployKey(site, application());
    await rotateUnaided(site, {
      source: `session --env-file app.env --variable SESSION_SECRET --use signs --lifetime ${LIFETIME_S}s --list PREVIOUS_SECRETS=json`,
      during: (rotate) => underUsers(site, rotate, { retries: true }),
    });
  },
};
