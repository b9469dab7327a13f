/** Two hosts share data under Fernet keys. It must stay readable through rotations, a leak, and a restore of the hub. */
import { join } from 'node:path';
import { type Application, connectKey, deployKey, underRequests } from '../harness/connect-key.ts';
import type { Host } from '../harness/hosts.ts';
import type { Member } from '../harness/member.ts';
import { rotateOnSchedules, untilPhase } from '../harness/rotations.ts';
import type { Site } from '../harness/site.ts';
import { rotateUnaided } from '../unaided/operator.ts';

const RECIPE = 'Flask with Fernet';
const KEY = 'data-key';
const read = (secret: string, list: string): string =>
  `rollcall run --secret ${secret} -- python3 /srv/notes.py read ${list}`;

export const fernet: Member = {
  recipe: RECIPE,
  packages: ['gunicorn', 'python3-cryptography', 'python3-flask', 'python3-redis', 'redis-server'],
  hosts: ['app-1', 'app-2'],
  async run(site, isShort) {
    const { control, hosts, report } = site;
    await connectKey(site, await prepare(site), isShort);
    await control.run('redis-cli copy notes archive');
    const answers = await underRequests(site, '/', async () => {
      await rotateOnSchedules(site, [KEY], isShort ? 1 : 3);
      const calls = site.calls().length;
      report({ measure: 'Calls for a person in those', result: `${calls}`, bound: '0', isMet: calls === 0 });
      if (isShort) return;
      await control.run(`rollcall rotation start ${KEY} --reason leak --deadline 15s`);
      await untilPhase(site, KEY, 'done');
      site.say('the leaked key is replaced');
      await restoreDuringRotation(site);
    });
    const failed = answers.filter(({ failure }) => failure !== undefined).length;
    const [host] = hosts as [Host];
    const stored = Number(await control.run('redis-cli llen notes'));
    const readable = Number(await host.run(read(KEY, 'notes')));
    report(
      {
        measure: 'Failed requests',
        result: `${failed} of ${answers.length}`,
        bound: '0',
        isMet: failed === 0,
        requests: { failed, sent: answers.length },
      },
      {
        measure: 'Notes that the last key reads',
        result: `${readable} of ${stored}`,
        bound: 'all',
        isMet: readable === stored && stored >= answers.length,
      },
    );
    await readArchive(site, host);
  },
  async runUnaided(site) {
    const [host] = site.hosts as [Host];
    const application = await prepare(site);
    await deployKey(site, application);
    await rotateUnaided(site, {
      source: `${KEY} --env-file app.env --variable FERNET_KEY --use encrypts --list comma`,
      declaration:
        "rollcall service connect notes --reencrypt 'python3 notes.py reencrypt' --verify 'python3 notes.py read'",
    });
    const stored = await site.control.run('redis-cli llen notes');
    const readable = await host.run(`cd /srv; set -a; . /etc/app.env; python3 notes.py read notes`);
    const isNew = !host.read('/etc/app.env').includes(application.variables.trim().replace('FERNET_KEY=', ''));
    site.report({
      measure: 'Notes that the file reads without the first key',
      result: `${isNew ? readable : 0} of ${stored}`,
      bound: 'all',
      isMet: isNew && readable === stored && stored !== '0',
    });
  },
};

async function prepare(site: Site): Promise<Application> {
  const { control } = site;
  const key =
    await control.run(`printf 'bind 127.0.0.1 ${control.address}\\nprotected-mode no\\n' >> /etc/redis/redis.conf
    systemctl start redis-server
    python3 -c 'from cryptography.fernet import Fernet; print(Fernet.generate_key().decode())'`);
  const files = join(import.meta.dirname, 'files');
  return { recipe: RECIPE, unit: 'notes', files, variables: `FERNET_KEY=${key}\n`, path: '/' };
}

/** The backup lacks the new key, and the hub is lost while the data is under both. */
async function restoreDuringRotation(site: Site): Promise<void> {
  const { control, eventually } = site;
  const backup = '/var/backups/rollcall/night.backup --config /etc/rollcall/hub.yaml';
  await control.run(`mkdir -p /var/backups/rollcall; rollcall hub backup ${backup}; rollcall rotation start ${KEY}`);
  await eventually(control, `rollcall rotation advance ${KEY} --from accept`);
  await eventually(control, `rollcall rotation status ${KEY} --json | tr -d ' \\n' | grep -q '"blockers":\\[\\]'`);
  await control.run(`systemctl stop rollcall-hub
    find /var/lib/rollcall/ -maxdepth 1 -name 'hub.db*' ! -name '*.lock*' -delete
    rollcall hub restore ${backup} --backup-only
    systemctl start rollcall-hub`);
  await eventually(control, 'rollcall hub accept-restore --yes');
  await eventually(control, `rollcall secret adopt ${KEY} --yes`);
  await untilPhase(site, KEY, 'observe');
  await eventually(control, `rollcall rotation advance ${KEY} --from observe --yes`);
  await untilPhase(site, KEY, 'done');
  site.report({ measure: 'A leak, and a restore during a rotation', result: 'both rotations done', isMet: true });
}

/** The archive still needs the first key, as an old backup of the data would. */
async function readArchive({ control, eventually, report }: Site, host: Host): Promise<void> {
  const isRefused = (await host.run(`${read(KEY, 'archive')} 2>&1 || true`)).includes('InvalidToken');
  await control.run(`rollcall secret enable ${KEY} --version 1 --for 10m`);
  await eventually(host, read(`${KEY}@1`, 'archive'));
  const notes = Number(await host.run(read(KEY, 'archive')));
  report({
    measure: 'An archive under the first key',
    result: `${notes} notes`,
    bound: 'readable only after secret enable',
    isMet: isRefused && notes > 0,
  });
}
