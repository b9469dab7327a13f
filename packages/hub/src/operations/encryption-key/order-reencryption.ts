import { orderOf } from '@rollcall/core/internal/run';
import { isEndingPhase } from '@rollcall/core/internal/secret-kinds';
import { field, type Part, postpone, type RecordedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import type { Caches } from '../../hub.ts';
import { findEnding } from '../../secrets/kinds/endings.ts';
import { findRunning } from '../../secrets/rotation/rotations.ts';
import { kindOfSecret } from '../../secrets/versions/kind-of.ts';

/** Tells a host which of its programs may re-encrypt now. Reads the database only if one of them could have the turn. */
export function orderReencryption(hub: Caches, { sender: { entry }, body, isFollowed }: RecordedHeartbeat): Part {
  const files = body.tokenFiles?.filter(({ programs }) => programs?.some(({ reencryption }) => reencryption));
  if (!isFollowed || !files?.length) return '';
  const orders = [...new Set(files.map(({ secret }) => secret))].map(async (secret) => {
    const rotation = hub.secrets.rotation(secret);
    if (rotation === undefined || !kindOfSecret(hub.secrets, secret).locksData || !isEndingPhase(rotation)) return [];
    const ending = await findEnding(hub, hub.db, rotation);
    if (ending?.turn?.host !== entry.id) return [];
    // A pause also stops the retries, and the cache may not have it yet.
    const isPaused = (await findRunning(hub.db, hub.vault, secret))?.pausedBecause !== null;
    return isPaused ? [] : [{ secret, program: ending.turn.program, order: orderOf(ending.sinceMs) }];
  });
  return Promise.all(orders)
    .catch((error: unknown) => postpone(hub, 'the hub cannot instruct a host to re-encrypt its data', entry.id, error))
    .then((all) => field('reencrypt', all.flat()));
}
