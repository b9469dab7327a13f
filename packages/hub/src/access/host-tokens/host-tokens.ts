/**
 * Stores random host tokens, each of which authenticates one host, in the database and in an in-memory index. Only
 * keyed digests are stored, never the tokens. Each row has a MAC, and a row that fails that check is `unreadable`. A
 * host's incarnation is a counter that invalidates its earlier credentials when it increases.
 */

import { upsertRows } from '../../database/batches.ts';
import { everyHost } from '../../database/host-filter.ts';
import { readPages } from '../../database/read-pages.ts';
import type { Db, HostTokensTable, Tx } from '../../database/schema.ts';
import { openRow, type Readable, readOrUnreadable, sealRow } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';

export interface HostTokenRecord {
  /** Identifies the token among those of its host. It reveals nothing about the value. */
  readonly id: string;
  readonly host: string;
  /** The token is valid only in this incarnation of the host. */
  readonly incarnation: number;
  /** A keyed digest of the token, so that an attacker with a copy of the database cannot test guesses. */
  readonly digest: Uint8Array;
  readonly issuedAtMs: number;
  readonly seenAtMs: number | null;
  /**
   * Whether the token is still valid. A revoked token is kept because it shows that the host had its own credential.
   */
  readonly isLive: boolean;
}

/** A row of the table `host_tokens`, which may be damaged. */
export interface StoredHostToken {
  readonly host: string;
  /** The digest as found in the row. It is not verified, and is available even if `token` is `unreadable`. */
  readonly digest: Uint8Array;
  readonly token: Readable<HostTokenRecord>;
}

/** Returns all tokens of one host, oldest first, including revoked and damaged ones. */
export async function findHostTokens(db: Db, vault: Vault, host: string): Promise<StoredHostToken[]> {
  const rows = await db
    .selectFrom('host_tokens')
    .selectAll()
    .where('host', '=', host)
    .orderBy('issued_at')
    .orderBy('id')
    .execute();
  return rows.map((row) => open(vault, row));
}

/** Returns the tokens of all hosts that match `filter`, grouped by host and oldest first. */
export async function listHostTokens(
  db: Db,
  vault: Vault,
  filter = everyHost,
): Promise<ReadonlyMap<string, readonly StoredHostToken[]>> {
  const all = db.selectFrom('host_tokens').selectAll().where(filter('host'));
  const byHost = new Map<string, StoredHostToken[]>();
  for (const stored of await readPages(all, ['host', 'issued_at', 'id'], (row) => open(vault, row))) {
    const before = byHost.get(stored.host);
    if (before === undefined) byHost.set(stored.host, [stored]);
    else before.push(stored);
  }
  return byHost;
}

/** Inserts a token, or replaces the token with the same host and id. */
export async function writeHostToken(tx: Tx, vault: Vault, token: HostTokenRecord): Promise<void> {
  const row = sealRow<HostTokensTable>(vault, 'host_tokens', {
    id: token.id,
    host: token.host,
    incarnation: token.incarnation,
    digest: token.digest,
    issued_at: token.issuedAtMs,
    seen_at: token.seenAtMs,
    live: token.isLive ? 1 : 0,
  });
  await upsertRows(tx, 'host_tokens', ['host', 'id'], [row]);
}

/** Deletes one token of a host. It does nothing if the token does not exist. */
export async function deleteHostToken(tx: Tx, host: string, id: string): Promise<void> {
  await tx.deleteFrom('host_tokens').where('host', '=', host).where('id', '=', id).execute();
}

/** Deletes all tokens of the host, including damaged ones. */
export async function deleteHostTokens(tx: Tx, host: string): Promise<void> {
  await tx.deleteFrom('host_tokens').where('host', '=', host).execute();
}

function open(vault: Vault, stored: HostTokensTable): StoredHostToken {
  const digest = stored.digest instanceof Uint8Array ? stored.digest : new Uint8Array();
  const token = readOrUnreadable(() => {
    const row = openRow<HostTokensTable>(vault, 'host_tokens', stored);
    return {
      id: row.id,
      host: row.host,
      incarnation: row.incarnation,
      digest: row.digest,
      issuedAtMs: row.issued_at,
      seenAtMs: row.seen_at,
      isLive: row.live === 1,
    };
  });
  return { host: stored.host, digest, token };
}

/** A valid random host token, as the hub keeps it in memory. */
export interface HostTokenEntry {
  readonly id: string;
  /** The digest as a string from `keyOf`, which is the key in the index. */
  readonly digest: string;
  readonly issuedAtMs: number;
  /** When the host first used the token, or `null` if it never has. */
  readonly seenAtMs: number | null;
}

interface TokenOwner {
  readonly id: string;
  readonly incarnation: number;
  hostTokens: readonly HostTokenEntry[];
  areHostTokensReadable: boolean;
  wasSeenByToken: boolean;
}

const NONE: readonly HostTokenEntry[] = [];

/**
 * Updates a host's in-memory entry from its stored tokens. Only readable, unrevoked tokens of the host's current
 * incarnation become valid. It also records whether all rows were readable, and whether the host has used any token of
 * this incarnation, even a revoked one.
 */
export function applyHostTokens(entry: TokenOwner, stored: readonly StoredHostToken[]): void {
  const readable = stored.flatMap(({ token }) => (token === 'unreadable' ? [] : [token]));
  const current = readable.filter(({ incarnation }) => incarnation === entry.incarnation);
  const live = current.filter(({ isLive }) => isLive);
  entry.areHostTokensReadable = readable.length === stored.length;
  entry.wasSeenByToken = current.some(({ seenAtMs }) => seenAtMs !== null);
  entry.hostTokens =
    live.length === 0
      ? NONE
      : live.map(({ id, digest, issuedAtMs, seenAtMs }) => ({ id, digest: keyOf(digest), issuedAtMs, seenAtMs }));
}

interface HostTokenIndex<Entry> {
  /**
   * Replaces the tokens of this host. The index also contains damaged rows, because their tokens must not count as
   * unknown.
   */
  put(host: string, entry: Entry, stored: readonly StoredHostToken[]): void;
  drop(host: string): void;
  find(digest: string): Entry | undefined;
}

/** Returns an empty index that finds a host by the digest of one of its stored tokens, valid or not. */
export function createHostTokenIndex<Entry>(): HostTokenIndex<Entry> {
  const byDigest = new Map<string, { readonly host: string; readonly entry: Entry }>();
  const keysOf = new Map<string, readonly string[]>();
  const drop = (host: string) => {
    for (const key of keysOf.get(host) ?? []) if (byDigest.get(key)?.host === host) byDigest.delete(key);
    keysOf.delete(host);
  };
  return {
    put(host, entry, stored) {
      drop(host);
      if (stored.length === 0) return;
      const keys = stored.map(({ digest }) => keyOf(digest));
      for (const key of keys) byDigest.set(key, { host, entry });
      keysOf.set(host, keys);
    },
    drop,
    find: (digest) => byDigest.get(digest)?.entry,
  };
}

/** Converts a digest to a string with one character per byte. */
export function keyOf(digest: Uint8Array): string {
  return Buffer.from(digest.buffer, digest.byteOffset, digest.byteLength).toString('latin1');
}
