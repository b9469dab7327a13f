/**
 * The Merkle tree that makes the hub's audit log tamper-evident, as in RFC 6962 §2.1 with SHA-256. Each record is a
 * leaf. The hub produces "consistency proofs", with which hosts verify that the log has only grown since they last saw
 * it. Sizes can exceed 32 bits, so this file uses no bitwise operators.
 */
import { hash } from 'node:crypto';
import { equalBytes } from '../bytes.ts';
import { RollcallError } from '../errors.ts';

/** The state of a tree: its number of leaves and its root hash. */
export interface TreeHead {
  readonly size: number;
  readonly root: Uint8Array;
}

/** A perfect subtree: the 2^`level` leaves up to leaf number `end`, counted from 1. */
export interface Subtree {
  readonly end: number;
  readonly level: number;
}

const LEAF_PREFIX = Uint8Array.of(0);
const NODE_PREFIX = Uint8Array.of(1);

/**
 * Hashes the concatenated parts. Requesting the digest as text is much faster than requesting a buffer, which Node
 * allocates outside its pool.
 */
function sha256(...parts: Uint8Array[]): Uint8Array {
  return Buffer.from(hash('sha256', Buffer.concat(parts), 'binary'), 'binary');
}

function hashNode(left: Uint8Array, right: Uint8Array): Uint8Array {
  return sha256(NODE_PREFIX, left, right);
}

/**
 * Returns the root hash over adjacent perfect subtrees, given largest first. For none, returns the hash of the empty
 * tree.
 */
export function joinSubtrees(hashes: readonly Uint8Array[]): Uint8Array {
  return hashes.length === 0 ? sha256() : hashes.reduceRight((right, left) => hashNode(left, right));
}

/**
 * An append-only tree that does not store its leaves. It keeps one subtree hash for each 1 in the binary form of its
 * size.
 */
export class GrowingTree implements TreeHead {
  size: number;
  /** The hashes of `subtreesOf(0, size)`. */
  readonly subtrees: Uint8Array[];

  /**
   * Creates an empty tree, or continues one from its subtrees. Throws `malformed_json` if their number does not fit
   * `size`.
   */
  constructor(size = 0, subtrees: readonly Uint8Array[] = []) {
    if (subtrees.length !== subtreesOf(0, size).length) throw new RollcallError('malformed_json', { what: 'subtrees' });
    this.size = size;
    this.subtrees = [...subtrees];
  }

  get root(): Uint8Array {
    return joinSubtrees(this.subtrees);
  }

  /**
   * Adds a leaf. Returns the hashes of the perfect subtrees that it completes, indexed by level, starting with the
   * leaf's own hash.
   */
  append(leaf: Uint8Array): Uint8Array[] {
    let top = sha256(LEAF_PREFIX, leaf);
    const completed = [top];
    this.size += 1;
    for (let rest = this.size; rest % 2 === 0; rest /= 2) {
      top = hashNode(this.subtrees.pop() as Uint8Array, top);
      completed.push(top);
    }
    this.subtrees.push(top);
    return completed;
  }
}

/**
 * Splits the leaves after `start` up to `end` into perfect subtrees, largest first. The range must be a node of a tree.
 */
export function subtreesOf(start: number, end: number): Subtree[] {
  if (start === end) return [];
  const level = levelAtMost(end - start);
  return [{ end: start + 2 ** level, level }, ...subtreesOf(start + 2 ** level, end)];
}

function levelAtMost(leaves: number): number {
  return leaves.toString(2).length - 1;
}

interface ProofNode {
  readonly start: number;
  readonly end: number;
}

/**
 * Returns the leaf ranges of a consistency proof (RFC 6962 §2.1.2). The first node contains the old tree's last leaf,
 * and each further node is the sibling of all those before it.
 */
function proofNodes(oldSize: number, start: number, end: number): ProofNode[] {
  if (oldSize === end) return [{ start, end }];
  const middle = start + 2 ** levelAtMost(end - start - 1);
  return oldSize <= middle
    ? [...proofNodes(oldSize, start, middle), { start: middle, end }]
    : [...proofNodes(oldSize, middle, end), { start, end: middle }];
}

/**
 * Returns, for each hash of the consistency proof, the subtrees from which `joinSubtrees` computes it. Requires 0 <
 * `oldSize` <= `newSize`.
 */
export function planConsistencyProof(oldSize: number, newSize: number): Subtree[][] {
  // A proof omits the old root, which the verifier has.
  return proofNodes(oldSize, 0, newSize)
    .filter(({ start, end }) => start !== 0 || end !== oldSize)
    .map(({ start, end }) => subtreesOf(start, end));
}

/** Returns `next` if `proof` shows that it begins with the leaves of `old`. Otherwise throws `audit_log_differs`. */
export function verifyConsistency<Head extends TreeHead>(
  old: TreeHead,
  next: Head,
  proof: readonly Uint8Array[],
): Head {
  const differs = () => new RollcallError('audit_log_differs', { records: old.size });
  if (old.size > next.size) throw differs();
  if (old.size === 0) return next;
  const [first, ...siblings] = proofNodes(old.size, 0, next.size);
  const [seed, ...hashes] = first?.start === 0 ? [old.root, ...proof] : proof;
  if (seed === undefined || hashes.length !== siblings.length) throw differs();
  let oldRoot = seed;
  let nextRoot = seed;
  for (const [at, sibling] of hashes.entries()) {
    const isInOld = (siblings[at] as ProofNode).end < old.size;
    if (isInOld) oldRoot = hashNode(sibling, oldRoot);
    nextRoot = isInOld ? hashNode(sibling, nextRoot) : hashNode(nextRoot, sibling);
  }
  if (!equalBytes(oldRoot, old.root) || !equalBytes(nextRoot, next.root)) throw differs();
  return next;
}
