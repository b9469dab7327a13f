/** The search for copies, on real engines of Docker and Podman. */
import { hash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { ScanAnswer } from '@rollcall/protocol';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { prepareImage } from '../../field/harness/image.ts';
import { waitUntil } from '../harness/wait-until.ts';
import { bootMachine, canBootMachines, type Machine } from './machines.ts';
import { linkReleaseFiles } from './release-files.ts';

const PACKAGES = ['docker.io', 'docker-cli', 'docker-compose', 'busybox-static', 'iptables', 'podman'];
const SECRETS = ['ways', 'mounted', 'login', 'bare', 'units', 'fed', 'narrow'];
const YES = '--start-timeout 2s --yes';
const SERVER = ['httpd', '-f', '-p', '8000'];
const INTERPOLATED = ['$', '{TOKEN}'].join('');

const first = (secret: string): string => hash('sha256', secret).slice(0, 40);
const line = (secret: string): string => `TOKEN=${first(secret)}\n`;
const service = (settings: object): object => ({
  ...{ image: 'small', command: ['sleep', '1d'], stop_grace_period: '0s' },
  ...settings,
});

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('the search in containers', { timeout: 900_000 }, () => {
  let dir: string;
  let machine: Machine;
  const eventually = (script: string): Promise<string> =>
    waitUntil(script, async () => (await machine.run(script)) || 'yes', {
      refusals: ['exited with'],
      withinMs: 240_000,
      everyMs: 1_000,
    });
  const shows = (secret: string, text: string): Promise<string> =>
    eventually(`rollcall rotation status ${secret} 2>&1 | tr -s ' \\n' ' ' | grep -F '${text}'`);
  const start = (secret: string): Promise<string> => machine.run(`rollcall rotation start ${secret} --auto all`);
  const valueIn = (file: string): Promise<string> => machine.run(`head -n 1 ${file} | cut -d = -f 2-`);
  const write = async (files: Record<string, string>): Promise<void> => {
    await machine.run(`mkdir -p ${Object.keys(files).map(dirname).join(' ')}`);
    for (const [path, content] of Object.entries(files)) machine.write(path, content);
  };
  /** Each copy with its readers. One that holds accept ends with `!`, and one that is only suspected with `?`. */
  const scan = async (secret: string): Promise<string[]> => {
    const { hosts }: ScanAnswer = JSON.parse(await machine.run(`rollcall secret scan ${secret} --json || true`));
    expect(hosts).toMatchObject([{ isComplete: true }]);
    const lines = hosts[0]?.copies.map(({ place, readers = [] }) =>
      [
        place,
        ...readers.map(({ name, clue, isUnconnected }) => name + (clue ? '?' : isUnconnected ? '!' : '')).sort(),
      ].join(' '),
    );
    return lines?.sort() ?? [];
  };
  const advise = (secret: string): Promise<string> => machine.run(`rollcall secret scan ${secret} 2>&1 || true`);
  const commandsOf = async (secret: string): Promise<string[]> =>
    [...((await advise(secret)).match(/(?<=^ {2})(?:rollcall (?:service|run)|docker|podman) .*/gm) ?? [])].sort();
  const follow = (commands: readonly string[]): Promise<string> =>
    machine.run(
      commands.map((command) => `${command} ${/compose:|\.service/.test(command) ? YES : '--yes'}`).join('\n'),
    );

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
    machine = await bootMachine(await prepareImage({ packages: PACKAGES }, 'trixie'), join(dir, 'web'));
    await linkReleaseFiles(join(dir, 'web/root'));
    await write({
      // A machine has no controller for processes, and may itself be on an overlay.
      '/etc/containers/containers.conf': '[containers]\npids_limit=0\n[network]\nfirewall_driver="iptables"\n',
      '/etc/containers/storage.conf': '[storage]\ndriver="vfs"\nrunroot="/run/pods"\ngraphroot="/var/lib/pods"\n',
    });
    await machine.run(`dpkg -i rollcall_*.deb; rm rollcall*; systemctl start docker
      mkdir -p /tmp/small/bin; cp /bin/busybox /tmp/small/bin
      for name in sh sleep cat httpd; do ln -s busybox /tmp/small/bin/$name; done
      printf '#!/bin/sh\\nsleep 1d\\n' > /tmp/small/bin/postgres; chmod +x /tmp/small/bin/postgres
      for engine in docker podman; do tar -C /tmp/small -c . | $engine import - small; done
      printf 'heartbeat: 1s\\nquiet_window: 2s\\n' >> /etc/rollcall/hub.yaml
      rollcall hub init --listen 127.0.0.1:7443 --start
      rollcall host add web --token-out join-token; rollcall agent join < join-token
      for name in ${SECRETS.join(' ')}; do
        printf $name | sha256sum | cut -c -40 | rollcall secret import $name --file -
        rollcall rotation accept $name no_service --for all --reason 'The programs only send it'
      done`);
    await eventually('rollcall agent status | grep -w narrow');
  }, 1_200_000);
  afterAll(async () => {
    await machine.stop();
    rmSync(dir, { recursive: true });
  }, 300_000);

  it('names each service of a project outside the default paths, and holds accept until its commands have run', async () => {
    const services = {
      web: service({ command: SERVER, environment: { TOKEN: INTERPOLATED }, depends_on: ['bystander'] }),
      listed: service({ env_file: ['/var/lib/shop-env/listed.env'] }),
      labeled: service({ labels: { token: first('ways') } }),
      copied: service({ secrets: ['variable'] }),
      folder: service({ volumes: ['./conf:/conf:ro'] }),
      standby: service({ environment: { URL: `http://a:${INTERPOLATED}@b` } }),
      bystander: service({ volumes: ['/var/lib:/host:ro'] }),
    };
    await write({
      '/data/shop/compose.yaml': JSON.stringify({ services, secrets: { variable: { environment: 'TOKEN' } } }),
      '/data/shop/.env': line('ways'),
      '/data/shop/conf/app.conf': line('ways'),
      '/var/lib/shop-env/listed.env': `LISTED_${line('ways')}`,
      '/etc/systemd/system/shop.service': '[Service]\nWorkingDirectory=/data/shop\nExecStart=docker compose up\n',
    });
    await machine.run('systemctl start shop');
    await eventually('test $(docker ps -q | wc -l) = 7; docker exec shop-copied-1 cat /run/secrets/variable');
    await machine.run('docker stop shop-standby-1');

    const set = ['copied!', 'labeled!', 'listed!', 'standby', 'web!'].map((name) => `compose:shop/${name}`).join(' ');
    expect(await scan('ways')).toEqual([
      `/data/shop/.env ${set}`,
      `/data/shop/compose.yaml ${set}`,
      '/data/shop/conf/app.conf compose:shop/folder?',
      '/var/lib/shop-env/listed.env compose:shop/listed!',
      'compose:shop/copied:/run/secrets/variable compose:shop/copied!',
      'compose:shop/labeled compose:shop/labeled!',
      'compose:shop/listed compose:shop/listed!',
      'compose:shop/standby compose:shop/standby',
      'compose:shop/web compose:shop/web!',
    ]);
    expect(await advise('ways')).not.toContain('--listen');
    const commands = await commandsOf('ways');
    expect(commands).toEqual(
      ['copied', 'folder', 'labeled', 'listed', 'standby', 'web'].map(
        (one) => `rollcall service connect compose:shop/${one}`,
      ),
    );

    // That unit could end with a container, so connecting is refused until the project runs detached.
    expect(await advise('ways')).toContain('runs this project in the foreground');
    await expect(follow(commands.slice(0, 1))).rejects.toThrow('compose_unusable');
    await machine.run('systemctl stop shop; cd /data/shop; docker compose up -d; docker stop shop-standby-1');
    expect(await advise('ways')).not.toContain('runs this project in the foreground');
    await follow(commands.slice(0, -1));
    await start('ways');
    await shows('ways', 'would probably keep the old version: compose:shop/web');
    expect(await valueIn('/data/shop/.env')).toBe(first('ways'));
    await follow(commands.slice(-1));
    expect(await scan('ways')).toEqual([]);
    await shows('ways', ': done');
    expect(await machine.run('docker exec shop-web-1 sh -c "echo \\$TOKEN"')).toBe(await valueIn('/data/shop/.env'));
    expect(await valueIn('/data/shop/.env')).not.toBe(first('ways'));
    expect(await scan('ways')).toEqual([]);
    await machine.run('docker compose -p shop down');
  });

  it('finds the old version in a mounted file that the host has replaced', async () => {
    const project = { services: { worker: service({ secrets: ['file'] }) }, secrets: { file: { file: 'token' } } };
    await write({ '/srv/one/compose.yaml': JSON.stringify(project), '/srv/one/token': first('mounted') });
    await machine.run('cd /srv/one; docker compose up -d');
    expect(await scan('mounted')).toEqual(['/srv/one/token compose:one/worker!']);
    await machine.run('rollcall service connect /srv/one/token');
    expect(await scan('mounted')).toEqual(['compose:one/worker compose:one/worker!']);

    // A reload command counts for every reader, so only the container's own view shows the copy.
    await machine.run('rollcall service connect /srv/one/token --reload-command /bin/true --yes');
    await start('mounted');
    await shows('mounted', 'compose:one/worker:/run/secrets/file');
    expect(await machine.run('docker exec one-worker-1 cat /run/secrets/file')).toBe(first('mounted'));
    await machine.run('docker restart one-worker-1');
    await advise('mounted');
    await shows('mounted', ': done');
  });

  it('takes no database server for a reader of its first password, unlike a client', async () => {
    const services = {
      db: service({ command: ['postgres'], env_file: '.env' }),
      filed: service({
        command: ['postgres'],
        secrets: ['db'],
        environment: { POSTGRES_PASSWORD_FILE: '/run/secrets/db' },
      }),
      client: service({ env_file: '.env' }),
    };
    await write({
      '/srv/two/compose.yaml': JSON.stringify({ services, secrets: { db: { file: '.env' } } }),
      '/srv/two/.env': `POSTGRES_PASSWORD=${first('login')}\nURL=postgres://app:${first('login')}@db/app\n`,
    });
    await machine.run('cd /srv/two; docker compose up -d');
    const commands = await commandsOf('login');
    expect(commands).toEqual(['rollcall service connect compose:two/client']);
    expect(await machine.run('rollcall service connect /srv/two/.env --yes')).not.toContain('compose:two/filed');
    await follow(commands);
    await start('login');
    await shows('login', ': done');
    expect(await machine.run('docker exec two-db-1 sh -c "echo \\$POSTGRES_PASSWORD"')).toBe(first('login'));
    await machine.run('docker stop two-db-1');
    expect(await scan('login')).toEqual([]);
  });

  it('holds the rotation until each container of `docker run` has the new value', async () => {
    await write({ '/etc/bare.env': line('bare') });
    const run = (engine: string, name: string, command: string): string =>
      `${engine} run -d --stop-timeout 0 --name ${name} --env-file /etc/bare.env small ${command}`;
    const runs = [run('docker', 'server', SERVER.join(' ')), run('podman', 'worker', 'sleep 1d')];
    await machine.run([...runs, run('docker', 'ended', 'sleep 0'), 'docker wait ended'].join('\n'));
    expect(await scan('bare')).toEqual([
      '/etc/bare.env',
      'docker:ended docker:ended',
      'docker:server docker:server!',
      'podman:worker podman:worker',
    ]);
    expect(await commandsOf('bare')).toEqual(['docker rm ended', 'rollcall service connect /etc/bare.env']);
    await machine.run('rollcall service connect /etc/bare.env --yes');
    await start('bare');
    await shows('bare', 'would probably keep the old version: docker:server');
    await machine.run('rollcall rotation accept bare reader_unconnected --for web --reason "I create it again"');
    for (const place of ['docker:server', 'podman:worker', 'docker:ended']) await shows('bare', `${place} on web`);

    await machine.run(['docker rm -f server ended; podman rm -f worker', ...runs].join('\n'));
    await advise('bare');
    await shows('bare', ': done');
  });

  it('takes a container for the unit that starts it', async () => {
    const quadlet = ['[Container]', 'Image=localhost/small', `Exec=${SERVER.join(' ')}`, 'StopTimeout=0'];
    const docker = '/usr/bin/docker run --init --rm --stop-timeout 0';
    const units = {
      named: [`ExecStart=${docker} --name %N -v /etc/units.token:/token small sleep 1d`],
      unnamed: ['EnvironmentFile=/etc/units.env', `ExecStart=${docker} -e TOKEN small ${SERVER.join(' ')}`],
      detached: [
        ...['Type=oneshot', 'RemainAfterExit=yes', 'ExecStop=docker rm -f %n'],
        `ExecStart=${docker} -d --name=%n --env-file /etc/units.env small sleep 2d`,
      ],
    };
    await write({
      '/etc/units.env': line('units'),
      '/etc/units.token': first('units'),
      '/etc/containers/systemd/inline.container': [...quadlet, `Environment=${line('units')}`].join('\n'),
      '/etc/containers/systemd/quadlet.container': [
        ...quadlet,
        'EnvironmentFile=/etc/units.env',
        'PublishPort=8001:8000',
      ].join('\n'),
      ...Object.fromEntries(
        Object.entries(units).map(([name, lines]) => [
          `/etc/systemd/system/${name}.service`,
          ['[Service]', 'SuccessExitStatus=143', ...lines, ''].join('\n'),
        ]),
      ),
    });
    await machine.run('systemctl daemon-reload; systemctl start quadlet inline named unnamed detached; sleep 3');
    const commands = await commandsOf('units');
    expect(commands).toEqual(
      [
        'detached.service /etc/units.env',
        'inline.service',
        'named.service /etc/units.token',
        'quadlet.service /etc/units.env',
        'unnamed.service',
      ].map((words) => `rollcall service connect ${words}`),
    );
    await follow(commands);
    await eventually('rollcall secret scan units');
    await start('units');
    await shows('units', ': done');
    const value = await valueIn('/etc/units.env');
    expect(value).not.toBe(first('units'));
    expect(await machine.run('docker exec named cat /token')).toBe(value);
    for (const exec of ['podman exec systemd-quadlet', 'podman exec systemd-inline', 'docker exec detached.service'])
      expect(await machine.run(`${exec} sh -c "echo \\$TOKEN"`)).toBe(value);
  });

  it('names the unit that gives Compose the secret in a variable', async () => {
    const unit = ['Type=oneshot', 'RemainAfterExit=yes', 'WorkingDirectory=/srv/fed', 'EnvironmentFile=/etc/fed.env'];
    await write({
      '/etc/fed.env': line('fed'),
      '/srv/fed/compose.yaml': JSON.stringify({ services: { web: service({ environment: ['TOKEN'] }) } }),
      '/etc/systemd/system/fed.service': ['[Service]', ...unit, 'ExecStart=docker compose up -d', ''].join('\n'),
    });
    await machine.run('systemctl start fed');
    const commands = await commandsOf('fed');
    expect(commands).toEqual(['rollcall service connect fed.service']);
    await follow(commands);
    await start('fed');
    await shows('fed', ': done');
    expect(await machine.run('docker exec fed-web-1 sh -c "echo \\$TOKEN"')).toBe(await valueIn('/etc/fed.env'));
  });

  it('is incomplete without an answer of the engine, and never widens `scan_paths` or `scan_processes`', async () => {
    const project = { services: { web: service({ env_file: '.env' }), idle: service({ env_file: '.env' }) } };
    await write({ '/data/narrow/compose.yaml': JSON.stringify(project), '/data/narrow/.env': line('narrow') });
    await machine.run(
      'cd /data/narrow; docker compose up -d; docker compose stop idle; cp /etc/rollcall/agent.yaml /tmp',
    );
    const placesWith = async (setting: string): Promise<string[]> => {
      await machine.run(
        `(cat /tmp/agent.yaml; echo '${setting}') > /etc/rollcall/agent.yaml; systemctl restart rollcall-agent`,
      );
      return (await scan('narrow')).map((copy) => copy.split(' ')[0] ?? '');
    };
    const containers = ['compose:narrow/idle', 'compose:narrow/web'];
    expect(await placesWith('scan_paths: [/etc]')).toEqual(containers);
    expect(await placesWith('scan_processes: none')).toEqual([]);
    expect(await placesWith(`scan_processes: ${await machine.run('cat /run/docker.pid')}`)).toEqual([]);
    expect(await placesWith('')).toEqual(['/data/narrow/.env', ...containers]);

    await machine.run('mv /run/docker.sock /run/moved.sock');
    expect(await advise('narrow')).toMatch(/unreadable +\/run\/docker\.sock/);
    await machine.run('mv /run/moved.sock /run/docker.sock');
  });
});
