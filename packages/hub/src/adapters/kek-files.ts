/** The file operations of `hub rotate-kek`. */

import { readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { SecretBytes } from '@rollcall/core/keys';
import { encodeKek } from './files.ts';
import { giveFile } from './foreign-links.ts';
import { replaceFile } from './large-files.ts';

const OLD_COPY = /^(?:before-schema-\d+\.backup|hub\.db\.migrated)$/;

/** Writes the key atomically. Run as root, it gives the file to the owner of `oldFile`. */
export async function writeNextKek(file: string, kek: SecretBytes<'kek'>, oldFile: string): Promise<void> {
  await replaceFile(file, encodeKek(kek));
  if (process.getuid?.() === 0) giveFile(file, statSync(oldFile));
}

/** The copies of the database that migrations have left in the data directory. */
export function listOldCopies(dir: string): readonly string[] {
  return readdirSync(dir)
    .filter((name) => OLD_COPY.test(name))
    .map((name) => join(dir, name));
}

export function removeFile(file: string): void {
  rmSync(file, { force: true });
}
