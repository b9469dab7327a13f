/** Express with signed cookies on two hosts. Users must stay logged in while the key of those cookies rotates. */
import { get } from 'node:http';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Host } from '../harness/hosts.ts';
import type { Member } from '../harness/member.ts';
import { rollBack, rotateOnSchedules } from '../harness/rotations.ts';
import type { Site } from '../harness/site.ts';

const LIFETIME_S = 40;
/** Each visit renews the cookie. The slowest users return shortly before it would expire. */
const PAUSES_MS = [200, 500, 1_000, 5_000, 20_000, 28_000, 31_000, 34_000];

export const sessions: Member = {
  packages: ['nodejs', 'node-express', 'node-cookie-parser'],
  hosts: ['web-1', 'web-2'],
  async run(site, isShort) {
    await deploy(site);
    const [host] = site.hosts as [Host];
    const first = await visit(host, '/login?name=absent');
    const ending = new AbortController();
    const users = PAUSES_MS.map((pauseMs) => browse(site, pauseMs, ending.signal));
    try {
      await rotateOnSchedules(site, ['session'], isShort ? 1 : 2);
      if (!isShort) await rollBack(site, 'session');
    } finally {
      ending.abort();
    }
    const statuses = (await Promise.all(users)).flat();
    const failed = statuses.filter((status) => status !== 200).length;
    const { status } = await visit(host, '/me', first.cookie);
    site.report(
      {
        measure: 'Visits that failed or were logged out',
        result: `${failed} of ${statuses.length}`,
        bound: '0',
        isMet: failed === 0,
      },
      {
        measure: 'A cookie of the first key, at the end',
        result: `${status}`,
        bound: '401',
        isMet: first.status === 200 && status === 401,
      },
      { measure: 'Calls for a person', result: `${site.calls().length}`, bound: '0', isMet: site.calls().length === 0 },
    );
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

/** Logs in once, and then alternates between the hosts. Returns the status of each visit. */
async function browse({ hosts }: Site, pauseMs: number, signal: AbortSignal): Promise<number[]> {
  let { cookie } = await visit(hosts[0] as Host, `/login?name=user-${pauseMs}`);
  const statuses: number[] = [];
  while (!signal.aborted) {
    await sleep(pauseMs, undefined, { signal }).catch(() => undefined);
    const answer = await visit(hosts[statuses.length % hosts.length] as Host, '/me', cookie);
    statuses.push(answer.status);
    cookie = answer.cookie;
  }
  return statuses;
}

function visit({ address }: Host, path: string, cookie = ''): Promise<{ status: number; cookie: string }> {
  return new Promise((resolve) => {
    const options = { agent: false, headers: { cookie }, signal: AbortSignal.timeout(120_000) };
    get(`http://${address}:8000${path}`, options, (response) => {
      const renewed = response.resume().headers['set-cookie']?.[0]?.split(';')[0];
      resolve({ status: response.statusCode ?? 0, cookie: renewed ?? cookie });
    }).on('error', () => resolve({ status: 0, cookie }));
  });
}
