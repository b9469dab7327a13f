/** `npm run test:long` runs the projects whose names begin with `long`, and `npm test` runs the others. `.ci/run` and `scripts/test.mjs` list the long ones. */
import { globSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { readTimes } from './scripts/testing/file-times.ts';
import { LongestFirst } from './scripts/testing/longest-first.ts';
import { findSlowFiles } from './scripts/testing/slow-files.ts';

/** Tests read the packages' sources, so that a stale build can never pass (end-to-end tests bundle them first). */
const resolve = { conditions: ['rollcall-source'] };

/** Node loads these itself, once for each worker. Vitest would evaluate them again for each file, and slow down each call. */
const productSources = /\/packages\/(?!dashboard)[^/]+\/src\/.*(?<!\.test|\.fixture)\.ts$/;

// Workers inherit this. Without it, each of them strips the types of all sources again.
process.env['NODE_COMPILE_CACHE'] ??= join(import.meta.dirname, '.bootstrap/compile-cache');

/** These measure rates under their own load, or need a whole core, so no other test runs beside them. */
const alone = 'tests/e2e/**/*.alone.test.ts';
/** These wait for deadlines, which a busy machine would miss. Together they need about one core. */
const timed = 'tests/e2e/**/*.timed.test.ts';
/** These share one build of the release. The cluster needs a whole core, so only one file runs beside it. */
const packaged = 'tests/e2e/{kubernetes,package}/**/*.test.ts';
/** Tests that need no fleet, but are slow by design or need other programs. */
const long = '{packages/*/src,tests/repo}/**/*.long.test.ts';
const units = ['packages/*/src/**/*.test.ts', 'examples/**/*.test.ts'];
const rules = 'tests/**/*.test.ts';
const notRules = 'tests/{e2e,sim,smoke}/**';
const slow = findSlowFiles(
  globSync([...units, rules], { cwd: import.meta.dirname, exclude: [long, notRules] }),
  readTimes(join(import.meta.dirname, 'tests/times.tsv')),
);
const shortSimulation = 'tests/sim/sim.test.ts';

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

const inSharedWorkers = {
  isolate: false,
  setupFiles: ['scripts/reset-between-files.ts', 'scripts/fix-seed.ts'],
  ...everyCore,
};

const projects: NonNullable<TestProjectInlineConfiguration['test']>[] = [
  {
    name: 'unit',
    include: units,
    exclude: [long, ...slow, '**/node_modules/**'],
    testTimeout: 20_000,
    ...inSharedWorkers,
  },
  {
    name: 'repo',
    include: [rules],
    exclude: [notRules, long, ...slow],
    testTimeout: 60_000,
    ...inSharedWorkers,
  },
  { name: 'sim', include: [shortSimulation], testTimeout: 900_000, ...everyCore },
  { name: 'smoke', include: ['tests/smoke/**/*.test.ts'], ...processes, ...everyCore },
  { name: 'long-slow', include: slow, testTimeout: 60_000, ...inSharedWorkers },
  { name: 'long-unit', include: [long], testTimeout: 60_000, ...inSharedWorkers },
  {
    name: 'long-e2e',
    include: ['tests/e2e/**/*.test.ts'],
    exclude: [alone, timed, packaged],
    ...processes,
    ...mostlyWaiting,
  },
  {
    name: 'long-sim',
    include: ['tests/sim/**/*.test.ts'],
    exclude: [shortSimulation],
    testTimeout: 900_000,
    ...mostlyWaiting,
  },
  { name: 'long-packaged', include: [packaged], ...processes, ...twoAtATime },
  { name: 'long-alone', include: [alone], ...processes, ...oneAtATime },
  { name: 'long-timed', include: [timed], ...processes, ...onlyEachOther },
];

export default defineConfig({
  resolve,
  ssr: { resolve },
  test: {
    server: { deps: { external: [productSources] } },
    sequence: { sequencer: LongestFirst },
    tags: [{ name: 'injects-bug', description: 'Causes an internal error in a hub or agent on purpose.' }],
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
