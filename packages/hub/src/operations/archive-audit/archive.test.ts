import { dirname, join } from 'node:path';
import { encodeExportHeader, verifyAuditExport } from '@rollcall/core/audit';
import { utf8 } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import type { AuditArchivePlan } from '@rollcall/protocol';
import { beforeEach, expect, it } from 'vitest';
import { hubPaths } from '../../adapters/hub-paths.ts';
import { appendAudits } from '../../audit/audit.ts';
import { proveConsistency, readTree, toTree } from '../../audit/tree.ts';
import { writeMeta } from '../../database/meta.ts';
import type { Db } from '../../database/schema.ts';
import { withSnapshot } from '../../database/table-rows.ts';
import { transact } from '../../database/transaction.ts';
import { joinNew } from '../../host.fixture.ts';
import { auditOf, codeOf, createTestHub, DAY_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { backUp } from '../back-up/back-up.ts';
import { removeHost } from '../manage-hosts/end-host.ts';
import { restore } from '../restore/restore.ts';
import { confirmArchive, planArchive } from './archive.ts';
import { listAuditLeaves, searchAudit, showAuditCheckpoint } from './audit-log.ts';
import { SNAPSHOT_AGE_MS } from './sweep-archived.ts';

let hub: TestHub;
beforeEach(async () => {
  hub = await createTestHub();
  return () => hub.close();
});

const plan = (skip = 0) => planArchive(hub, hub.clock.now(), skip, operator);

async function append(count: number, action = 'test.done'): Promise<void> {
  const entry = { at: hub.clock.now(), actor: operator, action, target: 'x', outcome: 'done' } as const;
  await transact(hub.db, (tx) => appendAudits(tx, Array(count).fill(entry)));
  await hub.wall.advance(1_000);
}

async function textOf({ checkpoint, after, size, subtrees }: AuditArchivePlan): Promise<string> {
  const lines = [encodeExportHeader(checkpoint, after, subtrees)];
  for (let at = after; at < size; at += limits.auditPageRecords) lines.push(...(await listAuditLeaves(hub, at, size)));
  return `${lines.join('\n')}\n`;
}

async function archive(skip = 0): Promise<string> {
  const planned = await plan(skip);
  const text = await textOf(planned);
  while ((await confirmArchive(hub, planned, operator)).remaining > 0);
  return text;
}

async function verify(texts: readonly string[], after = 0): Promise<string> {
  const { archived = 0 } = await showAuditCheckpoint(hub);
  const live = await textOf({ ...(await showAuditCheckpoint(hub, archived)), after: archived });
  const trust = { trustDomain: 'fleet.example', hubRoot: hub.hubRoot.public, hubKeySerial: 1 };
  return codeOf(
    verifyAuditExport([utf8(live)], { trust, after, hosts: [], archives: texts.map((text) => [utf8(text)]) }),
  );
}

/** The sizes for which a host would get no proof. */
async function unprovable(sizes: readonly number[], db: Db = hub.db): Promise<number[]> {
  const tree = toTree(await readTree(db, hub.vault));
  const proofs = await Promise.all(sizes.map((size) => proveConsistency(db, tree, size)));
  return sizes.filter((_, at) => proofs[at] === undefined);
}

it('proves every earlier size after two archives, and verifies only the complete log', async () => {
  await append(300);
  const first = await archive();
  await append(230);
  const second = await archive();
  await append(1);
  expect(await auditOf(hub)).toEqual(['audit.archived hub done', 'audit.archived hub done', 'test.done x done']);
  expect(await unprovable(Array.from({ length: 533 }, (_, at) => at + 1))).toEqual([]);
  expect(await verify([first, second])).toBe('done');
  for (const wrong of [[first], [second], [second, first], [first.replace('test.done', 'test.gone'), second]])
    expect(await verify(wrong)).toBe('audit_export_invalid');
  for (const order of ['oldest', 'newest'] as const)
    expect(await searchAudit(hub, { order }, 1_000, 532)).toHaveLength(3);
});

it('archives only records before the given time, and none from the last week for a remote operator', async () => {
  const remote = { ...operator, authMethod: 'operator-token' };
  await append(9);
  await hub.wall.advance(8 * DAY_MS);
  await append(5);
  expect(await codeOf(planArchive(hub, hub.clock.now(), 0, remote))).toBe('audit_archive_too_recent');
  expect(await codeOf(confirmArchive(hub, await plan(), remote))).toBe('audit_archive_too_recent');
  await confirmArchive(hub, await planArchive(hub, hub.clock.now() - 7 * DAY_MS, 0, remote), remote);
  expect(await auditOf(hub)).toHaveLength(5 + 1);
});

it('deletes nothing for an outdated archive, or without its own audit record', async () => {
  await append(3);
  const early = await plan();
  await append(3);
  const late = await plan();
  expect(await codeOf(confirmArchive(hub, { ...early, root: late.root }, operator))).toBe('audit_archive_outdated');
  hub.tamper(`create trigger full before insert on audit begin select raise(fail, 'disk full'); end`);
  expect(await codeOf(confirmArchive(hub, early, operator))).toMatch(/^SQLITE/);
  hub.tamper('drop trigger full');
  expect(await auditOf(hub)).toHaveLength(7);
  await confirmArchive(hub, early, operator);
  expect(await codeOf(confirmArchive(hub, late, operator))).toBe('audit_archive_outdated');
});

it('signs no archive over a changed hash', async () => {
  await append(4);
  const beforeMs = hub.clock.now();
  await append(11);
  expect(await planArchive(hub, beforeMs, 0, operator)).toMatchObject({ size: 5 });
  hub.tamper('update audit set hashes = zeroblob(32) where seq = 5');
  expect(await codeOf(planArchive(hub, beforeMs, 0, operator))).toBe('audit_export_invalid');
});

it('completes an interrupted deletion with the next archive', async () => {
  await append(2_100);
  expect((await confirmArchive(hub, await plan(), operator)).remaining).toBeGreaterThan(0);
  await archive();
  expect(await auditOf(hub)).toEqual(['audit.archived hub done']);
});

it('does not look like a restore, also to a replica that was off', async () => {
  await append(1, 'hub.kek_rotated');
  await joinNew(hub, 'web-1');
  await hub.trust.save();
  const { bytes } = hub.trustStorage;
  await append(300);
  await archive();
  hub.trustStorage.bytes = bytes;
  hub = await hub.restart();
  expect([hub.trust.problem, (await auditOf(hub))[0]]).toEqual([null, 'hub.kek_rotated x done']);
});

it('archives the records after a gap', async () => {
  await append(300);
  await showAuditCheckpoint(hub);
  hub.tamper('delete from audit where seq between 2 and 7');
  expect(await verify([await archive(10)], 10)).toBe('done');
  expect(await unprovable([10, 11, 17, 129, 257, 301])).toEqual([]);
});

it('keeps old hashes only while a silent host may ask for them', async () => {
  await (await joinNew(hub, 'asleep')).heartbeat(hub);
  await append(1_100);
  await hub.wall.advance(2 * SNAPSHOT_AGE_MS);
  await archive();
  expect(await unprovable([3, 300, 1_100])).toEqual([]);
  await removeHost(hub, 'asleep', operator);
  await archive();
  expect(await unprovable([3, 300, 1_100])).toEqual([3, 300]);
});

it('survives a restore from a backup and a later checkpoint', async () => {
  await writeMeta(hub.db, hub.vault, 'kek_fingerprint', hub.vault.fingerprint);
  const paths = hubPaths(dirname(hub.file));
  const storage = { paths, vault: hub.vault, random: hub.random, clock: hub.wall };
  const file = join(paths.dir, 'night.backup');
  const database = join(paths.dir, 'restored.db');
  await append(600);
  await archive();
  await append(500);
  await backUp(storage, file);
  await append(5);
  await archive();
  await backUp(storage, paths.checkpoint, 20);
  expect(await restore({ ...storage, paths: { ...paths, database } }, file, false)).toMatchObject({
    lostAuditRecords: 0,
  });
  expect(await withSnapshot(database, {}, (tx) => unprovable([1, 300, 601, 603, 769, 1_025, 1_105], tx))).toEqual([]);
});
