/** Secrets that Rollcall rotates, and their numbered versions with encrypted values. The master key is the secret `master`. */

import { RollcallError } from '@rollcall/core/errors';
import { versionRulesOf } from '@rollcall/core/internal/secret-kinds';
import { type MasterScheme, SecretBytes } from '@rollcall/core/keys';
import type { TokenVersion } from '@rollcall/core/rotation';
import { upsertRows } from '../../database/batches.ts';
import { compileOnce } from '../../database/compile-once.ts';
import { findMeta } from '../../database/meta.ts';
import { openOnce } from '../../database/open-once.ts';
import { type KeyedReader, keyedReader } from '../../database/read-ahead.ts';
import { deleteRecordsOfSecret } from '../../database/records.ts';
import type { Db, SecretsTable, SecretVersionsTable, Tx } from '../../database/schema.ts';
import { openRow, sealRow } from '../../database/trust-row.ts';
import type { Place, Vault } from '../../database/vault.ts';
import { rememberDestroyed } from './retired-tokens.ts';
import { readVersionRows } from './version-rows.ts';

/** The secret from which host tokens and per-host keys are derived. All other secrets are shared tokens. */
export const MASTER = 'master';

export interface SecretRecord {
  readonly name: string;
  /** Whether the value is short enough to be guessed. */
  readonly weak: boolean;
  readonly createdAtMs: number;
}

/**
 * At most one version has each state, except `disabled` and `destroyed`. The previous master key version verifies until
 * its rotation's deadline.
 */
export interface VersionRecord extends TokenVersion {
  readonly secret: string;
  /** How keys are derived from a master key version; `null` for a shared token. */
  readonly scheme: MasterScheme | null;
  /** `undefined` once destroyed. */
  readonly value: SecretBytes<SecretKind> | undefined;
  /** Keyed, so that a stolen database cannot be searched for a value. It stays after the value is destroyed. */
  readonly digest: Uint8Array;
  readonly createdAtMs: number;
}

type SecretKind = 'master' | 'token';

export const versionPlace = (secret: string, version: number): Place => ({
  table: 'secret_versions',
  row: `${secret}/${version}`,
  column: 'value',
});

export const findSecret: KeyedReader<SecretRecord | undefined> = keyedReader(
  compileOnce((db, names: readonly string[]) => db.selectFrom('secrets').selectAll().where('name', 'in', names)),
  (row, name) => row.name === name,
  ([row], vault) => {
    if (row === undefined) return undefined;
    const { name, weak, created_at: createdAtMs } = openRow<SecretsTable>(vault, 'secrets', row);
    return { name, weak: weak === 1, createdAtMs };
  },
);

/** The master key comes first. Not verified, so that one corrupt row does not hide the other secrets. */
export async function listSecretNames(db: Db): Promise<string[]> {
  const names = (await db.selectFrom('secrets').select('name').orderBy('name').execute()).map(({ name }) => name);
  return names.includes(MASTER) ? [MASTER, ...names.filter((name) => name !== MASTER)] : names;
}

export async function listTokenNames(db: Db): Promise<string[]> {
  return (await listSecretNames(db)).filter((name) => name !== MASTER);
}

/** Not verified, like `listSecretNames`. */
export async function isStoredToken(db: Db, name: string): Promise<boolean> {
  const row = await db.selectFrom('secrets').select('name').where('name', '=', name).executeTakeFirst();
  return row !== undefined && name !== MASTER;
}

export async function writeSecret(tx: Tx, vault: Vault, { name, weak, createdAtMs }: SecretRecord): Promise<void> {
  const row = sealRow<SecretsTable>(vault, 'secrets', { name, weak: weak ? 1 : 0, created_at: createdAtMs });
  await upsertRows(tx, 'secrets', ['name'], [row]);
}

/** Oldest first. Throws `store_unreadable` if one of them cannot be trusted. */
export const listVersions: KeyedReader<readonly VersionRecord[]> = keyedReader(
  readVersionRows,
  (row, secret) => row.secret === secret,
  (rows, vault) => {
    const known = opened.get(rows);
    const versions =
      (known?.vault === vault ? known.versions.deref() : undefined) ?? rows.map((row) => openKnownVersion(vault, row));
    opened.set(rows, { vault, versions: new WeakRef(versions) });
    return versions;
  },
);

/** It keeps no value alive, so a destroyed secret does not stay here. */
const opened = new WeakMap<object, { readonly vault: Vault; readonly versions: WeakRef<readonly VersionRecord[]> }>();

/** A new version does not change the rows of the others. */
const openKnownVersion = openOnce(({ secret, version }: SecretVersionsTable) => `${secret}/${version}`, openVersion);

function openVersion(vault: Vault, stored: SecretVersionsTable): VersionRecord {
  const row = openRow<SecretVersionsTable>(vault, 'secret_versions', stored);
  const { secret, value_ciphertext: ciphertext, version, scheme } = row;
  return {
    secret,
    version,
    state: row.state,
    scheme: scheme === null ? null : (JSON.parse(scheme) as MasterScheme),
    value:
      ciphertext === null
        ? undefined
        : new SecretBytes(versionRulesOf(secret).name, vault.decrypt(versionPlace(secret, version), ciphertext)),
    digest: row.digest,
    createdAtMs: row.created_at,
    disabledAtMs: row.disabled_at,
    enabledUntilMs: row.enabled_until,
  };
}

/** Creates a new version without storing it. */
export function createVersion(
  vault: Vault,
  value: Uint8Array,
  fields: Omit<VersionRecord, 'value' | 'digest' | 'disabledAtMs' | 'enabledUntilMs'>,
): VersionRecord {
  const notDisabled = { disabledAtMs: null, enabledUntilMs: null };
  return {
    ...fields,
    ...notDisabled,
    value: new SecretBytes(versionRulesOf(fields.secret).name, value),
    digest: vault.digest(value),
  };
}

/** Inserts the version, or replaces it. */
export async function writeVersion(tx: Tx, vault: Vault, record: VersionRecord): Promise<void> {
  const { secret, version, state, scheme, value, digest } = record;
  const row = sealRow<SecretVersionsTable>(vault, 'secret_versions', {
    secret,
    version,
    state,
    scheme: scheme === null ? null : JSON.stringify(scheme),
    value_ciphertext: value === undefined ? null : vault.encrypt(versionPlace(secret, version), value.reveal()),
    digest,
    created_at: record.createdAtMs,
    disabled_at: record.disabledAtMs,
    enabled_until: record.enabledUntilMs,
  });
  await upsertRows(tx, 'secret_versions', ['secret', 'version'], [row]);
}

/** Verifiers refuse the version from now on. Its value is kept, so that an operator can enable it again. */
export function disableVersion(tx: Tx, vault: Vault, record: VersionRecord, nowMs: number): Promise<void> {
  return writeVersion(tx, vault, { ...record, state: 'disabled', disabledAtMs: nowMs, enabledUntilMs: null });
}

/** Deletes the value, but keeps the version and its digest. */
export async function destroyVersion(tx: Tx, vault: Vault, record: VersionRecord): Promise<void> {
  if (record.secret !== MASTER && record.state !== 'destroyed') await rememberDestroyed(tx, vault, record);
  const destroyed = { state: 'destroyed', value: undefined, disabledAtMs: null, enabledUntilMs: null } as const;
  return writeVersion(tx, vault, { ...record, ...destroyed });
}

/** Deletes the secret with all its versions and participants, and what operators declared about it. */
export async function deleteSecretRows(tx: Tx, name: string): Promise<void> {
  await deleteRecordsOfSecret(tx, name);
  await tx.deleteFrom('participants').where('secret', '=', name).execute();
  await tx.deleteFrom('secret_versions').where('secret', '=', name).execute();
  await tx.deleteFrom('secrets').where('name', '=', name).execute();
}

/** The name of the secret that has, or had, a value with this digest; `undefined`: none. */
export async function findSecretByDigest(db: Db, digest: Uint8Array): Promise<string | undefined> {
  const row = await db.selectFrom('secret_versions').select('secret').where('digest', '=', digest).executeTakeFirst();
  return row?.secret;
}

export async function readSecret(hub: { readonly vault: Vault }, db: Db, name: string): Promise<SecretRecord> {
  const secret = await findSecret(db, hub.vault, name);
  if (secret !== undefined) return secret;
  const isWaiting = name !== MASTER && (await findMeta(db, hub.vault, `adoption ${name}`)) !== undefined;
  const hint = `The secret has no value until the hub adopts one from a Kubernetes Secret listed in its adopt_from. Annotate that Kubernetes Secret with rollcall/secret=${name}, and then check its Events.`;
  throw new RollcallError('secret_unknown', { secret: name, ...(isWaiting && { hint }) });
}

/** Secret values that the hub rejects even if its database accepts them, because the database may be an older copy. */
export interface RefusedValues {
  refuses(value: SecretBytes): boolean;
  /** When the hub starts to reject the version with this digest, regardless of the database. */
  expiryOf(digest: Uint8Array): number | undefined;
  /** Call before caching rows, in the same transaction. Stops rejecting what an operator has resumed or enabled. */
  readLiftedBans(tx: Db): Promise<void>;
  /** Calls `reload` after adopting the rejections of another replica. */
  onAdopted(reload: () => unknown): void;
}
