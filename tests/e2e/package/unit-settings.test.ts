/** What wrapped units keep under a real systemd: their way to stop and start, and their start once the package is gone. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { waitUntil } from '../harness/wait-until.ts';
import { bootMachine, bootstrapDebian, canBootMachines, type Machine } from './machines.ts';
import { linkReleaseFiles } from './release-files.ts';

const RUN = '/usr/bin/rollcall run --secret fleet --restart --start-timeout 2s';
const WORKER = '/usr/bin/python3 /srv/worker.py';
const wrap = (name: string, seconds: number, flags = ''): string =>
  `ExecStart=${RUN} --name ${name} ${flags} -- ${WORKER} ${name} ${seconds}`;

const UNITS: Readonly<Record<string, readonly string[]>> = {
  patient: [wrap('patient', 33), 'KillSignal=SIGWINCH', 'TimeoutStopSec=10min', 'WorkingDirectory=/srv/current'],
  hasty: [wrap('hasty', 20), 'TimeoutStopSec=1'],
  explicit: [wrap('explicit', 20, '--drain-timeout 1s'), 'TimeoutStopSec=10min'],
  sandboxed: [wrap('sandboxed', 0), 'KillSignal=SIGINT', 'User=www-data', 'InaccessiblePaths=/run/dbus'],
  shell: [`ExecStart=/bin/sh -c '${RUN} --name shell -- ${WORKER} shell 0; true'`, 'KillSignal=SIGINT'],
  host: [wrap('host', 0), 'KillMode=process', 'Environment="CHILDREN=guest holder"'],
  group: [wrap('group', 0), 'Environment=CHILDREN=guest'],
};

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('a wrapped unit', { timeout: 300_000 }, () => {
  let dir: string;
  let machine: Machine;
  const eventually = (script: string): Promise<string> =>
    waitUntil(script, async () => (await machine.run(script)) || 'yes', {
      refusals: ['exited with'],
      withinMs: 180_000,
      everyMs: 1_000,
    });
  const notesOf = async (name: string): Promise<string[]> => (await machine.run(`cat /srv/notes/${name}`)).split('\n');
  const eventsOf = async (name: string): Promise<string> =>
    (await notesOf(name)).map((line) => line.split(' ')[0]).join(' ');
  const runs = async (child: string): Promise<boolean> =>
    (await machine.run(`test -d /proc/$(cat /srv/notes/${child}) && echo yes || true`)) === 'yes';
  const addUnit = (name: string, lines: readonly string[]): void =>
    machine.write(`/etc/systemd/system/${name}.service`, ['[Service]', ...lines, ''].join('\n'));

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
    machine = await bootMachine(await bootstrapDebian('bookworm'), join(dir, 'web'));
    await linkReleaseFiles(join(dir, 'web/root'));
    machine.write('/srv/worker.py', readFileSync(join(import.meta.dirname, 'worker.py')));
    for (const [name, lines] of Object.entries(UNITS)) addUnit(name, lines);
    await machine.run(`systemctl stop nginx; apt-get install -y ./rollcall_*.deb
      mkdir -m 777 /srv/notes /srv/1 /srv/2; ln -s 1 /srv/current
      printf 'heartbeat: 1s\\nquiet_window: 4s\\n' >> /etc/rollcall/hub.yaml
      rollcall hub init --listen 127.0.0.1:7443 --start
      rollcall host add web --token-out join-token; rollcall agent join < join-token
      rollcall secret create fleet --used-by all; rollcall secret policy fleet --unattended
      rollcall rotation accept fleet no_service --for all --reason 'The workers only send it'
      rollcall run --secret fleet --grant www-data; rollcall run --secret fleet -- true`);
    for (const name of Object.keys(UNITS)) {
      await machine.run(`systemctl start ${name}`);
      await eventually(`grep started /srv/notes/${name}`);
    }
    await machine.run('ln -sfn 2 /srv/current; rollcall rotation start fleet --auto all');
    for (const name of Object.keys(UNITS)) await eventually(`test $(grep -c started /srv/notes/${name}) = 2`);
  }, 1_200_000);
  afterAll(async () => {
    await machine.stop();
    rmSync(dir, { recursive: true });
  }, 300_000);

  it('restarts with its signal, stop time, limit of open files and current release', async () => {
    expect(await notesOf('patient')).toEqual(['started /srv/1 1024', 'SIGWINCH', 'finished', 'started /srv/2 1024']);
    expect(await eventsOf('hasty')).toBe('started SIGTERM started');
  });

  it('keeps an explicit --drain-timeout', async () => {
    expect(await eventsOf('explicit')).toBe('started SIGTERM started');
  });

  it('finds its settings without D-Bus, and does not pass them to a wrapper below its command', async () => {
    expect(await eventsOf('sandboxed')).toBe('started SIGINT finished started');
    expect(await eventsOf('shell')).toBe('started SIGTERM finished started');
  });

  it('leaves children running with KillMode=process, and waits only for one that has the old value', async () => {
    expect([await runs('host.guest'), await runs('host.holder'), await runs('group.guest')]).toEqual([
      true,
      true,
      false,
    ]);
    const holder = await machine.run('cat /srv/notes/host.holder');
    const status = await eventually(`rollcall rotation status fleet | grep 'process ${holder} has version 1'`);
    expect(status.match(/process \d+/g)).toEqual([`process ${holder}`]);
    await machine.run(`kill ${holder}`);
    await eventually('rollcall rotation status fleet | tee status | grep ": done" || ! cat status');
    await machine.run('systemctl stop host');
    expect(await runs('host.guest')).toBe(true);
  });

  it('gives the program its stop signal once', async () => {
    await machine.run('systemctl stop sandboxed');
    expect(await eventsOf('sandboxed')).toBe('started SIGINT finished started SIGINT finished');
  });

  it('starts without the package, opens no server that only Rollcall guarded, and returns with the package', async () => {
    const servers = Object.entries({ checking: 8001, open: 8002, held: 8003 });
    const call = (port: number): string => `curl -s -o /dev/null -w '%{http_code}' http://127.0.0.1:${port}/`;
    const restart = 'systemctl restart checking open held';
    await machine.run(`systemctl kill -s KILL ${Object.keys(UNITS)
      .filter((name) => !/host|sandboxed/.test(name))
      .join(' ')}
      rollcall run --secret fleet -- sh -c 'echo NODE_TOKEN=$NODE_TOKEN > /etc/app.env'`);
    for (const [name, port] of servers) {
      addUnit(name, ['EnvironmentFile=/etc/app.env', `ExecStart=${WORKER} ${name} 0 127.0.0.1:${port}`]);
      const flag = name === 'held' ? '--hold' : '--listen';
      await machine.run(`systemctl daemon-reload; rollcall service connect ${name} ${flag} 127.0.0.1:${port} --yes`);
    }
    await machine.run(restart);
    for (const [, port] of servers) await eventually(`${call(port)} | grep 401`);
    for (const [, port] of servers) await eventually(call(port + 10_000));
    expect(await machine.run('dpkg -i rollcall_*.deb 2>&1; ls /etc/systemd/system/open.service.d')).toMatch(
      /^(?!.*connected).*\nzz-rollcall\.conf$/s,
    );

    const said = await machine.run('dpkg -r rollcall 2>&1');
    for (const [name] of servers) expect(said).toContain(`${name}.service is disconnected`);
    expect(said.match(/(?<=checks the token of )\S+/g)).toEqual(['open.service.']);
    expect(said).toContain("/etc/systemd/system/patient.service uses 'rollcall run'");
    await machine.run(restart);
    expect(await Promise.all([8001, 8003, 18_002].map((port) => eventually(call(port))))).toEqual([
      '401',
      '401',
      '200',
    ]);
    await expect(machine.run(call(8002))).rejects.toThrow('exited with 7');

    expect(await machine.run('dpkg -i rollcall_*.deb 2>&1')).toContain('open.service is connected to Rollcall again');
    await machine.run(`systemctl start rollcall-hub rollcall-agent; ${restart}`);
    expect(await eventually(call(8002))).toBe('401');
    expect(await machine.run('dpkg -P rollcall > /dev/null 2>&1; cd /etc/systemd/system; ls */zz-rollcall*')).toBe(
      'open.service.d/zz-rollcall-loopback.conf',
    );
  });
});
