import { FakeClock } from '@rollcall/core/testing';
import { PlatformError } from '@rollcall/platforms/secret-store';
import { readAgentConfig } from '@rollcall/protocol';
import { evaluatePlatforms } from '@rollcall/protocol/internal/platform-checks';
import { expect, it, vi } from 'vitest';
import type { OpenedStore } from '../stores/store-ports.ts';
import { checkPlatforms } from './check-platforms.ts';
import { uncheckedPlatforms } from './unchecked-platforms.ts';

async function check(given: Partial<OpenedStore['store']>, settings: object = {}, clock = new FakeClock()) {
  const text = JSON.stringify({ token_files: [{ name: 'ci', secret: 'fleet', store: 'vault://kv/ci', ...settings }] });
  const { tokenFiles = [] } = readAgentConfig({ file: 'agent.yaml', text }, {});
  const change = vi.fn();
  const store = { read: async () => undefined, write: change, setState: change, ...given };
  const checks = await checkPlatforms(
    clock,
    { tokenFiles, openStore: async () => ({ store }) },
    new AbortController().signal,
  );
  expect(change).not.toHaveBeenCalled();
  return {
    results: checks.map(({ action, result }) => `${action} ${result}`),
    findings: evaluatePlatforms(checks, '').map(({ code, text }) => `${code}: ${text}`),
  };
}

it.each([
  [true, ['store_denied: Missing permissions: delete, destroy.']],
  [false, []],
])('names only the permissions that the agent needs with retire_versions: %s', async (retires, findings) => {
  const checkAccess: OpenedStore['store']['checkAccess'] = async ({ retiresVersions }) => [
    { permission: 'update', result: 'allowed' },
    ...(retiresVersions ? ['delete', 'destroy'] : []).map((permission) => ({ permission, result: 'denied' as const })),
  ];
  expect(await check({ checkAccess }, { retire_versions: retires })).toMatchObject({ findings });
});

it.each([
  ['a refused login', undefined, 0, 'Cannot read: no.'],
  ['a denied read', 'get', 1, 'Missing permission: get. no.'],
])('asks for more only if the login works: %s', async (_, permission, calls, text) => {
  const checkAccess = vi.fn(async () => []);
  const read = () => Promise.reject(new PlatformError('denied', 'no', undefined, permission));
  expect((await check({ read, checkAccess })).findings).toEqual([`store_denied: ${text}`]);
  expect(checkAccess).toHaveBeenCalledTimes(calls);
});

it('counts what it cannot try neither as passed nor as a finding', async () => {
  expect(await check({})).toEqual({ results: ['read passed', 'write unchecked'], findings: [] });
  expect(await check({}, { store: 'command', store_command: ['/bin/save'] })).toEqual({
    results: ['read unchecked', 'write unchecked'],
    findings: [],
  });
  expect(
    uncheckedPlatforms([{ path: '/etc/token' }, { path: 'vault://kv/ci' }], [{ secret: 'db' }], false),
  ).toMatchObject([
    { platform: 'issuer of db', result: 'unchecked' },
    { platform: 'vault://kv/ci', result: 'unchecked' },
  ]);
});

it('answers although a store hangs, and ends its request', async () => {
  const clock = new FakeClock();
  const read = vi.fn((_signal: AbortSignal) => new Promise<never>(() => undefined));
  const checking = check({ read }, {}, clock);
  await clock.advance(45_000);
  expect((await checking).results).toEqual(['access unchecked']);
  expect(read.mock.calls[0]?.[0].aborted).toBe(true);
});
