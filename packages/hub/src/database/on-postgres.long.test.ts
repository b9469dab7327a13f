/** Runs these test files on PostgreSQL too. */
import { describe } from 'vitest';
import { createOnPostgres, hasPostgres } from './postgres.fixture.ts';
import { createTestDatabasesWith } from './test-database.fixture.ts';

createTestDatabasesWith(createOnPostgres);

// Skipped where PostgreSQL is not installed.
describe.skipIf(!hasPostgres)('on PostgreSQL', () => {
  // In separate blocks, because each file has its own hooks.
  describe('migrations', async () => void (await import('./migrate.test.ts')));
  describe('records', async () => void (await import('./records.test.ts')));
  describe('compiled queries', async () => void (await import('./compile-once.test.ts')));
  describe('pages of secrets', async () => void (await import('./read-ahead.test.ts')));
  describe('rows of versions', async () => void (await import('../secrets/versions/version-rows.test.ts')));
  describe('triggers', async () => void (await import('./missing-triggers.test.ts')));
  describe('time', async () => void (await import('../continuity/clock/hub-clock.test.ts')));
  describe('leases', async () => void (await import('../fleet/leases/leases.test.ts')));
  describe('replicas', async () => void (await import('../continuity/replicas/replicas.test.ts')));
  describe('releases', async () => void (await import('../fleet/releases/manage-releases.test.ts')));
  describe('updates', async () => void (await import('../continuity/replicas/replica-updates.test.ts')));
  describe('audit', async () => void (await import('../audit/audit.test.ts')));
  describe('audit tree', async () => void (await import('../operations/archive-audit/audit-log.test.ts')));
  describe('join tokens', async () => void (await import('../operations/join/revoked-join-tokens.test.ts')));
});
