/** The agents that tests start, also those of releases, search no process outside their test. */
import { execFileSync, spawn } from 'node:child_process';
import type { ScanAnswer } from '@rollcall/protocol';
import { expect, it, onTestFinished } from 'vitest';
import { startChild } from './harness/child.ts';
import { buildRelease, hasCommit, releases } from './harness/previous-release.ts';
import { useFleet } from './harness/use-fleet.ts';

const TOKEN = 'own-processes-0123456789-abcdefgh';
const commit = releases.find(({ name }) => name === '0.2.0')?.commit ?? '';
const fleet = useFleet();

// Skipped in a shallow clone or a source archive.
it.skipIf(!hasCommit(commit))('finds a child of the test, but no other process with the token', async () => {
  const at = fleet();
  const env = { TOKEN };
  const own = spawn('sleep', ['240'], { env, stdio: 'ignore' });
  // Once its shell has exited, this process no longer descends from the test.
  const foreign = Number(execFileSync('sh', ['-c', 'sleep 240 >/dev/null 2>&1 & echo $!'], { env }));
  onTestFinished(() => void (own.kill() && process.kill(foreign)));
  await at.rollcall('secret', 'import', 'fleet', '--file', at.write('token', TOKEN), '--used-by', 'all');
  const join = async (host: string) => ['--join', at.write(host, await at.addHost(host))];
  at.startAgent('current', ...(await join('current')));
  const flags = ['--state', at.stateOf('released'), '--scan-paths', `${at.dir}/searched`, ...(await join('released'))];
  const main = await buildRelease(commit);
  const released = startChild({ name: 'released', main, args: ['agent', 'start', ...flags], recorder: at.recorder });
  onTestFinished(async () => void (await released.kill()));
  for (const host of ['current', 'released'])
    await at.waitUntil(`${host} has joined`, async () => (await at.host(host)).proven['master'] !== undefined);

  const { stdout } = await at.rollcall('secret', 'scan', 'fleet');
  expect(stdout).toContain('Searched only one process tree (`scan_processes`) on: current');
  expect((await at.ask<ScanAnswer>('GET', '/v1/secrets/fleet/scan')).hosts).toMatchObject([
    { host: 'current', copies: [{ pid: own.pid }], isComplete: true },
    { host: 'released', copies: [], isPending: false, isTimedOut: false },
  ]);
});
