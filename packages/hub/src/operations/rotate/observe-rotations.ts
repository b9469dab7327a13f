/** One round of the probe job. */
import type { Using } from '../../hub.ts';
import { mayNeedProbes } from '../../secrets/probes/probe-verifiers.ts';
import { listVerifiersBySecret } from '../../secrets/probes/verifiers.ts';
import { findRunning } from '../../secrets/rotation/rotations.ts';
import { askForScans } from '../../secrets/scans/request-scans.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { catchUp } from '../../transactions/refresh.ts';
import { kindOf, NAMED_ROTATIONS } from './kind-of.ts';
import { forEachSecret, pollRunning } from './poll-running.ts';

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
    if (secret === MASTER || NAMED_ROTATIONS.includes(secret)) continue;
    if (rotation === 'unreadable' || verifiers === 'unreadable' || mayNeedProbes(hub, rotation, verifiers)) continue;
    askForScans(hub, rotation);
    due.delete(secret);
  }
  await forEachSecret([...due], async (secret) => {
    // The probes of earlier secrets may have taken a while.
    const rotation = await findRunning(hub.db, hub.vault, secret);
    if (rotation === undefined) return false;
    // Another replica may have begun this phase, and a probe of the old state would fail.
    if (hub.replicas.others().length > 0) await catchUp(hub);
    await kindOf(secret).observe(hub, rotation, signal);
    return false;
  });
}
