/** Express with signed cookies on two hosts. Users must stay logged in while the key of those cookies rotates. */
import { join } from 'node:path';
import type { Member } from '../harness/member.ts';
import { rollBack, rotateOnSchedules } from '../harness/rotations.ts';
import type { Site } from '../harness/site.ts';
import { LIFETIME_S, underUsers } from '../harness/users.ts';

export const sessions: Member = {
  packages: ['nodejs', 'node-express', 'node-cookie-parser'],
  hosts: ['web-1', 'web-2'],
  async run(site, isShort) {
    await deploy(site);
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

async function deploy({ control, hosts, eventually }: Site): Promise<void> {
  await control.run(`echo "SESSION_SECRET=$(head -c 32 /dev/urandom | basenc --base16)" > app.env
    rollcall secret import session --env-file app.env --variable SESSION_SECRET \\
      --use signs --lifetime ${LIFETIME_S}s --list PREVIOUS_SECRETS=json
    rm app.env`);
  for (const host of hosts) {
    host.copy(join(import.meta.dirname, 'files/app.cjs'), '/srv/app.cjs');
    host.copy(join(import.meta.dirname, 'files/web.service'), '/etc/systemd/system/web.service');
    await eventually(host, 'rollcall run --secret session --grant www-data');
    await host.run('chmod a+r /srv/app.cjs; systemctl start web');
    await eventually(host, 'curl -fsS http://127.0.0.1:8000/login?name=operator');
  }
}
