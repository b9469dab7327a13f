import { spawnSync } from 'node:child_process';
import { chmodSync, existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import config from '../../vitest.config.ts';
import { root } from './source-tree.ts';

const PROGRAMS = ['biome', 'oxlint', 'tsc', 'vitest'];

const parts = (
  (config.test?.projects ?? []) as { test: { name: string; include: string[]; exclude?: string[] } }[]
).map(({ test }) => test);
const names = parts.map(({ name }) => name);
const asFlags = (some: readonly string[]): string => some.map((name) => `--project=${name}`).join();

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
    [[], asFlags(['quick', 'smoke'])],
    [['-t', 'name'], asFlags(['quick', 'smoke'])],
    [['--long'], asFlags(names.slice(2))],
    [['--full'], asFlags(names)],
    [['tests/e2e/backup.test.ts'], undefined],
    [['--full', '--project=units'], '--project=units'],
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
    ['simulator', 1],
    ['e2e', 1],
  ])('runs a whole sweep of the simulator beside the other long tests, where %s fails', (failing, status) => {
    vi.stubEnv('ROLLCALL_SWEEP', 'all');
    const report = JSON.stringify({ numPassedTests: 7, numFailedTests: 0, numPendingTests: 1, numTodoTests: 0 });
    fake(
      'vitest',
      `for _ in $(seq 100); do [ $(grep -c ^vitest calls) = 2 ] && together=yes && break; sleep 0.1; done
       for arg; do case $arg in --outputFile*) echo '${report}' > "\${arg#*=}" ;; *=${failing}) exit 1 ;; esac; done
       test "$together"`,
    );
    expect(run('--full')).toMatchObject({ status, lastLine: '14 passed, 0 failed, 2 skipped' });
    expect(
      calls()
        .join(' ')
        .match(/(?<=--project=)\S+/g)
        ?.toSorted(),
    ).toEqual(names.toSorted());
  });

  it('runs every check before all parts', () => {
    run('--full');
    expect(calls().map((call) => call.split(' ')[0])).toEqual(['biome', 'oxlint', 'tsc', 'tsc', 'oxlint', 'vitest']);
  });

  it('runs in CI, as do all unit tests, the releases, the simulator and the main paths', () => {
    const script = readFileSync(join(root, '.ci/run'), 'utf8');
    expect(script).toMatch(/^set -euo pipefail$/m);
    expect(script).toMatch(/^npm test$/m);
    expect(script).toMatch(/^npm run lint$/m);
    const chosen = script.match(/(?<=--project=)[\w-]+/g) ?? [];
    expect(chosen.toSorted()).toEqual(['main', 'packaged', 'releases', 'simulator', 'units']);
    expect(names).toEqual(expect.arrayContaining(chosen));
    expect(script).toMatch(/^wait "\$simulating"$/m);
  });
});

describe('the parts', () => {
  const found = parts.flatMap(({ name, include, exclude = [] }) =>
    globSync(include, { cwd: root, exclude }).map((file) => ({ name, file })),
  );

  it('have each test file once', () => {
    const all = globSync('{packages/*/src,examples,tests}/**/*.test.ts', { cwd: root });
    expect(found.map(({ file }) => file).sort()).toEqual(all.sort());
  });

  it.each([
    ['packages/core/src/rotation/callers/settle.test.ts', 'quick'],
    ['packages/hub/src/operations/rotate/rotation.test.ts', 'quick'],
    ['packages/agent/src/loop/agent.test.ts', 'quick'],
    ['packages/run/src/adapters/front/proxy.test.ts', 'quick'],
    ['tests/repo/imports.test.ts', 'quick'],
    ['packages/hub/src/operations/rotate/advice.long.test.ts', 'units'],
    ['tests/surface/gate.test.ts', 'units'],
  ])('have %s in %s', (file, name) => {
    expect(found).toContainEqual({ name, file });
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
  fake(
    'vitest',
    `for arg; do case $arg in --outputFile*) echo '${JSON.stringify(report)}' > "\${arg#*=}" ;; esac; done\nexit ${status}`,
  );
}
