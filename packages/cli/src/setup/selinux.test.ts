import { RollcallError } from '@rollcall/core/errors';
import { expect, it } from 'vitest';
import type { Io } from '../ports.ts';
import { findDaemon } from './daemon.ts';
import { checkSelinux } from './selinux.ts';

const LOGIN = 'unconfined_u:unconfined_r:unconfined_t:s0-s0:c0.c1023\0';
const ROLLCALL = 'unconfined_u:unconfined_r:rollcall_t:s0-s0:c0.c1023\0';

/** A host on which every unit fails to start. `allowExecmem` is undefined if the boolean does not exist. */
function hostWith(allowExecmem: string | undefined, context: string): Io {
  const texts = new Map([
    ['/sys/fs/selinux/booleans/allow_execmem', allowExecmem],
    ['/proc/self/attr/current', context],
  ]);
  const read = async (path: string): Promise<Uint8Array> => {
    const text = texts.get(path);
    if (text === undefined) throw Object.assign(new Error(path), { code: 'ENOENT' });
    return Buffer.from(text);
  };
  const systemctl = (): Promise<string> => Promise.reject(new RollcallError('start_failed', { log: 'journalctl' }));
  return { files: { read }, machine: { hasUnit: async () => true, systemctl } } as unknown as Io;
}

it.each([
  ['denies execmem, and Rollcall lacks its domain', '0 0', LOGIN, ['selinux_module_missing']],
  ['denies execmem, and Rollcall has its domain', '0 0', ROLLCALL, []],
  ['allows execmem', '1 1', LOGIN, []],
  ['is not loaded', undefined, 'unconfined\n', []],
])('checks a policy that %s', async (_, allowExecmem, context, codes) => {
  const findings = await checkSelinux(hostWith(allowExecmem, context));
  expect(findings.map(({ code }) => code)).toEqual(codes);
});

it.each([
  [LOGIN, { cause: expect.stringContaining('SELinux'), fix: expect.stringContaining('semodule -i') }],
  [ROLLCALL, {}],
])('adds SELinux to the failed start of a unit only if Rollcall lacks its domain: %s', async (context, added) => {
  const daemon = await findDaemon(hostWith('0 0', context), 'agent', { dir: '/state', flags: [], isStandard: true });
  const { code, details } = (await daemon.start().catch((error: unknown) => error)) as RollcallError;
  expect({ code, details }).toEqual({ code: 'start_failed', details: { log: 'journalctl', ...added } });
});
