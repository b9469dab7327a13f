/** Two hosts connect the same unit at the same moment, as Ansible would, under a real systemd. */
import { hash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { waitUntil } from '../harness/wait-until.ts';
import { bootMachine, bootstrapDebian, canBootMachines, type Machine } from './machines.ts';
import { linkReleaseFiles } from './release-files.ts';

const TOKEN = hash('sha256', 'api').slice(0, 40);
/** The program opens its file itself, so connecting restarts it. */
const unitOf = (name: string): string => `[Service]
ExecStartPre=/bin/sh -c 'sleep 3; test ! -e /etc/broken-${name}'
ExecStart=/usr/bin/python3 /srv/reader.py ${name} /etc/${name}.conf
ExecStartPost=/bin/sh -c 'date +%%s.%%N >> /srv/times-${name}'
ExecStopPost=/bin/sh -c 'date +%%s.%%N >> /srv/times-${name}'
`;
const connect = (name: string): string => `rollcall service connect ${name} /etc/${name}.conf --start-timeout 5s`;

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('hosts that connect together', { timeout: 600_000 }, () => {
  let dir: string;
  const machines: Machine[] = [];
  const onBoth = (script: string): Promise<string[]> => Promise.all(machines.map((one) => one.run(script)));

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
    for (const name of ['web-1', 'web-2']) {
      const machine = await bootMachine(await bootstrapDebian('bookworm'), join(dir, name), machines[0]);
      machines.push(machine);
      await linkReleaseFiles(join(dir, name, 'root'));
      machine.write('/srv/reader.py', readFileSync(join(import.meta.dirname, 'reader.py')));
      for (const unit of ['app', 'shop']) {
        machine.write(`/etc/${unit}.conf`, `TOKEN=${TOKEN}\n`);
        machine.write(`/etc/systemd/system/${unit}.service`, unitOf(unit));
      }
    }
    await onBoth('apt-get install -y ./rollcall_*.deb; mkdir /srv/notes; systemctl start app shop');
    const [first] = machines as [Machine];
    await first.run(`printf 'heartbeat: 1s\\n' >> /etc/rollcall/hub.yaml
      rollcall hub init --listen 127.0.0.1:7443 --start`);
    for (const [at, machine] of machines.entries()) {
      machine.write(
        '/root/join',
        await first.run(`rollcall host add web-${at + 1} --token-out t${at} >&2; cat t${at}`),
      );
      await machine.run(`rollcall agent join < join
        printf 'scan_paths: [/etc]\\n' >> /etc/rollcall/agent.yaml; systemctl restart rollcall-agent`);
    }
    await first.run('rollcall secret import api --env-file /etc/app.conf --variable TOKEN --format keep');
    await waitUntil('both have it', () => onBoth('rollcall agent status | grep -w api'), { refusals: ['exited with'] });
  }, 900_000);

  afterAll(async () => {
    for (const machine of machines.toReversed()) await machine.stop();
    rmSync(dir, { recursive: true });
  }, 300_000);

  it('restart their instances one after another', async () => {
    const outputs = await onBoth(`${connect('app')} --yes 2>&1`);
    expect(outputs.filter((one) => one.includes('It has restarted, and is running.'))).toHaveLength(2);
    expect(outputs.filter((one) => one.includes('Waiting for the restart of app.service on web-'))).toHaveLength(1);
    const gaps = (await onBoth('tail -n 2 /srv/times-app')).map((times) => times.split('\n').map(Number));
    const [[, upAt = Number.NaN] = [], [downAt] = []] = gaps.sort(([a = 0], [b = 0]) => a - b);
    expect(downAt).toBeGreaterThan(upAt);
  });

  it('leave the second instance alone until the first, which a broken release keeps down, is repaired', async () => {
    const runs = await onBoth('touch /etc/broken-shop; systemctl show -P InvocationID shop');
    const commands = machines.map((one) => one.run(`${connect('shop')} --yes --json || true`));
    const [failed, output] = await Promise.race(commands.map(async (one, at) => [at, await one] as const));
    const [down, other] = [machines[failed], machines[1 - failed]] as [Machine, Machine];
    expect(JSON.parse(output)).toMatchObject({ error: { code: 'unit_down' } });
    // Longer than the turn of a command that has only ended.
    expect(await other.run('sleep 40; systemctl is-active -q shop; systemctl show -P InvocationID shop')).toBe(
      runs[1 - failed],
    );
    await onBoth('rm /etc/broken-shop');
    await down.run('systemctl restart shop');
    expect(JSON.parse((await commands[1 - failed]) ?? '')).toMatchObject({ changed: true, restarted: true });
  });
});
