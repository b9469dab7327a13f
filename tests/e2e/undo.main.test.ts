/** A finished rotation locks a client out, because its server has no agent. One command repairs that. */
import { readFileSync } from 'node:fs';
import type { RotationStatus } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { useFleet } from './harness/use-fleet.ts';

/** The only password that the server knows. */
const OLD = 'the-password-that-the-server-has-always-had';
const WAIT = { timeout: 60_000, interval: 200 };

const fleet = useFleet({ hubFlags: ['--heartbeat', '300ms', '--quiet-window', '2s'] });
const phase = async () => (await fleet().ask<RotationStatus>('GET', '/v1/rotations/pull')).rotation.phase;

async function rollcall(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await fleet().rollcall(...args);
  expect(code, stdout + stderr).toBe(0);
  return stdout;
}

it('restores a managed file after the rotation has finished, and keeps the saved report valid', async () => {
  const env = fleet().write('pull.env', `PASSWORD=${OLD}\n`);
  await rollcall('secret', 'import', 'pull', '--env-file', env, '--variable', 'PASSWORD', '--used-by', 'all');
  await rollcall('rotation', 'accept', 'pull', 'no_service', '--for', 'all', '--reason', 'Our own server checks it');
  const before = `# The nightly job\npassword = ${OLD}\n`;
  const file = fleet().write('searched/job.conf', before);
  const token = fleet().write('token', await fleet().addHost('a'));
  fleet().startAgent('a', '--config', fleet().write('state-a.yaml', 'log_level: info\n'), '--join', token);
  await fleet().waitUntil('the host has the secret', async () => (await fleet().agentStatus('a')).tokens?.length === 1);
  await rollcall('service', 'connect', file, '--yes', '--state', fleet().stateOf('a'));

  await rollcall('rotation', 'start', 'pull', '--auto', 'all');
  await expect.poll(phase, WAIT).toBe('done');
  expect(readFileSync(file, 'utf8')).not.toContain(OLD);
  expect(await rollcall('rotation', 'status', 'pull')).toContain('rollcall rotation rollback pull --reason TEXT');
  const saved = fleet().write('finished.html', await rollcall('rotation', 'report', 'pull'));

  await rollcall('rotation', 'rollback', 'pull', '--reason', 'locked out', '--yes');
  await expect.poll(() => readFileSync(file, 'utf8'), WAIT).toBe(before);
  await expect.poll(phase, WAIT).toBe('rolled_back');

  const page = await rollcall('rotation', 'report', 'pull');
  expect(page).toContain('The rotation had finished, and an operator later rolled it back.');
  const log = fleet().write('audit.jsonl', await rollcall('audit', 'export'));
  for (const report of [saved, fleet().write('undone.html', page)])
    await rollcall('audit', 'verify', log, '--hub-root-file', `${fleet().dir}/hub/hub-root.json`, '--report', report);
});
