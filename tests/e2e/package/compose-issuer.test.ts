/** PostgreSQL as a Compose service without a published port. The clients are psql in a loop, and print their own logins. */
import { hash } from 'node:crypto';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { prepareImage } from '../../field/harness/image.ts';
import { findTool } from '../harness/tool.ts';
import { waitUntil } from '../harness/wait-until.ts';
import { bootMachine, canBootMachines, type Machine } from './machines.ts';
import { linkReleaseFiles } from './release-files.ts';

const DISK = { packages: ['docker.io', 'iptables', 'postgresql'], condaPackages: ['docker-compose=5.5.1'] };
const first = (name: string): string => hash('sha256', name).slice(0, 40);

const image = { image: 'postgres', pull_policy: 'never' };
const db = {
  ...image,
  env_file: '.env',
  volumes: ['data:/var/lib/postgresql/data'],
  healthcheck: { test: ['CMD-SHELL', 'pg_isready -U $$POSTGRES_USER'], interval: '1s', retries: 120 },
};
const web = (url: string): object => ({
  ...image,
  init: true,
  environment: { URL: url },
  depends_on: { db: { condition: 'service_healthy' } },
  command: ['sh', '-c', 'while sleep 0.5; do psql -XAtw "$$URL" -c "select session_user"; done'],
});

/** Each has a service `db` with the first superuser `app`. */
const PROJECTS = {
  shop: {
    source: '/srv/shop/.env --variable DATABASE_URL',
    more: `POSTGRES_USER=app\nDATABASE_URL=postgresql://app:${first('shop')}@db/shop\n`,
    file: { services: { db, web: web('$DATABASE_URL') } },
  },
  blog: {
    source: '/srv/blog/.env --variable POSTGRES_USER,POSTGRES_PASSWORD',
    more: 'POSTGRES_USER=app\n',
    file: {
      services: { db, web: web('postgresql://$POSTGRES_USER:$POSTGRES_PASSWORD@db/blog') },
      networks: { default: { internal: true } },
    },
  },
  wiki: {
    source: '/root/wiki.env --variable URL',
    more: '',
    file: {
      services: {
        db: { ...db, environment: { POSTGRES_USER: 'app' } },
        web: web('postgresql://app:$POSTGRES_PASSWORD@db/wiki'),
      },
    },
  },
} as const;
type Project = keyof typeof PROJECTS;
const NAMES = Object.keys(PROJECTS) as Project[];

// Skipped without root, mmdebstrap, systemd-nspawn and micromamba.
describe.skipIf(!canBootMachines || !findTool('micromamba'))('a database in Compose', { timeout: 900_000 }, () => {
  let dir: string;
  let machine: Machine;
  const shows = (command: string, text: string): Promise<string> => {
    const script = `s=$(${command} 2>&1) || true; echo "$s"; echo "$s" | tr -s ' \\n' ' ' | grep -q -- '${text}'`;
    return waitUntil(script, () => machine.run(script), {
      refusals: ['exited with'],
      withinMs: 400_000,
      everyMs: 2_000,
    });
  };
  const compose = (name: Project, words: string): Promise<string> =>
    machine.run(`cd /srv/${name}; /usr/local/bin/docker-compose ${words} 2>&1`);
  const source = (name: Project): string => `--env-file ${PROJECTS[name].source}`;
  const setUp = (name: Project): Promise<string> =>
    machine.run(`rollcall agent issuer-setup ${name} ${source(name)} --yes 2>&1`);
  const inspect = (name: Project, format: string): Promise<string> =>
    machine.run(`docker inspect -f '${format}' ${name}-db-1`);
  const runOf = (name: Project): Promise<string> => inspect(name, '{{.Id}} {{.State.StartedAt}}');
  const addressOf = (name: Project): Promise<string> =>
    inspect(name, '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}');
  const tryFirst = (name: Project): Promise<string> =>
    compose(name, `exec -T web psql -XAtw postgresql://app:${first(name)}@db/${name} -c 'select 1'`);
  const untilLogin = (name: Project, user: string): Promise<string> =>
    shows(`docker logs --tail 1 ${name}-web-1`, `^${user} *$`);

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
    machine = await bootMachine(await prepareImage(DISK), join(dir, 'web'));
    await linkReleaseFiles(join(dir, 'web/root'));
    cpSync(join(import.meta.dirname, '../../field/compose/files'), join(dir, 'web/root/files'), { recursive: true });
    await machine.run(`dpkg -i rollcall_*.deb; systemctl start docker; sh files/postgres-image.sh; rm /usr/bin/psql
      printf 'heartbeat: 1s\\nquiet_window: 4s\\n' >> /etc/rollcall/hub.yaml
      rollcall hub init --listen 127.0.0.1:7443 --start
      rollcall host add web --token-out join-token; rollcall agent join < join-token
      printf 'scan_paths: [/srv]\\n' >> /etc/rollcall/agent.yaml; systemctl restart rollcall-agent
      mkdir /srv/shop /srv/blog /srv/wiki`);
    for (const name of NAMES) {
      const { file, more } = PROJECTS[name];
      machine.write(`/srv/${name}/compose.yaml`, JSON.stringify({ ...file, volumes: { data: {} } }));
      const variables = `POSTGRES_PASSWORD=${first(name)}\nPOSTGRES_DB=${name}\n`;
      machine.write(`/srv/${name}/.env`, variables + more);
      await compose(name, 'up --detach --wait');
    }
    await compose('wiki', `exec -T web sh -c 'echo URL=$URL' > /root/wiki.env`);
  }, 1_200_000);

  afterAll(async () => {
    await machine?.stop();
    rmSync(dir, { recursive: true });
  });

  it('gets no issuer while it is stopped', async () => {
    await compose('shop', 'stop db');
    await expect(setUp('shop')).rejects.toThrow(/issuer_setup_failed.*compose:shop\/db\s+is\s+not\s+running/s);
    await compose('shop', 'up --detach --wait');
  });

  it.each(NAMES)('of %s gets its issuer with one command, which can be repeated', async (name) => {
    const run = await runOf(name);
    const output = await setUp(name);
    expect(output).toContain(`container: "compose:${name}/db"`);
    expect(output).toContain(`@db:5432/${name}"`);
    expect(output).not.toContain(first(name));
    expect(await setUp(name)).toContain(`The issuer of ${name} works`);
    expect(await runOf(name)).toBe(run);
    await machine.run(`rollcall secret import ${name} ${source(name)} --issuer web --used-by web
      rollcall secret policy ${name} --unattended`);
    await shows(`rollcall service connect compose:${name}/web --start-timeout 3s --yes && echo joined`, 'joined');
    await shows(`rollcall rotation plan ${name}`, `psql at compose:${name}/web`);
  });

  it('rotates its first superuser without a restart, while backups run in its container', async () => {
    const run = await runOf('shop');
    expect(await tryFirst('shop')).toBe('1');
    await machine.run(`systemd-run -u backup sh -c 'while sleep 1; do docker exec shop-db-1 pg_dump -U app shop; done'
      rollcall rotation start shop --auto all`);
    await untilLogin('shop', 'app_a');
    await untilLogin('shop', 'app');
    await shows('rollcall rotation status shop', '3: done');
    await machine.run('systemctl stop backup');
    expect(await runOf('shop')).toBe(run);
    await expect(tryFirst('shop')).rejects.toThrow('password authentication failed');
    await compose('shop', 'exec -T db pg_dump -U app shop');
    const journal = await machine.run('journalctl -u rollcall-agent');
    expect(journal).toContain('the new login works from this host');
    expect(journal).not.toContain('without a successful test');
  });

  it('changes a user in the Compose file together with its password in .env', async () => {
    const before = await machine.run('cat /srv/wiki/compose.yaml');
    await machine.run('rollcall rotation start wiki --auto all');
    await untilLogin('wiki', 'app_a');
    await compose('wiki', 'down');
    await compose('wiki', 'up --detach --wait');
    await shows('rollcall rotation status wiki', '3: done');
    await untilLogin('wiki', 'app');
    await expect(tryFirst('wiki')).rejects.toThrow('password authentication failed');
    expect(await machine.run('cat /srv/wiki/compose.yaml')).toBe(before);
  });

  it('is found at its next address, and survives `down` and `up` on the second login', async () => {
    const address = await addressOf('blog');
    await machine.run('rollcall rotation start blog --auto all');
    await untilLogin('blog', 'app_a');
    await compose('blog', 'down');
    // This takes the addresses that the project has had.
    await machine.run('docker network create other');
    await compose('blog', 'up --detach --wait');
    expect(await addressOf('blog')).not.toBe(address);
    await shows('rollcall rotation status blog', '3: done');
    await untilLogin('blog', 'app');
    // The health check still asks as the second login, which is disabled now.
    await shows('docker logs --tail 30 blog-db-1', '"app_a" is not permitted to log in');
    expect(await inspect('blog', '{{.State.Health.Status}}')).toBe('healthy');
    expect(await machine.run('sleep 5; rollcall rotation status blog; rollcall secret show blog')).not.toContain(
      '[local]',
    );
    await compose('blog', 'down');
    await compose('blog', 'up --detach --wait');
    await untilLogin('blog', 'app');
    await expect(tryFirst('blog')).rejects.toThrow('password authentication failed');
  });
});
