/** Tells from their inodes whether files have changed. No user can set the time of an inode's last change. */
import { lstat } from 'node:fs';

/** Some file systems count in seconds, so a second change this soon after the first could get the same time. */
const TIMESTAMP_STEP_MS = 2_000;

/** With callbacks, because a promise for each file costs more than its system call. `paths` must not be empty. */
export function fingerprint(paths: readonly string[], nowMs: number = Date.now()): Promise<string | undefined> {
  return new Promise((resolve) => {
    const parts: string[] = [];
    let missing = paths.length;
    paths.forEach((path, index) => {
      lstat(path, (error, found) => {
        if (error !== null || nowMs - found.ctimeMs < TIMESTAMP_STEP_MS) return resolve(undefined);
        parts[index] = `${found.dev} ${found.ino} ${found.size} ${found.ctimeMs}`;
        missing -= 1;
        if (missing === 0) resolve(parts.join());
      });
    });
  });
}
