/** Sets the site up without Rollcall: nginx on `control`, and a Compose project on each other host. The first also has the database. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { Host } from '../harness/hosts.ts';
import type { Site } from '../harness/site.ts';

export const PROJECT = '/srv/cms';
export const EDITOR = { username: 'editor', password: 'the-password-of-the-editor' } as const;

const FILES = join(import.meta.dirname, 'files');
const PLUGINS = '/usr/local/lib/docker/cli-plugins';
/** A real host has Wagtail only in its image, and each search would read these files. */
const REMOVE_CONDA = 'rm -r /usr/local/*';

export function compose(host: Host, words: string): Promise<string> {
  return host.run(`cd ${PROJECT}; docker compose ${words}`);
}

export function readVariable(host: Host, name: string): string {
  return new RegExp(`^${name}=(.*)`, 'm').exec(host.read(`${PROJECT}/.env`))?.[1] ?? '';
}

export async function deploy(site: Site): Promise<void> {
  const [first, second] = site.hosts as [Host, Host];
  const [password, token, key] = [16, 20, 25].map((bytes) => randomBytes(bytes).toString('hex'));
  const variables = `POSTGRES_USER=cms
POSTGRES_PASSWORD=${password}
DATABASE_URL=postgres://cms:${password}@db:5432/cms
API_TOKEN=${token}
SECRET_KEY=${key}
SECRET_KEY_FALLBACKS='[]'
`;
  await Promise.all([install(first, 'with-database', variables), install(second, 'without-database', variables)]);
  await first.run('sh files/postgres-image.sh');
  const manage = `run --rm -T -e DJANGO_SUPERUSER_PASSWORD=${EDITOR.password} web python manage.py`;
  await compose(first, `${manage} migrate`);
  await compose(first, `${manage} createsuperuser --noinput --username ${EDITOR.username} --email editor@example.com`);
  await Promise.all(site.hosts.map((host) => compose(host, 'up -d --wait')));
  site.control.copy(join(FILES, 'nginx.conf'), '/etc/nginx/conf.d/cms.conf');
  await site.control.run(`${REMOVE_CONDA}; rm /etc/nginx/sites-enabled/default; systemctl start nginx`);
}

async function install(host: Host, override: string, variables: string): Promise<void> {
  host.copy(FILES, '/root/files');
  await host.run(`systemctl enable --now docker; sh files/cms-image.sh
    mv /usr/local/bin/docker-compose .; ${REMOVE_CONDA}
    mkdir -p ${PLUGINS} ${PROJECT}; mv docker-compose ${PLUGINS}
    cp files/compose.yaml ${PROJECT}; cp files/${override}.yaml ${PROJECT}/compose.override.yaml
    install -d -o www-data ${PROJECT}/notes; install -m 600 /dev/null ${PROJECT}/.env`);
  host.write(`${PROJECT}/.env`, variables);
}
