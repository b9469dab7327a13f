/** Copies the running executable with its libraries, so that it starts in any image: with musl, or with no C library. */
import { chmodSync, closeSync, copyFileSync, mkdirSync, openSync, readdirSync, readSync, writeSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { isSea } from 'node:sea';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { LOADER_FILE, planRelocation } from '../relocate-elf.ts';

/** Returns the path of the copy, which works only there. Throws `run_install_failed`. */
export function installExecutable(into: string): string {
  if (!isSea()) throw new RollcallError('run_install_failed', { cause: 'this is not the single executable' });
  const directory = resolve(into);
  const { loader, patches } = withFile(process.execPath, 'r', (fd) =>
    planRelocation(directory, (at, length) => {
      const bytes = Buffer.alloc(length);
      return bytes.subarray(0, readSync(fd, bytes, 0, length, at));
    }),
  );
  const copy = (from: string, name: string): string => {
    const path = join(directory, name);
    copyFileSync(from, path);
    chmodSync(path, 0o755);
    return path;
  };
  const { sharedObjects } = process.report.getReport() as { sharedObjects: string[] };
  try {
    mkdirSync(directory, { recursive: true });
    // An init container can run twice. Any other directory may have libraries that must not be replaced.
    const present = readdirSync(directory);
    if (present.length > 0 && !present.includes(LOADER_FILE))
      throw new RollcallError('run_install_failed', { cause: 'the directory is not empty' });
    copy(loader, LOADER_FILE);
    for (const path of sharedObjects) if (path.startsWith('/') && path !== loader) copy(path, basename(path));
    const executable = copy(process.execPath, 'rollcall');
    withFile(executable, 'r+', (fd) => patches.map(({ at, bytes }) => writeSync(fd, bytes, 0, bytes.length, at)));
    return executable;
  } catch (error) {
    if (isRollcallError(error)) throw error;
    throw new RollcallError('run_install_failed', { cause: (error as NodeJS.ErrnoException).code ?? 'unknown' });
  }
}

function withFile<T>(path: string, flags: string, use: (fd: number) => T): T {
  const fd = openSync(path, flags);
  try {
    return use(fd);
  } finally {
    closeSync(fd);
  }
}
