/**
 * Once it had issued a JWT, 0.4.0 kept every automatic rotation of the authority in the accept phase for a while. Its
 * scripts end that wait with `rotation advance --from accept`, which must not fail if the hub had no reason to wait.
 */
import { PUBLISH_AHEAD_MS } from '@rollcall/core/internal/unverified';
import { AUTHORITY, type Phase, type Rotation } from '@rollcall/core/rotation';
import type { Basics } from '../hub.ts';
import { hasIssuedJwts, mayHaveKeyReaders } from '../keys/authority/issued-jwts.ts';

const LATER: readonly Phase[] = ['switch', 'observe', 'disable', 'done'];

export async function hasSkippedJwtWait(hub: Basics, rotation: Rotation): Promise<boolean> {
  const { secret, reason, phase, terms, startedAtMs } = rotation;
  if (secret !== AUTHORITY || reason !== 'planned' || terms.auto === 'off' || !LATER.includes(phase)) return false;
  if (hub.clock.now() >= startedAtMs + PUBLISH_AHEAD_MS) return false;
  return (await hasIssuedJwts(hub.db, hub.vault)) && !(await mayHaveKeyReaders(hub, hub.db));
}
