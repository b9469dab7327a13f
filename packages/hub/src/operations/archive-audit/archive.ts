/**
 * The hub's side of `rollcall audit archive`, which moves old audit records out of the database. The audit log is a
 * Merkle tree, so that one signed root hash (an audit checkpoint) covers all records up to a given size.
 * 1. `planArchive` chooses the range of records, and signs a checkpoint for its end.
 * 2. The CLI exports that range to a file, and verifies the file.
 * 3. `confirmArchive` marks the range as archived, and deletes its records.
 */
import { signAuditCheckpoint, subtreesOf } from '@rollcall/core/audit';
import { encodeBase64url } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import type { AuditArchiveBody, AuditArchivePlan } from '@rollcall/protocol';
import { archiveMark, readArchiveMark } from '../../audit/archived-hashes.ts';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { extendsTree, readHashes, toTree } from '../../audit/tree.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import type { Basics, Caches, Using } from '../../hub.ts';
import { dropUnneededBlocks, sweepBlock } from './sweep-archived.ts';

/**
 * The minimum age of records that a remote operator may archive. An attacker with an admin token must not be able to
 * delete the records of the attack.
 */
const REMOTE_MIN_AGE_MS = 604_800_000; // 7 d
/** How many blocks of records one request deletes. The limit lets heartbeats run between requests. */
const BLOCKS_PER_REQUEST = 8;

/**
 * Returns the range of records to archive, which are those older than `beforeMs`, with a signed checkpoint for its end.
 * Records up to number `skip` stay in the database, which is useful if a restore has lost some of them.
 *
 * Throws `audit_archive_too_recent`, `audit_checkpoint_unavailable`, or `audit_export_invalid` if the stored hashes do
 * not match the signed tree.
 */
export async function planArchive(
  hub: Using<'keys' | 'audit'>,
  beforeMs: number,
  skip: number,
  actor: Actor,
): Promise<AuditArchivePlan> {
  const { db, vault, auditCheckpoints } = hub;
  assertOldEnough(hub, beforeMs, actor);
  await auditCheckpoints.refresh();
  const tree = auditCheckpoints.signed?.tree;
  if (tree === undefined) throw new RollcallError('audit_checkpoint_unavailable');
  const after = Math.min(tree.size, Math.max(skip, (await readArchiveMark(db, vault)).size));
  const size = await findLastBefore(db, beforeMs, after, tree.size);
  const readSubtreeHashes = async (upTo: number): Promise<string[] | undefined> =>
    (
      await readHashes(
        db,
        subtreesOf(0, upTo).map((subtree) => [subtree]),
        [tree],
      )
    )?.map(encodeBase64url);
  const subtrees = await readSubtreeHashes(after);
  const atEnd = await readSubtreeHashes(size);
  const head = atEnd && toTree({ size, subtrees: atEnd });
  // Stored hashes have no MAC, so the hub signs them only if they are consistent with the tree in its trust record,
  // which is kept outside the database.
  if (subtrees === undefined || head === undefined || !(await extendsTree(db, head, tree))) {
    const hint =
      'Only the records after the gap can be verified. To archive them, skip the gap with --after, and pass a later --before.';
    throw new RollcallError('audit_export_invalid', { reason: 'the database has lost records', hint });
  }
  const checkpoint = signAuditCheckpoint(hub.hubKey, hub.identity.trustDomain, head);
  return { after, size, root: encodeBase64url(head.root), subtrees, checkpoint };
}

/**
 * Marks the range as archived, and deletes some of its records in short transactions. The caller must repeat the call
 * until `remaining` is 0. Throws `audit_archive_outdated` if the range no longer matches the log, or
 * `audit_archive_too_recent`.
 */
export async function confirmArchive(
  hub: Caches,
  archive: AuditArchiveBody,
  actor: Actor,
): Promise<{ remaining: number }> {
  await transact(hub.db, (tx) => markArchived(hub, tx, archive, actor));
  let remaining = Number.POSITIVE_INFINITY;
  for (let count = 0; count < BLOCKS_PER_REQUEST && remaining > 0; count += 1)
    remaining = await transact(hub.db, (tx) => sweepBlock(tx, hub.vault));
  if (remaining === 0) await dropUnneededBlocks(hub);
  return { remaining };
}

/** Records in the archive mark that the range is archived. Does nothing for a repeated request or an empty range. */
async function markArchived(hub: Basics, tx: Tx, { after, size, root }: AuditArchiveBody, actor: Actor): Promise<void> {
  const mark = await readArchiveMark(tx, hub.vault);
  const [found] = (await readHashes(tx, [subtreesOf(0, size)], [])) ?? [];
  if (found === undefined || encodeBase64url(found) !== root) throw new RollcallError('audit_archive_outdated');
  if (size === mark.size || size === after) return;
  if (after < mark.size || size < after) throw new RollcallError('audit_archive_outdated');
  assertOldEnough(hub, await timeOf(tx, size), actor);
  const swept = after === mark.size ? mark.swept : after;
  await archiveMark.write(tx, hub.vault, { size, swept });
  await auditChange(hub, tx, actor, 'audit.archived', 'hub', { from: after + 1, to: size, root });
}

/**
 * Throws `audit_archive_too_recent` if `atMs` is less than 7 days ago. Requests over the Unix socket are exempt,
 * because whoever can open the socket can also change the database.
 */
function assertOldEnough({ clock }: Basics, atMs: number, { authMethod }: Actor): void {
  if (authMethod !== 'unix-socket' && clock.now() - atMs < REMOTE_MIN_AGE_MS)
    throw new RollcallError('audit_archive_too_recent');
}

/**
 * Returns the number of the last record that is older than `beforeMs`, or `after` if no later record is that old. Uses
 * a binary search, because the time column has no index.
 */
async function findLastBefore(db: Db, beforeMs: number, after: number, last: number): Promise<number> {
  let low = after;
  let high = last;
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if ((await timeOf(db, middle)) < beforeMs) low = middle;
    else high = middle - 1;
  }
  return low;
}

/**
 * Returns the time of a record. For a missing record, returns the time of the next one, or `Infinity` if none follows.
 */
async function timeOf(db: Db, seq: number): Promise<number> {
  const row = await db
    .selectFrom('audit')
    .select('at')
    .where('seq', '>=', seq)
    .orderBy('seq')
    .limit(1)
    .executeTakeFirst();
  return row?.at ?? Number.POSITIVE_INFINITY;
}
