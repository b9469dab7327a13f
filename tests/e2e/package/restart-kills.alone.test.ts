/**
 * Kills the agent with SIGKILL in each state of each driver of the restart engine, on one host with real systemd and
 * Docker. A case pauses its program until all other cases are ready. On a busy machine, that pause can exceed the time
 * limit of a start or a reload, so no other test may run beside this file.
 */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { canBootMachines } from './machines.ts';
import { connectGroup } from './restarts/connect-unit.ts';
import { DRIVERS, type Driver, deployProgram } from './restarts/drivers.ts';
import { Host } from './restarts/host.ts';
import { KILL_CASES, type KillCase } from './restarts/kill-cases.ts';
import { completeRotation, expectRotated } from './restarts/outcomes.ts';
import { Program } from './restarts/program.ts';
import { Rendezvous, type Seat } from './restarts/rendezvous.ts';
import { Secret } from './restarts/secret.ts';

// The cases wait for each other, so all of them must run at once.
vi.setConfig({ maxConcurrency: 100 });

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('after a kill of the agent', { timeout: 1_800_000, concurrent: true }, () => {
  const host = new Host('web');
  const rendezvous = new Rendezvous();
  beforeAll(() => host.boot().then(() => host.startDocker()), 1_200_000);
  afterAll(() => host.stop(), 300_000);

  async function runCase(driver: Driver, { state, need, run }: KillCase, seat: Seat): Promise<void> {
    const program = await deployProgram(host, driver, state, need);
    await seat.meet();
    // No gate can extend a write, so those cases kill the agent themselves. The others wait until they have left.
    if (state !== 'writing') await seat.meet();
    await run(program, driver, async ({ approach, arrive } = {}) => {
      await seat.meet();
      await approach?.();
      const unit = driver.formatUnit?.(program.name);
      if (unit !== undefined && state !== 'idle') await host.waitForLoggedState(unit, state);
      await seat.meet();
      await arrive?.();
      await seat.meet(() => host.killAgent());
    });
  }

  for (const driver of DRIVERS)
    for (const one of KILL_CASES.filter(({ state }) => !driver.lacks.includes(state)))
      it(`in the state ${one.state}, ${driver.name} ${one.title}`, async () => {
        const seat = rendezvous.join();
        await runCase(driver, one, seat).finally(() => seat.leave());
      });

  it('systemd starts the whole group that was stopped for a write', async () => {
    const seat = rendezvous.join();
    await killWhileGroupIsStopped(seat).finally(() => seat.leave());
  });

  async function killWhileGroupIsStopped(seat: Seat): Promise<void> {
    const program = new Program(host, new Secret(host, 'group'));
    await program.secret.import();
    program.inject('saves-at-stop');
    const tied = await connectGroup(program, 'Requires', program.file, { opensFile: true });
    // The agent stops a unit first only after it has seen the program overwrite its file.
    await completeRotation(program);
    await seat.meet();
    const states = await program.killAgentAtWrite(() => program.secret.rotate(), program.name, tied.name);
    expect(states).toBe('inactive inactive');
    await expectRotated(program);
    expect([program.listStarts(), await tied.request('/has')]).toEqual([['new'], '200']);
  }
});
