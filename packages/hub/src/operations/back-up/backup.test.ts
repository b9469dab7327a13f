import { existsSync, readFileSync, renameSync, rmSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { encodeHubRootFile } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { describe, expect, it } from 'vitest';
import { hubPaths } from '../../adapters/hub-paths.ts';
import { appendAudits } from '../../audit/audit.ts';
import { readBackupFile, writeBackupFile } from '../../continuity/backup-file/backup-file.ts';
import { writeMeta } from '../../database/meta.ts';
import { type Migration, migrations, schemaVersion } from '../../database/migrate.ts';
import { type Row, readTables, withSnapshot } from '../../database/table-rows.ts';
import { transact } from '../../database/transaction.ts';
import { setCeilings } from '../../fleet/inventory/inventory.ts';
import { codeOf, createTestHub, createTestVault, MINUTE_MS, operator } from '../../hub.fixture.ts';
import { FIRST_STRICT_SCHEMA, listUpgradedSecrets, markUpgradedSecrets } from '../../legacy/upgraded-secrets.ts';
import { addHost } from '../join/add-host.ts';
import { restore } from '../restore/restore.ts';
import { importToken } from '../rotate/rotation.fixture.ts';
import { backUp, backUpAndMigrate, type HubStorage, readPosition } from './back-up.ts';
import { CHECKPOINT_MAX_WAIT_MS, CHECKPOINT_TIMEOUT_MS, keepCheckpoint, updateCheckpoint } from './checkpoint.ts';

async function setUp() {
  const hub = await createTestHub();
  await writeMeta(hub.db, hub.vault, 'kek_fingerprint', hub.vault.fingerprint);
  const dir = dirname(hub.file);
  const source: HubStorage = { paths: hubPaths(dir), vault: hub.vault, random: hub.random, clock: hub.wall };
  const target = { ...source, paths: { ...source.paths, database: join(dir, 'restored.db') } };
  const add = (host: string) => addHost(hub, { host }, operator);
  const file = join(dir, 'night.backup');
  await add('web-1');
  await setCeilings(hub, 'web-1', { slots: 4 }, operator);
  await backUp(source, file);
  return { hub, dir, source, target, file, add };
}

function rowsOf({ paths }: HubStorage) {
  return withSnapshot(paths.database, {}, async (tx) =>
    (await Array.fromAsync(readTables(tx))).flatMap(({ table, rows }) => rows.map((row) => ({ table, row }))),
  );
}

/** Without the two rows that a restore writes. */
async function contentOf(storage: HubStorage) {
  const isOfRestore = ({ key, action }: Row) => key === 'epoch' || key === 'audit_tree' || action === 'hub.restored';
  return (await rowsOf(storage)).filter(({ row }) => !isOfRestore(row));
}

const positionOf = ({ paths, vault }: HubStorage) => withSnapshot(paths.database, {}, (tx) => readPosition(tx, vault));

describe('a backup', () => {
  it('restores every row, and reveals none', async () => {
    const { source, target, file } = await setUp();
    await restore(target, file, false);
    expect(await contentOf(target)).toEqual(await contentOf(source));
    expect(readFileSync(file).includes('web-1')).toBe(false);
  });

  it('contains the hub root file, but no other file that is linked in its place', async () => {
    const { hub, dir, source, file } = await setUp();
    symlinkSync(join(dir, 'linked'), source.paths.hubRoot);
    const backedUp = async (content: string) => {
      writeFileSync(join(dir, 'linked'), content);
      await backUp(source, file);
      return (await readBackupFile(file, source)).hubRoot;
    };
    const valid = encodeHubRootFile(hub.identity.hubTrust);
    expect(await backedUp(valid)).toBe(valid);
    expect(await backedUp('root:password-hash')).toBeNull();
  });

  it('does not see changes that the hub commits meanwhile', async () => {
    const { hub, source, add } = await setUp();
    await withSnapshot(hub.file, source, async (tx) => {
      const before = await Array.fromAsync(readTables(tx));
      await add('web-2');
      expect(await Array.fromAsync(readTables(tx))).toEqual(before);
    });
  });

  it('is rejected if any byte is changed, or if it ends early', async () => {
    const { source, file } = await setUp();
    const page = { table: 'hosts', rows: [{ id: 'web-1' }] };
    await writeBackupFile(file, source, {
      ...(await readBackupFile(file, source)),
      pages: () => ReadableStream.from([page]),
    });
    const good = readFileSync(file);
    const read = async (bytes: Uint8Array) => {
      rmSync(file);
      writeFileSync(file, bytes);
      return Array.fromAsync((await readBackupFile(file, source)).pages());
    };
    for (const [at, byte] of good.entries()) {
      expect(await codeOf(read(good.with(at, byte ^ 1)))).toMatch(/^(backup_corrupt|kek_wrong)$/);
      expect(await codeOf(read(good.subarray(0, at)))).toBe('backup_corrupt');
    }
    expect(await read(good)).toEqual([page]);
  });

  it('has a readable header while it is replaced, and never yields the pages of its successor', async () => {
    const { source, file, add } = await setUp();
    const position = await positionOf(source);
    await add('web-2');
    await backUp(source, `${file}.next`);
    // The key of a file is derived after its first line is read, and before its header is.
    const mac: typeof source.vault.mac = (...args) => {
      renameSync(`${file}.next`, file);
      return source.vault.mac(...args);
    };
    const backup = await readBackupFile(file, { ...source, vault: { ...source.vault, mac } });
    expect(backup.position).toEqual(position);
    expect(await codeOf(Array.fromAsync(backup.pages()))).toBe('backup_corrupt');
    expect(await Array.fromAsync((await readBackupFile(file, source)).pages())).not.toEqual([]);
  });

  it('is neither written nor restored with another key-encryption key', async () => {
    const { source, target, file } = await setUp();
    const vault = createTestVault('other');
    expect(await codeOf(backUp({ ...source, vault }, file))).toBe('kek_wrong');
    expect(await codeOf(restore({ ...target, vault }, file, false))).toBe('kek_wrong');
    expect(await codeOf(restore(target, file, false))).toBe('done');
  });
});

describe('a restore', () => {
  it('leaves the database empty if it fails, and never overwrites one', async () => {
    const { source, target, file } = await setUp();
    writeFileSync(`${file}.short`, readFileSync(file).subarray(0, -1));
    expect(await codeOf(restore(target, `${file}.short`, false))).toBe('backup_corrupt');
    expect(await codeOf(restore(target, file, false))).toBe('done');
    expect(await codeOf(restore(target, file, false))).toBe('database_not_empty');
    expect(await codeOf(restore(source, file, false))).toBe('database_in_use');
  });

  it('starts a higher epoch each time', async () => {
    const { hub, target, file } = await setUp();
    await restore(target, file, false);
    const { epoch } = await positionOf(target);
    rmSync(target.paths.database);
    await hub.wall.advance(MINUTE_MS);
    await restore(target, file, false);
    expect((await positionOf(target)).epoch).toBeGreaterThan(epoch + 1);
  });
});

describe('the checkpoint', () => {
  // Two of the seven records between the backup and the checkpoint stay, for their hashes.
  it.each([
    [0, 0],
    [7, 5],
  ])('supplies later changes, and the backup the older audit records (%i between)', async (between, lost) => {
    const { hub, source, target, file, add } = await setUp();
    const entry = { at: 1, actor: operator, action: 'pin.rejected', target: 'web-1', outcome: 'refused' } as const;
    const entries = Array.from({ length: limits.checkpointAuditRecords - 1 + between }, () => entry);
    await transact(hub.db, (tx) => appendAudits(tx, entries));
    await add('web-2');
    await updateCheckpoint(hub, source);
    const recovered = [{ action: 'host.added', target: 'web-2' }];
    expect(await restore(target, file, false)).toMatchObject({ recovered, lostAuditRecords: lost });
    expect((await contentOf(target)).length).toBe((await contentOf(source)).length - lost);
  });

  it('is ignored if the backup is newer', async () => {
    const { hub, source, target, file, add } = await setUp();
    await updateCheckpoint(hub, source);
    await add('web-2');
    await backUp(source, file);
    await restore(target, file, false);
    expect(await contentOf(target)).toEqual(await contentOf(source));
  });

  it('stops a restore if it is corrupt, unless the operator excludes it', async () => {
    const { target, file } = await setUp();
    writeFileSync(target.paths.checkpoint, '');
    expect(await codeOf(restore(target, file, false))).toBe('backup_corrupt');
    expect(await codeOf(restore(target, file, true))).toBe('done');
  });

  it('is not read again without a change', async () => {
    const { hub, source } = await setUp();
    const file = source.paths.checkpoint;
    await updateCheckpoint(hub, source);
    utimesSync(file, 1, 1);
    const known = await updateCheckpoint(hub, source);
    const unread = 'x'.repeat(readFileSync(file).length);
    writeFileSync(file, unread);
    utimesSync(file, 1, 1);
    await updateCheckpoint(hub, source, known);
    expect([readFileSync(file, 'utf8'), hub.logged.join()]).toEqual([unread, expect.not.stringMatching(/replaced/)]);
  });

  it.each(['deleted', 'replaced'])('is written again, with a warning, if it was %s', async (how) => {
    const { hub, source, file, add } = await setUp();
    await add('web-2');
    const known = await updateCheckpoint(hub, source);
    if (how === 'deleted') rmSync(source.paths.checkpoint);
    else writeFileSync(source.paths.checkpoint, readFileSync(file));
    await updateCheckpoint(hub, source, known);
    expect((await readBackupFile(source.paths.checkpoint, source)).position).toEqual(await positionOf(source));
    expect(hub.logged.join()).toContain('the checkpoint was deleted or replaced');
  });

  it('reports a write that hangs, and follows it within the longest pause', async () => {
    const { hub, source, add } = await setUp();
    const checkpoints = keepCheckpoint(hub, source);
    // The checkpoint waits for this transaction, because SQLite has one connection.
    await transact(hub.db, async () => {
      await hub.wall.advance(limits.checkpointMs);
      expect(checkpoints.failure()).toBeNull();
      await hub.wall.advance(CHECKPOINT_TIMEOUT_MS + 1);
      expect(checkpoints.failure()).toBe('timeout');
    });
    await expect.poll(() => checkpoints.failure(), { timeout: 10_000 }).toBeNull();
    await add('web-2');
    await hub.wall.advance(CHECKPOINT_MAX_WAIT_MS);
    const written = async () => (await readBackupFile(source.paths.checkpoint, source)).position;
    await expect.poll(written, { timeout: 10_000 }).toEqual(await positionOf(source));
    await checkpoints.stop();
  });

  it('is not written until the writer from before a failover has ended', async () => {
    const { hub, source } = await setUp();
    const { promise, resolve } = Promise.withResolvers<void>();
    const checkpoints = keepCheckpoint(hub, source, { failure: () => null, stop: () => promise });
    await hub.wall.advance(limits.checkpointMs);
    await new Promise((done) => setTimeout(done, 200));
    await hub.wall.advance(CHECKPOINT_TIMEOUT_MS + 1);
    expect([checkpoints.failure(), existsSync(source.paths.checkpoint)]).toEqual(['timeout', false]);
    resolve();
    await checkpoints.stop();
    expect(existsSync(source.paths.checkpoint)).toBe(true);
  });

  it('is not rewritten without a change, or from a corrupt database', async () => {
    const { hub, source } = await setUp();
    await updateCheckpoint(hub, source);
    const good = readFileSync(source.paths.checkpoint);
    await updateCheckpoint(hub, source);
    hub.tamper('update hosts set incarnation = 9');
    expect(await codeOf(updateCheckpoint(hub, source))).toBe('store_unreadable');
    expect(readFileSync(source.paths.checkpoint)).toEqual(good);
  });
});

it('a migration follows a backup that the previous version can restore', async () => {
  const { hub, dir, source, target, file } = await setUp();
  const automatic = join(dir, `before-schema-${schemaVersion + 1}.backup`);
  await backUpAndMigrate(source, hub.db, hub.log);
  expect(existsSync(automatic)).toBe(false);

  const before = await contentOf(source);
  const next: Migration = (db) => db.schema.dropTable('join_tokens').execute();
  await backUpAndMigrate(source, hub.db, hub.log, [...migrations, next]);
  await backUp(source, file);
  expect(await codeOf(restore(target, file, true))).toBe('schema_newer');
  await restore(target, automatic, true);
  expect(await contentOf(target)).toEqual(before);
});

it.each([
  ['missing', ['fleet']],
  ['old', ['fleet']],
  ['upgraded', ['fleet']],
  ['strict', []],
  ['truncated', []],
])('a backup from before 0.3.0, beside a checkpoint that is %s, warns for %j', async (kind, expected) => {
  const { hub, source, target, file } = await setUp();
  const { checkpoint } = source.paths;
  await importToken(hub);
  await backUp(source, file);
  const backup = await readBackupFile(file, source);
  await writeBackupFile(file, source, { ...backup, position: { ...backup.position, schema: FIRST_STRICT_SCHEMA - 1 } });
  if (kind === 'upgraded') await transact(hub.db, (tx) => markUpgradedSecrets(tx, hub.vault));
  if (kind === 'old') writeFileSync(checkpoint, readFileSync(file));
  else if (kind !== 'missing') await backUp(source, checkpoint);
  if (kind === 'truncated') writeFileSync(checkpoint, readFileSync(checkpoint).subarray(0, -1));
  await restore(target, file, true);
  expect(await withSnapshot(target.paths.database, {}, (tx) => listUpgradedSecrets(tx, hub.vault))).toEqual(expected);
});
