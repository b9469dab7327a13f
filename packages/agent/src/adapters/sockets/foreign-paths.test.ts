/** Tests that the agent does not run or open what another user could have put at a configured path. */

import { hash } from 'node:crypto';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ReleaseManifest } from '@rollcall/core/release';
import { FakeClock } from '@rollcall/core/testing';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { evaluateServices } from '../../doctor/evaluate-agent.ts';
import { runAgent } from '../../main.ts';
import { causeOf } from '../../state/files-on-disk.ts';
import { systemLogFiles } from '../logs/log-files.ts';
import { observeAgent } from '../status/doctor.ts';
import { systemProcesses } from '../system/system-processes.ts';
import { UpgradeDirectory } from '../upgrade/upgrade-directory.ts';

let dir: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'rollcall-paths-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

it.each(['', 'reload'])('runs no program if other users can write to ./%s', async (name) => {
  writeFileSync(join(dir, 'reload'), '#!/bin/sh\n', { mode: 0o700 });
  const options = { environment: {}, timeoutMs: 10_000, signal: new AbortController().signal };
  const run = () => systemProcesses.run([join(dir, 'reload')], options);
  expect(await run()).toEqual({ kind: 'exited', status: 0 });
  chmodSync(join(dir, name), 0o770);
  expect(await run()).toEqual({ kind: 'not_started', cause: expect.stringContaining('chmod go-w') });
});

it('runs no upgrade that other users could replace after its check', async () => {
  const file = join(dir, 'upgrade', 'rollcall-9.0.0');
  mkdirSync(join(dir, 'upgrade'), { mode: 0o700 });
  writeFileSync(file, 'release', { mode: 0o700 });
  const digest = hash('sha256', 'release', 'hex');
  const manifest = { version: '9.0.0', sha256: digest } as ReleaseManifest;
  const verify = () => new UpgradeDirectory(dir).verify(manifest).catch(causeOf);
  expect(await verify()).toBe(file);
  chmodSync(dir, 0o770);
  expect(await verify()).toBe('directory_unsafe');
});

it('follows a link to an access log only if no other user could have made the link', async () => {
  writeFileSync(join(dir, 'today.log'), '');
  symlinkSync('today.log', join(dir, 'access.log'));
  const read = async (name: string) => (await systemLogFiles.open(join(dir, name)))?.close().then(() => 'opened');
  expect(await read('access.log')).toBe('opened');
  chmodSync(dir, 0o770);
  await expect(read('access.log')).rejects.toMatchObject({ code: 'ELOOP' });
  expect(await read('today.log')).toBe('opened');
});

// Skipped without root, because the check applies only to root.
it.runIf(process.getuid?.() === 0)('does not start as root if others can replace the state directory', async () => {
  const stateDir = join(dir, 'state');
  mkdirSync(stateDir, { mode: 0o700 });
  const start = () => runAgent({ scanProcesses: 'none', stateDir }).catch(causeOf);
  expect(await start()).not.toBe('directory_unsafe');
  chmodSync(dir, 0o770);
  expect(await start()).toBe('directory_unsafe');
});

it('lets `rollcall doctor` name the unsafe directory of a socket', async () => {
  const tokenFiles = [{ name: 'api', path: join(dir, 'token'), service: { socket: join(dir, 'api.sock') } }];
  const ports = { clock: new FakeClock(), transport: { request: () => Promise.reject(new Error('unexpected')) } };
  const findings = async () => evaluateServices(await observeAgent(join(dir, 'state'), { tokenFiles }, ports));
  expect(await findings()).toEqual([]);
  chmodSync(dir, 0o770);
  expect(await findings()).toMatchObject([{ code: 'socket_directory_unsafe', remedy: `chmod go-w ${dir}` }]);
});
