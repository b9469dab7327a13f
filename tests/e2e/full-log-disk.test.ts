/** Standard error of the hub and the agent is a file on a full disk. */
import { existsSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { startChild } from './harness/child.ts';
import { createFleet } from './harness/fleet.ts';
import { rotateMaster } from './harness/operations.ts';

const withFullLog = ['sh', '-c', 'exec "$@" 2> /dev/full', 'sh'];

// Skipped where there is no device that is always full.
it.skipIf(!existsSync('/dev/full'))('hub and agent start and rotate, although they cannot log', async () => {
  const fleet = await createFleet({ hubUnder: withFullLog });
  onTestFinished(fleet.close);
  const token = fleet.write('web-1.token', await fleet.addHost('web-1'));
  const agent = startChild({
    name: 'web-1',
    args: ['agent', 'start', '--state', fleet.stateOf('web-1'), '--join', token],
    recorder: fleet.recorder,
    under: withFullLog,
  });
  onTestFinished(() => void agent.kill('SIGKILL'));
  await fleet.waitUntil('the host has joined', async () => (await fleet.host('web-1')).proven['master']);
  await rotateMaster(fleet, ['web-1']);
  expect([fleet.hub().hasEnded(), agent.hasEnded()]).toEqual([false, false]);
});
