import type { Rotation } from '@rollcall/core/rotation';
import type { Actor } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import type { Using } from '../../hub.ts';
import { enterPhase } from '../phases/enter-phase.ts';
import { tokenRotator } from './token-rotator.ts';
import { viewToken } from './view-token.ts';

/** Ends a rotation that has no value yet. The issuer destroys what it has created for it. */
export async function cancelRotation(
  hub: Using<'evidence'>,
  tx: Tx,
  rotation: Rotation,
  actor: Actor,
  because: string,
): Promise<void> {
  const view = await viewToken(hub, tx, rotation);
  const after: Rotation = { ...rotation, phase: 'rolled_back', phaseStartedAtMs: hub.clock.now(), pausedBecause: null };
  await enterPhase(hub, tx, { rotator: tokenRotator, view, after, actor, because, action: 'rotation.rolled_back' });
}
