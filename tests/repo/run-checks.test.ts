/** Plants faults in a small project, and runs Vitest on it with the checks in `scripts/testing`. */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { root } from './source-tree.ts';

const PASSES = "it('passes', () => {});";
const SKIPS = `${PASSES}\n// Skipped without a teapot.\nit.skipIf(true)('brews', () => {});`;

it('names skipped tests and missing programs, and passes outside CI', () => {
  const { status, output } = run(SKIPS, { program: 'teapot' });
  expect(output).toContain('1 in a.test.js. Skipped without a teapot.');
  expect(output).toContain('which .ci/install-tools installs: teapot');
  expect(status).toBe(0);
});

it('passes in CI if everything ran, and records the time', () => {
  const { status, times } = run(PASSES, { CI: 'true' });
  expect(status).toBe(0);
  expect(times).toMatch(/^[\d.]+\t[\d.]+\ta\.test\.js$/m);
});

it.each([
  ['a skipped test', SKIPS, 'sh'],
  ['a missing program', PASSES, 'teapot'],
])('fails in CI with %s', (_, tests, program) => {
  expect(run(tests, { CI: 'true', program })).toMatchObject({ status: 1, output: expect.stringContaining('CI=true') });
});

it('passes in CI if a filter leaves out a tag, but still fails with another skipped test', () => {
  const tagged = "it('is left out', { tags: ['slow'] }, () => expect.unreachable());";
  const options = { CI: 'true', flags: ['--tags-filter=!slow'] };
  expect(run(`${PASSES}\n${tagged}`, options).status).toBe(0);
  expect(run(`${SKIPS}\n${tagged}`, options)).toMatchObject({
    status: 1,
    output: expect.stringContaining('1 in a.test.js'),
  });
});

it('fails only the test during which a process or a fixture logs an internal error', () => {
  const { output } = run(`
    import { execFile } from 'node:child_process';
    import { channel } from 'node:diagnostics_channel';
    const line = (code) => JSON.stringify({ level: 'error', code });
    const print = (code) => new Promise((done) => execFile('echo', [line(code)], done));
    it('process', () => print('internal'));
    it('known error', () => print('disk_full'));
    it('fixture', () => channel('rollcall:log').publish(line('internal')));`);
  expect(output.match(/(?<=FAIL .* > ).*/g)).toEqual(['process', 'fixture']);
});

function run(tests: string, { CI = '', program = 'sh', flags = [] as string[] } = {}) {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const reporters = ['default', ...['file-times', 'report-skips'].map((name) => `${root}/scripts/testing/${name}.ts`)];
  const test = { globals: true, cache: false, reporters, tags: [{ name: 'slow' }], setupFiles: ['watch-logs.ts'] };
  cpSync(join(root, 'scripts/testing/watch-logs.ts'), join(dir, 'watch-logs.ts'));
  symlinkSync(join(root, 'node_modules'), join(dir, 'node_modules'));
  mkdirSync(join(dir, '.ci'));
  writeFileSync(join(dir, '.ci/tools.txt'), `debian kitchen ${program}\n`);
  writeFileSync(join(dir, 'vitest.config.mjs'), `export default ${JSON.stringify({ test })};`);
  writeFileSync(join(dir, 'a.test.js'), tests);
  const { status, stdout, stderr } = spawnSync(process.execPath, ['node_modules/vitest/vitest.mjs', 'run', ...flags], {
    cwd: dir,
    env: { PATH: process.env['PATH'], NO_COLOR: '1', CI },
    encoding: 'utf8',
  });
  return { status, output: stdout + stderr, times: readFileSync(join(dir, 'reports/test-times.tsv'), 'utf8') };
}
