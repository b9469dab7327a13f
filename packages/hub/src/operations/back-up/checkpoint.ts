/**
 * The background loop that maintains the checkpoint, a recent encrypted copy of the hub's database. It is stored next
 * to the trust record, the file outside the database that records evictions and other trust changes. A restore uses the
 * checkpoint to recover hosts and keys that are newer than the backup (docs/design/trust-record.md#backups).
 */
import { isDeepStrictEqual } from 'node:util';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { retryJob } from '@rollcall/core/liveness';
import { stampOf } from '../../adapters/files.ts';
import { type Position, readBackupFile } from '../../continuity/backup-file/backup-file.ts';
import { readChangeMark } from '../../database/changes.ts';
import { isUnreadable } from '../../fleet/registry/registry.ts';
import type { Caches } from '../../hub.ts';
import { catchUp } from '../../transactions/refresh.ts';
import { backUp, type HubStorage, readPosition } from './back-up.ts';

/** The longest pause between two checkpoints, however long the last one took. */
export const CHECKPOINT_MAX_WAIT_MS = 60_000;
/** A checkpoint that takes longer fails the self-check. */
export const CHECKPOINT_TIMEOUT_MS = 300_000;

export interface Checkpoints {
  /**
   * Returns why the checkpoint is out of date, as an error code or `timeout`, or `null` if the last attempt succeeded.
   */
  failure(): string | null;
  /** Stops the loop, and resolves after it has updated the checkpoint one last time. */
  stop(): Promise<void>;
}

/** The checkpoint that the hub last wrote or read. */
interface Written {
  readonly position: Position;
  /** A stamp of the file, which shows whether something else has replaced or deleted it. */
  readonly stamp: string;
}

/**
 * Starts the loop that updates the checkpoint. Failures are logged and retried. `previous` is the loop from before a
 * failover. The new loop waits for it to stop, because its last write may hang, and must not replace a newer
 * checkpoint.
 */
export function keepCheckpoint(hub: Caches, storage: HubStorage, previous?: Checkpoints): Checkpoints {
  const { clock } = storage;
  const stopping = new AbortController();
  let failure: string | null = null;
  let startedAt: number | undefined;
  const run = async () => {
    let written: Written | undefined;
    let failures = 0;
    let waitMs: number = limits.checkpointMs;
    for (let isLast = false; !isLast; ) {
      await clock.sleep(waitMs, stopping.signal);
      isLast = stopping.signal.aborted;
      startedAt = clock.monotonic();
      try {
        await previous?.stop();
        written = await updateCheckpoint(hub, storage, written);
        failure = null;
        failures = 0;
      } catch (error) {
        failures += 1;
        const { code = 'internal' } = error as { readonly code?: string };
        failure = code;
        const details = isRollcallError(error) ? error.details : {};
        if (retryJob(failures).isLogged)
          hub.log.warn('the hub cannot write the checkpoint; run `rollcall hub status`', {
            ...details,
            code,
            failures,
          });
      }
      // Spend a twentieth of the time on checkpoints, but do not let one slow write postpone the next for long.
      const pauseMs = Math.min(CHECKPOINT_MAX_WAIT_MS, 20 * (clock.monotonic() - startedAt));
      waitMs = Math.max(limits.checkpointMs, pauseMs);
      startedAt = undefined;
    }
  };
  const ended = run();
  const isStuck = () => startedAt !== undefined && clock.monotonic() - startedAt > CHECKPOINT_TIMEOUT_MS;
  return {
    failure: () => (isStuck() ? 'timeout' : failure),
    stop: () => {
      stopping.abort();
      return ended;
    },
  };
}

/**
 * Writes the checkpoint if the database has changed or the file was replaced, and returns what the file now contains.
 * Pass the result of the last call as `known`, which saves reading the file.
 *
 * Never replaces the checkpoint with data that is known to be old or corrupt, because a restore is then likely to need
 * it. Returns `known` if the hub has a problem with its trust record, and throws `store_unreadable` if rows are
 * damaged.
 */
export async function updateCheckpoint(
  hub: Caches,
  storage: HubStorage,
  known?: Written,
): Promise<Written | undefined> {
  if (hub.trust.problem !== null) return known;
  const file = storage.paths.checkpoint;
  const { audit, changes } = await readChangeMark(hub.db);
  const stamp = await stampOf(file);
  const isKnown = known?.stamp === stamp;
  if (isKnown && known.position.audit === audit && known.position.changes === changes) return known;
  if (!isKnown) {
    // The file may be on a newly mounted volume, whose trust record may also be newer than the database.
    await (hub.trust.writeFailure === null ? hub.trust.repairFile() : hub.trust.save());
    if (hub.trust.problem !== null) return known;
  }
  const position = await readPosition(hub.db, hub.vault);
  const isReplaced = known !== undefined && !isKnown;
  const written = (known ?? (await readBackupFile(file, storage).catch(() => undefined)))?.position;
  if (!isReplaced && isDeepStrictEqual(written, position)) return { position, stamp };
  await hub.registry.loadAll();
  await catchUp(hub);
  if (hub.secrets.unreadable().length > 0 || hub.registry.entries().some(isUnreadable)) {
    throw new RollcallError('store_unreadable');
  }
  await backUp(storage, file, limits.checkpointAuditRecords);
  if (isReplaced) hub.log.warn('the checkpoint was deleted or replaced, so the hub rewrote it; check its volume');
  return { position, stamp: await stampOf(file) };
}
