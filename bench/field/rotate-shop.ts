/**
 * What a new PostgreSQL login costs the Django shop of the field suite, first under Vault Agent and then under Rollcall.
 * `django.ts` starts this in an empty network namespace.
 */
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { root } from '../../tests/e2e/harness/child.ts';
import { adopt, alternateLogins, DATABASE } from '../../tests/field/django/adopt.ts';
import { deploy, readEvents, services, untilReady } from '../../tests/field/django/deploy.ts';
import { django } from '../../tests/field/django/member.ts';
import { answersOf, summarize, underShoppers } from '../../tests/field/django/shoppers.ts';
import { catchInterrupts } from '../../tests/field/harness/launch.ts';
import { countRestarts } from '../../tests/field/harness/restarts.ts';
import { untilDone } from '../../tests/field/harness/rotations.ts';
import { joinHub, type Site, startSite } from '../../tests/field/harness/site.ts';
import { toResults } from '../failed-requests/traffic.ts';
import type { BenchResult } from '../measure.ts';
import { underVaultAgents } from './supervisor.ts';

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
  const rotate = async (): Promise<void> => {
    await site.control.run(`rollcall rotation start ${DATABASE} --auto all`);
    await untilDone(site, DATABASE, 1);
  };
  return [...(await measure(site, 'rollcall', rotate, 0)), ...vault];
}

/** The same traffic goes through an nginx that hides no failure, and through one that tries the next host. */
async function measure(site: Site, name: string, rotate: () => Promise<void>, bound?: number): Promise<BenchResult[]> {
  site.say(`rotating with ${name}`);
  const sinceMs = Date.now();
  const rotation = rotate();
  const [strict, usual] = await Promise.all([underShoppers(() => rotation), underShoppers(() => rotation, 'usual')]);
  await checkRestarts(site, sinceMs);
  site.say(`rotated with ${name}`);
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
