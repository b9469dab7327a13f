/** The list from which the jobs choose their work twice a second. */
import { limits } from '@rollcall/core/limits';
import type { Rotation } from '@rollcall/core/rotation';
import { EVERY_HOST, readLastChange } from '../../database/changes.ts';
import type { Readable } from '../../database/trust-row.ts';
import type { Basics } from '../../hub.ts';
import { listRunning } from '../../secrets/rotation/rotations.ts';
import { listSecretNames } from '../../secrets/versions/secrets.ts';

interface Poll {
  readonly secrets: readonly string[];
  readonly running: ReadonlyMap<string, Readable<Rotation>>;
  readonly change: number;
  readonly atMs: number;
}

const lastPolls = new WeakMap<Basics['clock'], Poll>();

/**
 * Costs one index lookup while no secret or rotation changes. Damage that fires no trigger shows only after
 * `limits.storePollMs`, so read a rotation again before acting on it.
 */
export async function pollRunning({ db, vault, clock }: Basics): Promise<Poll> {
  const atMs = clock.monotonic();
  const change = await readLastChange(db, EVERY_HOST);
  const last = lastPolls.get(clock);
  if (last?.change === change && atMs - last.atMs < limits.storePollMs) return last;
  const poll = { running: await listRunning(db, vault), secrets: await listSecretNames(db), change, atMs };
  lastPolls.set(clock, poll);
  return poll;
}

/**
 * Calls `act` for each secret, even after one failed, and throws the first error at the end. Returns whether any call
 * returned `true`.
 */
export async function forEachSecret(
  secrets: readonly string[],
  act: (secret: string) => Promise<boolean>,
): Promise<boolean> {
  let changed = false;
  let failure: Error | undefined;
  for (const secret of secrets) {
    try {
      changed = (await act(secret)) || changed;
    } catch (error) {
      failure ??= error as Error;
    }
  }
  if (failure !== undefined) throw failure;
  return changed;
}
