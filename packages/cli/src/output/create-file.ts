import { RollcallError } from '@rollcall/core/errors';
import type { Io, NewFile } from '../ports.ts';

/** Writes a new file with mode 0600, or leaves none. Never overwrites a file. */
export async function createFile({ files }: Io, file: string, content: Uint8Array): Promise<void> {
  let created: NewFile | undefined;
  try {
    created = await files.create(file);
    await created.write(content);
  } catch (cause) {
    await created?.remove();
    throw new RollcallError('file_unwritable', { file, reason: (cause as { code?: string }).code ?? '' }, { cause });
  }
}
