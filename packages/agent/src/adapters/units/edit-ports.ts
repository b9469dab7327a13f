/** Implements `EditPorts` with the file system. */
import { constants } from 'node:fs';
import { open, readdir, realpath } from 'node:fs/promises';
import { limits } from '@rollcall/core/limits';
import type { ReadFile } from '../../units/sight-files.ts';
import type { EditPorts } from '../../units/watch-edits.ts';

const UNITS = '/etc/systemd/system';

export const systemEdits: EditPorts = {
  read: (path) => readRegularFile(path).catch(() => undefined),
  async listOverrides(unit) {
    const dropIns = (await readdir(`${UNITS}/${unit}.d`).catch(() => [])).filter((name) => /^[^.].*\.conf$/.test(name));
    return [`${UNITS}/${unit}`, ...dropIns.map((name) => `${UNITS}/${unit}.d/${name}`)];
  },
  volatileDirectory: '/run/rollcall',
};

async function readRegularFile(given: string): Promise<ReadFile | undefined> {
  const path = await realpath(given);
  await using file = await open(path, constants.O_NOFOLLOW | constants.O_NONBLOCK);
  const before = await file.stat();
  if (!before.isFile() || before.size > limits.tokenFileMaxBytes) return undefined;
  const { buffer, bytesRead } = await file.read(Buffer.alloc(before.size));
  // Taken after the read, so that new content never comes with an old time.
  const { ino, size, ctimeMs, mtimeMs } = await file.stat();
  return { path, content: buffer.subarray(0, bytesRead), stamp: `${ino} ${size} ${ctimeMs}`, modifiedAtMs: mtimeMs };
}
