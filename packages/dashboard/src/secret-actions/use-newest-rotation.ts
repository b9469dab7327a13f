import type { RotationStatus } from '@rollcall/protocol';
import { type Query, useQuery } from '../api/use-query.ts';
import { fewBlockers } from '../rotation/group-blockers.ts';

/** The data is `null` for a secret that was never rotated or rehearsed. */
export function useNewestRotation(secret: string): Query<RotationStatus | null> {
  const query = useQuery('showRotation', 'rotations', { params: { id: secret }, query: fewBlockers });
  return query.error?.code === 'rotation_unknown' ? { data: null, reload: query.reload } : query;
}
