/**
 * Signs audit checkpoints, and keeps the proofs that hosts ask for. The hub signs only the tree in its trust record, which
 * accepts a tree only if it extends the last one. So a change in the database alone never gets a signature.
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

/** A replica shows no audit checkpoint if it has not read the database for this long. */
export const AUDIT_FRESH_MS = 60_000;
/** How long a replica reuses a proof. Longer than the longest interval between heartbeats. */
const AUDIT_PROOF_KEPT_MS = 300_000;
const AUDIT_PROOFS_KEPT = 2_000;
/** How many proofs a replica builds in `limits.storePollMs`. */
export const AUDIT_PROOFS_PER_ROUND = 500;

interface Deps extends Tables {
  readonly clock: HubClock;
  readonly trust: TrustKeeper;
  readonly trustDomain: string;
  readonly hubKey: () => HubKey;
}

export interface SignedTree {
  readonly tree: GrowingTree;
  readonly checkpoint: SignedAuditCheckpoint;
  readonly reset: string | undefined;
  /** The response for a host that needs no proof. */
  readonly answer: string;
}

export class AuditCheckpoints {
  readonly #deps: Deps;
  #signed: SignedTree | undefined;
  #refreshedAtMs = Number.NEGATIVE_INFINITY;
  /** The sizes that hosts have named since the last round. */
  #asked = new Set<number>();
  /** The hosts that have added a size. Each may add one, so that a few hosts cannot fill a round. */
  readonly #askers = new Set<string>();
  /** Responses with a proof, by the size that the host has. */
  readonly #answers = new Map<number, { readonly text: string; readonly atMs: number }>();

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** `undefined` while the database may be an older copy, or this replica may be far behind the others. */
  get signed(): SignedTree | undefined {
    const { clock, trust, hubKey } = this.#deps;
    const isFresh = trust.problem === null && clock.monotonic() - this.#refreshedAtMs < AUDIT_FRESH_MS;
    return isFresh && this.#signed?.checkpoint.hubKey === hubKey().record ? this.#signed : undefined;
  }

  /** JSON for a host that has seen `size` records. Never waits for the database: without a proof, the host asks again. */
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

  /** Signs the newest tree, and builds the proofs that hosts need. Returns whether records are waiting for adoption. */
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
    // Until `audit.adopted` names them, adopted records look like the hub's own.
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

  /** One query for each size, however many hosts have it. */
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

// Adds records to the tree that were written without it: by an older version, or by an attacker with access to the database.
// The hub cannot tell which, so a record `audit.adopted` names them.

/** Adopts one batch. */
function adoptRecords(db: Db, vault: Vault, at: number): Promise<void> {
  return transact(db, async (tx) => {
    const tree = await readTree(tx, vault);
    const last = Math.max(await lastAuditSeq(tx), tree.size);
    // Deleting the remaining records must not end an adoption without `audit.adopted`.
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

/** Ignores an invalid header, so that it cannot cost the host its heartbeat. */
export function sendAuditCheckpoint(hub: { auditCheckpoints: AuditCheckpoints }, heartbeat: RecordedHeartbeat): Part {
  const size = heartbeat.headers[AUDIT_HEADER];
  if (typeof size !== 'string' || !/^\d{1,15}$/.test(size)) return '';
  const json = hub.auditCheckpoints.answer(heartbeat.sender.entry.id, Number(size));
  return json === undefined ? '' : `,"audit":${json}`;
}
