/**
 * Stores and queries the certificates that the hub has issued to hosts. Each row also records how the host proved its
 * identity, and its incarnation (a counter whose increase invalidates the host's earlier credentials). A certificate's
 * `use` is `client` if the agent presents it to the hub. Certificates with other uses are presented to other programs.
 */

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

/** Stores newly issued certificates. */
export async function insertCertificates(tx: Tx, vault: Vault, records: readonly CertificateRecord[]): Promise<void> {
  const rows = records.map((record) => sealRow<CertificatesTable>(vault, 'certificates', record));
  await insertRows(tx, rows);
}

const selectBySerial = compileOnce((db, serial: string) =>
  db.selectFrom('certificates').selectAll().where('serial', '=', serial),
);

/**
 * Returns the record of exactly this certificate, or `undefined` if the hub did not issue it. Compares the whole
 * certificate, because an attacker with an authority's key can reuse a serial. Throws `store_unreadable` for a damaged
 * row.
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

/**
 * Returns the unexpired certificates of these hosts and keys, newest first. Omits damaged rows, so that the host gets a
 * new certificate.
 */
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

/**
 * Returns the newest certificate for this host, incarnation and use, even if it has expired, or `undefined` if there is
 * none. Throws `unavailable` if the row is damaged.
 */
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

/**
 * Finds the hosts that have an unexpired certificate from this authority, among `hosts` or all hosts. `expiries`
 * contains the time at which each host's last such certificate expires. `servers` contains the hosts with such a
 * certificate that a server can use.
 */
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

/**
 * Returns, as `certificatesUntil`, when the last of the host's listener, caller and service certificates expires, or an
 * empty object if none is valid. Other programs accept these certificates without asking the hub, so until then only a
 * revocation list makes them reject the host.
 */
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

/**
 * Deletes the client certificates and granted names of a host whose credentials have ended. Keeps the certificates that
 * other programs accept, because the revocation list needs them.
 */
export async function deleteCertificates(tx: Tx, host: string): Promise<void> {
  await tx.deleteFrom('certificates').where('host', '=', host).where('use', '=', 'client').execute();
  await deleteGrantedNames(tx, host);
}
