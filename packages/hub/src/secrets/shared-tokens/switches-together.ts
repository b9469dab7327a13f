import { allowsCutover } from '@rollcall/core/internal/cutover';
import { isRehearsal, type Rotation } from '@rollcall/core/rotation';
import type { Caches } from '../../hub.ts';
import { policyOf } from '../policy/policy.ts';
import { kindOfSecret } from '../versions/kind-of.ts';

/** Returns whether the switch of `rotation` would be a cutover. Without a rotation, it answers for the next real one. */
export function switchesTogether(hub: Caches, secret: string, rotation: Rotation | null = null): boolean {
  const isReal = rotation === null || !isRehearsal(rotation);
  return isReal && policyOf(hub, secret).switch === 'together' && allowsCutover(kindOfSecret(hub.secrets, secret));
}
