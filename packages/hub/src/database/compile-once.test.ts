import { expect, it, vi } from 'vitest';
import { compileOnce } from './compile-once.ts';
import type { Db, MetaTable } from './schema.ts';
import { createTestDatabase } from './test-database.fixture.ts';
import { transact } from './transaction.ts';

const insert = compileOnce((db, rows: readonly MetaTable[]) => db.insertInto('meta').values(rows));
const selectValues = (db: Db, keys: readonly string[], after: string) =>
  db.selectFrom('meta').select('value').where('key', '>', after).where('key', 'in', keys).orderBy('key');
const mac = Uint8Array.of(1, 2);

it('builds once for each shape, and binds the values of each call', async () => {
  const { db } = await createTestDatabase();
  await insert(db, [{ key: 'a', value: '1', mac }]);
  await insert(db, [{ value: '2', key: 'b', mac }]);
  await insert(db, [{ key: 'c', value: "'?", mac }]);
  const build = vi.fn(selectValues);
  const select = compileOnce(build);
  expect(await select(db, ['a', 'b'], '')).toEqual([{ value: '1' }, { value: '2' }]);
  expect(await transact(db, (tx) => select(tx, ['a', 'c'], 'a'))).toEqual([{ value: "'?" }]);
  expect(build).toHaveBeenCalledTimes(1);
  expect(await select(db, ['b'], '')).toEqual([{ value: '2' }]);
  const long = [...Array.from({ length: 100 }, () => 'x'), 'a'];
  for (const _ of [1, 2]) expect(await select(db, long, '')).toEqual([{ value: '1' }]);
  expect(build).toHaveBeenCalledTimes(4);
});

it('refuses a query that computes with an argument, or lacks one', async () => {
  const { db } = await createTestDatabase();
  const select = compileOnce((from, name: string) => selectValues(from, [`issuer ${name}`], ''));
  await expect(select(db, 'api')).rejects.toThrow('cannot compute');
  await expect(insert(db, [{ key: 'a', value: undefined as never, mac }])).rejects.toThrow('every value');
});
