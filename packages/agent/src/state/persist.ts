/**
 * The only function that writes the state. It replaces the older slot atomically, and reads it back. Only then does the
 * new state take effect. A failure at any point leaves the active slot untouched.
 */

import { equalBytes } from '@rollcall/core/bytes';
import { type Replacement, replaceAtomically } from '@rollcall/core/internal/replace-atomically';
import type { JsonValue } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import type { Files } from '@rollcall/core/ports';
import { type SlotIndex, slotPath, TEMPORARY_NAME, unwritable } from './files-on-disk.ts';
import { encodeSlot } from './slot.ts';

/** The slot that holds the current state. */
export interface InForce {
  readonly slot: SlotIndex;
  readonly counter: number;
  /** For a slot in an earlier format: the name of the copy to save before the first write. */
  readonly copyTo?: string;
}

/** Resolves once `state` is durable. On `disk_full` or `state_unwritable`, the previous state remains active. */
export type Persist = (state: JsonValue) => Promise<void>;

/** The caller must hold the directory lock and must not write concurrently. */
export function createPersist(files: Files, directory: string, loaded: InForce | undefined): Persist {
  let inForce = loaded;
  let busy = false;

  return async (state) => {
    if (busy) throw new Error('persist: one write at a time');
    busy = true;
    try {
      if (inForce?.copyTo !== undefined) await copySlot(files, directory, inForce.slot, inForce.copyTo);
      // A write that failed after its rename may still be on disk, so the retry overwrites the same slot.
      const slot = inForce?.slot === 0 ? 1 : 0;
      const counter = (inForce?.counter ?? 0) + 1;
      await writeSlot(files, directory, slotPath(directory, slot), encodeSlot({ counter, state }));
      inForce = { slot, counter };
    } finally {
      busy = false;
    }
  };
}

async function copySlot(files: Files, directory: string, slot: SlotIndex, name: string): Promise<void> {
  const copy = `${directory}/${name}`;
  const bytes = await files.read(slotPath(directory, slot), limits.stateFileMaxBytes).catch((error: unknown) => {
    throw unwritable(copy, error);
  });
  await writeSlot(files, directory, copy, bytes);
}

async function writeSlot(files: Files, directory: string, path: string, bytes: Uint8Array): Promise<void> {
  const readBack = async (): Promise<void> => {
    const found = await files.read(path, limits.stateFileMaxBytes);
    if (!equalBytes(found, bytes)) throw new Error('read-back verification failed');
  };
  try {
    await replaceStateFile(files, path, bytes, { temporary: `${directory}/${TEMPORARY_NAME}`, afterRename: readBack });
  } catch (error) {
    throw unwritable(path, error);
  }
}

/** Like `replaceAtomically`, but refuses a file that the agent could not read again because of its size. */
export async function replaceStateFile(
  files: Files,
  path: string,
  bytes: Uint8Array,
  how?: Replacement,
): Promise<void> {
  if (bytes.length > limits.stateFileMaxBytes) throw new RangeError('the state exceeds the maximum file size');
  await replaceAtomically(files, path, bytes, how);
}
