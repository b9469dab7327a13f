/** Detects an SELinux policy under which Rollcall's services cannot start. */
import type { Finding } from '@rollcall/protocol';
import type { Io } from '../ports.ts';

const MODULE = '/usr/share/rollcall/rollcall.cil';
const EXECUTABLE = '/usr/bin/rollcall';
/** The reference policy has this boolean. Its file contains the active value and the pending one. */
const ALLOW_EXECMEM = '/sys/fs/selinux/booleans/allow_execmem';
const MAX_BYTES = 4_096;

/**
 * Returns a finding if the loaded policy denies `execmem` to services, and this process has not entered the domain of
 * Rollcall's module. It also does so in permissive mode, in which the services still start.
 */
export async function checkSelinux(io: Pick<Io, 'files'>): Promise<Finding[]> {
  const read = (path: string): Promise<string> =>
    io.files.read(path, MAX_BYTES).then(
      (content) => Buffer.from(content).toString(),
      () => '',
    );
  // Rollcall's own domain may not read the boolean, and the attempt would be logged as a denial.
  if ((await read('/proc/self/attr/current')).split(':')[2] === 'rollcall_t') return [];
  if (!(await read(ALLOW_EXECMEM)).startsWith('0')) return [];
  return [
    {
      code: 'selinux_module_missing',
      about: EXECUTABLE,
      text: 'While SELinux is enforcing, the hub, the agent, fronts and wrappers crash on startup, because the policy denies them execmem. They need Rollcall’s policy module, and this file needs the label that the module defines.',
      remedy: `semodule -i ${MODULE} && restorecon ${EXECUTABLE}`,
    },
  ];
}
