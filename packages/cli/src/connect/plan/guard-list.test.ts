import { expect, it } from 'vitest';
import type { UnitKey } from './guard-keys.ts';
import { guardList } from './guard-list.ts';

const assignment = { list: { variable: 'OLD_KEYS', format: 'comma' } };
const key = { variable: 'KEY', versions: [{ version: 1, token: 'v1' }], assignment } as unknown as UnitKey;
const connect = (text: string, isConnected: boolean, dropOldKey = false): Promise<void> =>
  guardList({ variables: new Map() }, { path: '/srv/.env', text, isConnected }, key, { dropOldKey });

it.each([
  ['OLD_KEYS = a,b', true],
  ['OLD_KEYS=a, b', true],
  ['OLD_KEYS=a!b', true],
  ['OLD_KEYS="$EARLIER"', true],
  ['OLD_KEYS=a', false],
])('refuses to hide %s (connected: %s)', async (text, isConnected) => {
  await expect(connect(text, isConnected)).rejects.toMatchObject({ code: 'key_still_needed' });
  await expect(connect(text, isConnected, true)).resolves.toBeUndefined();
});

it.each([
  ["A=1\r\nOLD_KEYS='a!b'\r\n", true],
  ['OLD_KEYS = []', true],
  ['OLD_KEYS = getenv("OLD_KEYS")', true],
  ['OLD_KEYS=v1', false],
])('accepts %j (connected: %s)', async (text, isConnected) => {
  await expect(connect(text, isConnected)).resolves.toBeUndefined();
});
