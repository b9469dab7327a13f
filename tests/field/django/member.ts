/**
 * The field test of a Django shop: gunicorn and a Celery worker on three hosts behind nginx, with PostgreSQL and Redis.
 * A field test (a `Member`) rotates the secrets of real third-party software, and reports each measurement as a row.
 * See docs/contributing/field.md.
 *
 * While simulated shoppers send requests, this test connects the shop to Rollcall, and rotates the PostgreSQL and Redis
 * logins. A full run also rehearses, rolls back, rotates the session key, and tries a broken release.
 */

import { sleep } from '../../e2e/harness/wait-until.ts';
import { removeFronts } from '../harness/connect-front.ts';
import type { Host } from '../harness/hosts.ts';
import { readJournal } from '../harness/journal.ts';
import type { Member } from '../harness/member.ts';
import { measurePlainRestart } from '../harness/plain-restart.ts';
import { countRestarts } from '../harness/restarts.ts';
import { rehearse, rollBack, rotateOnSchedules } from '../harness/rotations.ts';
import type { Row, Site } from '../harness/site.ts';
import { LIFETIME_S, underUsers } from '../harness/users.ts';
import { accepting, rotateUnaided, signing } from '../unaided/operator.ts';
import { adopt, alternateLogins, CACHE, DATABASE, SESSION_KEY } from './adopt.ts';
import { breakRelease } from './broken-release.ts';
import { deploy, readEvents, services, untilReady } from './deploy.ts';
import { judgeRequests, underShoppers } from './shoppers.ts';

export const django: Member = {
  packages: [
    'celery',
    'postgresql',
    'python3-dj-database-url',
    'python3-django',
    'python3-psycopg2',
    'python3-redis',
    'redis-server',
  ],
  // Debian 12 ships Django 3.2, which lacks SECRET_KEY_FALLBACKS.
  condaPackages: ['django=4.2', 'python=3.11'],
  isShortWithoutConda: true,
  hosts: ['web-1', 'web-2', 'web-3'],
  async run(site, isShort) {
    await deploy(site);
    site.say('deployed the shop');
    if (!isShort)
      await measurePlainRestart(site, { restart: (host) => restart(site, host), under: (work) => underShoppers(work) });
    const acceptedBefore = await tryFirstLogins(site);
    const meanwhile = await underShoppers(() => adopt(site, isShort), 'usual');
    for (const row of [judgeRequests('web', meanwhile), judgeRequests('api', meanwhile), await judgeJobs(site, 0)])
      site.report({ ...row, measure: `${row.measure}, while connecting`, requests: undefined });
    site.say('connected the shop');
    const sinceMs = Date.now();
    if (isShort) await alternateLogins(site);
    const rotations = isShort ? 1 : 10;
    const answers = await underShoppers(async () => {
      await rotateOnSchedules(site, [DATABASE, CACHE], rotations);
      if (isShort) return;
      await Promise.all([rehearse(site, DATABASE), rollBack(site, CACHE)]);
      await underUsers(site, () => rotateOnSchedules(site, [SESSION_KEY], 1));
    });
    site.report(judgeRequests('web', answers), judgeRequests('api', answers), await judgeJobs(site, sinceMs));
    await judgeRestarts(site, rotations, sinceMs);
    const calls = site.calls();
    site.report({
      measure: 'Notifications of a problem',
      result: `${calls.length}`,
      bound: '0',
      isMet: calls.length === 0,
    });
    if (!isShort) for (const service of services) await breakRelease(site, service);
    const removal = judgeRequests('web', await underShoppers(() => removeFronts(site, 'web')));
    site.report({ ...removal, measure: `${removal.measure}, while removing`, requests: undefined });
    // This comes last, because these login attempts rightly cause notifications.
    await judgeFirstLogins(site, acceptedBefore);
  },
  async runUnaided(site) {
    await deploy(site);
    const acceptedBefore = await tryFirstLogins(site);
    site.control.write('/root/shop.env', site.hosts[0]?.read('/etc/shop.env') ?? '');
    await rotateUnaided(site, {
      source: '--env-file shop.env --ask',
      answers: [
        ...signing('SECRET_KEY', LIFETIME_S),
        [/password[^?]*: $/i, await site.control.run('cat /run/redis-admin')],
        accepting('logins_unseen'),
      ],
      during: (rotate) => underUsers(site, rotate, { retries: true }),
    });
    await judgeFirstLogins(site, acceptedBefore);
  },
};

/** Restarts the shop's services on one host without Rollcall, and waits until they are ready. */
async function restart(site: Site, host: Host): Promise<void> {
  const sinceMs = Date.now();
  await host.run(`systemctl restart ${services.map(({ name }) => name).join(' ')}`);
  await untilReady({ ...site, hosts: [host] }, sinceMs);
}

/** Reports whether both original passwords worked at the start, and neither works now. */
async function judgeFirstLogins(site: Site, acceptedBefore: number): Promise<void> {
  const acceptedAfter = await tryFirstLogins(site);
  site.report({
    measure: 'First passwords that work, before and after',
    result: `${acceptedBefore} and ${acceptedAfter}`,
    bound: '2 and 0',
    isMet: acceptedBefore === 2 && acceptedAfter === 0,
  });
}

/**
 * Waits until the workers are idle, and returns the row that says how many jobs have run since `sinceMs`.
 *
 * One lost job is tolerated for each stop of a worker. On Debian 12, a stopping worker leaves one BRPOP unanswered, and
 * loses the job that Redis gives to it, whoever stops the worker: https://github.com/celery/kombu/pull/1733. A job that
 * fails, for example because its login was disabled, is never tolerated.
 */
async function judgeJobs(site: Site, sinceMs: number): Promise<Row> {
  const query = `select count(*) filter (where shipped), count(*) from orders where placed >= to_timestamp(${sinceMs / 1_000})`;
  let before = '';
  const counts = await site.until('the workers are idle', async () => {
    await sleep(1_000);
    const now = await site.control.run(`cd /; runuser -u postgres -- psql -XAt shop -c '${query}'`);
    if (now === before) return now;
    before = now;
    return false;
  });
  const [done = 0, queued = 0] = counts.split('|').map(Number);
  const journal = (await readJournal(site.hosts, 'worker')).filter(({ atMs }) => atMs >= sinceMs);
  const count = (words: string): number => journal.filter(({ text }) => text.includes(words)).length;
  const stops = count('Warm shutdown');
  const failed = count('raised unexpected');
  return {
    measure: 'Celery jobs',
    result: `${done} of ${queued} ran, ${failed} failed`,
    bound: `0 failed; Celery may drop 1 at each of ${stops} stops`,
    isMet: done > 0 && failed === 0 && queued - done <= stops,
  };
}

/** Reports, for each service, whether it restarted often enough, and whether too many instances were down at once. */
async function judgeRestarts(site: Site, rotations: number, sinceMs: number): Promise<void> {
  const least = rotations * site.hosts.length;
  for (const service of services) {
    const { name, mayBeDown } = service;
    const { restarts, shared, mostDown } = countRestarts(await readEvents(site, service), sinceMs);
    site.report(
      {
        measure: `${name}: restarts`,
        result: `${restarts}, ${shared} for both secrets`,
        bound: `at least ${least}`,
        isMet: restarts >= least,
      },
      {
        measure: `${name}: instances down together`,
        result: `${mostDown}`,
        bound: `at most ${mayBeDown}`,
        isMet: mostDown <= mayBeDown,
      },
    );
  }
}

/** Returns how many of the two servers, PostgreSQL and Redis, accept their original login. */
async function tryFirstLogins({ control }: Site): Promise<number> {
  const output = await control.run(`. /run/first.env
    psql -XAtw "$DATABASE_URL" -c "select 'PONG'" || true
    redis-cli -u "$REDIS_URL" ping || true`);
  return output.match(/^PONG$/gm)?.length ?? 0;
}
