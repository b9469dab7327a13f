/**
 * Signs audit checkpoints, and prepares the proofs with which hosts verify that the audit log was only appended to.
 *
 * The audit log is a Merkle tree, and an audit checkpoint is the hub's signature over the tree's size and root. In its
 * heartbeat, a host reports the size that it has last seen. The response contains a newer checkpoint, and a proof that
 * the new tree extends the old one.
 *
 * The hub signs only the tree in its trust record, a file outside the database that accepts a tree only if it extends
 * the previous one. A change in the database alone therefore never gets a signature.
 *
 * Records that were written outside the tree are "adopted" into it: see `adoptRecords`.
 */

import { type GrowingTree, type SignedAuditCheckpoint, signAuditCheckpoint } from '@rollcall/core/audit';
import { encodeBase64url, equalBytes } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import type { HubKey } from '@rollcall/core/seal';
import { AUDIT_HEADER } from '@rollcall/protocol';
import type { HubClock } from '../continuity/clock/hub-clock.ts';
import type { TrustKeeper } from '../continuity/trust-record/trust-record.ts';
import { findMeta } from '../database/meta.ts';
import type { Db } from '../database/schema.ts';
import { transact } from '../database/transaction.ts';
import { awaitOrUnreadable, type Tables } from '../database/trust-row.ts';
import type { Vault } from '../database/vault.ts';
import type { Part, RecordedHeartbeat } from '../fleet/hosts/received-heartbeat.ts';
import { hubActor, lastAuditSeq, toRow } from './audit.ts';
import { growTree, proveConsistency, readTree, toTree } from './tree.ts';

/** A replica serves no audit checkpoint if it has not read the database for this long. */
export const AUDIT_FRESH_MS = 60_000;
/** How long a replica reuses a proof. Longer than the longest interval between heartbeats. */
const AUDIT_PROOF_KEPT_MS = 300_000;
const AUDIT_PROOFS_KEPT = 2_000;
/** The most proofs that a replica builds in one round, that is, in one `refresh` every `limits.storePollMs`. */
export const AUDIT_PROOFS_PER_ROUND = 500;

interface Deps extends Tables {
  readonly clock: HubClock;
  readonly trust: TrustKeeper;
  readonly trustDomain: string;
  readonly hubKey: () => HubKey;
}

/** The tree that was last signed, with its checkpoint. */
export interface SignedTree {
  readonly tree: GrowingTree;
  readonly checkpoint: SignedAuditCheckpoint;
  /** The stored audit reset, if any: a statement signed with the hub root that lets hosts accept a changed log. */
  readonly reset: string | undefined;
  /** The response for a host that needs no proof. */
  readonly answer: string;
}

/** Keeps one replica's signed checkpoint and proofs in memory. `refresh` must be called regularly to update them. */
export class AuditCheckpoints {
  readonly #deps: Deps;
  #signed: SignedTree | undefined;
  #refreshedAtMs = Number.NEGATIVE_INFINITY;
  /** The tree sizes that hosts have reported since the last round. */
  #asked = new Set<number>();
  /** The hosts that have added a size. Each may add one, so that a few hosts cannot fill a round. */
  readonly #askers = new Set<string>();
  /** The responses that contain a proof, keyed by the tree size that the host has seen. */
  readonly #answers = new Map<number, { readonly text: string; readonly atMs: number }>();

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /**
   * The latest signed tree. It is `undefined` if the trust record reports a problem (the database may be an older
   * copy), if this replica has not refreshed for a minute, or if nothing is signed yet with the current hub key.
   */
  get signed(): SignedTree | undefined {
    const { clock, trust, hubKey } = this.#deps;
    const isFresh = trust.problem === null && clock.monotonic() - this.#refreshedAtMs < AUDIT_FRESH_MS;
    return isFresh && this.#signed?.checkpoint.hubKey === hubKey().record ? this.#signed : undefined;
  }

  /**
   * Returns the JSON response for a host that has seen `size` records, and requests a proof for the next round. Returns
   * `undefined` if there is no checkpoint, or if the proof is not ready. It never waits for the database, because the
   * host asks again in a later heartbeat.
   */
  answer(host: string, size: number): string | undefined {
    const { signed } = this;
    const isNew = size > 0 && !this.#asked.has(size) && !this.#askers.has(host);
    if (isNew && this.#asked.size < AUDIT_PROOFS_PER_ROUND) {
      this.#asked.add(size);
      this.#askers.add(host);
    }
    if (signed === undefined || size === 0 || size >= signed.tree.size) return signed?.answer;
    return this.#answers.get(size)?.text;
  }

  /**
   * Runs one round: adopts a batch of records if needed, signs the newest tree, and builds the requested proofs.
   * Returns whether more records are waiting to be adopted.
   */
  async refresh(): Promise<boolean> {
    const { db, vault, clock, trust } = this.#deps;
    const startedAtMs = clock.monotonic();
    const last = await lastAuditSeq(db);
    const isBehind = () => {
      const { size = 0, adoptsFrom } = trust.record.auditTree ?? {};
      return trust.problem === null && (last > size || adoptsFrom !== undefined);
    };
    if (isBehind()) await trust.save();
    if (isBehind()) {
      await adoptRecords(db, vault, clock.now());
      await trust.save();
    }
    await this.#sign();
    this.#refreshedAtMs = startedAtMs;
    await this.#prove();
    return isBehind();
  }

  async #sign(): Promise<void> {
    const { db, vault, trust, trustDomain } = this.#deps;
    const { auditTree } = trust.record;
    // Do not sign during an adoption. Until `audit.adopted` lists them, adopted records look like the hub's own.
    if (trust.problem !== null || auditTree === undefined || auditTree.adoptsFrom !== undefined) {
      this.#signed = undefined;
      return;
    }
    const tree = toTree(auditTree);
    const hubKey = this.#deps.hubKey();
    const before = this.#signed;
    const hasSameKey = before?.checkpoint.hubKey === hubKey.record;
    if (hasSameKey && equalBytes(before.tree.root, tree.root)) return;
    const stored = await awaitOrUnreadable(findMeta(db, vault, 'audit_reset'));
    const reset = stored === 'unreadable' ? undefined : stored;
    if (!hasSameKey || reset !== before.reset) this.#answers.clear();
    const checkpoint = signAuditCheckpoint(hubKey, trustDomain, tree);
    this.#signed = { tree, checkpoint, reset, answer: JSON.stringify({ checkpoint, reset }) };
  }

  /** Discards old proofs and builds the requested ones, once per size, however many hosts have asked for it. */
  async #prove(): Promise<void> {
    const { db, clock } = this.#deps;
    const asked = this.#asked;
    const signed = this.#signed;
    const atMs = clock.monotonic();
    this.#asked = new Set();
    this.#askers.clear();
    for (const [size, answer] of this.#answers) {
      const isOld = atMs - answer.atMs >= AUDIT_PROOF_KEPT_MS;
      if (isOld || this.#answers.size > AUDIT_PROOFS_KEPT) this.#answers.delete(size);
    }
    if (signed === undefined) return;
    const { tree, checkpoint, reset } = signed;
    for (const size of asked) {
      if (size >= tree.size || this.#answers.has(size)) continue;
      const proof = (await proveConsistency(db, tree, size))?.map(encodeBase64url);
      if (signed !== this.#signed) return;
      this.#answers.set(size, { text: JSON.stringify({ checkpoint, proof, reset }), atMs });
    }
  }
}

/**
 * Adds one batch of records to the tree that were written without it, either by an older release or by an attacker with
 * access to the database. The hub cannot tell which, so after the last batch it appends a record `audit.adopted` with
 * their range. A missing record is replaced with `audit.record_lost`.
 */
function adoptRecords(db: Db, vault: Vault, at: number): Promise<void> {
  return transact(db, async (tx) => {
    const tree = await readTree(tx, vault);
    const last = Math.max(await lastAuditSeq(tx), tree.size);
    // Even if the remaining records were deleted, an adoption that has begun must finish with `audit.adopted`.
    if (last === tree.size && tree.adoptsFrom === undefined) return;
    const to = Math.min(last, tree.size + limits.storeBatchRows);
    const found = await tx
      .selectFrom('audit')
      .selectAll()
      .where('seq', '>', tree.size)
      .where('seq', '<=', to)
      .execute();
    const bySeq = new Map(found.map((row) => [row.seq, row]));
    const entry = { at, actor: hubActor, target: 'hub', outcome: 'done' } as const;
    // An earlier restore may have left a gap.
    const rows = Array.from({ length: to - tree.size }, (_, index) => tree.size + 1 + index).map(
      (seq) => bySeq.get(seq) ?? toRow({ ...entry, action: 'audit.record_lost' }, seq),
    );
    const from = tree.adoptsFrom ?? tree.size + 1;
    if (to === last) rows.push(toRow({ ...entry, action: 'audit.adopted', details: { from, to } }, to + 1));
    const hashed = await growTree(tx, vault, { ...tree, adoptsFrom: to === last ? undefined : from }, rows);
    await tx
      .insertInto('audit')
      .values(hashed)
      .onConflict((c) => c.column('seq').doUpdateSet((e) => ({ hashes: e.ref('excluded.hashes') })))
      .execute();
  });
}

/**
 * Returns the `audit` member to append to a heartbeat's JSON response, or the empty string if the host did not ask for
 * a checkpoint or none is ready. An invalid header is ignored, so that it cannot make the heartbeat fail.
 */
export function sendAuditCheckpoint(hub: { auditCheckpoints: AuditCheckpoints }, heartbeat: RecordedHeartbeat): Part {
  const size = heartbeat.headers[AUDIT_HEADER];
  if (typeof size !== 'string' || !/^\d{1,15}$/.test(size)) return '';
  const json = hub.auditCheckpoints.answer(heartbeat.sender.entry.id, Number(size));
  return json === undefined ? '' : `,"audit":${json}`;
}
