/** Node raises its soft limit of open files to the hard one, and a child would inherit that. */
import { closeSync, openSync } from 'node:fs';
import { attempt } from '../files/usable-files.ts';
import { libc } from '../system/libc.ts';

const RLIMIT_NOFILE = 7;
/** More than Node needs to start a process. */
const SPARE_FILES = 8;

/** Calls `start` with that soft limit, unless the wrapper's own connections leave no descriptors below it. */
export function withOpenFiles<T>(limit: number | undefined, start: () => T): T {
  const own = Buffer.alloc(16);
  if (limit === undefined || libc().getrlimit(RLIMIT_NOFILE, own) !== 0) return start();
  const lowered = Buffer.from(own);
  lowered.writeBigUInt64LE(BigInt(limit));
  libc().setrlimit(RLIMIT_NOFILE, lowered);
  try {
    const spare = Array.from({ length: SPARE_FILES }, () => attempt(() => openSync('/dev/null', 'r')));
    for (const fd of spare) if (fd !== undefined) closeSync(fd);
    if (spare.includes(undefined)) libc().setrlimit(RLIMIT_NOFILE, own);
    return start();
  } finally {
    libc().setrlimit(RLIMIT_NOFILE, own);
  }
}
