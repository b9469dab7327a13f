/** Certificates issued to hosts, with the incarnation of the host and how it proved its identity. */

import { equalBytes } from '@rollcall/core/bytes';
import { inBatches } from '../../database/batches.ts';
import { compileOnce } from '../../database/compile-once.ts';
import { readPages } from '../../database/read-pages.ts';
import type { CertificatesTable, Db, Tx } from '../../database/schema.ts';
import { awaitOrUnavailable, openRow, readOrUnreadable, sealRow } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';
import { deleteGrantedNames } from '../names/name-rows.ts';

export type CertificateRecord = Omit<CertificatesTable, 'mac'>;

const insertRows = compileOnce((db, rows: readonly CertificatesTable[]) => db.insertInto('certificates').values(rows));

export async function insertCertificates(tx: Tx, vault: Vault, records: readonly CertificateRecord[]): Promise<void> {
  const rows = records.map((record) => sealRow<CertificatesTable>(vault, 'certificates', record));
  await insertRows(tx, rows);
}

const selectBySerial = compileOnce((db, serial: string) =>
  db.selectFrom('certificates').selectAll().where('serial', '=', serial),
);

/**
 * The record of exactly these bytes. A serial alone proves nothing: an attacker with an authority's key can reuse it.
 * Throws `store_unreadable`.
 */
export async function findCertificate(
  db: Db,
  vault: Vault,
  { serial, der }: { readonly serial: string; readonly der: Uint8Array },
): Promise<CertificateRecord | undefined> {
  const [row] = await selectBySerial(db, serial);
  const record = row === undefined ? undefined : openRow<CertificatesTable>(vault, 'certificates', row);
  return record !== undefined && equalBytes(record.certificate, der) ? record : undefined;
}

const selectOfKeys = compileOnce((db, hosts: readonly string[], keys: readonly string[], nowMs: number) =>
  db
    .selectFrom('certificates')
    .selectAll()
    .where('host', 'in', hosts)
    .where('not_after', '>', nowMs)
    .where('key_sha256', 'in', keys)
    .orderBy('issued_at', 'desc'),
);

/** Unexpired certificates of these hosts and keys, newest first. A damaged row is left out, so the host gets a new one. */
export async function listCertificatesOfKeys(
  db: Db,
  vault: Vault,
  {
    hosts,
    keys,
    nowMs,
  }: { readonly hosts: readonly string[]; readonly keys: readonly string[]; readonly nowMs: number },
): Promise<CertificateRecord[]> {
  const rows = await selectOfKeys(db, hosts, keys, nowMs);
  return rows
    .map((row) => readOrUnreadable(() => openRow<CertificatesTable>(vault, 'certificates', row)))
    .filter((record) => record !== 'unreadable');
}

/** Throws `unavailable` if the row is damaged. */
export async function findNewestCertificate(
  db: Db,
  vault: Vault,
  { id, incarnation }: { readonly id: string; readonly incarnation: number },
  use: CertificateRecord['use'],
): Promise<CertificateRecord | undefined> {
  const found = db
    .selectFrom('certificates')
    .selectAll()
    .where('host', '=', id)
    .where('incarnation', '=', incarnation)
    .where('use', '=', use)
    .orderBy('issued_at', 'desc')
    .limit(1)
    .executeTakeFirst();
  return awaitOrUnavailable(found.then((row) => row && openRow<CertificatesTable>(vault, 'certificates', row)));
}

/** For the hosts with a valid certificate from this authority: when the last one expires, and whether a server can use any. */
export async function listHolders(
  db: Db,
  authority: string,
  nowMs: number,
  hosts?: readonly string[],
): Promise<{ readonly expiries: ReadonlyMap<string, number>; readonly servers: ReadonlySet<string> }> {
  const query = db
    .selectFrom('certificates')
    .select(['serial', 'host', 'use', 'not_after'])
    .where('authority', '=', authority)
    .where('not_after', '>', nowMs);
  const expiries = new Map<string, number>();
  const servers = new Set<string>();
  for (const part of hosts === undefined ? [query] : inBatches(hosts).map((some) => query.where('host', 'in', some))) {
    await readPages(part, ['serial'], ({ host, use, not_after }) => {
      expiries.set(host, Math.max(not_after, expiries.get(host) ?? 0));
      if (use !== 'client' && use !== 'caller') servers.add(host);
    });
  }
  return { expiries, servers };
}

/** Other programs accept listener, caller and service certificates without asking the hub, so only a revocation list ends them. */
export async function describeUnrevocable(
  db: Db,
  host: string,
  nowMs: number,
): Promise<{ certificatesUntil?: string }> {
  const last = await db
    .selectFrom('certificates')
    .select('not_after')
    .where('host', '=', host)
    .where('use', '!=', 'client')
    .where('not_after', '>', nowMs)
    // A corrupt date must not keep an operator from evicting the host.
    .where('not_after', '<', Date.UTC(9999))
    .orderBy('not_after', 'desc')
    .executeTakeFirst();
  return last === undefined ? {} : { certificatesUntil: new Date(last.not_after).toISOString() };
}

const deleteExpired = compileOnce((db, hosts: readonly string[], ms: number) =>
  db.deleteFrom('certificates').where('host', 'in', hosts).where('not_after', '<', ms),
);

/** Deletes certificates of these hosts that expired before `ms`. The audit log still lists them. */
export async function deleteExpiredCertificates(tx: Tx, hosts: readonly string[], ms: number): Promise<void> {
  await deleteExpired(tx, hosts, ms);
}

/** For a host that has ended. Keeps the certificates that other programs accept, because the revocation list needs them. */
export async function deleteCertificates(tx: Tx, host: string): Promise<void> {
  await tx.deleteFrom('certificates').where('host', '=', host).where('use', '=', 'client').execute();
  await deleteGrantedNames(tx, host);
}
