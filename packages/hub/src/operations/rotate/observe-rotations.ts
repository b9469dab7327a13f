/** One round of the probe job. */
import type { Using } from '../../hub.ts';
import { listVerifiersBySecret } from '../../secrets/probes/verifiers.ts';
import { findRunning } from '../../secrets/rotation/rotations.ts';
import { catchUp } from '../../transactions/refresh.ts';
import { forEachSecret, pollRunning } from './poll-running.ts';
import { rotatorOf } from './rotator-of.ts';

/**
 * Collects evidence over the network for every running rotation. This can be slow, so it runs separately from
 * `stepRotations`.
 */
export async function observeRotations(
  hub: Using<'evidence' | 'replicas' | 'wakeups'>,
  signal: AbortSignal,
): Promise<void> {
  const { running } = await pollRunning(hub);
  if (running.size === 0) return;
  const declared = new Map(await listVerifiersBySecret(hub.db, hub.vault));
  const due = new Set(running.keys());
  // Dozens of shared tokens can wait at once, so one without a due probe must cost no statement.
  for (const [secret, rotation] of running) {
    const verifiers = declared.get(secret) ?? [];
    if (rotation === 'unreadable' || verifiers === 'unreadable') continue;
    if (rotatorOf(secret).observeIfIdle?.(hub, rotation, verifiers)) due.delete(secret);
  }
  await forEachSecret([...due], async (secret) => {
    // The probes of earlier secrets may have taken a while.
    const rotation = await findRunning(hub.db, hub.vault, secret);
    if (rotation === undefined) return false;
    // Another replica may have begun this phase, and a probe of the old state would fail.
    if (hub.replicas.others().length > 0) await catchUp(hub);
    await rotatorOf(secret).observe(hub, rotation, signal);
    return false;
  });
}
