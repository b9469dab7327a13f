#!/usr/bin/env node
/**
 * `npm test [-- VITEST ARGUMENTS]` runs lint, type checks and tests, and stops at the first failure. Prints the test
 * counts last. `npm run test:long` passes `--long`, which runs the type-aware lint and the long tests instead. A path or a
 * project runs only those tests.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';

/** npm runs scripts in the folder of the package. */
const root = process.cwd();
const report = join(root, '.bootstrap', 'vitest.json');
/** `.ci/run` locks this file while it installs the programs that the tests need. */
const preparing = join(root, '.bootstrap', 'preparing');

const isLong = process.argv[2] === '--long';
const args = process.argv.slice(isLong ? 3 : 2);
/** A path or a project selects tests of either group. */
const selects = args.some(
  (arg, index) => arg.startsWith('--project') || !(arg.startsWith('-') || /^-[^=]*$/.test(args[index - 1] ?? '')),
);
const projects = selects ? [] : [isLong ? '--project=long*' : '--project=!long*'];
const reporters = [
  // The short tests print only their failures. The long ones take too long for that.
  ...[
    isLong ? 'default' : 'minimal',
    'json',
    './scripts/testing/file-times.ts',
    './scripts/testing/report-skips.ts',
  ].map((name) => `--reporter=${name}`),
  `--outputFile.json=${report}`,
];
/** It takes as long as all other checks together. */
const longCheck = { title: 'type-aware lint', command: ['oxlint', '--type-aware', '--deny-warnings'] };
const checks = [
  { title: 'formatting and lint', command: ['biome', 'check', '--error-on-warnings'] },
  { title: 'further lint', command: ['oxlint', '--deny-warnings'] },
  // The build checks no types. Each checker works out the shared types again, so more of them gain little.
  { title: 'types', command: ['tsc', '--noEmit', '--checkers', '2', '-p', 'tsconfig.tests.json'] },
  { title: 'types of the dashboard', command: ['tsc', '--checkers', '2', '-p', 'packages/dashboard'] },
];
/** The type checkers are Go programs that keep most of what they allocate, so frequent collections only cost time. */
const fewerCollections = { GOGC: '400', GOMEMLIMIT: '4GiB', ...process.env };
const steps = [
  ...(selects ? [] : isLong ? [longCheck] : checks).map((check) => ({ ...check, env: fewerCollections })),
  { title: 'tests', command: ['vitest', 'run', ...reporters, ...projects, ...args] },
];

// `.ci/install-tools` puts programs there.
process.env.PATH += `:/usr/sbin:/sbin:${join(root, '.bootstrap/tools/bin')}`;
mkdirSync(join(root, '.bootstrap'), { recursive: true });
rmSync(report, { force: true });

for (const { title, command, env } of steps) {
  const [program, ...options] = command;
  if (program === 'vitest' && existsSync(preparing)) spawnSync('flock', [preparing, 'true']);
  console.log(`=== ${title} (${program})`);
  const bin = join(root, 'node_modules', '.bin', program);
  const { status, signal, error } = spawnSync(bin, options, { cwd: root, env, stdio: 'inherit' });
  if (status === 0) continue;
  console.error(`\n=== FAILED: ${title} (${error?.message ?? signal ?? `exit ${status}`})`);
  process.exitCode = 1;
  break;
}

const counts = readCounts();
if (counts !== undefined) console.log(`\n${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`);
// Fail if no test ran, for example because of a mistyped filter.
if (counts === undefined || counts.passed === 0) process.exitCode = 1;

function readCounts() {
  try {
    const { numPassedTests, numFailedTests, numPendingTests, numTodoTests } = JSON.parse(readFileSync(report, 'utf8'));
    return { passed: numPassedTests, failed: numFailedTests, skipped: numPendingTests + numTodoTests };
  } catch {
    return undefined;
  }
}
