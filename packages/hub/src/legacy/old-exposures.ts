/** 0.6.0 and earlier recorded an eviction, and the leak of an encryption key, only in the audit log. */
import type { Exposure } from '@rollcall/core/internal/reopen';
import type { Rotation } from '@rollcall/core/rotation';
import type { Db } from '../database/schema.ts';

/**
 * Returns what the audit log shows about the old version of a rotation. `sinceMs`: when the hub stored that version. The
 * records need no verification, because they can only cause a refusal.
 */
export async function listAuditedExposures(
  db: Db,
  { id, secret, from }: Rotation,
  sinceMs: number,
): Promise<Exposure[]> {
  const audit = db.selectFrom('audit').select('target').where('outcome', '=', 'done');
  const leaks = await audit
    .where('target', '=', id)
    .where('action', '=', 'rotation.started')
    .where('details', 'like', '%"because":"leak"%')
    .execute();
  const evictions = await audit
    .where('action', '=', 'host.evicted')
    .where('at', '>=', sinceMs)
    .where('target', 'in', db.selectFrom('assignments').select('host').where('secret', '=', secret))
    .limit(1)
    .execute();
  return [
    ...leaks.map((): Exposure => ({ cause: 'leak', upTo: from })),
    ...evictions.map(({ target: host }): Exposure => ({ cause: 'eviction', host, upTo: from })),
  ];
}
