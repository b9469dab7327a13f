/**
 * Reads and writes the secrets that Rollcall manages, and their numbered versions, whose values are stored encrypted.
 * The master key is the secret `master`. Rows are sealed when they are written and verified when they are read. Unless
 * a function says that it does not verify rows, a damaged row makes it throw `store_unreadable`.
 */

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
 * One version of a secret. At most one version has each state, except `disabled` and `destroyed`. The previous master
 * key version is accepted until its rotation's deadline.
 */
export interface VersionRecord extends TokenVersion {
  readonly secret: string;
  /** How keys are derived from a master key version; `null` for a shared token. */
  readonly scheme: MasterScheme | null;
  /** `undefined` once destroyed. */
  readonly value: SecretBytes<SecretKind> | undefined;
  /**
   * A digest of the value, which remains after the value is destroyed. It is keyed, so that a stolen database cannot be
   * searched for a value.
   */
  readonly digest: Uint8Array;
  readonly createdAtMs: number;
}

type SecretKind = 'master' | 'token';

/** Returns the database location to which the encryption of a version's value is bound. */
export const versionPlace = (secret: string, version: number): Place => ({
  table: 'secret_versions',
  row: `${secret}/${version}`,
  column: 'value',
});

/** Returns the secret with this name, or `undefined` if there is none. */
export const findSecret: KeyedReader<SecretRecord | undefined> = keyedReader(
  compileOnce((db, names: readonly string[]) => db.selectFrom('secrets').selectAll().where('name', 'in', names)),
  (row, name) => row.name === name,
  ([row], vault) => {
    if (row === undefined) return undefined;
    const { name, weak, created_at: createdAtMs } = openRow<SecretsTable>(vault, 'secrets', row);
    return { name, weak: weak === 1, createdAtMs };
  },
);

/**
 * Returns the names of all secrets, sorted, with the master key first. Does not verify the rows, so that one corrupt
 * row does not hide the other secrets.
 */
export async function listSecretNames(db: Db): Promise<string[]> {
  const names = (await db.selectFrom('secrets').select('name').orderBy('name').execute()).map(({ name }) => name);
  return names.includes(MASTER) ? [MASTER, ...names.filter((name) => name !== MASTER)] : names;
}

/** Like `listSecretNames`, without the master key. */
export async function listTokenNames(db: Db): Promise<string[]> {
  return (await listSecretNames(db)).filter((name) => name !== MASTER);
}

/** Returns whether a secret with this name exists and is not the master key. Does not verify the row. */
export async function isStoredToken(db: Db, name: string): Promise<boolean> {
  const row = await db.selectFrom('secrets').select('name').where('name', '=', name).executeTakeFirst();
  return row !== undefined && name !== MASTER;
}

/** Inserts or replaces the secret's own row. Does not change its versions. */
export async function writeSecret(tx: Tx, vault: Vault, { name, weak, createdAtMs }: SecretRecord): Promise<void> {
  const row = sealRow<SecretsTable>(vault, 'secrets', { name, weak: weak ? 1 : 0, created_at: createdAtMs });
  await upsertRows(tx, 'secrets', ['name'], [row]);
}

/**
 * Returns all versions of a secret, oldest first, with decrypted values. Throws `store_unreadable` if one is damaged.
 */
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

/**
 * Caches the decrypted versions for each array of rows. The references are weak, so destroyed values do not stay here.
 */
const opened = new WeakMap<object, { readonly vault: Vault; readonly versions: WeakRef<readonly VersionRecord[]> }>();

/** Caches each decrypted row separately, because adding a version does not change the rows of the others. */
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

/**
 * Stores the version as disabled, so that verifiers reject it. Its value is kept, so an operator can enable it again.
 */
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

/**
 * Returns the name of the secret that has, or had, a value with this digest, or `undefined`. Does not verify the row.
 */
export async function findSecretByDigest(db: Db, digest: Uint8Array): Promise<string | undefined> {
  const row = await db.selectFrom('secret_versions').select('secret').where('digest', '=', digest).executeTakeFirst();
  return row?.secret;
}

/** Returns the secret with this name. Throws `secret_unknown` if there is none. */
export async function readSecret(hub: { readonly vault: Vault }, db: Db, name: string): Promise<SecretRecord> {
  const secret = await findSecret(db, hub.vault, name);
  if (secret !== undefined) return secret;
  const isWaiting = name !== MASTER && (await findMeta(db, hub.vault, `adoption ${name}`)) !== undefined;
  const hint = `The secret has no value until the hub adopts one from a Kubernetes Secret listed in its adopt_from. Annotate that Kubernetes Secret with rollcall/secret=${name}, and then check its Events.`;
  throw new RollcallError('secret_unknown', { secret: name, ...(isWaiting && { hint }) });
}

/** Secret values that the hub rejects even if its database accepts them, because the database may be an older copy. */
export interface RefusedValues {
  /** Returns whether the trust record, a file outside the database, rejects this value. */
  refuses(value: SecretBytes): boolean;
  /** Returns when the hub starts to reject the version with this digest, regardless of the database, if ever. */
  expiryOf(digest: Uint8Array): number | undefined;
  /**
   * Stops rejecting values that an operator has allowed again. Call it before caching rows, in the same transaction.
   */
  readLiftedBans(tx: Db): Promise<void>;
  /** Registers `reload`, to be called after this replica has adopted another replica's rejections. */
  onAdopted(reload: () => unknown): void;
}
