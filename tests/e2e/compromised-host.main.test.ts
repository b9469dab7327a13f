/** `host compromised` with real agents: a healthy host, a stolen one, and the intruder under another name. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { useFleet } from './harness/use-fleet.ts';

const fleet = useFleet({ hubFlags: ['--heartbeat', '1s', '--quiet-window', '2s'] });
const PATIENTLY = { withinMs: 150_000, everyMs: 300 };

const pathOf = (name: string): string => join(fleet().dir, name);
const read = (host: string, file: string): string => readFileSync(pathOf(`out-${host}/${file}`), 'utf8').trim();

async function rollcall(exit: number, line: string): Promise<string> {
  const { code, stdout, stderr } = await fleet().rollcall(...line.split(' '));
  expect(code, stdout + stderr).toBe(exit);
  return stdout + stderr;
}

it('gives the new version to healthy hosts only', { timeout: 400_000 }, async () => {
  await rollcall(0, 'pool add web --hosts web-*');
  await rollcall(0, `pool token web --token-out ${pathOf('web.token')}`);
  await rollcall(0, 'secret create api --used-by pool:web');
  for (const host of ['web-stolen', 'web-healthy', 'web-intruder']) {
    const files = `token_files:\n  - {name: app, secret: api, path: ${pathOf(`out-${host}`)}}\n`;
    const config = fleet().write(`${host}.yaml`, files);
    fleet().startAgent(host, '--join', pathOf('web.token'), '--host', host, '--config', config);
    await fleet().waitUntil(`${host} has the token`, async () => read(host, 'send') !== '', PATIENTLY);
  }
  const leaked = read('web-stolen', 'send');
  expect(await rollcall(0, 'host evict web-stolen --yes')).toMatch(/pool token of web.*host compromised web-stolen/s);
  expect(await rollcall(2, 'host compromised web-stolen')).toContain('This will revoke the pool tokens of web');
  expect(await rollcall(3, 'host compromised web-stolen --yes')).toMatch(/web-intruder .* 127\.0\.0\.1.*autoscaler/s);
  expect(await fleet().ask('GET', '/v1/rotations')).toEqual({ rotations: [] });

  const decided = await rollcall(
    0,
    'host compromised web-stolen --trust web-healthy --others evict --deadline 15s --yes',
  );
  expect(decided).toContain('Locked out web-intruder.');
  await rollcall(0, `pool token web --token-out ${pathOf('next.token')}`);
  const isDone = async () =>
    (await fleet().ask<{ compromises: [] }>('GET', '/v1/compromises')).compromises.length === 0;
  await fleet().waitUntil('the list is done', isDone, PATIENTLY);
  expect(read('web-healthy', 'accept')).not.toContain(leaked);
  expect(read('web-intruder', 'accept')).toBe(leaked);

  await rollcall(0, 'host unban web-stolen');
  await rollcall(0, `host rejoin web-stolen --token-out ${pathOf('rejoin.token')}`);
  fleet().startAgent('reinstalled', '--join', pathOf('rejoin.token'), '--host', 'web-stolen');
  const isActive = async () =>
    (await fleet().ask<{ host: { status: string } }>('GET', '/v1/hosts/web-stolen')).host.status === 'active';
  await fleet().waitUntil('the reinstalled machine has joined', isActive, PATIENTLY);
  const repeated = await rollcall(3, 'host compromised web-stolen');
  expect(repeated).toMatch(/NOT\s+lock\s+out.*rollcall host compromised web-stolen --again/s);
  expect(await isActive()).toBe(true);
  expect(await rollcall(0, 'host compromised web-stolen --again --dry-run')).toContain('will lock out web-stolen.');
  // A script for 0.5.0 has no --again.
  const second = await rollcall(0, 'host compromised web-stolen --others trust --yes');
  expect(second).toContain('Locked out web-stolen.');
  expect(await isActive()).toBe(false);
});
