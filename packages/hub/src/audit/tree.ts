/**
 * Stores the Merkle tree over the audit log, and builds the proofs that a newer tree extends an older one.
 *
 * One row of the table `meta`, protected by a MAC, contains the size of the tree and the hashes of the complete
 * subtrees that make it up. Each audit record also stores the hashes of the subtrees that end with that record. Those
 * have no MAC, so the hub checks them against the root before it relies on them.
 */

import {
  GrowingTree,
  joinSubtrees,
  planConsistencyProof,
  type Subtree,
  subtreesOf,
  type TreeHead,
  verifyConsistency,
} from '@rollcall/core/audit';
import { concatBytes, utf8 } from '@rollcall/core/bytes';
import { isRollcallError } from '@rollcall/core/errors';
import type { AuditTreeMark } from '@rollcall/core/pins';
import { blockOf } from '../database/audit-blocks.ts';
import { hubRecord } from '../database/records.ts';
import type { AuditTable, Db, Tx } from '../database/schema.ts';
import { awaitOrUnreadable } from '../database/trust-row.ts';
import type { Vault } from '../database/vault.ts';
import { hashAt, hashInBlock, readBlocks } from './archived-hashes.ts';

export type AuditRow = Omit<AuditTable, 'hashes'>;

const treeMark = hubRecord<AuditTreeMark>('audit_tree');

/**
 * Returns the stored tree, or the empty tree if its row is missing or corrupt. The trust record, a file outside the
 * database with its own copy of the tree, then shows that the database has lost records.
 */
export async function readTree(db: Db, vault: Vault): Promise<AuditTreeMark> {
  const found = await awaitOrUnreadable(treeMark.find(db, vault));
  return found === undefined || found === 'unreadable' ? { size: 0, subtrees: [] } : found;
}

/** Converts the stored form of a tree to a tree that can compute its root and be appended to. */
export function toTree({ size, subtrees }: AuditTreeMark): GrowingTree {
  return new GrowingTree(
    size,
    subtrees.map((text) => Buffer.from(text, 'base64url')),
  );
}

/** Appends records to the tree and stores the tree. Returns the records with their hashes, for the caller to insert. */
export async function growTree(
  tx: Tx,
  vault: Vault,
  stored: AuditTreeMark,
  rows: readonly AuditRow[],
): Promise<AuditTable[]> {
  const tree = toTree(stored);
  const hashed = rows.map((row) => ({ ...row, hashes: concatBytes(...tree.append(utf8(leafOf(row)))) }));
  const subtrees = tree.subtrees.map((hash) => Buffer.from(hash).toString('base64url'));
  await treeMark.write(tx, vault, { ...stored, size: tree.size, subtrees });
  return hashed;
}

/** Returns a record's leaf, which is one line of JSON. Never change the format: signed roots depend on every byte. */
export function leafOf(row: AuditRow): string {
  const { seq, actor_id: id, actor_kind: kind, actor_auth_method: authMethod, action, target, outcome } = row;
  const actor = { id, kind, authMethod, verified: row.actor_verified === 1 };
  const fields = JSON.stringify({ seq, at: new Date(row.at), actor, action, target, outcome });
  return `${fields.slice(0, -1)},"details":${asJsonValue(String(row.details))}}`;
}

/**
 * Returns the text itself if it is JSON on one line, and otherwise quotes it as a string. A record that was written
 * outside the tree can have any text as its details, which must not add members or lines to the leaf.
 */
function asJsonValue(text: string): string {
  try {
    JSON.parse(text);
    return /[\r\n]/.test(text) ? JSON.stringify(text) : text;
  } catch {
    return JSON.stringify(text);
  }
}

/**
 * Returns the proof that `tree` extends the tree of its first `size` records, or `undefined` if stored hashes were lost
 * or changed.
 */
export async function proveConsistency(db: Db, tree: GrowingTree, size: number): Promise<Uint8Array[] | undefined> {
  const plan = [subtreesOf(0, size), ...planConsistencyProof(size, tree.size)];
  const [root, ...proof] = (await readHashes(db, plan, [tree])) ?? [];
  return root !== undefined && isConsistent({ size, root }, tree, proof) ? proof : undefined;
}

/**
 * Returns whether `tree` is `old` with zero or more records appended, and `false` if the hashes to prove that are
 * missing. It needs only the records after `old`, so a record that was lost long ago does not matter.
 */
export async function extendsTree(db: Db, old: GrowingTree, tree: GrowingTree): Promise<boolean> {
  if (old.size === 0 || old.size > tree.size) return old.size === 0;
  const proof = await readHashes(db, planConsistencyProof(old.size, tree.size), [old, tree]);
  return proof !== undefined && isConsistent(old, tree, proof);
}

/**
 * Returns one combined hash for each group of subtrees, or `undefined` if a hash is missing. It takes hashes from the
 * `known` trees where it can, then from the audit records, and then from archived blocks, with at most two queries. The
 * hashes are not verified.
 */
export async function readHashes(
  db: Db,
  groups: readonly (readonly Subtree[])[],
  known: readonly GrowingTree[],
): Promise<Uint8Array[] | undefined> {
  const keyOf = ({ end, level }: Subtree) => `${end}/${level}`;
  const found = new Map(
    known.flatMap(({ size, subtrees }) => subtreesOf(0, size).map((subtree, at) => [keyOf(subtree), subtrees[at]])),
  );
  const missing = groups.flat().filter((subtree) => !found.has(keyOf(subtree)));
  const ends = missing.map(({ end }) => end);
  const rows =
    ends.length === 0 ? [] : await db.selectFrom('audit').select(['seq', 'hashes']).where('seq', 'in', ends).execute();
  const live = new Map(rows.map(({ seq, hashes }) => [seq, hashes]));
  const blocks = await readBlocks(
    db,
    ends.filter((end) => !live.has(end)),
  );
  for (const subtree of missing) {
    const hash = hashAt(live.get(subtree.end), subtree.level) ?? hashInBlock(blocks.get(blockOf(subtree.end)), subtree);
    if (hash === undefined) return undefined;
    found.set(keyOf(subtree), hash);
  }
  return groups.map((group) => joinSubtrees(group.map((subtree) => found.get(keyOf(subtree)) as Uint8Array)));
}

function isConsistent(old: TreeHead, next: TreeHead, proof: readonly Uint8Array[]): boolean {
  try {
    verifyConsistency(old, next, proof);
    return true;
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    return false;
  }
}
