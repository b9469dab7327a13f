/** Daemons and a cron job reach a finished rotation where they are, and leave Rollcall again. */

import { randomBytes } from 'node:crypto';
import type { Host } from '../harness/hosts.ts';
import type { Member } from '../harness/member.ts';
import { measurePlainRestart, restartingUnit } from '../harness/plain-restart.ts';
import { rollBack } from '../harness/rotations.ts';
import type { Site } from '../harness/site.ts';
import { type Answer, underTraffic } from '../harness/traffic.ts';
import { rotateUnaided } from '../unaided/operator.ts';
import { deploy, envFileOf, readToken } from './deploy.ts';
import { adoptAndRotate, RECIPE, SECRET } from './operator.ts';
import { connectBroken, connectOthers, holds, listSetup, readArguments, removeOthers } from './other-units.ts';

const FOUND_FLAGS = '--listen :8080 --header X-Node-Token --share-port --ready-path /';
const URL = 'http://127.0.0.1:8000/';

export const adopt: Member = {
  recipe: RECIPE,
  packages: ['python3', 'nginx-light', 'cron'],
  hosts: ['web-1', 'web-2'],
  startsHub: true,
  async run(site, isShort) {
    const [withUnits, withCron] = site.hosts as [Host, Host];
    const first = randomBytes(24).toString('hex');
    await deploy(site, withCron, first);
    const under = (work: () => Promise<void>): Promise<Answer[]> =>
      underTraffic(
        20,
        () => URL,
        work,
        () => ({ 'x-node-token': readToken(site.control) }),
      );
    const restart = restartingUnit(site, 'node-daemon', 'curl -s localhost:8080');
    if (!isShort)
      await measurePlainRestart(site, { restart, under, hosts: [site.control, ...site.hosts], isBehindNginx: true });
    const answers = await under(() => adoptAndLeave(site, withUnits, withCron));
    const failures = answers.flatMap(({ failure }) => failure ?? []);
    const reports = (await withCron.run('cat reports')).split('\n');
    const old = await fetch(URL, { headers: { 'x-node-token': first } });
    site.report(
      {
        measure: 'Failed requests',
        result: [`${failures.length} of ${answers.length}`, ...new Set(failures)].join(', '),
        bound: '0',
        isMet: failures.length === 0,
        requests: { failed: failures.length, sent: answers.length },
      },
      holds(
        `Each of ${reports.length} cron jobs has passed`,
        reports.every((status) => status === '200'),
      ),
      holds('The first token is refused', old.status === 401),
    );
  },
  async runUnaided(site) {
    const { control, hosts } = site;
    const first = randomBytes(24).toString('hex');
    const withCron = hosts[1] as Host;
    await deploy(site, withCron, first);
    await control.run('cp /etc/node.env .');
    await rotateUnaided(site, { source: '--env-file node.env --ask', answers: [[/What is NODE_TOKEN for/, 'sent']] });
    const ask = async (token: string): Promise<number> =>
      (await fetch(URL, { headers: { 'x-node-token': token } })).status;
    const last = readToken(control);
    site.report(
      holds('The first token is refused', (await ask(first)) === 401),
      holds('The last token is accepted', (await ask(last)) === 200),
      holds('The cron job has it', withCron.read('/etc/cron.d/report').includes(last)),
    );
  },
};

async function hasFront(host: Host): Promise<boolean> {
  const state = await host.run('systemctl show -P ActiveState rollcall-front-node-daemon');
  const command = await host.run('xargs -0 < "/proc/$(systemctl show -P MainPID node-daemon)/cmdline"');
  return state === 'active' && command === '/usr/bin/python3 /usr/local/bin/node-daemon --port 8080';
}

async function adoptAndLeave(site: Site, withUnits: Host, withCron: Host): Promise<void> {
  const all = [site.control, ...site.hosts];
  let original = '';
  const { length } = await adoptAndRotate(site, withCron, async () => {
    original = await connectOthers(site, withUnits);
  });
  const expected = envFileOf(readToken(site.control));
  const again = await withCron.run(`rollcall service connect node-daemon /etc/node.env ${FOUND_FLAGS}`);
  const fronted = await Promise.all(all.map(hasFront));
  site.report(
    holds('Each daemon has a front, and its own command and port', fronted.every(Boolean)),
    { measure: 'Actions until the rotation is done', result: `${length}`, bound: 'at most 10', isMet: length <= 10 },
    holds('A repeated command changes nothing', again.includes('already connected')),
    holds('Arguments are as before, with the new token', (await readArguments(site, withUnits)) === original),
  );
  site.say('rolling a second rotation back');
  await site.control.run(`rollcall secret policy ${SECRET} --unattended`);
  await rollBack(site, SECRET);
  site.say('undoing everything');
  await removeOthers(site, withUnits);
  for (const host of all) await host.run('rollcall service remove node-daemon');
  await withCron.run('rollcall service remove /etc/cron.d/report');
  await connectBroken(site, withCron);
  const left = (await Promise.all(all.map(listSetup))).join('');
  site.report(
    holds('Arguments are the same after the undo', (await readArguments(site, withUnits)) === original),
    holds(
      'Only the token has changed in the env files',
      all.every((host) => host.read('/etc/node.env') === expected),
    ),
    { measure: 'Left behind', result: left || 'nothing', isMet: left === '' },
  );
}
