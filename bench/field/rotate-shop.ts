/**
 * What a new PostgreSQL login costs the Django shop of the field suite, under Vault Agent and under Rollcall, with
 * and without held ports. `django.ts` starts this in an empty network namespace.
 */
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { root } from '../../tests/e2e/harness/child.ts';
import { adopt, alternateLogins, DATABASE } from '../../tests/field/django/adopt.ts';
import { deploy, readEvents, services, untilReady } from '../../tests/field/django/deploy.ts';
import { django } from '../../tests/field/django/member.ts';
import { answersOf, summarize, underShoppers } from '../../tests/field/django/shoppers.ts';
import { catchInterrupts } from '../../tests/field/harness/launch.ts';
import { countRestarts } from '../../tests/field/harness/restarts.ts';
import { untilDone } from '../../tests/field/harness/rotations.ts';
import { joinHub, type Site, startSite } from '../../tests/field/harness/site.ts';
import type { Answer } from '../../tests/field/harness/traffic.ts';
import { toResults } from '../failed-requests/traffic.ts';
import { atMost, type BenchResult, figure } from '../measure.ts';
import { underVaultAgents } from './supervisor.ts';

type Answers = Readonly<Record<'strict' | 'usual', readonly Answer[]>>;

/** For the last server that has lost its wrapper to load the application. */
const SETTLE_MS = 10_000;
/** About as long as the rotation under Vault. */
const CALM_MS = 60_000;

if (Object.keys(networkInterfaces()).length > 0) throw new Error('Run `npm run bench -- django`.');
process.stdout.write(JSON.stringify(await compare(process.argv.slice(2))));

async function compare([image = '', deb = '', dir = '']: readonly string[]): Promise<BenchResult[]> {
  await using cleanup = new AsyncDisposableStack();
  const say = (text: string): void => console.error(`django: ${Math.round(performance.now() / 1_000)} s: ${text}`);
  const plan = { hosts: django.hosts, image, deb, dir, logs: join(root, 'reports/bench/django') };
  // No process of Rollcall runs while Vault is measured, and the reverse.
  const site = await startSite(
    { ...plan, startsHub: true, say, report: () => undefined, signal: catchInterrupts() },
    cleanup,
  );
  await deploy(site);
  const vault = await underVaultAgents(site, () => measure(site, 'vault', () => untilReady(site, Date.now())));
  await joinHub(site.control, site.hosts);
  await adopt(site, true);
  await alternateLogins(site);
  const rotate = (number: number) => async (): Promise<void> => {
    await site.control.run(`rollcall rotation start ${DATABASE} --auto all`);
    await untilDone(site, DATABASE, number);
  };
  const held = await measure(site, 'rollcall', rotate(1));
  await releasePorts(site);
  const unheld = summarize((await measure(site, 'rollcall and no held port', rotate(2))).usual);
  const calm = summarize((await underBoth(sleep(CALM_MS))).usual);
  const ofVault = unheld.longestMs / summarize(vault.usual).longestMs;
  return [
    ...resultsOf('rollcall', held, 0),
    ...toResults('django.rollcall_unheld', unheld, 0),
    atMost('django.unheld_of_vault', ofVault, "of Vault's slowest request", 1),
    figure('django.calm_longest', calm.longestMs, 'ms for the slowest request without a rotation'),
    ...resultsOf('vault', vault),
  ];
}

/** Connects the servers as a host behind a load balancer should: they take turns, and nothing holds their ports. */
async function releasePorts(site: Site): Promise<void> {
  for (const host of site.hosts)
    for (const unit of ['web', 'api'])
      await host.run(`rollcall service remove ${unit}; rollcall service connect ${unit} --yes`);
  await sleep(SETTLE_MS);
}

/** The same traffic goes through an nginx that hides no failure, and through one that tries the next host. */
async function underBoth(work: Promise<unknown>): Promise<Answers> {
  const [strict, usual] = await Promise.all([underShoppers(() => work), underShoppers(() => work, 'usual', 'usual')]);
  return { strict, usual };
}

async function measure(site: Site, name: string, rotate: () => Promise<void>): Promise<Answers> {
  site.say(`rotating with ${name}`);
  const sinceMs = Date.now();
  const answers = await underBoth(rotate());
  await checkRestarts(site, sinceMs);
  const slowest = answers.usual.toSorted((a, b) => b.tookMs - a.tookMs).slice(0, 5);
  site.say(
    `rotated with ${name}; slowest: ${slowest.map(({ url, tookMs }) => `${new URL(url).pathname} ${Math.round(tookMs)} ms`).join(', ')}`,
  );
  return answers;
}

function resultsOf(name: string, { strict, usual }: Answers, bound?: number): BenchResult[] {
  return [
    ...toResults(`django.${name}_web`, summarize(answersOf('web', strict)), bound),
    ...toResults(`django.${name}_api`, summarize(answersOf('api', strict)), bound),
    ...toResults(`django.${name}_retried`, summarize(usual), bound),
  ];
}

/** The figures compare only if each program has restarted once, and has another database user now. */
async function checkRestarts(site: Site, sinceMs: number): Promise<void> {
  for (const service of services) {
    const events = await readEvents(site, service);
    for (const { name } of site.hosts) {
      const own = events.filter(({ host }) => host === name);
      const { restarts } = countRestarts(own, sinceMs);
      const [before, after] = own.flatMap(({ versions }) => versions?.[0] ?? []).slice(-2);
      if (restarts !== 1 || before === after)
        throw new Error(`${name}/${service.name} restarted ${restarts} times, last from ${before} to ${after}.`);
    }
  }
}
