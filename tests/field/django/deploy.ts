/** Sets the shop up: PostgreSQL, Redis and nginx on `control`, and three services on each other host. */
import { join } from 'node:path';
import type { Host } from '../harness/hosts.ts';
import { readJournal } from '../harness/journal.ts';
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

/** With `hasOneLeg`, a rotation of the database login does not return to the first user, and takes half the time. */
export async function deploy(site: Site, hasOneLeg: boolean): Promise<void> {
  const { control, hosts } = site;
  for (const name of ['servers.sh', 'issuers.yaml']) control.copy(file(name), `/root/${name}`);
  control.copy(file('nginx.conf'), '/etc/nginx/conf.d/shop.conf');
  if (hasOneLeg) await control.run("sed -i 's/alternate: false/alternate: true/' issuers.yaml");
  await control.run(`sh -e servers.sh ${control.address} ${hosts.map(({ name }) => name).join(' ')}
    rm /etc/nginx/sites-enabled/default; systemctl start nginx`);
  await Promise.all(
    hosts.map(async (host) => {
      for (const service of services) {
        installRelease(host, service);
        host.copy(file(`${service.name}.service`), `/etc/systemd/system/${service.name}.service`);
      }
      await site.eventually(host, 'rollcall run --secret app-db --secret cache --restart --grant www-data');
      await host.run(`chmod -R a+rX /srv; systemctl start ${services.map(({ name }) => name).join(' ')}`);
    }),
  );
  for (const service of services)
    await site.until(`${service.name} is ready on each host`, async () => {
      const events = await readEvents(site, service);
      return hosts.every(({ name }) => events.some(({ host, versions }) => host === name && versions !== undefined));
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
