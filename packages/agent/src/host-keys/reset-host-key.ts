/**
 * Generates a new host key and keeps the host's identity. Unlike a key rotation, this does not rely on the old key,
 * which an attacker may have. The previous state is backed up in the state directory. The hub keeps encrypting
 * to the old key until an operator approves the new one.
 */

import { RollcallError } from '@rollcall/core/errors';
import { fill } from '@rollcall/core/internal/replace-atomically';
import { limits } from '@rollcall/core/limits';
import type { Random } from '@rollcall/core/ports';
import { type DurableState, encodeDurableState } from '../state/durable-state.ts';
import { FILE_MODE, slotPath, unwritable } from '../state/files-on-disk.ts';
import { loadState, type StateDirectory } from '../state/load.ts';
import { createPersist } from '../state/persist.ts';
import { generateNextKey, withoutPendingKeys } from './host-keys.ts';

export interface ResetHostKey {
  readonly host: string;
  /** Fingerprint of the old key. */
  readonly former: string;
  readonly fingerprint: string;
  /** Path of the backup, which contains the old private key. */
  readonly keptAs: string;
}

/**
 * The caller must hold the directory lock. Throws `identity_missing` if there is no state. Errors from `loadState`
 * propagate, so an unreadable state is never overwritten.
 */
export async function resetHostKey(
  place: StateDirectory,
  { random, nowMs }: { readonly random: Random; readonly nowMs: number },
): Promise<ResetHostKey> {
  const { files, directory } = place;
  const loaded = await loadState(place);
  if (loaded === undefined) throw new RollcallError('identity_missing', { directory });
  const { state, inForce } = loaded;
  const keptAs = `${directory}/state-before-${new Date(nowMs)
    .toISOString()
    .replaceAll(/[^0-9]/g, '')
    .slice(0, 14)}`;
  await copy(place, slotPath(directory, inForce.slot), keptAs);
  const hostKey = generateNextKey(state.hostKeys, undefined, random);
  // Drop a pending join, because its proof is bound to the old key. The operator can pass the join token again.
  const { joining: _joining, proving: _proving, ...kept } = withoutPendingKeys(state);
  const next: DurableState = { ...kept, hostKeys: [hostKey] };
  await createPersist(files, directory, inForce)(encodeDurableState(next));
  const former = state.hostKeys[0]?.public.fingerprint ?? '';
  return { host: state.host, former, fingerprint: hostKey.public.fingerprint, keptAs };
}

/** Syncs the backup, so that it is on disk before the new state is written. */
async function copy({ files, directory }: StateDirectory, from: string, to: string): Promise<void> {
  try {
    const bytes = await files.read(from, limits.stateFileMaxBytes);
    await fill(await files.create(to, FILE_MODE), bytes);
    await files.syncDirectory(directory);
  } catch (error) {
    throw unwritable(to, error);
  }
}
