/** Implements `EditPorts` with the file system. */

import { constants, type Stats } from 'node:fs';
import { open, readdir, realpath } from 'node:fs/promises';
import { isUserUnit } from '@rollcall/core/internal/units';
import { limits } from '@rollcall/core/limits';
import type { ReadFile } from '../../units/digest-unit-files.ts';
import type { EditPorts } from '../../units/watch-edits.ts';
import { findOwner } from '../system/user-accounts.ts';
import { readAsUser } from '../system/user-files.ts';
import { managerFor } from './unit-managers.ts';

/** The agent reads each one every second, and the user of a user unit can create any number. */
const MOST_DROP_INS = 64;

export const systemEdits: EditPorts = {
  read: async (path, unit) =>
    isUserUnit(unit) ? readUserFile(path, unit) : readRegularFile(path).catch(() => undefined),
  async listOverrides(unit) {
    const path = managerFor(unit).overridePath(unit);
    if (path === undefined) return [];
    const dropIns = (await readdir(`${path}.d`).catch(() => [])).filter((name) => /^[^.].*\.conf$/.test(name));
    return [path, ...dropIns.slice(0, MOST_DROP_INS).map((name) => `${path}.d/${name}`)];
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
  return toReadFile(path, buffer.subarray(0, bytesRead), await file.stat());
}

function readUserFile(path: string, unit: string): ReadFile | undefined {
  const owner = findOwner(unit);
  const file = owner && readAsUser(owner, path, limits.tokenFileMaxBytes);
  return file?.content && toReadFile(file.path, file.content, file.stats);
}

function toReadFile(path: string, content: Buffer, { ino, size, ctimeMs, mtimeMs }: Stats): ReadFile {
  return { path, content, stamp: `${ino} ${size} ${ctimeMs}`, modifiedAtMs: mtimeMs };
}
