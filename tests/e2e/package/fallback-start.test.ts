/** The agent dies for good while it has stopped a group of units for a write, on a host with real systemd. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { canBootMachines } from './machines.ts';
import { connectGroup } from './restarts/connect-unit.ts';
import { Host } from './restarts/host.ts';
import { completeRotation, expectRotated } from './restarts/outcomes.ts';
import { Program } from './restarts/program.ts';
import { Secret } from './restarts/secret.ts';

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('if the agent does not return', { timeout: 900_000 }, () => {
  const host = new Host('web');
  beforeAll(() => host.boot(), 1_200_000);
  afterAll(() => host.stop(), 300_000);

  it('systemd starts the group that was stopped for a write, and the rotation finishes later', async () => {
    const program = new Program(host, new Secret(host, 'group'));
    await program.secret.import();
    program.inject('saves-at-stop');
    const tied = await connectGroup(program, 'Requires', program.file, { opensFile: true });
    // The agent stops a unit first only after it has seen the program overwrite its file.
    await completeRotation(program);
    host.write('/etc/systemd/system/rollcall-agent.service.d/stay-down.conf', '[Service]\nRestart=no\n');
    await host.run('systemctl daemon-reload');

    const states = await program.killAgentAtWrite(() => program.secret.rotate(), program.name, tied.name);
    expect(states).toBe('inactive inactive');
    await program.waitUntilServing('new');
    await tied.waitUntilServing('old');
    expect(await host.run('systemctl is-active rollcall-agent || true')).toBe('failed');

    await host.run('systemctl start rollcall-agent');
    await expectRotated(program);
    expect(await host.run("systemctl list-units --all --no-legend 'rollcall-fallback-*'")).toBe('');
  });
});
