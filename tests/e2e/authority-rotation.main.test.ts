/** Replaces the intermediate and then the root of a running fleet. openssl and certtool judge the chains. */
import { rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import type { RotationStatus } from '@rollcall/protocol';
import { encodeCertificatePem, presentedChain } from '@rollcall/x509';
import { expect, it, onTestFinished } from 'vitest';
import { createFleet, type Fleet, freePort } from './harness/fleet.ts';
import { findTool, runTool } from './harness/tool.ts';
import { readBundlePem } from './harness/trust-bundle.ts';

const judges = Object.entries({
  openssl: (bundle: string, chain: string) => [
    'verify',
    '-x509_strict',
    '-purpose',
    'sslserver',
    '-trusted',
    bundle,
    '-untrusted',
    chain,
    chain,
  ],
  certtool: (bundle: string, chain: string) => [
    '--verify',
    '--verify-purpose',
    '1.3.6.1.5.5.7.3.1',
    '--load-ca-certificate',
    bundle,
    '--infile',
    chain,
  ],
}).filter(([name]) => findTool(name) ?? console.warn(`${name} is not installed: skipping its verdicts`));

function chainAt(port: number): Promise<string[] | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false }, () => {
      resolve(presentedChain(socket).map(encodeCertificatePem));
      socket.destroy();
    });
    socket.once('error', () => resolve(undefined));
  });
}

async function expectVerdict(fleet: Fleet, port: number, bundle: string, isValid: boolean): Promise<void> {
  const chain = fleet.write('served.pem', (await fleet.waitUntil('a chain is served', () => chainAt(port))).join(''));
  for (const [name, args] of judges) {
    const { code, stderr } = await runTool(name, args(fleet.write('bundle.pem', bundle), chain));
    expect(code === 0, `${name}: ${stderr}`).toBe(isValid);
  }
}

it('a fleet gets a new intermediate and a new root, and a host that was off follows', async () => {
  const fleet = await createFleet({ hubFlags: ['--heartbeat', '200ms', '--quiet-window', '1s'] });
  onTestFinished(() => fleet.close());
  const run = async (...args: string[]) => {
    const { code, stdout, stderr } = await fleet.rollcall(...args);
    expect(code, stderr).toBe(0);
    expect(stdout + stderr).not.toContain('PRIVATE KEY');
    return stdout;
  };
  const rotate = async (...root: string[]) => {
    const request = fleet.write('request.pem', await run('authority', 'request'));
    const chain = await run('authority', 'sign', request, ...root);
    await run('authority', 'rotate', fleet.write('chain.pem', chain), '--auto', 'all');
    return chain;
  };
  const reach = (wanted: string) =>
    fleet.waitUntil(`the rotation is at ${wanted}`, async () => {
      const { rotation, blockers } = await fleet.ask<RotationStatus>('GET', '/v1/rotations/authority');
      return [rotation.phase, ...blockers.map(({ who }) => who)].join(' ') === wanted;
    });
  const start = async (host: string, port: number) =>
    fleet.startAgent(
      host,
      '--join',
      fleet.write(`${host}.token`, await fleet.addHost(host)),
      '--listen',
      `127.0.0.1:${port}`,
    );
  const awakePort = await freePort();
  const offPort = await freePort();
  const awake = await start('awake', awakePort);
  const off = await start('off', offPort);
  const oldBundle = await readBundlePem(fleet);
  for (const port of [fleet.port, awakePort, offPort]) await expectVerdict(fleet, port, oldBundle, true);

  const oldRoot = `${fleet.files.offlineKey}.ca.pem`;
  const second = await rotate('--root', oldRoot);
  await reach('done');
  for (const port of [fleet.port, awakePort, offPort]) {
    expect(second).toContain((await chainAt(port))?.[1]);
    await expectVerdict(fleet, port, oldBundle, true);
  }

  rmSync(oldRoot);
  await off.kill('SIGTERM');
  const newRoot = join(fleet.dir, 'root-2.ca.pem');
  const third = await rotate('--new-root', newRoot, '--trust-domain', 'rollcall.internal');
  expect(statSync(newRoot).mode & 0o777).toBe(0o600);
  await reach('accept off');
  expect(await run('authority', 'show')).toMatch(/version 2: issuing.*version 3: trusted/s);
  await expectVerdict(fleet, fleet.port, oldBundle, true);
  await expectVerdict(fleet, awakePort, await readBundlePem(fleet), true);
  await fleet.ask('POST', '/v1/rotations/authority/exclude', { exclude: ['off'], reason: 'in repair' });
  await reach('done');

  fleet.startAgent('off', '--listen', `127.0.0.1:${offPort}`);
  await fleet.waitUntil('the host has a new certificate', async () =>
    third.includes((await chainAt(offPort))?.[1] ?? 'none yet'),
  );
  const newBundle = await run('authority', 'bundle');
  for (const port of [fleet.port, awakePort, offPort]) {
    await expectVerdict(fleet, port, newBundle, true);
    await expectVerdict(fleet, port, oldBundle, false);
  }
  expect(awake.stderr()).not.toMatch(/hub_untrusted|unauthenticated/);
});
