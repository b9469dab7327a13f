/**
 * Keeps the request counts across a restart. A clean stop writes them, and the next start deletes the file before it counts. So after a
 * crash there is no file, and the counts begin at zero.
 */
import { utf8 } from '@rollcall/core/bytes';
import { type JsonObject, type JsonValue, parseJson } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import { renameFields } from '../legacy/stored-state.ts';
import { assertPrivate, systemCode, unwritable } from './files-on-disk.ts';
import type { StateDirectory } from './load.ts';
import { replaceStateFile } from './persist.ts';

const LISTENER = 'counters';
/** Unlike the listener's counts, this file is also written while the agent runs. */
export const SERVICES = 'services';

/** Reads and deletes the stored counts, if any. Throws if either fails; the counts are then unreliable. */
export async function takeKeptCounters(place: StateDirectory): Promise<JsonValue | undefined> {
  const kept = await readKeptCounters(place, LISTENER);
  if (kept === undefined) return undefined;
  await place.files.remove(`${place.directory}/${LISTENER}`);
  await place.files.syncDirectory(place.directory);
  return renameFields(kept);
}

/** Returns `undefined` if the file does not exist, and throws if it is unreadable. */
export async function readKeptCounters(
  { files, directory, uid }: StateDirectory,
  name: string,
): Promise<JsonValue | undefined> {
  const path = `${directory}/${name}`;
  try {
    assertPrivate(path, await files.stat(path), uid);
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return undefined;
    throw error;
  }
  return parseJson(await files.read(path, limits.stateFileMaxBytes));
}

export async function keepCounters(
  { files, directory }: StateDirectory,
  counters: JsonObject,
  name = LISTENER,
): Promise<void> {
  const path = `${directory}/${name}`;
  try {
    await replaceStateFile(files, path, utf8(`${JSON.stringify(counters)}\n`));
  } catch (error) {
    throw unwritable(path, error);
  }
}
