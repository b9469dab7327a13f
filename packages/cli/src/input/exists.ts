import type { Io } from '../ports.ts';

/** Returns whether this user can see a file or directory at the path. */
export function exists({ files }: Pick<Io, 'files'>, path: string): Promise<boolean> {
  return files.stat(path).then(
    () => true,
    () => false,
  );
}
