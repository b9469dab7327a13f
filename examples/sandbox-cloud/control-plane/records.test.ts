import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, it, onTestFinished } from 'vitest';
import type { Sandbox } from './api.ts';
import { Records } from './records.ts';
import { openSql } from './sql.ts';

it('stores records in SQLite', async () => {
  const directory = mkdtempSync(`${tmpdir()}/plane-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  await runEveryStatement(`${directory}/plane.db`);
});

it('stores records in PostgreSQL', { timeout: 120_000 }, async (context) => {
  const server = spawn(process.execPath, [`${import.meta.dirname}/../../../scripts/postgres.mjs`]);
  onTestFinished(() => void server.stdin.end());
  const output = String(await Promise.race([once(server.stdout, 'data'), once(server.stderr, 'data')])).trim();
  // Skipped where PostgreSQL is not installed.
  context.skip(output.startsWith('PostgreSQL is not installed'));
  expect(output).toMatch(/^postgres:/);
  await runEveryStatement(output);
});

function sandbox(id: string, hostId: string): Sandbox {
  return {
    id,
    hostId,
    state: 'creating',
    spec: { command: ['$1'], memoryMb: 64 },
    createdAt: new Date(0).toISOString(),
  };
}

async function open(database: string): Promise<Records> {
  const sql = await openSql(database);
  onTestFinished(() => sql.close());
  return new Records(sql);
}

/** Reads through a second connection, which sees only what is committed. */
async function runEveryStatement(database: string): Promise<void> {
  const writer = await open(database);
  const reader = await open(database);
  const a = writer.of('a');
  const b = writer.of('b');
  const fence = 2 ** 40;
  await a.add(sandbox('old', 'a'), 1);
  await Promise.all([
    a.add(sandbox('new', 'a'), fence),
    expect(b.add(sandbox('old', 'b'), 1)).rejects.toThrow(/unique/i),
    b.add(sandbox('other', 'b'), 1),
    a.addSnapshot('snap'),
  ]);
  expect([await b.setState('old', 'lost'), await b.remove('old')]).toEqual([false, false]);
  await b.removeSnapshot('snap');
  expect(await reader.sandbox('old')).toEqual(sandbox('old', 'a'));
  expect(await reader.snapshot('snap')).toEqual({ id: 'snap', hostId: 'a' });
  expect((await reader.usage()).get('a')).toEqual({ slots: 2, memory_mb: 128 });

  await a.giveUp(fence);
  await b.keep(fence);
  await b.giveUp(fence);
  expect([await a.setState('old', 'running'), await a.setState('new', 'running')]).toEqual([false, true]);
  expect(await reader.of('a').assigned()).toEqual({
    sandboxes: [{ id: 'new', pending: false }],
    snapshots: [{ id: 'snap' }],
  });
  expect(await reader.creatingSince(new Date(0))).toEqual([]);
  expect(await reader.creatingSince(new Date(1))).toEqual([sandbox('other', 'b')]);

  expect([await a.remove('old'), await a.remove('new')]).toEqual([false, true]);
  await a.removeSnapshot('snap');
  expect([await reader.sandboxes(), await reader.snapshots()]).toEqual([[sandbox('other', 'b')], []]);
}
