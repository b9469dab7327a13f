/** A real ext4 file system in an image file, which a test can fill up or cut the power of. */
import { execFileSync, spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, statfsSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export interface LoopDisk {
  readonly path: string;
  /** Returns a function that restores the device's current contents, without unsynced data. */
  snapshot(): () => void;
  sync(): void;
  /** Leaves about `freeBytes`. Returns a function that frees the space again. */
  fill(freeBytes: number): () => void;
  remove(): void;
}

/** `undefined` if this user cannot mount a loop device. */
export function createLoopDisk(): LoopDisk | undefined {
  const dir = mkdtempSync(join(tmpdir(), 'rc-disk-'));
  const image = join(dir, 'image');
  const path = join(dir, 'mount');
  // These options stop ext4 from hiding a missing fsync.
  const mount = () => execFileSync('mount', ['-o', 'loop,noauto_da_alloc,commit=600', image, path], { stdio: 'pipe' });
  const remove = () => {
    spawnSync('umount', ['-l', path]);
    rmSync(dir, { recursive: true });
  };
  try {
    mkdirSync(path);
    writeFileSync(image, '');
    truncateSync(image, 8 * 2 ** 20);
    execFileSync('mkfs.ext4', ['-q', '-m', '0', image]);
    mount();
  } catch {
    remove();
    return undefined;
  }
  let snapshots = 0;
  return {
    path,
    remove,
    sync: () => void execFileSync('sync', ['-f', path]),
    snapshot: () => {
      snapshots += 1;
      const copy = `${image}.${snapshots}`;
      execFileSync('cp', ['--sparse=always', image, copy]);
      return () => {
        execFileSync('umount', ['-l', path]);
        rmSync(image);
        copyFileSync(copy, image);
        mount();
      };
    },
    fill: (freeBytes) => {
      const filler = join(path, 'filler');
      const { bavail, bsize } = statfsSync(path);
      spawnSync('fallocate', ['-l', String(bavail * bsize - freeBytes), filler]);
      return () => rmSync(filler);
    },
  };
}
