/** Sets the shop up without Rollcall: PostgreSQL, Redis and nginx on `control`, and three services on each other host. */
import { join } from 'node:path';
import type { Host } from '../harness/hosts.ts';
import { readJournal } from '../harness/journal.ts';
import { readRecipe } from '../harness/recipe.ts';
import type { ProgramEvent } from '../harness/restarts.ts';
import type { Site } from '../harness/site.ts';

export interface Service {
  readonly name: string;
  /** How many instances a restart may take down. */
  readonly mayBeDown: number;
  /** How the program ends if it cannot import the application. */
  readonly brokenStatus: number;
}

export const services: readonly Service[] = [
  { name: 'api', mayBeDown: 0, brokenStatus: 3 },
  { name: 'web', mayBeDown: 1, brokenStatus: 3 },
  { name: 'worker', mayBeDown: 1, brokenStatus: 2 },
];

const file = (name: string): string => join(import.meta.dirname, 'files', name);

/** Debian's Python, with conda-forge's Django if the disk has it. */
const NEWER_DJANGO = 'PYTHONPATH=/usr/local/lib/python3.11/site-packages\nPATH=/usr/bin';

export async function deploy(site: Site): Promise<void> {
  const { control, hosts } = site;
  control.copy(file('servers.sh'), '/root/servers.sh');
  control.copy(file('nginx.conf'), '/etc/nginx/conf.d/shop.conf');
  const variables = await control.run(`sh -e servers.sh ${control.address} >&2
    rm /etc/nginx/sites-enabled/default; systemctl start nginx; cat /run/first.env`);
  await Promise.all(
    hosts.map(async (host) => {
      for (const service of services) {
        installRelease(host, service);
        host.copy(file(`${service.name}.service`), `/etc/systemd/system/${service.name}.service`);
      }
      host.write('/etc/shop.env', `${variables}\n${readRecipe('django', 'text')}${NEWER_DJANGO}\n`);
      await host.run(
        `chmod 600 /etc/shop.env; chmod -R a+rX /srv; systemctl start ${services.map(({ name }) => name).join(' ')}`,
      );
    }),
  );
  await untilReady(site, 0);
}

/** Waits until each of these programs has started since that time. */
export async function untilReady(site: Site, sinceMs: number, chosen: readonly Service[] = services): Promise<void> {
  for (const service of chosen)
    await site.until(`${service.name} is ready on each host`, async () => {
      const starts = (await readEvents(site, service)).filter(({ atMs, versions }) => atMs >= sinceMs && versions);
      return site.hosts.every(({ name }) => starts.some(({ host }) => host === name));
    });
}

/** Each service has its own copy, so that a release can break one of them. */
export function installRelease(host: Host, { name }: Service): void {
  host.copy(file('shop'), `/srv/${name}/shop`);
}

/** The first line is from `announce.py`, and the others are gunicorn's and Celery's own. */
export async function readEvents({ hosts }: Site, { name }: Service): Promise<ProgramEvent[]> {
  return (await readJournal(hosts, name)).flatMap(({ text, ...line }) => {
    const [, pid, users] = /^shop (\d+) is ready as (.*)/.exec(text) ?? [];
    if (users !== undefined) return { ...line, pid: Number(pid), versions: users.split(' ') };
    return /Handling signal: (?:term|int|quit)|Shutting down: Master|worker: \w+ shutdown/.test(text) ? line : [];
  });
}
