/**
 * Repairs the damaged database rows of one host when an operator lets it rejoin, evicts it or removes it. A row is
 * damaged if it fails its integrity check, and nothing in it is trusted. The hub never overwrites such a row without an
 * operator.
 *
 * A row can also be intact but outdated. The trust record, a file outside the database, then shows that the host has
 * since been locked out.
 */
import { RollcallError } from '@rollcall/core/errors';
import { isOutdatedHost } from '@rollcall/core/pins';
import { findAuthMethodPolicy } from '../../access/auth-methods/auth-policies.ts';
import { deleteHostTokens, findHostTokens } from '../../access/host-tokens/host-tokens.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable, numberAbove } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';
import { findHost, type HostRecord, putHosts } from '../../fleet/hosts/host-rows.ts';
import { findJoinToken } from '../../fleet/join-tokens/join-tokens.ts';
import { deleteHostKeys, findHostKeys } from '../../fleet/pins/host-keys.ts';
import type { Basics, Hub, Using } from '../../hub.ts';
import { findAssignments } from '../../secrets/assignments/assignments.ts';
import { issueAllAssignments, withdrawToken } from '../../secrets/assignments/issue-assignments.ts';
import { listMasterVersions, versionKnownByFleet } from '../../secrets/versions/master-versions.ts';
import { listTokenNames } from '../../secrets/versions/secrets.ts';

/** The tables in which a host can have a damaged row. */
type UnreadableRow = 'hosts' | 'host_keys' | 'assignments' | 'join_tokens' | 'host_tokens' | 'auth_policies';

export interface RepairedHost {
  /** If the stored row is outdated, this has the lowest incarnation that the trust record accepts. */
  readonly host: HostRecord;
  readonly wasOutdated: boolean;
  readonly repaired: readonly UnreadableRow[];
}

/** Returns the tables in which this host has a damaged row. */
export async function listUnreadableRows({ vault }: Pick<Hub, 'vault'>, db: Db, id: string): Promise<UnreadableRow[]> {
  const reads: readonly (readonly [UnreadableRow, Promise<unknown>])[] = [
    ['hosts', findHost(db, vault, id)],
    ['host_keys', findHostKeys(db, vault, id)],
    ['assignments', readAllAssignments(db, vault, id)],
    ['join_tokens', findJoinToken(db, vault, id)],
    ['host_tokens', readAllTokens(db, vault, id)],
    ['auth_policies', readAllRules(db, vault, id)],
  ];
  const found = await Promise.all(reads.map(async ([table, read]) => ({ table, row: await awaitOrUnreadable(read) })));
  return found.filter(({ row }) => row === 'unreadable').map(({ table }) => table);
}

/** Throws if any token row is damaged. `findHostTokens` only marks such rows. */
async function readAllTokens(db: Db, vault: Vault, id: string): Promise<void> {
  const tokens = await findHostTokens(db, vault, id);
  if (tokens.some(({ token }) => token === 'unreadable')) {
    throw new RollcallError('store_unreadable', { table: 'host_tokens', row: id });
  }
}

async function readAllAssignments(db: Db, vault: Vault, id: string): Promise<void> {
  const assignments = await findAssignments(db, vault, id);
  if (assignments.some(({ assignment }) => assignment === 'unreadable')) {
    throw new RollcallError('store_unreadable', { table: 'assignments', row: id });
  }
}

async function readAllRules(db: Db, vault: Vault, id: string): Promise<void> {
  if (Object.values(await findAuthMethodPolicy(db, vault, id)).includes('unreadable')) {
    throw new RollcallError('store_unreadable', { table: 'auth_policies', row: id });
  }
}

/** Returns the stored host, or a blank one if its row is damaged. Throws `host_unknown` if it is missing or removed. */
async function readHostOrBlank(hub: Basics, tx: Tx, id: string): Promise<HostRecord> {
  const host = await awaitOrUnreadable(findHost(tx, hub.vault, id));
  if (host === 'unreadable') return blankHost(hub, tx, id);
  if (host === undefined || host.status === 'removed') throw new RollcallError('host_unknown', { host: id });
  return host;
}

/**
 * Replaces or deletes the damaged rows, and returns the host and the names of the repaired tables. Throws
 * `host_unknown` if the host is missing or removed.
 */
export async function repairRows(hub: Using<'evidence'>, tx: Tx, id: string): Promise<RepairedHost> {
  const stored = await readHostOrBlank(hub, tx, id);
  const wasOutdated = await isOutdated(hub, tx, stored);
  const host = wasOutdated ? { ...stored, incarnation: hub.trust.lowestIncarnation(id) } : stored;
  const repaired = await listUnreadableRows(hub, tx, id);
  const isBlank = repaired.includes('hosts');
  if (isBlank) await putHosts(tx, hub.vault, [host]);
  // Without the row of the host, nothing shows which of its keys are still valid.
  if (isBlank || repaired.includes('host_keys')) await deleteHostKeys(tx, id);
  // Rules about auth methods are not repaired here. A damaged rule rejects its auth method until an operator sets it
  // again.
  if (isBlank || repaired.includes('host_tokens')) await deleteHostTokens(tx, id);
  if (repaired.includes('assignments')) {
    await issueAllAssignments(hub, tx, id);
    for (const secret of await listTokenNames(tx)) await withdrawToken(hub, tx, secret, [id]);
  }
  return { host, wasOutdated, repaired: repaired.filter((table) => table !== 'auth_policies') };
}

/**
 * Returns a record to replace a damaged row, without storing it. The record only allows rejoining. Its incarnation
 * exceeds all earlier ones, and the host is assumed to know the master key.
 */
export async function blankHost(hub: Basics, tx: Tx, id: string): Promise<HostRecord> {
  const now = hub.clock.now();
  return {
    id,
    lowercase_id: id.toLowerCase(),
    status: 'invited',
    address: null,
    incarnation: numberAbove(now),
    former_incarnation_until: null,
    identities: null,
    banned: 0,
    proven_version: null,
    added_at: now,
    known_master_version: versionKnownByFleet(await listMasterVersions(tx, hub.vault)),
  };
}

/**
 * Returns whether the host's row is older than the trust record allows. A restore or an attacker can put back an
 * earlier row. Only `host rejoin`, `host evict` and `host remove` bring such a row up to date.
 */
export async function isOutdated({ trust }: Pick<Hub, 'trust'>, tx: Tx, host: HostRecord): Promise<boolean> {
  if (!isOutdatedHost(trust.record, host)) return false;
  // Another replica may have just resumed the host.
  await trust.readLiftedBans(tx);
  return isOutdatedHost(trust.record, host);
}
