/** `rollcall service pause` and unread files under systemd. The test asks the server itself which token it has loaded. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { waitUntil } from '../harness/wait-until.ts';
import { bootMachine, bootstrapDebian, canBootMachines, type Machine } from './machines.ts';
import { requirePhase } from './poll-rotation.ts';
import { linkReleaseFiles } from './release-files.ts';

const FIRST = '7c1f0b9e4a6d2385f7e1c0b9a4d6e2385f7a1c0b';
const RESUME = 'rollcall service resume api.service';

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('a host with a server and two jobs', { timeout: 600_000 }, () => {
  let dir: string;
  let machine: Machine;
  const eventually = (script: string): Promise<string> =>
    waitUntil(script, async () => (await machine.run(script)) || 'yes', {
      refusals: ['exited with'],
      withinMs: 90_000,
      everyMs: 500,
    });
  /** Returns the output of a command on one line, whatever its exit code. */
  const show = async (script: string) => (await machine.run(`${script} 2>&1 || true`)).replaceAll(/\s+/g, ' ');
  const request = (token: string) => `curl -fsS -H "X-Token: ${token}" http://127.0.0.1:7100`;
  const CURRENT = "$(sed -n 's/^TOKEN=//p' /etc/api.conf)";
  const snapshot = () => machine.run('cat /etc/api.conf; systemctl show -p InvocationID api; wc -l < /tmp/checks');

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
    machine = await bootMachine(await bootstrapDebian('bookworm'), join(dir, 'web'));
    await linkReleaseFiles(join(dir, 'web/root'));
    machine.write('/srv/token-server', readFileSync(join(import.meta.dirname, 'token-server.pl')));
    for (const job of ['nightly', 'monthly']) machine.write(`/etc/${job}.env`, `TOKEN=${FIRST}\n`);
    machine.write('/etc/api.conf', `TOKEN=${FIRST}\n`);
    machine.write(
      '/etc/systemd/system/api.service',
      '[Service]\nExecStart=perl /srv/token-server 7100 /etc/api.conf\n',
    );
    await machine.run(`apt-get install -y ./rollcall_*.deb; systemctl start api
      printf 'heartbeat: 1s\\nquiet_window: 2s\\n' >> /etc/rollcall/hub.yaml
      rollcall hub init --listen 127.0.0.1:7443 --start
      rollcall host add web --token-out join-token; rollcall agent join < join-token
      printf 'scan_paths: [/etc]\\n' >> /etc/rollcall/agent.yaml; systemctl restart rollcall-agent
      rollcall secret import api --env-file /etc/api.conf --variable TOKEN --format keep 2>&1
      rollcall secret policy api --unattended
      for risk in usage_unreported one_version; do rollcall rotation accept api $risk --for all --reason 'A test'; done`);
    await eventually('rollcall agent status | grep -w api');
    await machine.run(
      `rollcall service connect api --start-timeout 1s --yes --check 'echo >> /tmp/checks; ${request('$SECRET')}' 2>&1`,
    );
    await machine.run('rollcall service connect /etc/nightly.env /etc/monthly.env --yes 2>&1');
  }, 1_200_000);
  afterAll(async () => {
    await machine.stop();
    rmSync(dir, { recursive: true });
  }, 300_000);

  it('names the file that nobody has read when a rotation finishes', async () => {
    await machine.run('rollcall rotation start api --auto all');
    await eventually(`if grep ${FIRST} /etc/nightly.env; then exit 1; fi; ${requirePhase('api', 'done')}`);
    const status = await show('rollcall rotation status api');
    const isRecorded = !(await machine.run('findmnt -no OPTIONS -T /etc')).includes('noatime');
    expect(status).toContain(
      isRecorded ? 'result verified not read /etc/monthly.env on web No program is known to have read' : 'cannot tell',
    );
  });

  it('keeps the manual repair of a paused server without hub or agent, and blocks a rotation until it is resumed', async () => {
    await machine.run('systemctl stop rollcall-hub');
    const addReloading = 'service add side --secret api --send-only --reload-unit api';
    const repair = `echo TOKEN=${FIRST} > /etc/api.conf; systemctl restart api`;

    expect(await show('rollcall service pause other')).toContain('pause_unknown');
    expect(await show('rollcall service pause api')).toContain(RESUME);
    await machine.run(repair);
    const repaired = await snapshot();
    await machine.run(
      'systemctl stop rollcall-agent; rollcall service resume api; rollcall service pause /etc/api.conf',
    );
    await machine.run('rollcall service resume /etc/api.conf; rollcall service pause api');
    await machine.run('systemctl start rollcall-agent rollcall-hub');
    await eventually('rollcall host show web | grep "is paused"');
    for (const command of [
      'service list',
      'service check',
      'service connect api --yes',
      addReloading,
      'host show web',
      'rotation plan api',
    ])
      expect(await show(`rollcall ${command}`), command).toContain(RESUME);

    await machine.run('rollcall rotation start api --auto all');
    await eventually('(rollcall rotation status api || true) | grep "is paused"');
    expect(await show('rollcall rotation status api')).toContain(RESUME);
    expect(await snapshot()).toBe(repaired);
    await machine.run(request(FIRST));

    await machine.run(RESUME);
    await eventually(requirePhase('api', 'done'));
    expect(await show('rollcall rotation status api')).toContain('not verified A program was paused');
    await machine.run(`${request(CURRENT)}; ! ${request(FIRST)} 2>&1`);

    // The control: without the pause, the agent undoes the same repair, and names the command.
    await machine.run(repair);
    await eventually(`! grep ${FIRST} /etc/api.conf`);
    await eventually('journalctl -u rollcall-agent | grep "rollcall service pause /etc/api.conf"');
    expect(await show(`rollcall ${addReloading} --timeout 1s`)).toContain('Configured side');
  });
});
