/** Extended attributes hold a file's ACL and its SELinux label. */
import { libc } from './libc.ts';

/** The limit of Linux for one value, and for the list of names. */
const MAX_BYTES = 65_536;
/** The kernel computes these from the content. */
const COMPUTED = ['security.ima', 'security.evm'];

/** Takes file descriptors, and returns whether it has succeeded. */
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
