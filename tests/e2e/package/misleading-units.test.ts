/** Connected units that look healthy to systemd, but have lost their daemon or their secret. */
import { hash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { waitUntil } from '../harness/wait-until.ts';
import { bootMachine, bootstrapDebian, canBootMachines, type Machine } from './machines.ts';
import { linkReleaseFiles } from './release-files.ts';

const first = (secret: string): string => hash('sha256', secret).slice(0, 40);
const CONNECT = 'rollcall service connect --start-timeout 3s --yes';

const UNITS: Readonly<Record<string, readonly string[]>> = {
  script: [
    'EnvironmentFile=/etc/script.env',
    'Type=forking',
    'RemainAfterExit=yes',
    'GuessMainPID=no',
    `ExecStart=sh -c 'test -e /srv/typo || exec setsid -f sleep 1h'`,
  ],
  hashing: [`ExecStart=sh -c '! test -e /srv/hash || echo PASSWORD=hashed > /etc/hashing.conf; exec sleep 1h'`],
  saving: ['ExecStart=sleep 1h', `ExecStop=sh -c '! test -e /srv/save || sed -i "" /etc/saving.conf'`],
};

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('an active unit', { timeout: 600_000, concurrent: true }, () => {
  let dir: string;
  let machine: Machine;
  const eventually = (script: string): Promise<string> =>
    waitUntil(script, async () => (await machine.run(script)) || 'yes', {
      refusals: ['exited with'],
      withinMs: 240_000,
      everyMs: 2_000,
    });
  const start = (secret: string): Promise<string> => machine.run(`rollcall rotation start ${secret} --auto all`);
  const finished = (secret: string): Promise<string> =>
    eventually(`rollcall rotation status ${secret} | grep ': done'`);

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
    machine = await bootMachine(await bootstrapDebian('bookworm'), join(dir, 'web'));
    await linkReleaseFiles(join(dir, 'web/root'));
    for (const [name, lines] of Object.entries(UNITS))
      machine.write(`/etc/systemd/system/${name}.service`, ['[Service]', ...lines, ''].join('\n'));
    machine.write('/etc/script.env', `TOKEN=${first('script')}\n`);
    await machine.run(`apt-get install -y ./rollcall_*.deb
      printf 'heartbeat: 1s\\nquiet_window: 4s\\n' >> /etc/rollcall/hub.yaml
      rollcall hub init --listen 127.0.0.1:7443 --start
      rollcall host add web --token-out join-token; rollcall agent join < join-token
      printf 'scan_paths: [/etc]\\n' >> /etc/rollcall/agent.yaml; systemctl restart rollcall-agent
      rollcall secret import script --env-file /etc/script.env --variable TOKEN --format keep
      rollcall rotation accept script no_service --for all --reason 'The program only sends it'
      systemctl start ${Object.keys(UNITS).join(' ')}`);
    await eventually('rollcall agent status | grep -w script');
  }, 1_200_000);
  afterAll(async () => {
    await machine.stop();
    rmSync(dir, { recursive: true });
  }, 300_000);

  it('has not come back while systemd calls it active without a process, as with an init script', async () => {
    await machine.run(`${CONNECT} script; touch /srv/typo`);
    await start('script');
    await eventually('rollcall rotation status script | grep either');
    // Longer than the run needs to stay up.
    await machine.run('sleep 15; systemctl is-active script; rollcall rotation status script | grep either');
    await machine.run('rm /srv/typo; systemctl restart script');
    await finished('script');
    await machine.run('systemctl kill script');
    await start('script');
    await eventually('rollcall rotation status script | grep "its daemon has exited"');
    await machine.run('systemctl restart script');
    await finished('script');
    const daemon = '/proc/$(systemctl status script | grep -oP "\\d+(?= sleep)")';
    expect(await machine.run(`grep -z ^TOKEN= ${daemon}/environ | tr -d '\\0'`)).toBe(
      await machine.run('cat /etc/script.env'),
    );
  });

  it('is not connected if its start takes the secret out of its file', async () => {
    const connect = `${CONNECT} hashing /etc/hashing.conf`;
    const write = `echo PASSWORD=${first('hashing')} > /etc/hashing.conf`;
    await machine.run(`${write}; touch /srv/hash
      rollcall secret import hashing --env-file /etc/hashing.conf --variable PASSWORD --literal --format keep`);
    await eventually('rollcall agent status | grep -w hashing');
    await expect(machine.run(connect)).rejects.toThrow('managed_file_no_copy');
    await machine.run('systemctl is-active hashing; ! rollcall agent status | grep hashing.conf');
    await machine.run(`${write}; rm /srv/hash; ${connect}`);
  });

  it('is not connected if it rewrites a file whose secret is a password hash', async () => {
    const connect = `${CONNECT} saving /etc/saving.conf`;
    await machine.run(`echo 'PASSWORD={${first('saving')}Ab3dEf7h' > /etc/saving.conf; touch /srv/save
      rollcall secret import saving --env-file /etc/saving.conf --variable PASSWORD --format keep --literal`);
    await eventually('rollcall agent status | grep -w saving');
    await expect(machine.run(connect)).rejects.toThrow('managed_file_unsupported');
    await machine.run('systemctl is-active saving; ! rollcall agent status | grep saving.conf');
    await machine.run(`rm /srv/save; ${connect}`);
  });
});
