import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { findSlowFiles } from '../../scripts/testing/slow-files.ts';
import config from '../../vitest.config.ts';
import { root } from './source-tree.ts';

const PROGRAMS = ['biome', 'oxlint', 'tsc', 'vitest'];

let folder = '';

beforeEach(() => {
  vi.stubEnv('ROLLCALL_SWEEP', '');
  folder = mkdtempSync(join(tmpdir(), 'rollcall-test-command-'));
  mkdirSync(join(folder, 'node_modules/.bin'), { recursive: true });
  for (const program of PROGRAMS) fake(program, 'exit 0');
});

afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true, force: true });
});

describe('npm test', () => {
  it('runs every step in order and ends with one plain line of counts', () => {
    fakeVitest({ numPassedTests: 7, numFailedTests: 0, numPendingTests: 2, numTodoTests: 1 }, 0);
    const { status, lastLine } = run('-t', 'name');
    expect({ status, lastLine }).toEqual({ status: 0, lastLine: '7 passed, 0 failed, 3 skipped' });
    expect(calls().map((call) => call.split(' ')[0])).toEqual(['biome', 'oxlint', 'tsc', 'tsc', 'vitest']);
    expect(calls().at(-1)).toMatch(/^vitest run --reporter=minimal .* -t name$/);
  });

  it('leaves the type-aware lint to the long tests, and checks nothing else before a selected test', () => {
    run('--long');
    expect(calls()).toEqual(['oxlint --type-aware --deny-warnings', expect.stringMatching(/^vitest run /)]);
    run('some/path');
    expect(calls()).toEqual([expect.stringMatching(/^vitest run .*some\/path$/)]);
  });

  it('fails with the tests, and still counts them', () => {
    fakeVitest({ numPassedTests: 7, numFailedTests: 1, numPendingTests: 0, numTodoTests: 0 }, 1);
    expect(run()).toMatchObject({ status: 1, lastLine: '7 passed, 1 failed, 0 skipped' });
  });

  it('fails when vitest fails though no test did', () => {
    fakeVitest({ numPassedTests: 7, numFailedTests: 0, numPendingTests: 0, numTodoTests: 0 }, 1);
    expect(run()).toMatchObject({ status: 1 });
  });

  it('fails when no test ran', () => {
    fakeVitest({ numPassedTests: 0, numFailedTests: 0, numPendingTests: 0, numTodoTests: 0 }, 0);
    expect(run()).toMatchObject({ status: 1 });
    fake('vitest', 'exit 0');
    expect(run()).toMatchObject({ status: 1 });
  });

  it.each([
    ['biome', 'formatting and lint'],
    ['oxlint', 'further lint'],
    ['tsc', 'types'],
  ])('stops at %s and says so', (program, title) => {
    fakeVitest({ numPassedTests: 7, numFailedTests: 0, numPendingTests: 0, numTodoTests: 0 }, 0);
    fake(program, 'exit 3');
    const { status, output } = run();
    expect(status).toBe(1);
    expect(output).toContain(`=== FAILED: ${title} (exit 3)`);
    expect(output).not.toMatch(/\d passed/);
    expect(calls()).toHaveLength(PROGRAMS.indexOf(program) + 1);
  });

  it('does not count an earlier run', () => {
    fakeVitest({ numPassedTests: 7, numFailedTests: 0, numPendingTests: 0, numTodoTests: 0 }, 0);
    run();
    fake('vitest', 'exit 1');
    expect(run().output).not.toMatch(/\d passed/);
  });

  it.each([
    [[], '--project=!long*'],
    [['-t', 'name'], '--project=!long*'],
    [['--long'], '--project=long*'],
    [['tests/e2e/backup.test.ts'], undefined],
    [['--project=unit'], '--project=unit'],
  ])('with %j selects %s', (args, project) => {
    run(...args);
    expect(
      calls()
        .at(-1)
        ?.match(/--project\S*/g)
        ?.join(),
    ).toBe(project);
  });

  it.each([
    ['nothing', 0],
    ['long-sim', 1],
    ['long-e2e', 1],
  ])('runs a whole sweep of the simulator beside the other long tests, where %s fails', (failing, status) => {
    vi.stubEnv('ROLLCALL_SWEEP', 'all');
    const report = JSON.stringify({ numPassedTests: 7, numFailedTests: 0, numPendingTests: 1, numTodoTests: 0 });
    fake(
      'vitest',
      `for _ in $(seq 100); do [ $(grep -c ^vitest calls) = 2 ] && together=yes && break; sleep 0.1; done
       for arg; do case $arg in --outputFile*) echo '${report}' > "\${arg#*=}" ;; *=${failing}) exit 1 ;; esac; done
       test "$together"`,
    );
    expect(run('--long')).toMatchObject({ status, lastLine: '14 passed, 0 failed, 2 skipped' });
    const long = readFileSync(join(root, 'vitest.config.ts'), 'utf8').match(/(?<=name: ')long[\w-]*/g) ?? [];
    expect(
      calls()
        .join(' ')
        .match(/(?<=--project=)\S+/g)
        ?.toSorted(),
    ).toEqual(long.toSorted());
  });

  // Skipped on other systems, which have no flock.
  it.skipIf(process.platform !== 'linux')('lints while CI prepares, and tests only afterwards', async () => {
    mkdirSync(join(folder, '.bootstrap'));
    const prepare =
      'echo locked; until grep -qs dashboard calls; do sleep 0.1; done; sleep 0.5; echo prepared >> calls';
    const { stdout } = spawn('flock', ['.bootstrap/preparing', 'timeout', '30', 'sh', '-c', prepare], { cwd: folder });
    await once(stdout, 'data');
    run();
    expect(calls().map((call) => call.split(' ')[0])).toEqual(['biome', 'oxlint', 'tsc', 'tsc', 'prepared', 'vitest']);
  });

  it('runs in CI, as do the long tests', () => {
    const script = readFileSync(join(root, '.ci/run'), 'utf8');
    expect(script).toMatch(/^set -euo pipefail$/m);
    expect(script).toMatch(/^npm test$/m);
    expect(script).toMatch(/^(GO\w+=\w+ )*npm exec -- oxlint --type-aware --deny-warnings$/m);
    const long = readFileSync(join(root, 'vitest.config.ts'), 'utf8').match(/(?<=name: ')long[\w-]*/g);
    expect(long).toContain('long-e2e');
    expect(new Set(script.match(/(?<=--project=)[\w-]+/g))).toEqual(new Set(long));
    expect(script).toMatch(/^wait "\$preparing"$/m);
    expect(script).toMatch(/^npm run test:long -- --project=long-slow --project=long-unit$/m);
    expect(script).toMatch(/^wait "\$simulating"$/m);
  });
});

describe('the split by time', () => {
  it('keeps the quickest files and new ones, on a fast machine as on a slow one', () => {
    for (const speed of [1, 7]) {
      const seconds = Object.entries({ a: 60, b: 4, c: 30, d: 6 });
      const times = new Map(seconds.map(([file, used]) => [file, { seconds: 1, processorSeconds: used * speed }]));
      expect(findSlowFiles(['a', 'b', 'c', 'd', 'new'], times)).toEqual(['c', 'a']);
    }
  });

  it('puts each test file into one project, and leaves `npm test` tests of every package', () => {
    const projects = (config.test?.projects ?? []) as {
      test: { name: string; include: string[]; exclude?: string[] };
    }[];
    const found = projects.flatMap(({ test: { name, include, exclude = [] } }) =>
      globSync(include, { cwd: root, exclude }).map((file) => ({ name, file })),
    );
    const all = globSync('{packages/*/src,examples,tests}/**/*.test.ts', { cwd: root });
    expect(found.map(({ file }) => file).sort()).toEqual(all.sort());
    const quick = found.filter(({ name }) => !name.startsWith('long')).map(({ file }) => file);
    const packages = globSync('packages/*', { cwd: root });
    expect(packages.filter((folder) => !quick.some((file) => file.startsWith(`${folder}/`)))).toEqual([]);
    expect(packages).toContain('packages/hub');
  });
});

function run(...args: readonly string[]): { status: number | null; output: string; lastLine: string } {
  rmSync(join(folder, 'calls'), { force: true });
  const script = join(root, 'scripts/test.mjs');
  const { status, stdout, stderr } = spawnSync(process.execPath, [script, ...args], { cwd: folder, encoding: 'utf8' });
  return { status, output: stdout + stderr, lastLine: stdout.trimEnd().split('\n').at(-1) ?? '' };
}

function calls(): readonly string[] {
  const path = join(folder, 'calls');
  return existsSync(path) ? readFileSync(path, 'utf8').trim().split('\n') : [];
}

function fake(program: string, body: string): void {
  const path = join(folder, 'node_modules/.bin', program);
  writeFileSync(path, `#!/bin/sh\necho "${program} $*" >> calls\n${body}\n`);
  chmodSync(path, 0o755);
}

function fakeVitest(report: Readonly<Record<string, number>>, status: number): void {
  fake('vitest', `echo '${JSON.stringify(report)}' > .bootstrap/vitest.json\nexit ${status}`);
}
