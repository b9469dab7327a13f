/**
 * `audit archive`: the hub signs the log up to an old record, and the operator's command stores that part as an export.
 * Only after the command has verified its file does the hub delete the records.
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

/** An attacker with an admin token must not be able to delete the records of the attack. */
const REMOTE_MIN_AGE_MS = 604_800_000; // 7 d
/** Heartbeats run between two requests. */
const BLOCKS_PER_REQUEST = 8;

/** `skip`: leave the records up to this one in the database, because a restore has lost some of them. */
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
  const read = async (upTo: number): Promise<string[] | undefined> =>
    (
      await readHashes(
        db,
        subtreesOf(0, upTo).map((subtree) => [subtree]),
        [tree],
      )
    )?.map(encodeBase64url);
  const subtrees = await read(after);
  const atEnd = await read(size);
  const head = atEnd && toTree({ size, subtrees: atEnd });
  // Stored hashes have no MAC, so the hub signs them only if they lead to the tree in its trust record.
  if (subtrees === undefined || head === undefined || !(await extendsTree(db, head, tree))) {
    const hint =
      'Only the records after the gap can be verified. To archive them, skip the gap with --after, and pass a later --before.';
    throw new RollcallError('audit_export_invalid', { reason: 'the database has lost records', hint });
  }
  const checkpoint = signAuditCheckpoint(hub.hubKey, hub.identity.trustDomain, head);
  return { after, size, root: encodeBase64url(head.root), subtrees, checkpoint };
}

/** Deletes some of the archived records, in short transactions. Repeat it until none remain. */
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

/** Whoever can open the socket can also change the database. */
function assertOldEnough({ clock }: Basics, atMs: number, { authMethod }: Actor): void {
  if (authMethod !== 'unix-socket' && clock.now() - atMs < REMOTE_MIN_AGE_MS)
    throw new RollcallError('audit_archive_too_recent');
}

/** A binary search, because times have no index. Returns `after` if no later record is that old. */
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

/** For a lost record, the time of the next one. */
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
