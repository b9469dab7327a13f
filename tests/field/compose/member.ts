/** Wagtail with a worker and PostgreSQL, in Docker Compose on two hosts behind nginx. */

import type { Host } from '../harness/hosts.ts';
import type { Member } from '../harness/member.ts';
import { measurePlainRestart } from '../harness/plain-restart.ts';
import { readCommands, withLifetime } from '../harness/recipe.ts';
import { rotateOnSchedules } from '../harness/rotations.ts';
import type { Site } from '../harness/site.ts';
import { LIFETIME_S } from '../harness/users.ts';
import { rotateUnaided, signing } from '../unaided/operator.ts';
import { deploy, PROJECT, readVariable, compose as runCompose } from './deploy.ts';
import { accepts, disturbEachPhase, readRunning } from './disturb.ts';
import { underVisitors } from './visitors.ts';

const RECIPE = 'Wagtail in Docker Compose';
const SECRETS = ['cms-db', 'cms-token', 'cms-key'];

export const compose: Member = {
  recipe: RECIPE,
  packages: ['docker.io', 'iptables', 'postgresql'],
  // Later versions of django-tasks have no worker.
  condaPackages: [
    'docker-compose',
    'wagtail=7.3',
    'django-tasks=0.11',
    'gunicorn',
    'psycopg2',
    'dj-database-url',
    'python=3.12',
  ],
  plainFolders: ['/var/lib/docker'],
  hosts: ['web-1', 'web-2'],
  async run(site, isShort) {
    await deploy(site);
    site.say('deployed the site');
    const [first] = site.hosts as [Host];
    const judgeFirst = await watchFirstValues(site);
    const database = await readDatabaseRun(first);

    await importSecrets(site);
    if (!isShort)
      await measurePlainRestart(site, {
        restart: (host) => runCompose(host, 'up -d --wait --force-recreate --no-deps web worker'),
        under: (work, counting) => underVisitors(counting, 'in a plain restart', work),
      });
    await underVisitors(site, 'while connecting', () => connect(site));
    await underVisitors(site, 'while rotating', () => rotateOnSchedules(site, SECRETS, isShort ? 1 : 3));
    await judgeJobs(site);
    const calls = site.calls().length;
    const isSame = (await readDatabaseRun(first)) === database;
    site.report(
      { measure: 'Notifications of a problem', result: `${calls}`, bound: '0', isMet: calls === 0 },
      { measure: 'Restarts of the database', result: isSame ? '0' : 'some', bound: '0', isMet: isSame },
    );
    if (!isShort) await disturbEachPhase(site, SECRETS);
    await judgeFirst();
  },
  async runUnaided(site) {
    await deploy(site);
    const judgeFirst = await watchFirstValues(site);
    site.control.write('/root/cms.env', site.hosts[0]?.read(`${PROJECT}/.env`) ?? '');
    await rotateUnaided(site, {
      source: '--env-file cms.env --ask',
      answers: [
        [/Which host manages the login/, 'web-1'],
        [/What is API_TOKEN for/, 'sent'],
        ...signing('SECRET_KEY', LIFETIME_S),
        [/Request: $/, "curl -H 'Authorization: Bearer TOKEN' /api/pages/"],
      ],
    });
    await judgeFirst();
  },
};

/** Call the result after the rotations. */
async function watchFirstValues(site: Site): Promise<() => Promise<void>> {
  const [first] = site.hosts as [Host];
  const url = readVariable(first, 'DATABASE_URL');
  const token = readVariable(first, 'API_TOKEN');
  const firstValues = readRunning(first)[0]?.used ?? [];
  const countFirst = async (): Promise<number> => {
    const login = runCompose(first, `exec -T db psql -w ${url} -c ''`).then(
      () => true,
      () => false,
    );
    const works = await Promise.all([login, ...site.hosts.map((host) => accepts(host, token))]);
    const held = site.hosts.flatMap(readRunning).flatMap(({ used, fallbacks }) => [...used, ...fallbacks]);
    return works.filter(Boolean).length + held.filter((one) => firstValues.includes(one)).length;
  };
  const before = await countFirst();
  return async () => {
    const after = await countFirst();
    site.report({
      measure: 'First values that work or that a program has, before and after',
      result: `${before} and ${after}`,
      bound: '15 and 0',
      isMet: before === 15 && after === 0,
    });
  };
}

async function importSecrets(site: Site): Promise<void> {
  const { control, hosts } = site;
  const [first] = hosts as [Host];
  for (const line of readCommands(RECIPE, 0)) await first.run(`cd ${PROJECT}; ${line} --yes`);
  control.write('/root/.env', first.read(`${PROJECT}/.env`));
  for (const line of readCommands(RECIPE, 1)) await control.run(withLifetime(line, LIFETIME_S));
  await control.run('rollcall service add callers --secret cms-token --send-only');
  await site.eventually(control, 'test -s /etc/rollcall/tokens/callers/send');
}

async function connect(site: Site): Promise<void> {
  for (const host of site.hosts)
    for (const line of readCommands(RECIPE, 2)) site.say(`${line}\n${await host.run(`${line} --yes 2>&1`)}`);
}

function readDatabaseRun(host: Host): Promise<string> {
  return host.run(`docker inspect -f '{{.Id}} {{.State.StartedAt}}' cms-db-1`);
}

async function judgeJobs(site: Site): Promise<void> {
  const query = `select count(*) filter (where status = 'READY'), count(*) filter (where status like 'SUCCE%'), count(*) from django_tasks_database_dbtaskresult`;
  const read = async (): Promise<number[]> =>
    (await runCompose(site.hosts[0] as Host, `exec -T db psql -XAtU cms -c "${query}"`)).split('|').map(Number);
  await site.until('the workers have taken each job', async () => (await read())[0] === 0);
  const [, done = 0, queued] = await read();
  site.report({
    measure: 'Jobs that ran',
    result: `${done} of ${queued}`,
    bound: 'all',
    isMet: done > 0 && done === queued,
  });
}
