/** Each project is a part of the tests. A file's folder or name decides its part: see docs/contributing/testing.md. */
import { globSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join, matchesGlob } from 'node:path';
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { LongestFirst } from './scripts/testing/longest-first.ts';

/** Tests read the packages' sources, so that a stale build can never pass (end-to-end tests bundle them first). */
const resolve = { conditions: ['rollcall-source'] };

/** Node loads these itself, once for each worker. Vitest would evaluate them again for each file, and slow down each call. */
const productSources = /\/packages\/(?!dashboard)[^/]+\/src\/.*(?<!\.test|\.fixture)\.ts$/;

// Workers inherit this. Without it, each of them strips the types of all sources again.
process.env['NODE_COMPILE_CACHE'] ??= join(import.meta.dirname, '.bootstrap/compile-cache');

/** The decisions, and the main paths of the rotation engine, the agent and the front. Also the rules for imports. */
const quick = [
  'packages/core/src',
  'packages/hub/src/operations/issued-login',
  'packages/hub/src/operations/rotate',
  'packages/agent/src/loop',
  'packages/restarts/src',
  'packages/run/src',
  'tests/callers',
]
  .map((folder) => `${folder}/**/*.test.ts`)
  .concat('tests/repo/import*.test.ts');
/** These need other programs, or try every case of something, so they are never quick. */
const long = '**/*.long.test.ts';
const units = globSync('{packages/*/src,examples,tests}/**/*.test.ts', {
  cwd: import.meta.dirname,
  exclude: ['tests/{e2e,sim,smoke}/**'],
});
const isQuick = (file: string): boolean => !matchesGlob(file, long) && quick.some((glob) => matchesGlob(file, glob));

/** Checks that the simulator's deliberate bugs still apply. It runs no seed, so it is quick. */
const patches = 'tests/sim/bugs/patch.test.ts';

/** The end-to-end path of one capability. */
const main = 'tests/e2e/**/*.main.test.ts';
/** The data, scripts and agents of earlier releases. */
const releases = ['tests/e2e/release-data/**/*.test.ts', 'tests/e2e/**/{previous-release,released-scripts}.test.ts'];
/** These measure rates under their own load, or need a whole core, so no other test runs beside them. */
const alone = 'tests/e2e/**/*.alone.test.ts';
/** These wait for deadlines, which a busy machine would miss. Together they need about one core. */
const timed = 'tests/e2e/**/*.timed.test.ts';
/** These share one build of the release. The cluster needs a whole core, so only one file runs beside it. */
const packaged = 'tests/e2e/{kubernetes,package}/**/*.test.ts';
/** These boot emulated machines, each of which needs two whole cores. */
const vm = 'tests/e2e/vm/**/*.test.ts';

const processes = {
  testTimeout: 240_000,
  hookTimeout: 120_000,
  globalSetup: ['scripts/bundle.ts', 'tests/e2e/harness/run-directory.ts'],
};
/** More workers than cores, because these tests wait for sockets and timers for a third of their time. */
const everyCore = { maxWorkers: availableParallelism() + 2, sequence: { groupOrder: 0 } };
/** Tests with processes mostly wait for heartbeats and quiet windows. A waiting fleet needs about a tenth of a core. */
const mostlyWaiting = { maxWorkers: availableParallelism() + 2, sequence: { groupOrder: 1 } };
const oneAtATime = { maxWorkers: 1, sequence: { groupOrder: 2 } };
const onlyEachOther = { maxWorkers: 4, sequence: { groupOrder: 3 } };
/** A member of the field suite needs about a fifth of a core, so three of them run together. */
const twoAtATime = { maxWorkers: 2, maxConcurrency: 3, sequence: { groupOrder: 4 } };
const emulated = { maxWorkers: 1, testTimeout: 900_000, hookTimeout: 1_800_000, sequence: { groupOrder: 5 } };

const inSharedWorkers = {
  testTimeout: 60_000,
  isolate: false,
  setupFiles: ['scripts/reset-between-files.ts', 'scripts/fix-seed.ts'],
  ...everyCore,
};

const projects: NonNullable<TestProjectInlineConfiguration['test']>[] = [
  { name: 'quick', include: [...units.filter(isQuick), patches], ...inSharedWorkers },
  { name: 'smoke', include: ['tests/smoke/**/*.test.ts'], ...processes, ...everyCore },
  { name: 'units', include: units.filter((file) => !isQuick(file)), ...inSharedWorkers },
  {
    name: 'simulator',
    include: ['tests/sim/**/*.test.ts'],
    exclude: [patches],
    // `tests/sim/simulate.fixture.ts` limits the processor time instead.
    testTimeout: 0,
    ...mostlyWaiting,
  },
  { name: 'main', include: [main], exclude: [packaged], ...processes, ...mostlyWaiting },
  { name: 'releases', include: releases, ...processes, ...mostlyWaiting },
  {
    name: 'e2e',
    include: ['tests/e2e/**/*.test.ts'],
    exclude: [main, ...releases, alone, timed, packaged, vm],
    ...processes,
    ...mostlyWaiting,
  },
  { name: 'alone', include: [alone], ...processes, ...oneAtATime },
  { name: 'timed', include: [timed], ...processes, ...onlyEachOther },
  { name: 'packaged', include: [packaged], exclude: [alone], ...processes, ...twoAtATime },
  { name: 'vm', include: [vm], ...processes, ...emulated },
];

export default defineConfig({
  resolve,
  ssr: { resolve },
  test: {
    server: { deps: { external: [productSources] } },
    sequence: { sequencer: LongestFirst },
    tags: [
      { name: 'injects-bug', description: 'Causes an internal error in a hub or agent on purpose.' },
      { name: 'not-in-ci', description: 'A fault or variant that `.ci/run` leaves out.' },
    ],
    globalSetup: ['scripts/testing/metadata-server.ts'],
    setupFiles: [
      'scripts/testing/no-metadata.ts',
      'scripts/testing/measure-processor.ts',
      'scripts/testing/watch-logs.ts',
      'scripts/testing/save-compile-cache.ts',
    ],
    projects: projects.map((test) => ({ extends: true, test })),
  },
});
