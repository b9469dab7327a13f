/**
 * Reads and writes the table `hosts`, and verifies the MAC of each row. The *registry* is the set of hosts that have
 * not been removed. A removed host keeps its row, so that its incarnation is never reused. The incarnation is a counter
 * whose increase invalidates the host's earlier credentials.
 */
import { RollcallError } from '@rollcall/core/errors';
import { isServiceIdentity, type ServiceIdentity } from '@rollcall/core/keys';
import { sql } from 'kysely';
import { inBatches, upsertRows } from '../../database/batches.ts';
import { compileOnce } from '../../database/compile-once.ts';
import { readPages } from '../../database/read-pages.ts';
import type { Db, HostsTable, Tx } from '../../database/schema.ts';
import { openNoRow, openRow, type Readable, readOrUnreadable, sealRow } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';

export type HostRecord = Omit<HostsTable, 'mac'>;

/** A host with a damaged row. It is in the registry, but nothing else about it is known. */
interface UnreadableHost {
  readonly id: string;
  readonly status: 'unreadable';
}

/**
 * Returns the host's row, even if the host was removed, or `undefined` if there is no row. Throws `store_unreadable` if
 * the row is damaged.
 */
export async function findHost(db: Db, vault: Vault, id: string): Promise<HostRecord | undefined> {
  const row = await db.selectFrom('hosts').selectAll().where('id', '=', id).executeTakeFirst();
  return row === undefined ? undefined : openRow<HostsTable>(vault, 'hosts', row);
}

const selectHosts = compileOnce((db, ids: readonly string[]) =>
  db.selectFrom('hosts').selectAll().where('id', 'in', ids),
);

/**
 * Like `findHost`, for at most `limits.storeBatchRows` hosts. Returns `unreadable` for a damaged row, and omits hosts
 * without a row.
 */
export async function findHosts(
  db: Db,
  vault: Vault,
  ids: readonly string[],
): Promise<Map<string, Readable<HostRecord>>> {
  const rows = await selectHosts(db, ids);
  return new Map(rows.map((row) => [row.id, open(vault, row)]));
}

/**
 * Like `findHost`, for unauthenticated callers. It does the same work for an unknown host, so that timing does not
 * reveal which hosts exist.
 */
export async function findClaimedHost(db: Db, vault: Vault, id: string): Promise<HostRecord | undefined> {
  const { rows } = await sql<HostsTable | Nulls<HostsTable>>`
    select hosts.* from (select 1) as always left join hosts on hosts.id = ${id}`.execute(db);
  const [row] = rows;
  if (row !== undefined && row.id !== null) return openRow<HostsTable>(vault, 'hosts', row);
  openNoRow<HostsTable>(vault, 'hosts', { ...dummyHost, id, lowercase_id: id.toLowerCase() });
  return undefined;
}

/** Returns the service identities that are assigned to the host, or an empty list. */
export function identitiesOf(host: Pick<HostRecord, 'identities'> | undefined): readonly ServiceIdentity[] {
  return host?.identities?.split(' ').filter(isServiceIdentity) ?? NO_IDENTITIES;
}

/**
 * Returns the row of an invited host, marked as a spare name. A spare name was registered only as part of a range of
 * names, so it is possible that no machine will ever use it. The mark reuses `former_incarnation_until`, because an
 * invited host has no former incarnation, and a new column would invalidate the MACs of existing rows.
 */
export function asSpareName(host: HostRecord): HostRecord {
  return { ...host, former_incarnation_until: 0 };
}

/** Returns whether `asSpareName` has marked this host, and no machine has joined under its name yet. */
export function isSpareName(host: {
  readonly status: string;
  readonly formerIncarnationUntil: number | null;
}): boolean {
  return host.status === 'invited' && host.formerIncarnationUntil === 0;
}

const NO_IDENTITIES: readonly ServiceIdentity[] = [];

/** The result of a left join without a matching row. */
export type Nulls<Row> = { readonly [Column in keyof Row]: null };

/** A dummy row that resembles a newly added host. */
const dummyHost: HostRecord = {
  id: '',
  lowercase_id: '',
  status: 'invited',
  address: null,
  incarnation: 1,
  former_incarnation_until: null,
  identities: null,
  banned: 0,
  proven_version: null,
  added_at: 1_700_000_000_000,
  known_master_version: null,
};

/** Like `findHost`, but throws `host_unknown` if the host does not exist or was removed. */
export async function readHost(db: Db, vault: Vault, id: string): Promise<HostRecord> {
  const host = await findHost(db, vault, id);
  if (host === undefined || host.status === 'removed') throw new RollcallError('host_unknown', { host: id });
  return host;
}

/**
 * Returns every host in the registry, including those with damaged rows. A decision about the fleet must consider all
 * of them, before it applies any filter.
 */
export async function listRegistry(db: Db, vault: Vault): Promise<(HostRecord | UnreadableHost)[]> {
  const hosts = await readPages(db.selectFrom('hosts').selectAll(), ['id'], (row): HostRecord | UnreadableHost => {
    const host = open(vault, row);
    return host === 'unreadable' ? { id: row.id, status: host } : host;
  });
  // Not filtered in the query: the status of a damaged row must not remove a host from the registry.
  return hosts.filter(({ status }) => status !== 'removed');
}

/** Returns the rows of these ids, and of ids that differ from them only in case. A damaged row is `unreadable`. */
export async function listHostsIgnoringCase(
  db: Db,
  vault: Vault,
  ids: readonly string[],
): Promise<{ readonly id: string; readonly host: Readable<HostRecord> }[]> {
  const found: HostsTable[] = [];
  for (const batch of inBatches(ids)) {
    const lowercase = batch.map((id) => id.toLowerCase());
    const query = db.selectFrom('hosts').selectAll();
    found.push(
      ...(await query.where((e) => e.or([e('id', 'in', batch), e('lowercase_id', 'in', lowercase)])).execute()),
    );
  }
  return found.map((row) => ({ id: row.id, host: open(vault, row) }));
}

function open(vault: Vault, row: HostsTable): Readable<HostRecord> {
  return readOrUnreadable(() => openRow<HostsTable>(vault, 'hosts', row));
}

/** Adds the hosts, or replaces their rows. A row that is replaced must have been read in the same transaction. */
export async function putHosts(tx: Tx, vault: Vault, hosts: readonly HostRecord[]): Promise<void> {
  const rows = hosts.map((host) => sealRow<HostsTable>(vault, 'hosts', host));
  await upsertRows(tx, 'hosts', ['id'], rows);
}

/**
 * Replaces the host's row, which must have been read in the same transaction. Throws `host_unknown` if there is no row.
 */
export async function updateHost(tx: Tx, vault: Vault, host: HostRecord): Promise<void> {
  const { numUpdatedRows } = await tx
    .updateTable('hosts')
    .set(sealRow<HostsTable>(vault, 'hosts', host))
    .where('id', '=', host.id)
    .executeTakeFirst();
  if (numUpdatedRows !== 1n) throw new RollcallError('host_unknown', { host: host.id });
}
