/** Decides from the kernel's access time whether any process has read a managed file since its last change. */

/** `unknown`: the file system does not record reads reliably. */
export type Reads = 'read' | 'unread' | 'unknown';

export interface AccessFacts {
  readonly atimeNs: bigint;
  readonly mtimeNs: bigint;
  /** The agent's own reads leave the access time as it is. */
  readonly hidesOwnReads: boolean;
  /** The file's line in /proc/self/mountinfo, if there is one. */
  readonly mount: string | undefined;
}

/** On a network file system, a cache can answer a read without any record. */
const LOCAL_TYPES = /^(?:ext[234]|xfs|btrfs|f2fs|zfs|tmpfs|overlay)$/;

/**
 * Returns whether the file has been read since its last change. Even with `relatime`, Linux records the first read after
 * a change. It records none through a read-only mount, so `unread` is no proof.
 */
export function evaluateReads({ atimeNs, mtimeNs, hidesOwnReads, mount = '' }: AccessFacts): Reads {
  const [ofMount = '', ofFileSystem = ''] = mount.split(' - ');
  const options = ofMount.split(' ')[5]?.split(',') ?? [];
  const recordsReads = LOCAL_TYPES.test(ofFileSystem.split(' ')[0] ?? '') && !options.includes('noatime');
  if (!hidesOwnReads || !recordsReads) return 'unknown';
  return atimeNs > mtimeNs ? 'read' : 'unread';
}
