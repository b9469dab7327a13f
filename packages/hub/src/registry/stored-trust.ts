/** Reads everything that the registry caches about many hosts, with one query for each table and page of hosts. */
import { type AuthMethodPolicy, noPolicy } from '@rollcall/core/auth-methods';
import { inBatches } from '../database/batches.ts';
import { type HostFilter, hostsBetween, onlyHosts } from '../database/host-filter.ts';
import { pagesOf } from '../database/read-pages.ts';
import type { Db, HostsTable } from '../database/schema.ts';
import { type Readable, readOrUnreadable, verifyRow } from '../database/trust-row.ts';
import type { Vault } from '../database/vault.ts';
import { listAllAssignments, type StoredAssignment } from '../secrets/assignments.ts';
import { listAuthMethodPolicies } from './auth-policies.ts';
import { findIntactPin, findKeysWhere, type HostKeyRecord, type PinnedKey } from './host-keys.ts';
import { listHostTokens, type StoredHostToken } from './host-tokens.ts';
import type { HostRecord } from './hosts.ts';
import { type HostInventory, listCeilings } from './inventories.ts';

/** The rows of one host. */
export interface StoredTrust {
  readonly host: HostRecord | undefined;
  readonly keys: Readable<readonly HostKeyRecord[]>;
  /** The pinned key, if only another key is corrupt. */
  readonly intactPin: PinnedKey | undefined;
  readonly assignments: readonly StoredAssignment[];
  readonly hostTokens: readonly StoredHostToken[];
  readonly authMethods: AuthMethodPolicy;
  readonly ceilings: HostInventory['ceilings'];
}

type Page = readonly (readonly [id: string, stored: StoredTrust])[];

/**
 * Yields the registered hosts among `ids`, or all registered hosts. A host with a corrupt row counts as registered.
 * Pass a transaction, so that all tables show the same state.
 */
export async function* readStoredTrust(tx: Db, vault: Vault, ids?: readonly string[]): AsyncGenerator<Page> {
  const hosts = tx.selectFrom('hosts').selectAll();
  if (ids !== undefined) {
    for (const filter of inBatches(ids).map(onlyHosts)) {
      yield await completePage(tx, vault, await hosts.where(filter('id')).execute(), filter);
    }
    return;
  }
  for await (const rows of pagesOf(hosts, ['id'])) {
    // SQLite allows a corrupt row to have no id, and sorts it first.
    yield await completePage(tx, vault, rows, hostsBetween(rows[0]?.id ?? '', rows.at(-1)?.id ?? ''));
  }
}

async function completePage(tx: Db, vault: Vault, rows: readonly HostsTable[], filter: HostFilter): Promise<Page> {
  const keysOf = await findKeysWhere(tx, vault, filter);
  const assignments = await listAllAssignments(tx, vault, filter);
  const hostTokens = await listHostTokens(tx, vault, filter);
  const policies = await listAuthMethodPolicies(tx, vault, filter);
  const ceilings = await listCeilings(tx, vault, filter);
  const page: [string, StoredTrust][] = [];
  for (const row of rows) {
    const host = readOrUnreadable(() => verifyRow<HostsTable>(vault, 'hosts', row));
    if (host !== 'unreadable' && host.status === 'removed') continue;
    const { id } = row;
    const keys = keysOf.get(id) ?? [];
    const stored = {
      host: host === 'unreadable' ? undefined : host,
      keys,
      intactPin: keys === 'unreadable' ? await findIntactPin(tx, vault, id) : undefined,
      assignments: assignments.get(id) ?? [],
      hostTokens: hostTokens.get(id) ?? [],
      authMethods: policies.get(id) ?? noPolicy,
      ceilings: ceilings.get(id) ?? null,
    };
    page.push([id, stored]);
  }
  return page;
}
