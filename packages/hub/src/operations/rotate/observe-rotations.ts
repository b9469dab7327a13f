/** One round of the probe job. */
import type { Using } from '../../hub.ts';
import { findRunning, listRunning } from '../../secrets/rotation/rotations.ts';
import { catchUp } from '../../transactions/refresh.ts';
import { forEachSecret } from './for-each-secret.ts';
import { kindOf } from './kind-of.ts';

/**
 * Collects evidence over the network for every running rotation. This can be slow, so it runs separately from
 * `stepRotations`.
 */
export async function observeRotations(
  hub: Using<'evidence' | 'replicas' | 'wakeups'>,
  signal: AbortSignal,
): Promise<void> {
  await forEachSecret([...(await listRunning(hub.db, hub.vault)).keys()], async (secret) => {
    const rotation = await findRunning(hub.db, hub.vault, secret);
    if (rotation === undefined) return false;
    // Another replica may have begun this phase, and a probe of the old state would fail.
    if (hub.replicas.others().length > 0) await catchUp(hub);
    await kindOf(secret).observe(hub, rotation, signal);
    return false;
  });
}
