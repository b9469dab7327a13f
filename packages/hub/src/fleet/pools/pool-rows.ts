/** Pools and their members in the database. */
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
  /** The ids with which hosts may join, such as `web-*`. */
  readonly hosts: string;
  readonly maxHosts: number;
  /** `null` unless the pool is ephemeral. */
  readonly expireAfterMs: number | null;
  /** Whether rotations wait for an operator when hosts have vanished. Absent in the pools of 0.3.0. */
  readonly vanishedHosts?: 'stop' | 'warn' | undefined;
  readonly jwt?: JwtRule | undefined;
  /** Random hex digits that change with `jwt`. */
  readonly ruleId: string;
  readonly identities: readonly ServiceIdentity[];
  /** Newest first, at most two. */
  readonly tokens: readonly PoolToken[];
  /** Random hex digits that tell it from an earlier pool with its name. Absent in pools of release 0.3.0. */
  readonly id?: string;
  /** Hosts that departed before this time were in an earlier pool with its name. Absent in pools of releases up to 0.4.0. */
  readonly createdAtMs?: number;
  /** Tickets of earlier epochs no longer bring back a host that a restore has lost. */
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

export const poolKeysPlace = (name: string): Place => ({ table: 'pools', row: name, column: 'keys' });

/** Sorted by name. */
export async function listPools(db: Db, vault: Vault): Promise<Map<string, Readable<Pool>>> {
  const rows = await db.selectFrom('pools').selectAll().orderBy('name').execute();
  return new Map(rows.map((row) => [row.name, readOrUnreadable(() => openPool(vault, row))]));
}

export function readablePools(pools: ReadonlyMap<string, Readable<Pool>>): Pool[] {
  return [...pools.values()].filter((pool) => pool !== 'unreadable');
}

export async function findPool(db: Db, vault: Vault, name: string): Promise<Pool | undefined> {
  const row = await db.selectFrom('pools').selectAll().where('name', '=', name).executeTakeFirst();
  return row && openPool(vault, row);
}

/** `undefined` if the pool that the host has left was deleted, even if a later one has its name. */
export async function findPoolOf(
  db: Db,
  vault: Vault,
  { pool: name, state, since }: Member,
): Promise<Pool | undefined> {
  const pool = await findPool(db, vault, name);
  return state === 'member' || since >= (pool?.createdAtMs ?? 0) ? pool : undefined;
}

/** Throws `pool_unknown`. */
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

export async function writePool(tx: Tx, vault: Vault, pool: Pool): Promise<void> {
  const { name, tokens } = pool;
  const settings = JSON.stringify({ ...pool, tokens: tokens.map(({ key: _key, ...token }) => token) });
  const keys = concatBytes(...tokens.map(({ key }) => key));
  const keys_ciphertext = tokens.length === 0 ? null : vault.encrypt(poolKeysPlace(name), keys);
  await upsertRows(tx, 'pools', ['name'], [sealRow<PoolsTable>(vault, 'pools', { name, settings, keys_ciphertext })]);
  await recordChange(tx);
}

/** The ids of a pool's tokens and rule. The trust record revokes an id for good once it has left the database. */
export function credentialIdsOf({ tokens, jwt, ruleId }: Pool): string[] {
  return [...tokens.map(({ id }) => id), ...(jwt === undefined ? [] : [ruleId])];
}

/** Also finds a host that has departed. */
export async function findMember(db: Db, vault: Vault, host: string): Promise<Member | undefined> {
  const row = await db.selectFrom('pool_members').selectAll().where('host', '=', host).executeTakeFirst();
  return row && openRow<PoolMembersTable>(vault, 'pool_members', row);
}

/** Like `findMember`, for many hosts. */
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

/** The ids of the hosts that are in the pool now, sorted. */
export function listMembers(db: Db, vault: Vault, pool: string): Promise<string[]> {
  return readPages(
    membersOf(db, pool).selectAll(),
    ['host'],
    (row) => verifyRow<PoolMembersTable>(vault, 'pool_members', row).host,
  );
}

export async function countMembers(db: Db, pool: string): Promise<number> {
  const row = await membersOf(db, pool)
    .select((e) => e.fn.countAll().as('members'))
    .executeTakeFirstOrThrow();
  return Number(row.members);
}

function membersOf(db: Db, pool: string) {
  return db.selectFrom('pool_members').where('pool', '=', pool).where('state', '=', 'member');
}

/** Also write the row of the host, so that caches notice the change. */
export function writeMember(tx: Tx, vault: Vault, member: Member): Promise<void> {
  return writeMembers(tx, vault, [member]);
}

export function writeMembers(tx: Tx, vault: Vault, members: readonly Member[]): Promise<void> {
  return upsertRows(
    tx,
    'pool_members',
    ['host'],
    members.map((member) => sealRow<PoolMembersTable>(vault, 'pool_members', member)),
  );
}

export async function deleteMember(tx: Tx, host: string): Promise<void> {
  await tx.deleteFrom('pool_members').where('host', '=', host).execute();
}
