/** The system calls with which the agent replaces a managed file. They take file descriptors. */
import { constants } from 'node:os';
import { libc } from './libc.ts';

const F_SETSIG = 10;
const F_SETLEASE = 1_024;
const READ_LEASE = 0n;
const NO_LEASE = 2n;
/** The limit of Linux for one value, and for the list of names. */
const MAX_BYTES = 65_536;
/** The kernel computes these from the content. */
const COMPUTED = ['security.ima', 'security.evm'];
/** While the security module of such a label is active, it gives one to every new file. */
const LABELS = ['security.selinux', 'security.SMACK64'];

/** Copies a file's extended attributes, which include its ACL and SELinux label, to a new file. Returns whether it has succeeded. */
export function copyAttributes(from: number, to: number): boolean {
  const c = libc();
  const buffer = Buffer.alloc(MAX_BYTES);
  const size = BigInt(MAX_BYTES);
  const listNames = (fd: number): string[] =>
    buffer.toString('utf8', 0, Math.max(0, Number(c.flistxattr(fd, buffer, size)))).split('\0');
  // A new file inherits the default ACL of its folder, which may admit more users.
  c.fremovexattr(to, 'system.posix_acl_access');
  const ofNewFile = listNames(to);
  return listNames(from)
    .filter((name) => name !== '' && !COMPUTED.includes(name))
    .every((name) => {
      const length = c.fgetxattr(from, name, buffer, size);
      const isCopied = length >= 0n && c.fsetxattr(to, name, buffer, length, 0) === 0;
      return isCopied || isLeftoverLabel(name, ofNewFile);
    });
}

/**
 * Returns whether the attribute is the label of a security module that is turned off, given the attributes that a new file
 * has received. Such a label has no effect, and many kernels let only a process with CAP_SYS_ADMIN set it.
 */
export function isLeftoverLabel(name: string, ofNewFile: readonly string[]): boolean {
  return LABELS.includes(name) && !ofNewFile.includes(name);
}

/** Whether the kernel confirms that no process has the file open for writing. It grants a lease only then. */
export function isUnwritten(fd: number): boolean {
  // A writer that comes during the lease causes a signal, and the default one would end this process.
  libc().fcntl(fd, F_SETSIG, BigInt(constants.signals.SIGURG));
  return libc().fcntl(fd, F_SETLEASE, READ_LEASE) === 0 && libc().fcntl(fd, F_SETLEASE, NO_LEASE) === 0;
}
