/**
 * The operator routes for the audit log: search, export, archive and reset. The log is a Merkle tree whose leaves are
 * the records. An audit checkpoint is the hub's signature over the tree, with which hosts detect a rewritten log. An
 * audit reset, signed with the offline hub root, allows hosts to accept a log that has changed, as after a restore.
 */

import { subtreesOf, verifyAuditReset } from '@rollcall/core/audit';
import { encodeBase64url, equalBytes } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { Clock } from '@rollcall/core/ports';
import { parseInstant } from '@rollcall/core/time';
import { type AuditCheckpointAnswer, type AuditQuery, type AuditRecord, routes } from '@rollcall/protocol';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import { readArchiveMark } from '../../audit/archived-hashes.ts';
import { type Actor, auditChange, lastAuditSeq, listAudit } from '../../audit/audit.ts';
import { leafOf, readHashes, readTree, toTree } from '../../audit/tree.ts';
import { writeMeta } from '../../database/meta.ts';
import type { Db } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { toTime } from '../../http/to-time.ts';
import type { Basics, Using } from '../../hub.ts';
import { confirmArchive, planArchive } from './archive.ts';

/** A search without an index reads this many audit records at a time. */
const AUDIT_SEARCH_RECORDS = 10_000;

/** Registers the audit routes of the operator API. */
export function registerAuditRoutes(on: OperatorRegister, hub: Using<'keys' | 'audit'>): void {
  on(routes.listAudit, async ({ query }) => {
    const { size: archived, swept } = await readArchiveMark(hub.db, hub.vault);
    return { records: await searchAudit(hub, query, AUDIT_SEARCH_RECORDS, swept), ...(archived > 0 && { archived }) };
  });
  on(routes.planAuditArchive, async ({ body, actor }) =>
    planArchive(hub, parseInstant(body.before), body.after ?? 0, actor),
  );
  on(routes.confirmAuditArchive, async ({ body, actor }) => confirmArchive(hub, body, actor));
  on(routes.auditCheckpoint, async ({ query }) => showAuditCheckpoint(hub, Number(query.after ?? 0)));
  on(routes.auditLeaves, async ({ query }) => ({
    leaves: await listAuditLeaves(hub, Number(query.after ?? 0), Number(query.upTo ?? Number.POSITIVE_INFINITY)),
  }));
  on(routes.resetAudit, async ({ body, actor }) => resetAudit(hub, body.reset, actor));
}

/**
 * Returns the current audit checkpoint, for an export that omits the first `after` records. The result includes the
 * subtree hashes that stand in for those records. Throws `audit_checkpoint_unavailable`, or `not_found` if the hub has
 * no hashes for `after`.
 */
export async function showAuditCheckpoint(hub: Using<'audit'>, after = 0): Promise<AuditCheckpointAnswer> {
  await hub.auditCheckpoints.refresh();
  const { signed } = hub.auditCheckpoints;
  if (signed === undefined) throw new RollcallError('audit_checkpoint_unavailable');
  const { tree, checkpoint } = signed;
  const omitted = subtreesOf(0, after).map((subtree) => [subtree]);
  const subtrees = after > tree.size ? undefined : await readHashes(hub.db, omitted, [tree]);
  if (subtrees === undefined) {
    throw new RollcallError('not_found', {
      hint: 'The hub has no audit record with this number. Choose a lower --after.',
    });
  }
  const { size: archived } = await readArchiveMark(hub.db, hub.vault);
  return {
    size: tree.size,
    root: encodeBase64url(tree.root),
    checkpoint,
    subtrees: subtrees.map(encodeBase64url),
    ...(archived > 0 && { archived }),
  };
}

/**
 * Returns the leaves of the records after number `after`, up to `upTo` and at most one page. Records that the database
 * no longer contains are omitted.
 */
export async function listAuditLeaves({ db }: Basics, after: number, upTo: number): Promise<string[]> {
  const end = Math.min(upTo, after + limits.auditPageRecords);
  const query = db.selectFrom('audit').selectAll().where('seq', '>', after).where('seq', '<=', end);
  return (await query.orderBy('seq').execute()).map(leafOf);
}

/**
 * Stores a signed audit reset for delivery to hosts, and returns the number of records that it covers. Throws
 * `audit_reset_invalid` if the reset does not match this log. Hosts verify the reset themselves, but the hub checks it
 * too, because a reset for a different log would raise an alarm on every host.
 */
export async function resetAudit(hub: Using<'keys'>, text: string, actor: Actor): Promise<{ size: number }> {
  const { size, root, signedAtMs } = verifyAuditReset(text, hub.identity.hubTrust.root);
  await transact(hub.db, async (tx) => {
    const tree = toTree(await readTree(tx, hub.vault));
    const [found] = (size <= tree.size && (await readHashes(tx, [subtreesOf(0, size)], [tree]))) || [];
    if (found === undefined || !equalBytes(found, root))
      throw new RollcallError('audit_reset_invalid', { what: 'root' });
    await writeMeta(tx, hub.vault, 'audit_reset', text);
    const details = { records: size, signedAt: toTime(signedAtMs) };
    await auditChange(hub, tx, actor, 'audit.reset', 'hub', details);
  });
  return { size };
}

/**
 * Returns one page of the audit records that match `query`, for `GET /v1/audit`. Only the target column has an index,
 * so a search without a target reads the log in parts, and lets heartbeats run between them. `swept` is the record
 * number up to which archived records have been deleted.
 */
export async function searchAudit(
  { db, clock }: { readonly db: Db; readonly clock: Pick<Clock, 'sleep'> },
  query: AuditQuery,
  recordsPerPart: number = AUDIT_SEARCH_RECORDS,
  swept = 0,
): Promise<AuditRecord[]> {
  const limit = Math.min(Math.max(Number(query.limit ?? limits.auditPageRecords), 1), limits.auditPageRecords);
  const sinceMs = query.since === undefined ? undefined : parseInstant(query.since);
  const first = Number(query.after ?? 0) + 1;
  const end = Math.min(Number(query.before ?? Number.POSITIVE_INFINITY), (await lastAuditSeq(db)) + 1);
  const size = query.target === undefined ? recordsPerPart : end - first;
  const records: AuditRecord[] = [];
  for (let [low, high] = [first, end]; low < high && records.length < limit; ) {
    if (high - low < end - first) await clock.sleep(0);
    let from = low;
    let beforeSeq = high;
    // Few records up to `swept` remain, so that whole range is read as one part.
    if (query.order === 'newest') from = high = high <= swept + 1 ? low : Math.max(low, high - size);
    else beforeSeq = low = Math.min(high, Math.max(low + size, swept + 1));
    records.push(...(await listAudit(db, from - 1, limit - records.length, { ...query, sinceMs, beforeSeq })));
  }
  return records;
}
