import {
  encodeExportHeader,
  judgeAuditAnswer,
  readAuditAnswer,
  signAuditReset,
  type TreeHead,
  verifyAuditCheckpoint,
  verifyAuditExport,
} from '@rollcall/core/audit';
import { utf8 } from '@rollcall/core/bytes';
import { parseJson } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { appendAudits, listAudit } from '../../audit/audit.ts';
import { AUDIT_FRESH_MS, AUDIT_PROOFS_PER_ROUND } from '../../audit/audit-checkpoints.ts';
import type { Db } from '../../database/schema.ts';
import { readTables } from '../../database/table-rows.ts';
import { readSnapshot, transact } from '../../database/transaction.ts';
import { auditOf, codeOf, createTestHub, operator, START_MS, type TestHub } from '../../hub.fixture.ts';
import { acceptRestore } from '../restore/accept-restore.ts';
import { confirmArchive, planArchive } from './archive.ts';
import { listAuditLeaves, resetAudit, showAuditCheckpoint } from './audit-log.ts';

let hub: TestHub;
beforeEach(async () => {
  hub = await createTestHub();
});
afterEach(() => hub.close());

const trust = () => ({ trustDomain: 'fleet.example', hubRoot: hub.hubRoot.public, hubKeySerial: 1 });
const entry = { at: START_MS, actor: operator, action: 'test.done', target: 'é\ud800', outcome: 'done' } as const;
const append = (db: Db, count: number) => transact(db, (tx) => appendAudits(tx, Array(count).fill(entry)));
/** A handle without the hub's key, which appends as version 0.1.0 does. */
const older = () => hub.db.withoutPlugins();
const headOf = async (replica = hub) => verifyAuditCheckpoint((await showAuditCheckpoint(replica)).checkpoint, trust());

/** What a host with this head concludes at its second heartbeat. */
async function verdictOf(head: TreeHead, replica = hub): Promise<string> {
  const host = `web-${head.size}`;
  replica.auditCheckpoints.answer(host, head.size);
  await replica.auditCheckpoints.refresh();
  const answer = readAuditAnswer(parseJson(replica.auditCheckpoints.answer(host, head.size) ?? 'null'), trust());
  return judgeAuditAnswer({ kept: { ...head, seenAtMs: 0 } }, answer);
}

async function verifyExport(after = 0): Promise<string> {
  const { checkpoint, size, subtrees } = await showAuditCheckpoint(hub, after);
  const lines = [encodeExportHeader(checkpoint, after, subtrees)];
  for (let at = after; at < size; at += limits.auditPageRecords) lines.push(...(await listAuditLeaves(hub, at, size)));
  return codeOf(verifyAuditExport([utf8(`${lines.join('\n')}\n`)], { trust: trust(), after, hosts: [] }));
}

it('keeps the log consistent when two replicas append and transactions roll back', async () => {
  const other = await hub.replica('b');
  const heads: TreeHead[] = [];
  for (let round = 1; round <= 5; round += 1) {
    heads.push(await headOf(round % 2 === 0 ? hub : other));
    const failing = transact(hub.db, async (tx) => {
      await append(tx, 2);
      throw new Error('rolled back');
    });
    await Promise.allSettled([append(hub.db, round), failing, append(other.db, 1)]);
  }
  for (const head of heads) {
    expect([await verdictOf(head), await verdictOf(head, other)]).toEqual(['consistent', 'consistent']);
  }
  expect([await verifyExport(), await verifyExport(5)]).toEqual(['done', 'done']);
  expect((await auditOf(hub)).join()).not.toContain('audit.adopted');
});

it('gives a late host its proof from another replica after two archives', async () => {
  const other = await hub.replica('b');
  const heads: TreeHead[] = [];
  for (const count of [5, 300]) {
    heads.push(await headOf());
    await append(hub.db, count);
    await confirmArchive(hub, await planArchive(hub, hub.clock.now() + 1, 0, operator), operator);
  }
  expect(await auditOf(hub)).toEqual(['audit.archived hub done', 'audit.archived hub done']);
  for (const head of heads) expect(await verdictOf(head, other)).toBe('consistent');
});

it('exports a record as `audit list` shows it', async () => {
  await append(hub.db, 1);
  expect((await listAuditLeaves(hub, 0, 9)).map((leaf) => parseJson(leaf))).toEqual(await listAudit(hub.db, 0, 9));
});

it('adopts the records of an older version in batches, fills gaps, and says so in the log', async () => {
  const head = await headOf();
  await append(older(), limits.storeBatchRows + 10);
  await append(hub.db, 1);
  await hub.db.deleteFrom('audit').where('seq', '=', 7).execute();
  expect([await hub.auditCheckpoints.refresh(), await hub.auditCheckpoints.refresh()]).toEqual([true, false]);
  const records = await listAudit(hub.db, 0, 1_000);
  expect(records[6]?.action).toBe('audit.record_lost');
  expect(records.at(-1)).toMatchObject({
    action: 'audit.adopted',
    details: { from: head.size + 1, to: records.length - 1 },
  });
  expect([await verdictOf(head), await verifyExport()]).toEqual(['consistent', 'done']);
});

it('signs adopted records only together with the record that names them', async () => {
  const { size } = await headOf();
  const to = size + limits.storeBatchRows;
  await append(older(), limits.storeBatchRows + 1);
  await hub.auditCheckpoints.refresh();
  const signedMeanwhile = hub.auditCheckpoints.signed?.tree.size;
  // Without this record, the adoption has no last batch.
  await hub.db.deleteFrom('audit').where('seq', '>', to).execute();
  hub = await hub.restart();
  expect([signedMeanwhile, (await headOf()).size]).toEqual([undefined, to + 1]);
  expect(await listAudit(hub.db, to, 9)).toMatchObject([{ action: 'audit.adopted', details: { from: size + 1, to } }]);
});

it.each(['{},"seq":1', '{"a":\r{"seq":1}\r}'])('keeps the adopted details %j inside their record', async (details) => {
  const { size } = await headOf();
  await append(older(), 1);
  await hub.db.updateTable('audit').set({ details }).where('seq', '>', size).execute();
  expect(await verifyExport()).toBe('done');
  const [leaf = ''] = await listAuditLeaves(hub, size, size + 1);
  expect(leaf.split('\r').map((line) => JSON.parse(line))).toMatchObject([{ seq: size + 1 }]);
});

it.each([
  ['changed', (db: Db) => db.updateTable('audit').set({ actor_id: 'eve' }).where('seq', '=', 3).execute()],
  ['deleted', (db: Db) => db.deleteFrom('audit').where('seq', '=', 4).execute()],
])('signs the true log after a record was %s in the database, so the export fails', async (_what, tamper) => {
  await append(hub.db, 4);
  const head = await headOf();
  expect(await verifyExport()).toBe('done');
  await tamper(hub.db);
  await append(hub.db, 1);
  expect([await verdictOf(head), await verifyExport()]).toEqual(['consistent', 'audit_export_invalid']);
});

it.each(['deleted', 'replayed'])(
  'signs no changed log after its tree was %s, until an operator accepts',
  async (how) => {
    const row = await hub.db.selectFrom('meta').selectAll().where('key', '=', 'audit_tree').executeTakeFirstOrThrow();
    await append(hub.db, 4);
    const head = await headOf();
    await hub.db.updateTable('audit').set({ actor_id: 'eve' }).where('seq', '=', 3).execute();
    await hub.db.deleteFrom('meta').where('key', '=', 'audit_tree').execute();
    if (how === 'replayed') await hub.db.insertInto('meta').values(row).execute();
    hub = await hub.restart();
    expect(await codeOf(headOf())).toBe('audit_checkpoint_unavailable');
    expect(await verdictOf(head)).toBe('withheld');

    await acceptRestore(hub, operator);
    expect(await verdictOf(head)).toBe('rewritten');
    const resetTo = (to: TreeHead) => signAuditReset(hub.hubRoot, { ...to, signedAtMs: START_MS });
    expect(await codeOf(resetAudit(hub, resetTo(head), operator))).toBe('audit_reset_invalid');
    const reset = resetTo(await headOf());
    await resetAudit(hub, reset, operator);
    await hub.auditCheckpoints.refresh();
    expect(parseJson(hub.auditCheckpoints.answer('web-1', 0) ?? '')).toMatchObject({ reset });
  },
);

it('sends no proof instead of a wrong one if a stored hash was changed', async () => {
  await append(hub.db, 2);
  const head = await headOf();
  await append(hub.db, 6);
  const other = await hub.replica('b');
  expect(await verdictOf(head, other)).toBe('consistent');
  await headOf();
  await hub.db
    .updateTable('audit')
    .set({ hashes: new Uint8Array(128) })
    .where('seq', '=', 4)
    .execute();
  expect(await verdictOf(head)).toBe('withheld');
});

it('proves and exports the newest records from a copy of the database that lacks the older ones', async () => {
  await append(hub.db, 13);
  const head = await headOf();
  const kept: number[] = [];
  await readSnapshot(hub.db, async (tx) => {
    for await (const { table, rows } of readTables(tx, 13)) {
      if (table === 'audit') kept.push(...rows.map(({ seq }) => Number(seq)));
    }
  });
  expect(kept).toEqual([8, 12, 13, 14]);
  await hub.db.deleteFrom('audit').where('seq', 'not in', kept).execute();
  await append(hub.db, 10);
  expect([await verdictOf(head), await verifyExport(13)]).toEqual(['consistent', 'done']);
});

it('builds one proof for all hosts with the same size, and shows nothing when it may be far behind', async () => {
  const { size } = await headOf();
  await append(hub.db, 9);
  await headOf();
  const queries = vi.spyOn(hub.db.getExecutor(), 'executeQuery');
  for (let host = 0; host < 1_000; host += 1) hub.auditCheckpoints.answer(`web-${host}`, size);
  await hub.auditCheckpoints.refresh();
  expect(hub.auditCheckpoints.answer('web-1', size)).toContain('"proof"');
  // One for the size of the log, and one for the proof.
  expect(queries).toHaveBeenCalledTimes(2);
  await hub.wall.advance(AUDIT_FRESH_MS);
  expect(hub.auditCheckpoints.answer('web-1', size)).toBeUndefined();
});

it('builds one proof in each round for a host that names many sizes, and serves the others', async () => {
  const head = await headOf();
  await append(hub.db, AUDIT_PROOFS_PER_ROUND + 1);
  await headOf();
  for (let more = 1; more <= AUDIT_PROOFS_PER_ROUND; more += 1) hub.auditCheckpoints.answer('eve', head.size + more);
  expect(await verdictOf(head)).toBe('consistent');
  const proved = [1, 2].map((more) => hub.auditCheckpoints.answer('eve', head.size + more) !== undefined);
  expect(proved).toEqual([true, false]);
});

it('shows nothing after a round in which the database stalled, because other replicas may be far ahead', async () => {
  await headOf();
  await append(hub.db, 1);
  const { save } = hub.trust;
  vi.spyOn(hub.trust, 'save').mockImplementationOnce(() => save().then(() => hub.wall.advance(AUDIT_FRESH_MS)));
  await hub.auditCheckpoints.refresh();
  expect(hub.auditCheckpoints.signed).toBeUndefined();
  await hub.auditCheckpoints.refresh();
  expect(hub.auditCheckpoints.signed).toBeDefined();
});
