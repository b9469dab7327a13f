/** A Compose project whose application waits for a migration, which logs in to PostgreSQL once and exits. */
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { prepareImage } from '../../field/harness/image.ts';
import { findTool } from '../harness/tool.ts';
import { waitUntil } from '../harness/wait-until.ts';
import { CONNECT, first } from './compose/host.ts';
import { bootMachine, canBootMachines, type Machine } from './machines.ts';
import { linkReleaseFiles } from './release-files.ts';

const DISK = { packages: ['docker.io', 'iptables', 'postgresql'], condaPackages: ['docker-compose=5.5.1'] };
const COMPOSE = '/usr/local/bin/docker-compose --project-directory /srv/shop';
const SOURCE = '--env-file /srv/shop/.env --variable DATABASE_URL';

const image = { image: 'postgres', pull_policy: 'never' };
const client = (name: string, script: string, depends_on: object): object => ({
  ...{ ...image, init: true, depends_on, command: ['sh', '-c', script] },
  environment: { URL: '$DATABASE_URL', PGAPPNAME: name },
});
const LOGIN = 'psql -XAtw "$$URL" -c "select session_user"';
const services = {
  db: {
    ...{ ...image, env_file: '.env', volumes: ['data:/var/lib/postgresql/data'] },
    healthcheck: { test: ['CMD-SHELL', 'pg_isready -h 127.0.0.1 -U app'], interval: '2s', retries: 120 },
  },
  migrate: client('migrate', LOGIN, { db: { condition: 'service_healthy' } }),
  web: client('web', `while sleep 1; do ${LOGIN}; done`, { migrate: { condition: 'service_completed_successfully' } }),
};

// Skipped without root, mmdebstrap, systemd-nspawn and micromamba.
describe.skipIf(!canBootMachines || !findTool('micromamba'))('a migration', { timeout: 1_200_000 }, () => {
  let dir: string;
  let machine: Machine;
  const shows = (command: string, text: string): Promise<string> => {
    const script = `s=$(${command} 2>&1) || true; echo "$s"; echo "$s" | tr -s ' \\n' ' ' | grep -q -- '${text}'`;
    return waitUntil(script, () => machine.run(script), {
      refusals: ['exited with'],
      withinMs: 200_000,
      everyMs: 2_000,
    });
  };
  afterAll(async () => {
    await machine?.stop();
    rmSync(dir, { recursive: true });
  });

  it('does not block a rotation, does not run in it, and gets the new login', async () => {
    dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
    machine = await bootMachine(await prepareImage(DISK), join(dir, 'web'));
    await linkReleaseFiles(join(dir, 'web/root'));
    cpSync(join(import.meta.dirname, '../../field/compose/files'), join(dir, 'web/root/files'), { recursive: true });
    await machine.run(`dpkg -i rollcall_*.deb; systemctl start docker; sh files/postgres-image.sh
      printf 'heartbeat: 1s\\nquiet_window: 4s\\n' >> /etc/rollcall/hub.yaml
      rollcall hub init --listen 127.0.0.1:7443 --start
      rollcall host add web --token-out join-token; rollcall agent join < join-token
      printf 'scan_paths: [/srv]\\n' >> /etc/rollcall/agent.yaml; systemctl restart rollcall-agent; mkdir /srv/shop`);
    machine.write('/srv/shop/compose.yaml', JSON.stringify({ services, volumes: { data: {} } }));
    const login = `POSTGRES_USER=app\nPOSTGRES_PASSWORD=${first('shop')}\nPOSTGRES_DB=shop\n`;
    machine.write('/srv/shop/.env', `${login}DATABASE_URL=postgresql://app:${first('shop')}@db/shop\n`);
    await machine.run(`${COMPOSE} up --detach; rollcall agent issuer-setup shop ${SOURCE} --yes
      rollcall secret import shop ${SOURCE} --issuer web --used-by web`);
    await shows(`${CONNECT} compose:shop/web compose:shop/migrate && echo joined`, 'joined');
    await shows('rollcall rotation plan shop', 'web at compose:shop/web');

    // A caller of this rotation that never switches would block it until an operator acts.
    await machine.run('rollcall rotation start shop');
    await shows('rollcall rotation status shop', 'rollcall rotation advance');
    await machine.run(`${COMPOSE} up --detach`);
    await shows('rollcall secret show shop', 'compose:shop/migrate');
    await shows('rollcall rotation advance shop; rollcall rotation status shop', '3: done');
    expect(await machine.run(`docker inspect -f '{{.State.Status}}' shop-migrate-1`)).toBe('created');
    await machine.run(`${COMPOSE} up --detach`);
    expect(await machine.run('docker logs shop-migrate-1')).toBe('app');
    expect(await machine.run('docker inspect shop-migrate-1')).not.toContain(first('shop'));
  });
});
