/**
 * Stores, finds and revokes join tokens. A join token is a short-lived token with which each host listed in it can
 * register once. The table has one row for each host, and the rows of one token share a key. The hub stores only that
 * key, encrypted, and uses it to verify the proof that a joining host sends. A row is `live` until its host joins, and
 * then `used`.
 */
import { encodeHex, equalBytes } from '@rollcall/core/bytes';
import type { Random } from '@rollcall/core/ports';
import { sql } from 'kysely';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { inBatches } from '../../database/batches.ts';
import type { Db, JoinTokensTable, Tx } from '../../database/schema.ts';
import {
  awaitOrUnreadable,
  openByHost,
  openNoRow,
  openRow,
  type Readable,
  readOrUnreadable,
  sealRow,
} from '../../database/trust-row.ts';
import type { Place, Vault } from '../../database/vault.ts';
import type { Basics } from '../../hub.ts';
import type { HostRecord, Nulls } from '../hosts/host-rows.ts';

export interface JoinTokenRecord extends Omit<JoinTokensTable, 'mac' | 'key_ciphertext'> {
  /** Verifies the proof of the joining host. */
  readonly key: Uint8Array;
}

/** Returns the location to which the encrypted key of this token is bound. */
export const joinTokenPlace = (id: string): Place => ({ table: 'join_tokens', row: id, column: 'key' });

/**
 * Offsets in an id, which consists of 16 random hex digits, the 16 characters of `stateOf`, a slash and the creator.
 */
const STATE_AT = 16;
const ISSUER_AT = 33;

type HostState = Pick<HostRecord, 'status' | 'incarnation'>;

/** Encodes the host's state as `i` (invited) or `r` (any other status), followed by its incarnation in hex. */
function stateOf({ status, incarnation }: HostState): string {
  return `${status === 'invited' ? 'i' : 'r'}${incarnation.toString(16).padStart(15, '0')}`;
}

/**
 * Returns a new token id, which contains the host's current state and the token's creator. They are part of the id
 * because a new column would invalidate the MACs of existing rows. The creator has its auth method as a prefix unless
 * it used an operator token, so a name that was only claimed over the Unix socket never matches an operator.
 */
export function createJoinTokenId(random: Random, host: HostState, { id, authMethod }: Actor): string {
  const issuer = authMethod === 'operator-token' ? id : `${authMethod}:${id}`;
  return `${encodeHex(random(STATE_AT / 2))}${stateOf(host)}/${issuer}`;
}

/**
 * Returns whether the token matches the host's current state; it does not check the expiry time. A live token matches
 * only until the host joins or its incarnation changes. A used token matches only the incarnation that the join
 * started, which is at least `unusedIncarnation`. A row that an attacker puts back into the database is therefore
 * useless after an eviction.
 */
export function isTokenCurrent({ id, state }: JoinTokenRecord, host: HostState, unusedIncarnation: number): boolean {
  const stored = id.slice(STATE_AT, ISSUER_AT - 1);
  // Earlier releases did not store the state. Their tokens work only for the first join of a new host.
  const issuedFor = /^[ir]/.test(stored) ? stored : stateOf({ status: 'invited', incarnation: 1 });
  if (state !== 'used') return issuedFor === stateOf(host);
  const next = Number.parseInt(issuedFor.slice(1), 16) + (issuedFor.startsWith('i') ? 0 : 1);
  return Math.max(next, unusedIncarnation) === host.incarnation;
}

/** Returns who created the token, as `NAME` or `AUTH-METHOD:NAME`, or `null` for a token of version 0.1.0. */
export function creatorOf({ id }: JoinTokenRecord): string | null {
  return id.slice(ISSUER_AT) || null;
}

/**
 * Returns the name of the operator who created this join token with an operator token, or `null` in all other cases.
 */
export function issuingOperatorOf(token: JoinTokenRecord): string | null {
  const issuer = creatorOf(token);
  return issuer?.includes(':') ? null : issuer;
}

/** Returns the sorted ids of the hosts that can still join with a token that this operator created. */
export async function listHostsInvitedBy(db: Db, operator: string, nowMs: number): Promise<string[]> {
  const issuer = sql<string>`substr(id, ${sql.lit(ISSUER_AT + 1)})`;
  const rows = await usable(db, nowMs).select('host').where(issuer, '=', operator).execute();
  return rows.map(({ host }) => host).sort();
}

/**
 * Returns the sorted ids of the other hosts that can still join with this token, which it finds by comparing keys.
 * Skips damaged rows, because a host cannot join with one.
 */
export async function listHostsSharing(db: Db, vault: Vault, token: JoinTokenRecord, nowMs: number): Promise<string[]> {
  const rows = await usable(db, nowMs).selectAll().where('expires_at', '=', token.expires_at).execute();
  const shared = rows.filter((row) => {
    const key = readOrUnreadable(() =>
      vault.decrypt(joinTokenPlace(row.id), openRow<JoinTokensTable>(vault, 'join_tokens', row).key_ciphertext),
    );
    return row.host !== token.host && key !== 'unreadable' && equalBytes(key, token.key);
  });
  return shared.map(({ host }) => host).sort();
}

function usable(db: Db, nowMs: number) {
  return db.selectFrom('join_tokens').where('state', '=', 'live').where('expires_at', '>', nowMs);
}

/** Stores new tokens, with their keys encrypted. */
export async function insertJoinTokens(tx: Tx, vault: Vault, tokens: readonly JoinTokenRecord[]): Promise<void> {
  const rows = tokens.map(({ key, ...rest }) => {
    const row = { ...rest, key_ciphertext: vault.encrypt(joinTokenPlace(rest.id), key) };
    return sealRow<JoinTokensTable>(vault, 'join_tokens', row);
  });
  for (const batch of inBatches(rows)) await tx.insertInto('join_tokens').values(batch).execute();
}

/**
 * Returns the host's latest token, whether valid, used or expired, or `undefined` if it has none. Throws
 * `store_unreadable` if the row is damaged. It does the same work if there is no token, so that timing does not reveal
 * which hosts can join.
 */
export async function findJoinToken(db: Db, vault: Vault, host: string): Promise<JoinTokenRecord | undefined> {
  const { rows } = await sql<JoinTokensTable | Nulls<JoinTokensTable>>`
    select join_tokens.* from (select 1) as always left join join_tokens
    on join_tokens.host = ${host} and join_tokens.state <> 'dead'`.execute(db);
  const [stored] = rows;
  if (stored !== undefined && stored.id !== null) {
    const { key_ciphertext, ...rest } = openRow<JoinTokensTable>(vault, 'join_tokens', stored);
    return { ...rest, key: vault.decrypt(joinTokenPlace(stored.id), key_ciphertext) };
  }
  // Encrypt a dummy key, which takes as long as decrypting a real one.
  const key_ciphertext = vault.encrypt(joinTokenPlace(dummyToken.id), NO_KEY);
  openNoRow<JoinTokensTable>(vault, 'join_tokens', { ...dummyToken, host, key_ciphertext });
  return undefined;
}

/** Returns the tokens of all hosts, by host. Use it only to find damaged rows. */
export async function listJoinTokens(
  db: Db,
  vault: Vault,
): Promise<Map<string, Readable<readonly Omit<JoinTokensTable, 'mac'>[]>>> {
  const live = db.selectFrom('join_tokens').selectAll().where('state', '<>', 'dead');
  return openByHost<JoinTokensTable>(vault, 'join_tokens', live, ['host', 'id']);
}

const NO_KEY = new Uint8Array(32);
const dummyToken = {
  id: '0'.repeat(32),
  expires_at: 1_700_000_000_000,
  state: 'live',
  used_at: null,
  used_by: null,
} as const;

/** Marks a live token as used by the request with the digest `use.by`. Rejects if the token is not live. */
export async function spendJoinToken(
  tx: Tx,
  vault: Vault,
  id: string,
  use: { readonly at: number; readonly by: Uint8Array },
): Promise<void> {
  const stored = await tx
    .selectFrom('join_tokens')
    .selectAll()
    .where('id', '=', id)
    .where('state', '=', 'live')
    .executeTakeFirstOrThrow();
  const row = openRow<JoinTokensTable>(vault, 'join_tokens', stored);
  await tx
    .updateTable('join_tokens')
    .set(
      sealRow<JoinTokensTable>(vault, 'join_tokens', {
        ...row,
        state: 'used',
        used_at: use.at,
        used_by: use.by,
      }),
    )
    .where('id', '=', id)
    .execute();
}

/**
 * Deletes the tokens of these hosts, or of all hosts, including used and damaged ones. Returns the hosts whose tokens
 * were unused, even if they had expired.
 */
export async function revokeJoinTokens(tx: Tx, hosts?: readonly string[]): Promise<string[]> {
  const query = tx.deleteFrom('join_tokens').returning(['host', 'state']);
  const queries = hosts === undefined ? [query] : inBatches(hosts).map((batch) => query.where('host', 'in', batch));
  const deleted = [];
  for (const each of queries) deleted.push(...(await each.execute()));
  return deleted.filter(({ state }) => state === 'live').map((token) => token.host);
}

/** The result of revoking the join tokens that an operator has created, or that a host may have a copy of. */
export interface RevokedJoinTokens {
  /** The hosts that need a new join token. Absent if there are none. */
  readonly revokedJoinTokens?: string[];
}

/**
 * Revokes the host's token, also for all other hosts that share it, because the copy on this host could join as any of
 * them. Returns those other hosts. With `onlyIfUsed`, the other hosts keep the token unless this host has used it.
 */
export async function revokeTokenOfHost(
  hub: Basics,
  tx: Tx,
  host: string,
  actor: Actor,
  { onlyIfUsed = false } = {},
): Promise<RevokedJoinTokens> {
  const token = await awaitOrUnreadable(findJoinToken(tx, hub.vault, host));
  await revokeJoinTokens(tx, [host]);
  if (token === undefined || token === 'unreadable' || (onlyIfUsed && token.state !== 'used')) return {};
  return revoke(hub, tx, await listHostsSharing(tx, hub.vault, token, hub.clock.now()), host, actor);
}

/** Revokes the usable join tokens that this operator has created, and returns the hosts that need a new token. */
export async function revokeTokensOfOperator(
  hub: Basics,
  tx: Tx,
  name: string,
  actor: Actor,
): Promise<RevokedJoinTokens> {
  return revoke(hub, tx, await listHostsInvitedBy(tx, name, hub.clock.now()), name, actor);
}

async function revoke(hub: Basics, tx: Tx, hosts: string[], target: string, actor: Actor): Promise<RevokedJoinTokens> {
  if (hosts.length === 0) return {};
  await revokeJoinTokens(tx, hosts);
  await auditChange(hub, tx, actor, 'host.join_token_revoked', target, { hosts });
  return { revokedJoinTokens: hosts };
}
