/** Starts the slowest test files first, so that a run does not end with one busy worker. A new file counts as slow. */
import { join, relative } from 'node:path';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { readTimes } from './file-times.ts';

export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const { root } = this.ctx.config;
    const times = readTimes(join(root, 'tests/times.tsv'));
    const seconds = ({ moduleId }: TestSpecification): number => times.get(relative(root, moduleId))?.seconds ?? 200;
    // Vitest reuses a worker only if the next file is of the same project, so such files stay together.
    const pool = ({ project }: TestSpecification): string => (project.config.isolate ? '' : project.name);
    return files.toSorted((a, b) => pool(a).localeCompare(pool(b)) || seconds(b) - seconds(a));
  }
}
