/** The same cases against each driver of the restart engine, side by side on one host with real systemd and Docker. */
import { afterAll, beforeAll, describe, it, vi } from 'vitest';
import { NOT_IN_CI } from '../harness/not-in-ci.ts';
import { canBootMachines } from './machines.ts';
import { CASES } from './restarts/cases.ts';
import { DRIVERS, deployProgram } from './restarts/drivers.ts';
import { Host } from './restarts/host.ts';

/** CI runs one restart that succeeds and one that fails with each driver. */
const CASES_IN_CI = ['healthy', 'crash-2s'];

// The cases mostly wait, so all of them run at once.
vi.setConfig({ maxConcurrency: 100 });

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('the restart contract', { timeout: 1_200_000, concurrent: true }, () => {
  const host = new Host('web');
  beforeAll(() => host.boot().then(() => host.startDocker()), 1_200_000);
  afterAll(() => host.stop(), 300_000);

  for (const driver of DRIVERS)
    for (const { id, title, need, run } of CASES)
      it(`${driver.name} ${title}`, CASES_IN_CI.includes(id) ? {} : NOT_IN_CI, async () =>
        run(await deployProgram(host, driver, id, need), driver),
      );
});
