import { RollcallError } from '@rollcall/core/errors';
import { sql } from 'kysely';
import { describe, expect, it } from 'vitest';
import { codeOf } from '../hub.fixture.ts';
import { type Migration, migrate, migrations, schemaVersion } from './migrate.ts';
import type { Db } from './schema.ts';
import { CONSTRAINT, createTestDatabase } from './test-database.fixture.ts';

describe('the schema', () => {
  it('is not migrated again if it is up to date', async () => {
    const { db } = await createTestDatabase();
    expect(await migrate(db)).toBe(0);
  });

  it('of a newer program is rejected and not changed', async () => {
    const { db } = await createTestDatabase();
    const { rows } = await sql<{ version: number }>`select version from schema_version`.execute(db);
    const known = rows[0]?.version ?? 0;
    await sql`update schema_version set version = ${known + 1}, compatible_with = null`.execute(db);
    expect(await codeOf(migrate(db))).toBe('schema_newer');
    expect((await sql<{ version: number }>`select version from schema_version`.execute(db)).rows).toEqual([
      { version: known + 1 },
    ]);
    await sql`update schema_version set version = ${known}`.execute(db);
    expect(await migrate(db)).toBe(0);
  });

  it('runs a later migration once', async () => {
    const { db } = await createTestDatabase();
    const later = [...migrations, createNotes];
    expect(await migrate(db, later)).toBe(1);
    expect(await readSchema(db)).toEqual({ version: schemaVersion + 1, hasNotes: true });
    expect(await migrate(db, later)).toBe(0);
    expect(await codeOf(migrate(db))).toBe('schema_newer');
  });

  it.each([
    [[0], 'done'],
    [[0, 0], 'done'],
    [[0, 1], 'schema_newer'],
    [[1, 0], 'schema_newer'],
  ])('of a newer program whose migrations need a hub that is %j ahead: %s', async (leads, code) => {
    const { db } = await createTestDatabase();
    const later = leads.map((lead) => Object.assign(async () => undefined, { compatibleWith: schemaVersion + lead }));
    await migrate(db, [...migrations, ...later]);
    expect(await codeOf(migrate(db))).toBe(code);
  });

  it('rolls back a failed migration and retries it on the next run', async () => {
    const { db } = await createTestDatabase();
    const failing: Migration = async (tx) => {
      await createNotes(tx);
      throw new RollcallError('unavailable');
    };
    const next: Migration = async (tx) => void (await sql`insert into notes values ('x')`.execute(tx));
    expect(await codeOf(migrate(db, [...migrations, failing, next]))).toBe('unavailable');
    expect(await readSchema(db)).toEqual({ version: schemaVersion, hasNotes: false });
    expect(await migrate(db, [...migrations, createNotes, next])).toBe(2);
    expect(await readSchema(db)).toEqual({ version: schemaVersion + 2, hasNotes: true });
  });
});

const createNotes: Migration = async (db) => void (await sql`create table notes (text text)`.execute(db));

async function readSchema(db: Db): Promise<{ readonly version: number | undefined; readonly hasNotes: boolean }> {
  const { rows } = await sql<{ version: number }>`select version from schema_version`.execute(db);
  const hasNotes = (await codeOf(sql`select * from notes`.execute(db))) === 'done';
  return { version: rows[0]?.version, hasNotes };
}

const NO_MAC = new Uint8Array();

describe('the schema rejects', () => {
  it('two versions of a secret with the same state', async () => {
    const { db } = await createTestDatabase();
    await sql`insert into secrets values ('master', 0, 0, ${NO_MAC})`.execute(db);
    const insert = (version: number, state: string) =>
      sql`insert into secret_versions values ('master', ${version}, ${state}, null, null, ${NO_MAC}, 0, null, null, ${NO_MAC})`.execute(
        db,
      );
    await insert(1, 'previous');
    await insert(2, 'current');
    expect(await codeOf(insert(3, 'current'))).toMatch(CONSTRAINT);
    expect(await codeOf(insert(3, 'previous'))).toMatch(CONSTRAINT);
    expect(await codeOf(insert(3, 'destroyed'))).toBe('done');
    expect(await codeOf(insert(4, 'destroyed'))).toBe('done');
    expect(await codeOf(insert(5, 'disabled'))).toBe('done');
    expect(await codeOf(insert(6, 'disabled'))).toBe('done');
  });

  it('two running rotations of one secret', async () => {
    const { db } = await createTestDatabase();
    const insert = (id: string, phase: string) =>
      sql`insert into rotations values (${id}, 'master', 1, 2, ${phase}, 0, 'planned', 0, '[]', null, null, 'all', 1, null, ${NO_MAC})`.execute(
        db,
      );
    await insert('a', 'switch');
    expect(await codeOf(insert('b', 'accept'))).toMatch(CONSTRAINT);
    expect(await codeOf(insert('b', 'done'))).toBe('done');
  });

  it('ids in the registry that differ in case only', async () => {
    const { db } = await createTestDatabase();
    const insert = (id: string, status: string) =>
      sql`insert into hosts values (${id}, ${id.toLowerCase()}, ${status}, null, 1, null, null, 0, null, 0, null, ${NO_MAC})`.execute(
        db,
      );
    await insert('Agent-7', 'active');
    expect(await codeOf(insert('agent-7', 'active'))).toMatch(CONSTRAINT);
    expect(await codeOf(insert('agent-7', 'removed'))).toBe('done');
  });
});
