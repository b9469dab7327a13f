/** A job calls wrapped daemons on two hosts, while the agent of one is down. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RotationStatus } from '@rollcall/protocol';
import { expect, it, onTestFinished } from 'vitest';
import { startChild } from '../harness/child.ts';
import { freePort } from '../harness/fleet.ts';
import { useFleet } from '../harness/use-fleet.ts';
import { sleep } from '../harness/wait-until.ts';

const OLD = 'the-token-that-the-two-jobs-began-with';
const WAIT = { timeout: 60_000, interval: 200 };
const fleet = useFleet({ hubFlags: ['--heartbeat', '3s', '--quiet-window', '1h'] });
const status = (): Promise<RotationStatus> => fleet().ask('GET', '/v1/rotations/fleet');

async function startHost(host: string) {
  const front = await freePort();
  const back = await freePort();
  const config = ['--config', fleet().write(`state-${host}.yaml`, 'log_level: info\n')];
  const agent = fleet().startAgent(
    host,
    ...config,
    '--join',
    fleet().write(`${host}.token`, await fleet().addHost(host)),
  );
  await fleet().waitUntil('the host has the secret', async () => (await fleet().agentStatus(host)).tokens?.length);
  const flags = `--secret fleet --name api --listen 127.0.0.1:${front} --to :${back}`.split(' ');
  const daemon = ['python3', join(import.meta.dirname, 'daemon.py'), 'FLEET_KEY', `${back}`, '0'];
  const args = ['run', '--state', fleet().stateOf(host), ...flags, '--', ...daemon];
  const wrapper = startChild({ name: 'run', args, recorder: fleet().recorder });
  onTestFinished(async () => void (await wrapper.kill('SIGTERM')));
  const call = async (userAgent: string, token: string): Promise<number> =>
    (await fetch(`http://127.0.0.1:${front}/`, { headers: { 'user-agent': userAgent, 'x-node-token': token } })).status;
  await expect.poll(() => call('test/1', ''), WAIT).toBe(401);
  return { agent, call, startAgain: () => fleet().startAgent(host, ...config) };
}

it('judges each job by its last call, and not by the last report', async () => {
  const file = fleet().write('env', `FLEET_KEY=${OLD}\n`);
  expect(
    await fleet().rollcall('secret', 'import', 'fleet', '--env-file', file, '--variable', 'FLEET_KEY'),
  ).toMatchObject({ code: 0 });
  const [prompt, late] = await Promise.all([startHost('a'), startHost('b')]);
  await expect.poll(() => fleet().rollcall('rotation', 'start', 'fleet', '--auto'), WAIT).toMatchObject({ code: 0 });
  await expect.poll(status, { ...WAIT, timeout: 120_000 }).toMatchObject({ rotation: { phase: 'observe' } });
  const current = readFileSync(`${fleet().stateOf('a')}.d/tokens/api/send`, 'utf8');
  const holders = async (): Promise<string[]> => {
    const { blockers, unverified } = await status();
    return [...new Set(JSON.stringify([blockers, unverified]).match(/\w+(?=-job)/g))].sort();
  };

  await late.agent.kill('SIGTERM');
  const early = [await late.call('reverted-job', current), await late.call('repaired-job', OLD)];
  await sleep(4_000);
  const last = [await prompt.call('repaired-job', current), await prompt.call('reverted-job', OLD)];
  // It shows when the late report has arrived.
  const witness = await late.call('witness-job', OLD);
  expect([...early, ...last, witness]).toEqual([200, 200, 200, 200, 200]);
  await expect.poll(holders, WAIT).toEqual(['reverted']);

  late.startAgain();
  await expect.poll(holders, WAIT).toEqual(['reverted', 'witness']);
});
