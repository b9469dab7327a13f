/** The policy `--switch together` under systemd, with two instances of a server that accepts one token. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { waitUntil } from '../harness/wait-until.ts';
import { bootMachine, bootstrapDebian, canBootMachines, type Machine } from './machines.ts';
import { requirePhase } from './poll-rotation.ts';
import { linkReleaseFiles } from './release-files.ts';

const FIRST = '7c1f0b9e4a6d2385f7e1c0b9a4d6e2385f7a1c0b';
const BROKEN = 'bad00b9e4a6d2385f7e1c0b9a4d6e2385f7a1c0b';
const PORTS = [7101, 7102];
/** Waits until both servers accept its token, and exits when one of them does, like a client that loses its connection. */
const CLIENT = `. /etc/client.conf
for port in ${PORTS.join(' ')}; do until curl -fs -H "X-Token: $TOKEN" http://127.0.0.1:$port; do sleep 0.2; done; done
set -- $(systemctl show --value -p MainPID api7101 api7102)
echo "$TOKEN" > /run/client-token
while kill -0 "$1" && kill -0 "$2"; do sleep 0.2; done
exit 1
`;

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('two instances with one token', { timeout: 600_000 }, () => {
  let dir: string;
  let machine: Machine;
  const eventually = (script: string): Promise<string> =>
    waitUntil(script, async () => (await machine.run(script)) || 'yes', {
      refusals: ['exited with'],
      withinMs: 180_000,
      everyMs: 1_000,
    });
  /** Returns the output of a command on one line, whatever its exit code. */
  const show = async (script: string) => (await machine.run(`${script} 2>&1 || true`)).replaceAll(/\s+/g, ' ');
  const request = (port: number, token: string) => `curl -fsS -H "X-Token: ${token}" http://127.0.0.1:${port}`;
  const tokenOf = async (port: number) => (await machine.run(`sed -n 's/^TOKEN=//p' /etc/api${port}.conf`)).trim();
  /** Returns the token of each start since the last call. */
  const takeStarts = async () => (await machine.run('cat /run/starts; : > /run/starts')).match(/(?<=TOKEN=)\w+/g);

  async function expectOnly(accepted: string, rejected: string): Promise<void> {
    for (const port of PORTS)
      await machine.run(`${request(port, accepted)}; ! ${request(port, rejected)} 2>&1 || exit 1`);
  }

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
    machine = await bootMachine(await bootstrapDebian('bookworm'), join(dir, 'web'));
    await linkReleaseFiles(join(dir, 'web/root'));
    machine.write('/srv/token-server', readFileSync(join(import.meta.dirname, 'token-server.pl')));
    for (const port of PORTS) {
      machine.write(`/etc/api${port}.conf`, `TOKEN=${FIRST}\n`);
      // Only the second instance cannot start with the broken value.
      const validate = port === 7102 ? `ExecStartPre=sh -c '! grep -q =bad00 /etc/api${port}.conf'\n` : '';
      machine.write(
        `/etc/systemd/system/api${port}.service`,
        `[Service]\nExecStartPre=sh -c 'cat /etc/api${port}.conf >> /run/starts'\n${validate}ExecStart=perl /srv/token-server ${port} /etc/api${port}.conf\n`,
      );
    }
    machine.write('/etc/client.conf', `TOKEN=${FIRST}\n`);
    machine.write('/srv/client', CLIENT);
    machine.write('/etc/systemd/system/client.service', '[Service]\nExecStart=sh /srv/client /etc/client.conf\n');
    await machine.run(`apt-get install -y ./rollcall_*.deb; systemctl start api7101 api7102
      printf 'heartbeat: 1s\\nquiet_window: 2s\\n' >> /etc/rollcall/hub.yaml
      rollcall hub init --listen 127.0.0.1:7443 --start
      rollcall host add web --token-out join-token; rollcall agent join < join-token
      printf 'scan_paths: [/etc]\\n' >> /etc/rollcall/agent.yaml; systemctl restart rollcall-agent
      rollcall secret import api --env-file /etc/api7101.conf --variable TOKEN --format keep 2>&1
      rollcall secret policy api --unattended --switch together`);
    await eventually('rollcall agent status | grep -w api');
    for (const port of PORTS)
      await machine.run(
        `rollcall service connect api${port} --name api --start-timeout 4s --yes --check '${request(port, '$SECRET')}' 2>&1`,
      );
    await machine.run('systemctl start client; rollcall service connect client --start-timeout 4s --yes 2>&1');
    await takeStarts();
  }, 1_200_000);
  afterAll(async () => {
    await machine.stop();
    rmSync(dir, { recursive: true });
  }, 300_000);

  it('restarts one with the old token, and then both together with the new one', async () => {
    await eventually('rollcall rotation plan api | grep "2 instances, 2 at a time"');
    expect(await show('rollcall rotation plan api')).toContain('one instance of api restarts with the old version');
    await machine.run('rollcall rotation start api --auto all');
    await eventually(requirePhase('api', 'done'));

    const token = await tokenOf(7101);
    await expectOnly(token, FIRST);
    expect(await takeStarts()).toEqual([FIRST, token, token]);
    const starts = await machine.run('systemctl show --value -p ExecMainStartTimestampMonotonic api7101 api7102');
    const [first = 0, second = 0] = starts.trim().split(/\s+/).map(Number);
    // Within the budget, the second restart would begin only after the first had stayed up for --start-timeout.
    expect(Math.abs(first - second)).toBeLessThan(4_000_000);
    expect(await show('rollcall rotation status api')).toMatch(/result verified interruption about \d+ s/);
    expect(await show('rollcall rotation report api')).toMatch(
      /step: verified; interruptionMs: \d+|interruptionMs: \d+; step: verified/,
    );
  });

  it('has started the client again that the trial restart made exit', async () => {
    expect(await show('journalctl -u client')).toContain('status=1/FAILURE');
    expect(await show('systemctl is-active client; cat /run/client-token')).toBe(`active ${await tokenOf(7101)}`);
    await machine.run('systemctl stop client');
  });

  it('returns both to the old token if one cannot start with the new one', async () => {
    const token = await tokenOf(7101);
    await machine.run(`echo ${BROKEN} > value; rollcall rotation start api --auto all --value-file value`);
    await eventually(requirePhase('api', 'rolled_back'));

    expect(await takeStarts()).toContain(BROKEN);
    await expectOnly(token, BROKEN);
    expect(await show('systemctl is-active client')).toBe('inactive');
    expect(await show('rollcall rotation status api')).toContain('a program did not load the new version');
  });
});
