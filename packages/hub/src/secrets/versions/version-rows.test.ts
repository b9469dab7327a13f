import { sql } from 'kysely';
import { expect, it } from 'vitest';
import { MOST_USES } from '../../database/kept-rows.ts';
import type { Db } from '../../database/schema.ts';
import { createTestDatabase } from '../../database/test-database.fixture.ts';
import { transact } from '../../database/transaction.ts';
import { codeOf, createTestVault } from '../../hub.fixture.ts';
import { readRowMarks } from './row-marks.ts';
import { createVersion, destroyVersion, listVersions, writeSecret, writeVersion } from './secrets.ts';
import { readVersionRows } from './version-rows.ts';

const vault = createTestVault('kek');
const versionOf = (secret: string, version: number) =>
  createVersion(vault, Buffer.from(`${secret}-${version}`), {
    ...{ secret, version, state: 'current', scheme: null, createdAtMs: 1 },
  });

/** Each secret has a destroyed and a current version. */
async function open() {
  const database = await createTestDatabase();
  await transact(database.db, async (tx) => {
    for (const name of ['api', 'db']) {
      await writeSecret(tx, vault, { name, weak: false, createdAtMs: 1 });
      await destroyVersion(tx, vault, versionOf(name, 1));
      await writeVersion(tx, vault, versionOf(name, 2));
    }
  });
  return database;
}

const states = async (db: Db) => (await listVersions(db, vault, 'api')).map(({ state }) => state).join();

it('gives the same rows until their table changes', async () => {
  const { db } = await open();
  const all = await readVersionRows(db);
  const own = await readVersionRows(db, ['api']);
  await transact(db, (tx) => writeSecret(tx, vault, { name: 'other', weak: false, createdAtMs: 1 }));
  expect(await readVersionRows(db)).toBe(all);
  expect(await readVersionRows(db, ['api'])).toBe(own);
  expect([all.length, own.length, await readVersionRows(db, ['other'])]).toEqual([4, 2, []]);
});

it('shows a write within its transaction, and not after a rollback', async () => {
  const { db } = await open();
  const seen = [await states(db)];
  const failing = transact(db, async (tx) => {
    await destroyVersion(tx, vault, versionOf('api', 2));
    seen.push(await states(tx));
    throw new Error('rolled back');
  });
  await expect(failing).rejects.toThrow('rolled back');
  expect([...seen, await states(db)]).toEqual(['destroyed,current', 'destroyed,destroyed', 'destroyed,current']);
});

it.each([
  ['created_at', sql`created_at + 1`],
  ['state', sql`'disabled'`],
  ['enabled_until', sql`1`],
  ['scheme', sql`''`],
  ['value_ciphertext', sql`digest`],
  ['digest', sql`mac`],
  ['mac', sql`digest`],
])('notices at once that another connection has changed %s of a destroyed version', async (column, value) => {
  const database = await open();
  const { db } = database;
  const other = await database.openSecondConnection();
  const before = await readRowMarks(db);
  expect(await states(db)).toBe('destroyed,current');
  await sql`update secret_versions set ${sql.ref(column)} = ${value} where secret = 'api' and version = 1`.execute(
    other,
  );
  expect([await codeOf(states(db)), await codeOf(listVersions(db, vault, 'db'))]).toEqual(['store_unreadable', 'done']);
  const after = await readRowMarks(db);
  expect(['api', 'db'].map((name) => after.get(name) === before.get(name))).toEqual([false, true]);
});

it('notices that another connection has deleted a row, or put back an earlier one', async () => {
  const database = await open();
  const { db } = database;
  const other = await database.openSecondConnection();
  const [, earlier = expect.fail('there is no version')] = await readVersionRows(db, ['api']);
  await transact(db, (tx) => destroyVersion(tx, vault, versionOf('api', 2)));
  expect(await states(db)).toBe('destroyed,destroyed');
  await other.deleteFrom('secret_versions').where('secret', '=', 'api').where('version', '=', 2).execute();
  expect(await states(db)).toBe('destroyed');
  await other.insertInto('secret_versions').values(earlier).execute();
  expect(await states(db)).toBe('destroyed,current');
});

it('verifies the same rows again for another key', async () => {
  const { db } = await open();
  expect(await states(db)).toBe('destroyed,current');
  expect(await codeOf(listVersions(db, createTestVault('other'), 'api'))).toBe('store_unreadable');
});

it('reads the file of SQLite again after many uses', async () => {
  const { db, file } = await open();
  const results = new Set<unknown>();
  for (let use = 0; use <= MOST_USES; use += 1) results.add(await readVersionRows(db));
  // PostgreSQL reads the rows each time, to digest them.
  expect(results.size).toBe(file === '' ? 1 : 2);
});
