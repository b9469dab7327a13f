/** Key-value storage for hub state, such as the epoch, the trust domain and the stored time. */
import { RollcallError } from '@rollcall/core/errors';
import { isMissingTable } from './failures.ts';
import type { Db, MetaTable, Tx } from './schema.ts';
import { openRow, sealRow } from './trust-row.ts';
import type { Vault } from './vault.ts';

export type MetaKey =
  | 'trust_domain'
  | 'kek_fingerprint'
  | 'epoch'
  /** See `continuity/restore/unused-incarnation.ts`. Absent until the first restore. */
  | 'unused_incarnation'
  | 'clock'
  | 'job_lease'
  | 'hub_root'
  | 'listen'
  /** The id of the recording period, written on clean shutdown. See `secrets/evidence/evidence.ts`. */
  | 'recorder'
  | 'trust_record'
  /** Rejections that the database had lost, from the trust records of the replicas. */
  | 'shared_trust_record'
  /** A resumed host or an enabled version, keyed by change number. */
  | `lifted ${string}`
  /** See `continuity/trust-record/removed-grants.ts`. */
  | 'removed_grants'
  | 'rollout'
  /** The environment variable that a secret was imported from, keyed by its name. */
  | `variable ${string}`
  /** See `legacy/upgraded-secrets.ts`. */
  | 'upgraded_secrets'
  /** See `keys/revocations/live-revocations.ts`. */
  | 'revocations'
  /** When the certificates that a restore may have lost have expired. */
  | 'lost_certificates_until'
  /** The evidence of hosts that have left their pools, keyed by secret name. */
  | `departures ${string}`
  /** The size and the newest hashes of the audit log's tree. */
  | 'audit_tree'
  /** The last audit reset, as the hub root signed it. */
  | 'audit_reset'
  /** How far the audit log is archived. */
  | 'audit_archive'
  /** Announced and undelivered events. */
  | 'webhook'
  /** See `keys/certificates/spare-certificate.ts`. */
  | 'spare_certificate'
  /** When a secret is rotated, keyed by its name. */
  | `rotation_schedule ${string}`
  /** The key of the next intermediate, or its place in a KMS; encrypted. */
  | 'authority_request'
  /** The hosts locked out by a rotation's deadline, keyed by rotation id. */
  | `cut_off ${string}`
  /** The terms and the report of a rehearsal, keyed by rotation id. */
  | `rehearsal ${string}`
  /** When a shared token is rehearsed, keyed by secret name. */
  | `schedule ${string}`
  /** Copies that an operator has dismissed, keyed by secret name. */
  | `dismissed ${string}`
  /** Unverified items that operators have accepted, keyed by secret name. */
  | `accepted ${string}`
  /** Present if the callers of the running rotation are incomplete, keyed by secret name. */
  | `lost_callers ${string}`
  /** When an operator last requested a scan, by the name of the token. */
  | `scan ${string}`
  /** The callers of a shared token during its rotation, keyed by secret name. See `secrets/evidence/callers.ts`. */
  | `callers ${string}`
  /** The last use of a shared token by each caller, keyed by secret name. See `secrets/evidence/recent-callers.ts`. */
  | `recent_callers ${string}`
  /** See `secrets/issuers/issuer-record.ts`. Keyed by secret name. */
  | `issuer ${string}`
  /** The owners of a secret's value, keyed by secret name. */
  | `owners ${string}`
  /** A shared token's agentless verifiers, keyed by secret name. */
  | `verifiers ${string}`;

/** Reads a value that `hub init` has written. Throws `store_unreadable` if it is missing or damaged. */
export async function readMeta(db: Db, vault: Vault, key: MetaKey): Promise<string> {
  const value = await findMeta(db, vault, key);
  if (value === undefined) throw new RollcallError('store_unreadable', { table: 'meta', row: key });
  return value;
}

/** Reads a value that may be missing. */
export async function findMeta(db: Db, vault: Vault, key: MetaKey): Promise<string | undefined> {
  const row = await db.selectFrom('meta').selectAll().where('key', '=', key).executeTakeFirst();
  return row === undefined ? undefined : openRow<MetaTable>(vault, 'meta', row).value;
}

export async function deleteMeta(tx: Tx, key: MetaKey): Promise<void> {
  await tx.deleteFrom('meta').where('key', '=', key).execute();
}

/**
 * The fingerprint of the key-encryption key that this database needs; `undefined` if the database has no hub. It cannot
 * be verified, because the hub reads it before it has a key.
 */
export async function findKekFingerprint(db: Db): Promise<string | undefined> {
  try {
    const row = await db.selectFrom('meta').select('value').where('key', '=', 'kek_fingerprint').executeTakeFirst();
    return row?.value;
  } catch (error) {
    if (isMissingTable((error as { code?: string }).code)) return undefined;
    throw error;
  }
}

export async function writeMeta(db: Db, vault: Vault, key: MetaKey, value: string): Promise<void> {
  const row = sealRow<MetaTable>(vault, 'meta', { key, value });
  await db
    .insertInto('meta')
    .values(row)
    .onConflict((c) => c.column('key').doUpdateSet(row))
    .execute();
}

/** With the wrong key, the hub could read nothing, and would write rows that the right key cannot read. */
export async function assertKek(db: Db, vault: Vault): Promise<void> {
  const expected = await findKekFingerprint(db);
  if (expected === undefined) throw new RollcallError('hub_missing');
  if (expected !== vault.fingerprint) throw new RollcallError('kek_wrong', { expected, found: vault.fingerprint });
}
