/** Interrupts a backup, a restore and a migration on a real file system: full disk, killed process, power cut. */

import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { backUpHub, restoreHub } from '@rollcall/hub';
import { migrations, SqliteDatabase } from '@rollcall/hub/parts';
import { build } from 'rolldown';
import { afterAll, beforeAll, describe, expect, inject, it } from 'vitest';
import { compileCache, mainFile } from './harness/child.ts';
import { createLoopDisk, type LoopDisk } from './harness/loop-disk.ts';
import { type CallFault, hasStrace, ONE_THREAD, readCalls, underStrace } from './harness/strace.ts';
import { sample, sweepsAll } from './harness/sweep.ts';
import { useFleet } from './harness/use-fleet.ts';

const mounted = createLoopDisk();
afterAll(() => mounted?.remove());

// Skipped without strace, or without the permission to mount a loop device.
describe.skipIf(mounted === undefined || !hasStrace)('an interrupted', { timeout: 600_000 }, () => {
  const fleet = useFleet();
  const disk = mounted as LoopDisk;
  const dir = join(mounted?.path ?? '', 'hub');
  const database = join(dir, 'hub.db');
  const record = join(dir, 'trust-record.json');
  const night = join(dir, 'night.backup');
  const fresh = join(dir, 'fresh.backup');
  const automatic = join(dir, `before-schema-${migrations.length + 1}.backup`);
  // strace counts calls per thread, and SQLite runs on another thread than Node's file calls.
  const tracedByThread = [
    [database, `${database}-wal`],
    [`${record}.new`, `${fresh}.partial`, `${automatic}.partial`],
  ];
  const nextSchema = join(inject('runDirectory'), 'next-schema.mjs');
  let reset: () => void;
  let original: unknown;

  beforeAll(async () => {
    // Under strace, loading hundreds of modules would take most of the time.
    const input = join(import.meta.dirname, 'harness/next-schema.ts');
    await build({
      input,
      platform: 'node',
      tsconfig: false,
      resolve: { conditionNames: ['rollcall-source', 'node', 'default'] },
      external: ['pg-native'],
      output: { file: nextSchema, codeSplitting: false },
    });
    const at = fleet();
    await (await at.joinAgent('web-1')).kill();
    await at.hub().kill('SIGTERM');
    cpSync(dirname(at.files.database), dir, { recursive: true });
    cpSync(at.files.kek, `${dir}.kek`);
    await backUpHub(night, { dir });
    original = contentOf(database);
    disk.sync();
    reset = disk.snapshot();
  });

  async function expectRestorable(file: string): Promise<void> {
    const target = join(fleet().dir, 'restored');
    rmSync(target, { recursive: true, force: true });
    await restoreHub(file, { dir: target, kekFile: `${dir}.kek` });
    expect(contentOf(join(target, 'hub.db'))).toEqual(original);
  }

  /** `check` continues as an operator would. `isDone`: the command has reported success. */
  const operations = [
    {
      name: 'backup',
      args: [mainFile, 'hub', 'backup', fresh, '--dir', dir],
      check: async (isDone: boolean) => {
        if (!isDone && !existsSync(fresh)) await backUpHub(fresh, { dir });
        await expectRestorable(fresh);
      },
    },
    {
      name: 'restore',
      args: [mainFile, 'hub', 'restore', night, '--dir', dir],
      check: async (isDone: boolean) => {
        if (!isDone)
          await restoreHub(night, { dir }).catch((error: unknown) =>
            expect(error).toMatchObject({ code: 'database_not_empty' }),
          );
        expect(JSON.parse(readFileSync(record, 'utf8')).record.isBehind).toBe(true);
      },
    },
    {
      name: 'migration',
      args: [nextSchema, dir],
      check: async (isDone: boolean) => {
        const isMigrated = isDone || select(database, `schema_version where version > ${migrations.length}`).length > 0;
        expect(select(database, "sqlite_schema where sql like '%region%'")).toHaveLength(isMigrated ? 2 : 0);
        if (isMigrated || existsSync(automatic)) await expectRestorable(automatic);
      },
    },
  ];

  describe.each(operations)('$name', ({ name, args, check }) => {
    const trace = () => join(fleet().dir, 'trace');
    const prepare = () => {
      reset();
      if (name === 'restore') rmSync(database);
      disk.sync();
    };
    const run = (traced: readonly string[], fault?: CallFault) => {
      const [program = '', ...rest] = [...underStrace(traced, trace(), fault), process.execPath, ...args];
      return spawnSync(program, rest, {
        env: { PATH: process.env['PATH'], NODE_COMPILE_CACHE: compileCache, ...ONE_THREAD },
        encoding: 'utf8',
      });
    };
    const checkWithAndWithoutPowerCut = async (isDone: boolean) => {
      for (const event of [() => undefined, disk.snapshot()]) {
        event();
        await check(isDone);
        expect(contentOf(database)).toEqual(original);
      }
    };

    it('loses nothing after a kill or a power cut', async () => {
      let kills = 0;
      for (const traced of tracedByThread) {
        prepare();
        expect(run(traced).status).toBe(0);
        // Every sync and rename, and a sample of the many writes.
        const calls = readCalls(trace()).filter((call) =>
          /write/.test(call.name) ? call.nth % 40 === 3 : /sync|rename/.test(call.name),
        );
        kills += calls.length;
        await checkWithAndWithoutPowerCut(true);
        for (const call of sample(calls, 2)) {
          prepare();
          const { signal, stderr } = run(traced, { call, what: 'KILL' });
          expect(signal, `${call.name} ${call.nth}: ${stderr}`).toBe('SIGKILL');
          await checkWithAndWithoutPowerCut(false);
        }
      }
      expect(kills).toBeGreaterThanOrEqual(3);
    });

    it('loses nothing on a full disk', async () => {
      const outcomes = new Set<boolean>();
      for (const freeKiB of sweepsAll ? [0, 2, 34, 44, 150, 2_000] : [0, 44, 2_000]) {
        prepare();
        const free = disk.fill(freeKiB * 1_024);
        const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
        expect(stderr).not.toContain('Internal error');
        outcomes.add(status === 0);
        free();
        await check(status === 0);
        expect(contentOf(database)).toEqual(original);
      }
      expect([...outcomes]).toEqual([false, true]);
    });
  });
});

function contentOf(file: string): unknown {
  return ['hosts', 'host_keys', 'secret_versions', 'assignments', 'hub_keys', 'changes'].map((table) =>
    select(file, table),
  );
}

function select(file: string, from: string): readonly unknown[] {
  const sqlite = new SqliteDatabase(file, { mustExist: true });
  try {
    return sqlite.prepare(`select * from ${from}`).all([]);
  } finally {
    sqlite.close();
  }
}
