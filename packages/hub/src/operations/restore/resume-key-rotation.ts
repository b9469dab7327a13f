/**
 * Hosts that have two versions of a key were in a rotation. Signatures or data may need either version, so no timer may
 * end one. The hub takes that rotation up again.
 */
import { encodeHex } from '@rollcall/core/bytes';
import { GROWING_BATCH, type Rotation, type TokenHolder } from '@rollcall/core/rotation';
import type { Actor } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import type { Basics } from '../../hub.ts';
import { findRunning, insertRotation } from '../../secrets/rotation/rotations.ts';
import { recordRotation, storeRotation } from '../../secrets/rotation/write.ts';
import { listVersions, writeVersion } from '../../secrets/versions/secrets.ts';

/** Call once both versions are stored, with `from` as the current one. Returns the hosts that have switched. */
export async function resumeKeyRotation(
  hub: Basics,
  tx: Tx,
  { secret, from, to }: Pick<Rotation, 'secret' | 'from' | 'to'>,
  holders: readonly TokenHolder[],
  actor: Actor,
): Promise<string[]> {
  for (const stored of await listVersions(tx, hub.vault, secret)) {
    if (stored.version === to)
      await writeVersion(tx, hub.vault, { ...stored, state: 'next', disabledAtMs: null, enabledUntilMs: null });
  }
  const switched = holders.filter(({ sends }) => sends === to).map(({ host }) => host);
  const running = await findRunning(tx, hub.vault, secret);
  const nowMs = hub.clock.now();
  const rotation: Rotation = {
    ...{ id: `r-${encodeHex(hub.random(6))}`, secret, from, to, reason: 'planned', startedAtMs: nowMs },
    ...{ excluded: [], pausedBecause: null, terms: { auto: 'to_disable', batch: GROWING_BATCH, deadlineMs: null } },
    ...running,
    // Without a switched host, some may lack the new version, or all may have returned from it. A rollback is safe for both.
    phase: switched.length > 0 ? 'switch' : 'reverting',
    phaseStartedAtMs: nowMs,
    canary: switched[0] ?? null,
  };
  if (running === undefined) {
    await insertRotation(tx, hub.vault, rotation);
    await recordRotation(hub, tx, rotation, actor, 'rotation.started', {
      reason: 'planned',
      excluded: [],
      because: 'adopted',
    });
  } else {
    await storeRotation(hub, tx, rotation, running.phase);
    await recordRotation(hub, tx, rotation, actor, 'rotation.advanced', { out_of: running.phase, because: 'adopted' });
  }
  return switched;
}
