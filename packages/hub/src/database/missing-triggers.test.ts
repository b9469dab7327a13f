import { expect, it } from 'vitest';
import { listMissingTriggers } from './missing-triggers.ts';
import { createTestDatabase } from './test-database.fixture.ts';

it('finds every trigger in a new database', async () => {
  const { db } = await createTestDatabase();
  expect(await listMissingTriggers(db)).toEqual([]);
});
