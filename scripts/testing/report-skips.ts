/** Names the skipped tests and the missing programs after a run. With `CI=true`, either of them fails the run. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Reporter, TestCase, TestModule, Vitest } from 'vitest/node';

interface SkippedFile {
  readonly path: string;
  readonly count: number;
  /** The comments that `tests/repo` requires beside each skip. */
  readonly reasons: readonly string[];
}

// biome-ignore lint/style/noDefaultExport: Vitest loads the default export of a reporter.
export default class ReportSkips implements Reporter {
  #vitest!: Vitest;

  onInit(vitest: Vitest): void {
    this.#vitest = vitest;
  }

  onTestRunEnd(modules: readonly TestModule[]): void {
    const { config, logger } = this.#vitest;
    // Vitest also counts a test as skipped if `-t` leaves it out, or if its set-up has failed.
    const ran = config.testNamePattern === undefined ? modules.filter((module) => module.ok()) : [];
    const skipped = ran.map((module) => findSkipped(module, config.tagsFilter ?? [])).filter(({ count }) => count > 0);
    const missing = listMissingPrograms(config.root);
    if (skipped.length > 0) logger.log('Skipped tests (see docs/contributing/testing.md#skipped-tests):');
    for (const { path, count, reasons } of skipped) logger.log(`  ${count} in ${path}. ${reasons.join(' ')}`);
    if (missing.length > 0) logger.log(`Missing programs, which .ci/install-tools installs: ${missing.join(', ')}`);

    // No script can install the published vectors, so they are required only where someone has provided them.
    const hasVectors = 'ROLLCALL_VECTORS' in process.env || existsSync(join(config.root, '../shared/vectors'));
    const mustRun = skipped.filter(({ reasons }) => hasVectors || !reasons.some((text) => text.includes('published')));
    if (process.env['CI'] === 'true' && mustRun.length + missing.length > 0) {
      logger.error('With CI=true, every program must be installed and every test must run.');
      process.exitCode = 1;
    }
  }
}

/** Returns the skipped tests of a file, except those that a filter such as `--tags-filter='!TAG'` has left out. */
function findSkipped(module: TestModule, tagsFilter: readonly string[]): SkippedFile {
  const isSelected = ({ tags }: TestCase): boolean => !tags.some((tag) => tagsFilter.includes(`!${tag}`));
  const tests = [...module.children.allTests('skipped')].filter(isSelected);
  const comments = readFileSync(module.moduleId, 'utf8').match(/\b(?:Skipped|Runs only) .*/g) ?? [];
  const notes = tests.map((test) => test.result()).flatMap((result) => ('note' in result && result.note) || []);
  return { path: module.relativeModuleId, count: tests.length, reasons: [...new Set([...comments, ...notes])] };
}

function listMissingPrograms(root: string): string[] {
  const folders = (process.env['PATH'] ?? '').split(':');
  const rows = readFileSync(join(root, '.ci/tools.txt'), 'utf8').matchAll(/^\w\S* \S+ (\w\S*)$/gm);
  return [...rows]
    .map(([, program = '']) => program)
    .filter((program) => !folders.some((folder) => existsSync(join(folder, program))));
}
