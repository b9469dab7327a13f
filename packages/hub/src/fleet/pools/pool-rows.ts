/**
 * Reads and writes pools and their members in the database. A pool is a named group of hosts, which join with the
 * pool's token or with a platform JWT that matches the pool's rule. In an *ephemeral* pool, hosts that stop sending
 * heartbeats expire, and then count as *vanished*.
 */
import { concatBytes } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import type { ServiceIdentity } from '@rollcall/core/keys';
import type { JwtRule } from '@rollcall/protocol';
import { inBatches, upsertRows } from '../../database/batches.ts';
import { recordChange } from '../../database/changes.ts';
import { type HostFilter, onlyHosts } from '../../database/host-filter.ts';
import type { PoolMembersTable, PoolsTable } from '../../database/pool-tables.ts';
import { readPages } from '../../database/read-pages.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { openRow, type Readable, readOrUnreadable, sealRow, verifyRow } from '../../database/trust-row.ts';
import type { Place, Vault } from '../../database/vault.ts';

export interface Pool {
  readonly name: string;
  /** The pattern for the ids with which hosts may join, such as `web-*`. */
  readonly hosts: string;
  readonly maxHosts: number;
  /** How long a host may be silent before it expires; `null` unless the pool is ephemeral. */
  readonly expireAfterMs: number | null;
  /** Whether rotations wait for an operator when hosts have vanished. Absent in the pools of 0.3.0. */
  readonly vanishedHosts?: 'stop' | 'warn' | undefined;
  readonly jwt?: JwtRule | undefined;
  /** The id of the JWT rule: random hex digits that change whenever `jwt` changes. */
  readonly ruleId: string;
  readonly identities: readonly ServiceIdentity[];
  /** Newest first, at most two. */
  readonly tokens: readonly PoolToken[];
  /**
   * Random hex digits that distinguish the pool from an earlier one with the same name. Absent in pools of release
   * 0.3.0.
   */
  readonly id?: string;
  /**
   * When the pool was created. Hosts that departed before this time were in an earlier pool with the same name. Absent
   * in pools of releases up to 0.4.0.
   */
  readonly createdAtMs?: number;
  /**
   * The lowest epoch whose tickets are accepted. A ticket is a signed proof of membership, with which a host rejoins
   * after the hub was restored from a backup that lacks the host.
   */
  readonly ticketsFromEpoch?: number;
}

export interface PoolToken {
  /** Random hex digits. */
  readonly id: string;
  /** Verifies the proof of a joining host. */
  readonly key: Uint8Array;
  /** The pool's pattern when the token was issued. */
  readonly hosts: string;
  /** The name of an operator, or `AUTH-METHOD:NAME` for a name that was only claimed. */
  readonly issuedBy: string;
  readonly expiresAtMs: number;
}

export type Member = Omit<PoolMembersTable, 'mac'>;

const KEY_BYTES = 32;

/** Returns the location to which the pool's encrypted token keys are bound. */
export const poolKeysPlace = (name: string): Place => ({ table: 'pools', row: name, column: 'keys' });

/** Returns all pools, sorted by name. A pool with a damaged row is `unreadable`. */
export async function listPools(db: Db, vault: Vault): Promise<Map<string, Readable<Pool>>> {
  const rows = await db.selectFrom('pools').selectAll().orderBy('name').execute();
  return new Map(rows.map((row) => [row.name, readOrUnreadable(() => openPool(vault, row))]));
}

/** Returns the pools whose rows are not damaged. */
export function readablePools(pools: ReadonlyMap<string, Readable<Pool>>): Pool[] {
  return [...pools.values()].filter((pool) => pool !== 'unreadable');
}

/** Returns the pool, or `undefined` if it does not exist. Throws `store_unreadable` if its row is damaged. */
export async function findPool(db: Db, vault: Vault, name: string): Promise<Pool | undefined> {
  const row = await db.selectFrom('pools').selectAll().where('name', '=', name).executeTakeFirst();
  return row && openPool(vault, row);
}

/**
 * Returns the pool that the host is or was a member of. Returns `undefined` if that pool was deleted, even if a later
 * pool has the same name.
 */
export async function findPoolOf(
  db: Db,
  vault: Vault,
  { pool: name, state, since }: Member,
): Promise<Pool | undefined> {
  const pool = await findPool(db, vault, name);
  return state === 'member' || since >= (pool?.createdAtMs ?? 0) ? pool : undefined;
}

/** Like `findPool`, but throws `pool_unknown` if the pool does not exist. */
export async function readPool(db: Db, vault: Vault, name: string): Promise<Pool> {
  const pool = await findPool(db, vault, name);
  if (pool === undefined) throw new RollcallError('pool_unknown', { name });
  return pool;
}

function openPool(vault: Vault, stored: PoolsTable): Pool {
  const { name, settings, keys_ciphertext } = openRow<PoolsTable>(vault, 'pools', stored);
  const pool = JSON.parse(settings) as Pool;
  if (keys_ciphertext === null) return pool;
  const keys = vault.decrypt(poolKeysPlace(name), keys_ciphertext);
  return {
    ...pool,
    tokens: pool.tokens.map((token, at) => ({ ...token, key: keys.slice(at * KEY_BYTES, (at + 1) * KEY_BYTES) })),
  };
}

/** Creates or replaces the pool, with its token keys encrypted, and records a change so that all replicas reload it. */
export async function writePool(tx: Tx, vault: Vault, pool: Pool): Promise<void> {
  const { name, tokens } = pool;
  const settings = JSON.stringify({ ...pool, tokens: tokens.map(({ key: _key, ...token }) => token) });
  const keys = concatBytes(...tokens.map(({ key }) => key));
  const keys_ciphertext = tokens.length === 0 ? null : vault.encrypt(poolKeysPlace(name), keys);
  await upsertRows(tx, 'pools', ['name'], [sealRow<PoolsTable>(vault, 'pools', { name, settings, keys_ciphertext })]);
  await recordChange(tx);
}

/**
 * Returns the ids of a pool's tokens and JWT rule. Once an id has disappeared from the database, the trust record
 * treats it as revoked permanently.
 */
export function credentialIdsOf({ tokens, jwt, ruleId }: Pool): string[] {
  return [...tokens.map(({ id }) => id), ...(jwt === undefined ? [] : [ruleId])];
}

/**
 * Returns the host's membership, even if the host has left or expired, or `undefined` if it has none. Throws
 * `store_unreadable` if the row is damaged.
 */
export async function findMember(db: Db, vault: Vault, host: string): Promise<Member | undefined> {
  const row = await db.selectFrom('pool_members').selectAll().where('host', '=', host).executeTakeFirst();
  return row && openRow<PoolMembersTable>(vault, 'pool_members', row);
}

/** Like `findMember`, for many hosts. A damaged row is `unreadable`. */
export async function findMembers(
  db: Db,
  vault: Vault,
  hosts: HostFilter | readonly string[],
): Promise<Map<string, Readable<Member>>> {
  const members = new Map<string, Readable<Member>>();
  for (const filter of typeof hosts === 'function' ? [hosts] : inBatches(hosts).map(onlyHosts)) {
    await readPages(db.selectFrom('pool_members').selectAll().where(filter('host')), ['host'], (row) =>
      members.set(
        row.host,
        readOrUnreadable(() => openRow<PoolMembersTable>(vault, 'pool_members', row)),
      ),
    );
  }
  return members;
}

/** Returns the sorted ids of the pool's current members. Throws `store_unreadable` if one of their rows is damaged. */
export function listMembers(db: Db, vault: Vault, pool: string): Promise<string[]> {
  return readPages(
    membersOf(db, pool).selectAll(),
    ['host'],
    (row) => verifyRow<PoolMembersTable>(vault, 'pool_members', row).host,
  );
}

/** Returns the number of the pool's current members, without verifying their rows. */
export async function countMembers(db: Db, pool: string): Promise<number> {
  const row = await membersOf(db, pool)
    .select((e) => e.fn.countAll().as('members'))
    .executeTakeFirstOrThrow();
  return Number(row.members);
}

function membersOf(db: Db, pool: string) {
  return db.selectFrom('pool_members').where('pool', '=', pool).where('state', '=', 'member');
}

/**
 * Creates or replaces a membership. The caller must also write the host's own row, so that caches notice the change.
 */
export function writeMember(tx: Tx, vault: Vault, member: Member): Promise<void> {
  return writeMembers(tx, vault, [member]);
}

/** Like `writeMember`, for many hosts. */
export function writeMembers(tx: Tx, vault: Vault, members: readonly Member[]): Promise<void> {
  return upsertRows(
    tx,
    'pool_members',
    ['host'],
    members.map((member) => sealRow<PoolMembersTable>(vault, 'pool_members', member)),
  );
}

/** Deletes the host's membership row, if it has one. */
export async function deleteMember(tx: Tx, host: string): Promise<void> {
  await tx.deleteFrom('pool_members').where('host', '=', host).execute();
}
