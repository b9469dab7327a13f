import { expect, it } from 'vitest';
import { watchHashedFiles } from './prove-files.ts';

const HASH = `{${'5f1c9a7e'.repeat(5)}Ab3dEf7h`;
const PASSWORD = 'q7Lw2Zr9Tb4Xn6Vc1Hd8Kf3M';

async function restart(secret: string, isRewritten: boolean): Promise<void> {
  let modifiedAtMs = 1;
  const context = { io: { machine: { loadSystemd: async () => ({ modifiedAtMs: async () => modifiedAtMs }) } } };
  const file = { path: '/etc/app.json', judged: [{ verdict: 'place', value: { secret } }] };
  const assertKept = await watchHashedFiles(context as never, 'app.service', [file as never]);
  if (isRewritten) modifiedAtMs += 1;
  return assertKept();
}

it('refuses a program that rewrites its file only if the secret there is a password hash', async () => {
  await expect(restart(HASH, true)).rejects.toMatchObject({ code: 'managed_file_unsupported' });
  await expect(restart(HASH, false)).resolves.toBeUndefined();
  await expect(restart(PASSWORD, true)).resolves.toBeUndefined();
});
