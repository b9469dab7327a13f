/**
 * Implements `hub restore`, which fills an empty database in one transaction. It uses the backup, or the checkpoint
 * (the hub's automatic copy of its database) if that is newer. It also marks the trust record, the file outside the
 * database that records evictions and other trust changes, so that the hub waits for `hub accept-restore`.
 */

import { dirname } from 'node:path';
import { encodeHex, utf8 } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { TrustRecord } from '@rollcall/core/pins';
import { createPrivateDirectory, createTrustStorage, exists, syncDirectory } from '../../adapters/files.ts';
import { asWriteError, replaceFile } from '../../adapters/large-files.ts';
import { readArchiveMark } from '../../audit/archived-hashes.ts';
import { appendAudit, hubActor, keepAuditTree } from '../../audit/audit.ts';
import { type Backup, type Position, readBackupFile } from '../../continuity/backup-file/backup-file.ts';
import { decodeTrustRecord, encodeTrustRecord } from '../../continuity/trust-record/trust-record-file.ts';
import { deleteMeta, writeMeta } from '../../database/meta.ts';
import { migrate, migrations, schemaVersion } from '../../database/migrate.ts';
import { openDatabase } from '../../database/open-database.ts';
import type { Tx } from '../../database/schema.ts';
import { insertPage, listTables, type Row } from '../../database/table-rows.ts';
import { transact } from '../../database/transaction.ts';
import { numberAbove } from '../../database/trust-row.ts';
import { toTime } from '../../http/to-time.ts';
import { FIRST_STRICT_SCHEMA, markUpgradedSecrets } from '../../legacy/upgraded-secrets.ts';
import type { HubStorage } from '../back-up/back-up.ts';

export interface RestoreResult {
  readonly backupAt: string;
  /** When the checkpoint was written, or `null` if no checkpoint was used. */
  readonly checkpointAt: string | null;
  /** Why no checkpoint was used. Absent if one was used, and with `--backup-only`. */
  readonly unusedCheckpoint?: { readonly file: string; readonly because: 'missing' | 'not_newer' };
  /** The audit records after the backup, from the checkpoint. */
  readonly recovered: readonly { readonly action: string; readonly target: string }[];
  /** The number of audit records that neither the backup nor the checkpoint contains, up to the newer one's end. */
  readonly lostAuditRecords: number;
  /** What the trust record knows and the restored database does not, or `null` if there is no readable trust record. */
  readonly lost: { readonly changes: number; readonly versions: readonly string[] } | null;
}

/**
 * Restores the database from the backup `file`, and returns what was recovered and lost. With `isBackupOnly`, it does
 * not restore from the checkpoint. Throws `database_not_empty`, `schema_newer`, or an error for a backup or checkpoint
 * that cannot be read.
 */
export async function restore(storage: HubStorage, file: string, isBackupOnly: boolean): Promise<RestoreResult> {
  const { paths, vault, clock } = storage;
  const backup = await readKnownSchema(storage, file);
  const checkpoint = isBackupOnly ? undefined : await findNewerCheckpoint(storage, backup);
  const newest = checkpoint ?? backup;
  const because = exists(paths.checkpoint) ? 'not_newer' : 'missing';
  const unused = isBackupOnly || checkpoint ? {} : ({ unusedCheckpoint: { file: paths.checkpoint, because } } as const);
  const dir = dirname(paths.database);
  if (!exists(dir)) {
    createPrivateDirectory(dir);
    await syncDirectory(dirname(dir));
  }
  const { db, close } = await openDatabase(paths.database, { ...storage, create: true });
  try {
    return await transact(db, async (tx) => {
      if ((await listTables(tx)).length > 0) {
        throw new RollcallError('database_not_empty', { database: storage.database ?? paths.database });
      }
      await insertAll(tx, newest);
      if (checkpoint !== undefined) await insertAudit(tx, backup, checkpoint.auditAfter);
      if (newest.position.schema < FIRST_STRICT_SCHEMA) await restoreWarnings(storage, tx);
      const recovered = await listActions(tx, backup.position.audit);
      const details = {
        backupAt: toTime(backup.createdAtMs),
        checkpointAt: checkpoint === undefined ? null : toTime(checkpoint.createdAtMs),
        lostAuditRecords: newest.position.audit - (await countAudit(tx, (await readArchiveMark(tx, vault)).size)),
      };
      const at = clock.now();
      // Agents may have seen epochs that the backup does not know, for example from an earlier restore.
      await writeMeta(tx, vault, 'epoch', String(Math.max(newest.position.epoch + 1, numberAbove(at))));
      keepAuditTree(tx, vault);
      await appendAudit(tx, { at, actor: hubActor, action: 'hub.restored', target: 'hub', outcome: 'done', details });
      // Write the files before the commit, so that no crash leaves a restored database that needs no confirmation.
      const record = await requireConfirmation(storage);
      if (newest.hubRoot !== null && !exists(paths.hubRoot)) await replaceFile(paths.hubRoot, utf8(newest.hubRoot));
      const lost = record === undefined ? null : await findLost(tx, record, newest.position);
      return { ...details, ...unused, recovered, lost };
    });
  } finally {
    await close();
  }
}

/**
 * For a backup from before 0.3.0, marks the secrets for which unverified items only warn instead of stopping a
 * rotation. If a later release has run here, its checkpoint says which secrets those are. Otherwise all are marked.
 */
async function restoreWarnings(storage: HubStorage, tx: Tx): Promise<void> {
  const checkpoint = await readBackupFile(storage.paths.checkpoint, storage).catch(() => undefined);
  if (checkpoint === undefined || checkpoint.position.schema < FIRST_STRICT_SCHEMA) {
    await markUpgradedSecrets(tx, storage.vault);
    return;
  }
  // `--backup-only` must work with a damaged checkpoint. Unverified items then stop the rotations of all secrets.
  const row = await findUpgradedRow(checkpoint).catch(() => undefined);
  await deleteMeta(tx, 'upgraded_secrets');
  if (row !== undefined) await insertPage(tx, { table: 'meta', rows: [row] });
}

async function findUpgradedRow(checkpoint: Backup): Promise<Row | undefined> {
  for await (const { table, rows } of checkpoint.pages()) {
    const row = table === 'meta' ? rows.find(({ key }) => key === 'upgraded_secrets') : undefined;
    if (row !== undefined) return row;
  }
  return undefined;
}

async function readKnownSchema(storage: HubStorage, file: string): Promise<Backup> {
  const backup = await readBackupFile(file, storage);
  const found = backup.position.schema;
  if (found > schemaVersion) throw new RollcallError('schema_newer', { file, found, known: schemaVersion });
  return backup;
}

/** Returns the checkpoint if it exists and is newer than the backup. Throws if it is unusable. */
async function findNewerCheckpoint(storage: HubStorage, { position }: Backup): Promise<Backup | undefined> {
  if (!exists(storage.paths.checkpoint)) return undefined;
  const checkpoint = await readKnownSchema(storage, storage.paths.checkpoint).catch((error: unknown) => {
    if (!isRollcallError(error)) throw error;
    const hint = 'The checkpoint is unusable. To restore without the changes since the backup, add --backup-only.';
    throw new RollcallError(error.code, { ...error.details, hint }, { cause: error });
  });
  const { epoch, audit, changes } = checkpoint.position;
  const lead = epoch - position.epoch || audit - position.audit || changes - position.changes;
  return lead > 0 ? checkpoint : undefined;
}

/**
 * Creates the schema that the backup was made with, and inserts all its rows. The hub migrates the schema at its next
 * start.
 */
export async function insertAll(tx: Tx, backup: Pick<Backup, 'position' | 'pages'>): Promise<void> {
  await migrate(tx, migrations.slice(0, backup.position.schema));
  const tables = await listTables(tx);
  let previous = '';
  for await (const page of backup.pages()) {
    // The original database may have had tables of other programs.
    if (!tables.includes(page.table)) continue;
    // Triggers have numbered the inserts so far, but the trust record refers to the original numbers.
    if (page.table === 'changes' && previous !== 'changes') await tx.deleteFrom('changes').execute();
    await insertPage(tx, page);
    previous = page.table;
  }
}

/** Adds the audit records up to `upTo` from the backup, because a checkpoint contains only the newest ones. */
async function insertAudit(tx: Tx, backup: Backup, upTo: number): Promise<void> {
  const present = await tx.selectFrom('audit').select('seq').where('seq', '<=', upTo).execute();
  const isNeeded = ({ seq }: Row) => Number(seq) <= upTo && !present.some((row) => row.seq === Number(seq));
  for await (const { table, rows } of backup.pages()) {
    if (table === 'audit') await insertPage(tx, { table, rows: rows.filter(isNeeded) });
    if (table === 'audit_blocks')
      await tx
        .insertInto(table)
        .values(rows as never)
        .onConflict((c) => c.column('seq').doNothing())
        .execute();
  }
}

/** Returns the number of audit records, including the archived ones. */
async function countAudit(tx: Tx, archived: number): Promise<number> {
  const { count } = await tx
    .selectFrom('audit')
    .select(tx.fn.countAll().as('count'))
    .where('seq', '>', archived)
    .executeTakeFirstOrThrow();
  return archived + Number(count);
}

function listActions(tx: Tx, after: number): Promise<RestoreResult['recovered']> {
  return tx
    .selectFrom('audit')
    .select(['action', 'target'])
    .where('seq', '>', after)
    .where('outcome', '=', 'done')
    .orderBy('seq')
    .execute();
}

/**
 * Marks the trust record so that the hub waits for `hub accept-restore`, and returns the record. Returns `undefined` if
 * it is missing or corrupt, in which case the hub waits anyway.
 */
async function requireConfirmation({ paths, vault }: HubStorage): Promise<TrustRecord | undefined> {
  const file = createTrustStorage(paths.trustRecord);
  try {
    const bytes = await file.read();
    if (bytes === undefined) return undefined;
    const record = decodeTrustRecord(vault, bytes);
    await file.write(encodeTrustRecord(vault, { ...record, isBehind: true, openReport: undefined }));
    return record;
  } catch (error) {
    if (isRollcallError(error)) return undefined;
    throw asWriteError(paths.trustRecord, error);
  }
}

async function findLost(tx: Tx, record: TrustRecord, { changes }: Position): Promise<RestoreResult['lost']> {
  if (record.changes <= changes) return { changes: 0, versions: [] };
  const rows = await tx.selectFrom('secret_versions').select('digest').execute();
  const restored = new Set(rows.map(({ digest }) => encodeHex(digest)));
  const versions = [...record.versions]
    .filter(([digest, { refused }]) => refused === null && !restored.has(digest))
    .map(([, { secret, version }]) => `${secret} version ${version}`);
  return { changes: record.changes - changes, versions };
}
