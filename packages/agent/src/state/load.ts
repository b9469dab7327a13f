/**
 * Loads the agent's stored state at startup. The state directory has two files, called slots, which `persist.ts`
 * overwrites alternately with an increasing counter. The valid slot with the higher counter is the current state.
 *
 * An unreadable file never counts as absent, because the agent would then create a new identity. Instead the agent
 * stops, reports the file name, and changes nothing.
 */
import { dirname } from 'node:path';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { Files } from '@rollcall/core/ports';
import { isOldState, OLD_STATE_COPY, upgradeState } from '../legacy/stored-state.ts';
import { type DurableState, parseDurableState } from './durable-state.ts';
import {
  assertPrivate,
  DIRECTORY_MODE,
  type SlotIndex,
  slotPath,
  systemCode,
  unreadable,
  unwritable,
} from './files-on-disk.ts';
import type { InForce } from './persist.ts';
import { parseSlot, type Slot } from './slot.ts';

export interface Loaded {
  readonly state: DurableState;
  /** The slot that was loaded and its counter, from which the next write continues. */
  readonly inForce: InForce;
  /** Path of a damaged slot that was skipped in favor of the other one. The next write repairs it. */
  readonly damaged?: string;
}

export interface StateDirectory {
  readonly files: Files;
  readonly directory: string;
  /** The user that the agent runs as, who must own the directory. */
  readonly uid: number;
}

/**
 * Creates the state directory, or checks that the existing one is private. Its parent must exist.
 *
 * Throws `state_wrong_owner`, `state_loose_mode` or `state_unreadable` for an existing path that is unsuitable, and
 * `state_unwritable` or `disk_full` if the directory cannot be created.
 */
export async function prepareDirectory({ files, directory, uid }: StateDirectory): Promise<void> {
  try {
    assertDirectory(directory, await files.stat(directory), uid);
    return;
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw unreadable(directory, error);
  }
  try {
    await files.makeDirectory(directory, DIRECTORY_MODE);
  } catch (error) {
    throw unwritable(directory, error);
  }
}

/**
 * Returns the newest valid state. Returns `undefined` only if the directory is readable and both slots are absent.
 *
 * Throws `state_torn` if every slot that exists is damaged, `state_too_new` for an unknown format, `state_wrong_owner`
 * or `state_loose_mode` if the directory or a slot is not private, and `state_unreadable` for other failures.
 */
export async function loadState(at: StateDirectory): Promise<Loaded | undefined> {
  const { files, directory, uid } = at;
  const stat = await files.stat(directory).catch((error: unknown) => {
    throw unreadable(directory, error);
  });
  assertDirectory(directory, stat, uid);
  const slots = [await readSlot(at, 0), await readSlot(at, 1)] as const;
  const [a, b] = slots;
  if (a === 'absent' && b === 'absent') {
    await syncParent(files, directory);
    return undefined;
  }
  const slot = await newestDurableSlot(at, slots);
  if (slot === undefined) {
    // A slot is renamed into place only when it is complete. So even a single damaged slot means lost data, and not an
    // interrupted first write.
    const damaged = ([0, 1] as const)
      .filter((index) => slots[index] === 'damaged')
      .map((index) => slotPath(directory, index));
    throw new RollcallError('state_torn', { files: damaged });
  }
  const { counter, state } = slots[slot] as Slot;
  const durable = parse(slotPath(directory, slot), state);
  const other: SlotIndex = slot === 0 ? 1 : 0;
  return {
    state: durable,
    inForce: { slot, counter, ...(isOldState(state) && { copyTo: OLD_STATE_COPY }) },
    ...(slots[other] === 'damaged' ? { damaged: slotPath(directory, other) } : {}),
  };
}

type SlotContent = Slot | 'absent' | 'damaged';

async function readSlot({ files, directory, uid }: StateDirectory, slot: SlotIndex): Promise<SlotContent> {
  const path = slotPath(directory, slot);
  try {
    const stat = await files.stat(path);
    if (stat.kind !== 'file') throw new RollcallError('state_unreadable', { file: path, cause: 'not a file' });
    assertPrivate(path, stat, uid);
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return 'absent';
    throw unreadable(path, error);
  }
  const bytes = await files.read(path, limits.stateFileMaxBytes).catch((error: unknown) => {
    throw unreadable(path, error);
  });
  try {
    return parseSlot(bytes);
  } catch (error) {
    if (isRollcallError(error, 'state_torn')) return 'damaged';
    throw isRollcallError(error) ? new RollcallError(error.code, { ...error.details, file: path }) : error;
  }
}

/**
 * Returns the slot to load, or `undefined` if neither is valid.
 *
 * The rename of the newer slot may not be on disk yet, so the directory is synced before that slot is used. The sync
 * fails on a file system that became read-only after an error. In that case, returns the older slot if it contains a
 * credential for the hub. Otherwise a failed sync throws `state_unreadable`.
 */
async function newestDurableSlot(
  { files, directory }: StateDirectory,
  slots: readonly [SlotContent, SlotContent],
): Promise<SlotIndex | undefined> {
  const slot = newerSlot(...slots);
  if (slot === undefined) return undefined;
  try {
    await files.syncDirectory(directory);
    return slot;
  } catch (error) {
    const other: SlotIndex = slot === 0 ? 1 : 0;
    const before = slots[other];
    const hasCredential =
      typeof before !== 'string' && parse(slotPath(directory, other), before.state).assignments.has('master');
    if (systemCode(error) === 'EROFS' && hasCredential) return other;
    throw unreadable(directory, error);
  }
}

function newerSlot(a: SlotContent, b: SlotContent): SlotIndex | undefined {
  if (typeof a === 'string') return typeof b === 'string' ? undefined : 1;
  if (typeof b === 'string') return 0;
  return a.counter > b.counter ? 0 : 1;
}

/**
 * Parses a slot's state, upgrading an older format. Throws `state_unreadable`. The slot's digest has matched, so a
 * parse error is not disk damage: another program wrote the file, or the agent has a bug.
 */
function parse(file: string, state: Slot['state']): DurableState {
  try {
    return parseDurableState(upgradeState(state));
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    throw new RollcallError('state_unreadable', {
      file,
      cause: `${error.code} ${String(error.details['what'] ?? '')}`.trim(),
    });
  }
}

function assertDirectory(path: string, stat: Awaited<ReturnType<Files['stat']>>, uid: number): void {
  if (stat.kind !== 'directory') throw new RollcallError('state_unreadable', { file: path, cause: 'not a directory' });
  assertPrivate(path, stat, uid);
}

/**
 * Syncs the parent directory, because on the first start the state directory itself may be new. Ignores a permission
 * error: if the parent is inaccessible, the agent did not create the directory.
 */
async function syncParent(files: Files, directory: string): Promise<void> {
  try {
    await files.syncDirectory(dirname(directory));
  } catch (error) {
    const code = systemCode(error);
    if (code !== 'EACCES' && code !== 'EPERM') throw unreadable(dirname(directory), error);
  }
}
