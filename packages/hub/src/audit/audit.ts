/**
 * Writes and searches the hub's audit log. Each record is written in the same transaction as the change that it
 * describes, so neither can exist without the other. Records are also appended to a Merkle tree (`tree.ts`), which lets
 * hosts detect later changes to the log.
 */

import { RollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import type { PhaseEvidence } from '@rollcall/core/internal/phase-evidence';
import { parseJson } from '@rollcall/core/json';
import type { AuditRecord } from '@rollcall/protocol';
import { inBatches } from '../database/batches.ts';
import { compileOnce } from '../database/compile-once.ts';
import type { Db, Tx } from '../database/schema.ts';
import type { Vault } from '../database/vault.ts';
import { type AuditRow, growTree, readTree } from './tree.ts';

/** The host, operator or hub process to which an audit record attributes an action. */
export interface Actor {
  readonly id: string;
  readonly kind: 'host' | 'operator' | 'hub';
  readonly authMethod: string;
  /** Whether the hub has verified `id`. If not, the actor only claims it. */
  readonly verified: boolean;
  /** Throws `unauthenticated` if the operator token or session of the request has been revoked since. */
  readonly assertStillAccepted?: (db: Db) => Promise<void>;
}

/** The actor of changes that the hub makes without an operator. */
export const hubActor: Actor = { id: 'hub', kind: 'hub', authMethod: 'process', verified: true };

/** A record before it is stored. `at` is in Unix milliseconds. */
export interface AuditEntry {
  readonly at: number;
  readonly actor: Actor;
  readonly action: string;
  readonly target: string;
  readonly outcome: 'done' | 'refused';
  /** Must not contain secrets or tokens, even hashed. */
  readonly details?: Readonly<Record<string, string | number | boolean | null | readonly string[] | PhaseEvidence>>;
}

const vaults = new WeakMap<Tx, Vault>();

/**
 * Makes `appendAudits` add this transaction's records to the Merkle tree. The hub calls it at the start of every
 * transaction. Records that are written without it are added to the tree later, by `adoptRecords`.
 */
export function keepAuditTree(tx: Tx, vault: Vault): void {
  vaults.set(tx, vault);
}

/** Appends one record, as `appendAudits` does. */
export function appendAudit(tx: Tx, entry: AuditEntry): Promise<void> {
  return appendAudits(tx, [entry]);
}

/**
 * Appends a record with the current time and the outcome `done`, for a change that `actor` makes in this transaction.
 */
export function auditChange(
  { clock }: { readonly clock: { now(): number } },
  tx: Tx,
  actor: Actor,
  action: string,
  target: string,
  details: AuditEntry['details'] = {},
): Promise<void> {
  return appendAudit(tx, { at: clock.now(), actor, action, target, outcome: 'done', details });
}

const insertRows = compileOnce((db, rows: readonly AuditRow[]) => db.insertInto('audit').values(rows));

/**
 * Appends the records in this order, with consecutive sequence numbers. Throws `unauthenticated` if the token or
 * session of an actor has been revoked.
 *
 * Every change has a record in its transaction, so that check means that no change commits after the revocation of its
 * operator. If a change revokes its own actor, append the record first.
 */
export async function appendAudits(tx: Tx, entries: readonly AuditEntry[]): Promise<void> {
  if (entries.length === 0) return;
  for (const actor of new Set(entries.map((entry) => entry.actor))) await actor.assertStillAccepted?.(tx);
  const vault = vaults.get(tx);
  const tree = vault && (await readTree(tx, vault));
  // The size of the tree includes deleted records, whose numbers must not be reused.
  const last = Math.max(await lastAuditSeq(tx), tree?.size ?? 0);
  const rows = entries.map((entry, at) => toRow(entry, last + 1 + at));
  // If earlier records are not in the tree yet, these wait for `adoptRecords` too.
  for (const batch of inBatches(vault && tree?.size === last ? await growTree(tx, vault, tree, rows) : rows)) {
    await insertRows(tx, batch);
  }
}

const selectLastSeq = compileOnce((db) =>
  db
    .selectFrom('audit')
    .select('seq')
    .orderBy('seq', 'desc')
    .limit((e) => e.lit(1)),
);

/** Returns the highest sequence number in the table `audit`, or 0 if the table is empty. */
export async function lastAuditSeq(db: Db): Promise<number> {
  const [last] = await selectLastSeq(db);
  return last?.seq ?? 0;
}

/**
 * Returns the database row for an entry. Unpaired surrogates in the actor's id and the target are replaced here,
 * because the database would replace them, and the stored record would then differ from its leaf in the tree.
 */
export function toRow(entry: AuditEntry, seq: number): AuditRow {
  return {
    seq,
    at: entry.at,
    actor_id: entry.actor.id.toWellFormed(),
    actor_kind: entry.actor.kind,
    actor_auth_method: entry.actor.authMethod,
    actor_verified: entry.actor.verified ? 1 : 0,
    action: entry.action,
    target: entry.target.toWellFormed(),
    outcome: entry.outcome,
    details: JSON.stringify(entry.details ?? {}),
  };
}

/** The conditions of a search. A record must match all fields that are set. */
export interface AuditFilter {
  readonly actor?: string | undefined;
  /** An action, or the part before its dot: `pin` matches every action on pins. */
  readonly action?: string | undefined;
  /**
   * The object of the action. The name of a secret or an auth method also matches its rotations, whose records have the
   * id of the rotation as target.
   */
  readonly target?: string | undefined;
  readonly sinceMs?: number | undefined;
  readonly outcome?: string | undefined;
  readonly beforeSeq?: number | undefined;
  /** Which records come first; by default, the oldest. */
  readonly order?: 'oldest' | 'newest' | undefined;
}

/**
 * Returns up to `limit` records that match the filter and have a sequence number above `after`. The database applies
 * the filter, so only the last page is short. Throws `store_unreadable` if a record's details are not a JSON object.
 */
export async function listAudit(
  db: Db,
  after: number,
  limit: number,
  filter: AuditFilter = {},
): Promise<AuditRecord[]> {
  const { actor, action, target, sinceMs, outcome, beforeSeq, order } = filter;
  let query = db.selectFrom('audit').selectAll().where('seq', '>', after);
  if (beforeSeq !== undefined) query = query.where('seq', '<', beforeSeq);
  if (actor !== undefined) query = query.where('actor_id', '=', actor);
  if (target !== undefined) {
    // A list instead of a subquery, so that the database uses the index.
    const rotations = await db.selectFrom('rotations').select('id').where('secret', '=', target).execute();
    query = query.where('target', 'in', [target, ...rotations.map(({ id }) => id)]);
  }
  if (outcome !== undefined) query = query.where('outcome', '=', outcome);
  if (sinceMs !== undefined) query = query.where('at', '>=', sinceMs);
  if (action !== undefined) {
    // Not LIKE, because an underscore would match any character. `/` comes right after `.` in ASCII.
    query = query.where((e) =>
      e.or([e('action', '=', action), e.and([e('action', '>=', `${action}.`), e('action', '<', `${action}/`)])]),
    );
  }
  const rows = await query
    .orderBy('seq', order === 'newest' ? 'desc' : 'asc')
    .limit(limit)
    .execute();
  return rows.map((row) => ({
    seq: row.seq,
    at: new Date(row.at).toISOString(),
    actor: {
      id: row.actor_id,
      kind: row.actor_kind,
      authMethod: row.actor_auth_method,
      verified: row.actor_verified === 1,
    },
    action: row.action,
    target: row.target,
    outcome: row.outcome,
    details: readDetails(row),
  }));
}

/** Parses a record's details, which are untrusted because audit rows have no MAC. Throws `store_unreadable`. */
function readDetails({ seq, details }: { readonly seq: number; readonly details: string }): Record<string, unknown> {
  try {
    return { ...decode.anyObject(parseJson(details), 'details') };
  } catch (cause) {
    throw new RollcallError('store_unreadable', { table: 'audit', row: String(seq) }, { cause });
  }
}
