import { expect, it } from 'vitest';
import type { Io } from '../ports.ts';
import { findLocalHub, resolveHubAddress } from './hub-address.ts';

function findWith(...existing: string[]) {
  const reject = (): Promise<never> => Promise.reject(Object.assign(new Error('missing'), { code: 'ENOENT' }));
  const stat = async (path: string) => (existing.includes(path) ? { kind: 'directory' } : reject());
  const io = { env: {}, files: { stat, read: reject } } as unknown as Io;
  return findLocalHub(io, resolveHubAddress({}, {}));
}

it('sends the operator to the hub’s host only if this host has an agent and no hub', async () => {
  await expect(findWith('/var/lib/rollcall-agent')).rejects.toMatchObject({
    code: 'hub_unreachable',
    details: { hint: expect.stringContaining('on the hub’s host') },
  });
  expect(await findWith()).toMatchObject({ path: '/run/rollcall/operator.sock' });
  expect(await findWith('/var/lib/rollcall-agent', '/var/lib/rollcall')).toMatchObject({
    path: '/var/lib/rollcall/operator.sock',
  });
});
