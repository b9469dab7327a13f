#!/usr/bin/env node
/**
 * `npm test [-- VITEST ARGUMENTS]` runs lint, type checks and tests, and stops at the first failure. Prints the test
 * counts last. `npm run test:long` passes `--long`, which runs the type-aware lint and all other parts instead, and
 * `npm run test:full` passes `--full`, which runs both. A path or a project runs only those tests.
 */
import { spawn } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';

/** npm runs scripts in the folder of the package. */
const root = process.cwd();

/** The projects of vitest.config.ts. */
const QUICK_PARTS = ['quick', 'smoke'];
const LONG_PARTS = ['units', 'simulator', 'main', 'releases', 'e2e', 'alone', 'timed', 'packaged', 'vm'];

const isQuick = process.argv[2] !== '--long';
const isLong = ['--long', '--full'].includes(process.argv[2]);
const args = process.argv.slice(isLong ? 3 : 2);
/** A path or a project selects tests of either group. */
const selects = args.some(
  (arg, index) => arg.startsWith('--project') || !(arg.startsWith('-') || /^-[^=]*$/.test(args[index - 1] ?? '')),
);
const runs = selectProjects().map((projects, index) => ({
  projects: projects.map((name) => `--project=${name}`),
  // `.ci/run` starts two of these commands together.
  report: join(root, '.bootstrap', `vitest-${process.pid}-${index}.json`),
}));
const reporters = [
  // The short tests print only their failures. The long ones take too long for that.
  isLong ? 'default' : 'minimal',
  'json',
  './scripts/testing/file-times.ts',
  './scripts/testing/report-skips.ts',
].map((name) => `--reporter=${name}`);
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

// `.ci/install-tools` puts programs there.
process.env.PATH += `:/usr/sbin:/sbin:${join(root, '.bootstrap/tools/bin')}`;
mkdirSync(join(root, '.bootstrap'), { recursive: true });

for (const { title, command } of selects ? [] : [...(isQuick ? checks : []), ...(isLong ? [longCheck] : [])]) {
  if (!(await passes(title, command, fewerCollections))) process.exit(1);
}
const results = await Promise.all(
  runs.map(({ projects, report }) =>
    passes('tests', ['vitest', 'run', ...reporters, `--outputFile.json=${report}`, ...projects, ...args]),
  ),
);

const counts = readCounts();
for (const { report } of runs) rmSync(report, { force: true });
if (counts !== undefined) console.log(`\n${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`);
// Also fail if no test ran, for example because of a mistyped filter.
if (results.includes(false) || counts === undefined || counts.passed === 0) process.exitCode = 1;

/** Returns the projects of each Vitest run. The runs start together. */
function selectProjects() {
  if (selects) return [[]];
  const parts = [...(isQuick ? QUICK_PARTS : []), ...(isLong ? LONG_PARTS : [])];
  if (!isLong || process.env.ROLLCALL_SWEEP !== 'all') return [parts];
  // Vitest runs one group of projects after another. In a run of its own, the simulator can use the idle time of all groups.
  return [parts.filter((name) => name !== 'simulator'), ['simulator']];
}

async function passes(title, [program, ...options], env = process.env) {
  console.log(`=== ${title} (${program})`);
  // Two runs that share a terminal would each redraw it, so they get pipes.
  const stdio = runs.length > 1 ? 'pipe' : 'inherit';
  const child = spawn(join(root, 'node_modules', '.bin', program), options, { cwd: root, env, stdio });
  child.stdout?.pipe(process.stdout);
  child.stderr?.pipe(process.stderr);
  const failure = await new Promise((resolve) => {
    child.once('error', ({ message }) => resolve(message));
    child.once('close', (status, signal) => resolve(status === 0 ? undefined : (signal ?? `exit ${status}`)));
  });
  if (failure !== undefined) console.error(`\n=== FAILED: ${title} (${failure})`);
  return failure === undefined;
}

function readCounts() {
  try {
    const reports = runs.map(({ report }) => JSON.parse(readFileSync(report, 'utf8')));
    const sum = (key) => reports.reduce((total, report) => total + report[key], 0);
    return {
      passed: sum('numPassedTests'),
      failed: sum('numFailedTests'),
      skipped: sum('numPendingTests') + sum('numTodoTests'),
    };
  } catch {
    return undefined;
  }
}
