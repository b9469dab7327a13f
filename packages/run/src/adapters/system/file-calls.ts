/** The system calls with which the agent replaces a managed file. They take file descriptors. */
import { constants } from 'node:os';
import { libc } from './libc.ts';

const [F_SETSIG, F_SETLEASE] = [10, 1_024];
const [READ_LEASE, NO_LEASE] = [0n, 2n];
/** The limit of Linux for one value, and for the list of names. */
const MAX_BYTES = 65_536;
/** The kernel computes these from the content. */
const COMPUTED = ['security.ima', 'security.evm'];

/** Extended attributes hold a file's ACL and its SELinux label. Returns whether it has succeeded. */
export function copyAttributes(from: number, to: number): boolean {
  const c = libc();
  const [buffer, size] = [Buffer.alloc(MAX_BYTES), BigInt(MAX_BYTES)];
  const names = buffer.toString('utf8', 0, Math.max(0, Number(c.flistxattr(from, buffer, size)))).split('\0');
  // A new file inherits the default ACL of its folder, which may admit more users.
  c.fremovexattr(to, 'system.posix_acl_access');
  return names
    .filter((name) => name !== '' && !COMPUTED.includes(name))
    .every((name) => {
      const length = c.fgetxattr(from, name, buffer, size);
      return length >= 0n && c.fsetxattr(to, name, buffer, length, 0) === 0;
    });
}

/** Whether the kernel confirms that no process has the file open for writing. It grants a lease only then. */
export function isUnwritten(fd: number): boolean {
  // A writer that comes during the lease causes a signal, and the default one would end this process.
  libc().fcntl(fd, F_SETSIG, BigInt(constants.signals.SIGURG));
  return libc().fcntl(fd, F_SETLEASE, READ_LEASE) === 0 && libc().fcntl(fd, F_SETLEASE, NO_LEASE) === 0;
}
