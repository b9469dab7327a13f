import { closeSync, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { codeOf, createTestHub } from '../hub.fixture.ts';
import { initHub, startHub } from '../main.ts';
import { createSelfChecks } from '../monitoring/health/self-checks.ts';
import { backUpHub } from '../operations/offline/main.ts';
import { openSqlite } from './sqlite.ts';
import { SqliteDatabase } from './sqlite-database.ts';

it.each([true, false])('reports a damaged page of the SQLite file: %s', async (isDamaged) => {
  const parent = mkdtempSync(join(tmpdir(), 'rollcall-corrupt-'));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const dir = join(parent, 'hub');
  const file = join(dir, 'hub.db');
  await initHub({ dir, listen: '127.0.0.1:0' });
  const sqlite = new SqliteDatabase(file);
  const pageSize = Number(sqlite.value('pragma page_size'));
  const page = Number(sqlite.value("select rootpage from sqlite_schema where name = 'hosts'"));
  sqlite.close();
  const descriptor = openSync(file, 'r+');
  if (isDamaged) writeSync(descriptor, Buffer.alloc(pageSize, 0xff), 0, pageSize, (page - 1) * pageSize);
  closeSync(descriptor);

  const backup = await backUpHub(join(parent, 'backup'), { dir }).catch((error: unknown) => error);
  const advice = expect.stringContaining('backup.md#restore');
  expect(backup).toMatchObject(isDamaged ? { code: 'database_unreadable', details: { hint: advice } } : {});
  expect(backup instanceof Error).toBe(isDamaged);

  const { db, isCorrupt, close } = await openSqlite(file, { create: false });
  expect(await codeOf(db.selectFrom('hosts').selectAll().execute())).toBe(isDamaged ? 'SQLITE_CORRUPT' : 'done');
  await close();
  const certificate = { hasEnded: false, isLate: false };
  const [check] = await createSelfChecks(await createTestHub(), { areJobsAlive: () => true, certificate, isCorrupt })();
  expect(check).toMatchObject(isDamaged ? { code: 'database', ok: false, hint: advice } : { ok: true });
});

it.each([true, false])(
  'reports a database that fails while the hub stops: %s',
  { tags: ['injects-bug'] },
  async (isDamaged) => {
    const parent = mkdtempSync(join(tmpdir(), 'rollcall-corrupt-'));
    onTestFinished(() => rmSync(parent, { recursive: true }));
    const dir = join(parent, 'hub');
    await initHub({ dir, listen: '127.0.0.1:0' });
    const hub = await startHub({ dir, logLevel: 'silent' });
    const sqlite = new SqliteDatabase(join(dir, 'hub.db'));
    if (isDamaged) sqlite.exec('alter table meta rename to away');
    sqlite.close();
    expect(await codeOf(hub.stop())).toBe(isDamaged ? 'database_unreadable' : 'done');
  },
);
