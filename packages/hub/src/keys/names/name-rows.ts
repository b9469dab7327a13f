/** The table of granted names. A holder is a host id, `/service/NAME` or `pool:NAME`. */
import { recordChange } from '../../database/changes.ts';
import { readPages } from '../../database/read-pages.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { openRow, readOrUnreadable } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';

export interface GrantedName {
  readonly holder: string;
  readonly name: string;
  readonly isIntact: boolean;
}

/** By holder. */
export type GrantedNames = ReadonlyMap<string, readonly GrantedName[]>;

export async function readGrantedNames(db: Db, vault: Vault): Promise<GrantedNames> {
  const rows = await readPages(db.selectFrom('granted_names').selectAll(), ['holder', 'name'], (row) => ({
    holder: row.holder,
    name: row.name,
    isIntact: readOrUnreadable(() => openRow(vault, 'granted_names', row)) !== 'unreadable',
  }));
  return Map.groupBy(rows, ({ holder }) => holder);
}

/** Call when a host or a pool ends, so that a later one with the same name inherits nothing. */
export async function deleteGrantedNames(tx: Tx, holder: string): Promise<void> {
  const deleted = await tx.deleteFrom('granted_names').where('holder', '=', holder).returning('name').execute();
  if (deleted.length > 0) await recordChange(tx);
}
