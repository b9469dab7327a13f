/**
 * Compares the duration of `npm start -- --once` in a fresh clone of `HEAD` and of release 0.5.0. Both install from npm's cache.
 * The clones take turns, so that a change in the machine's load meets both.
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { releases } from '../../tests/e2e/harness/previous-release.ts';
import { atMost, figure } from '../measure.ts';
import { inWorkspace } from '../workspace.ts';

const root = join(import.meta.dirname, '../..');
const RELEASE = '0.5.0';
const release = releases.find(({ name }) => name === RELEASE)?.commit ?? '';

const seconds = { before: 0, now: 0 };
for (const side of ['before', 'now', 'now', 'before'] as const)
  seconds[side] += (await measure(side === 'now' ? 'HEAD' : release)) / 2;
process.stdout.write(
  JSON.stringify([
    figure('first-start.before', seconds.before, `s at ${RELEASE}`),
    figure('first-start.now', seconds.now, 's'),
    atMost('first-start.of_before', seconds.now / seconds.before, `of the time at ${RELEASE}`, 0.667),
  ]),
);

function measure(commit: string): Promise<number> {
  return inWorkspace(async ({ dir }) => {
    execFileSync('git', ['archive', '--output', join(dir, 'source.tar'), commit], { cwd: root });
    execFileSync('tar', ['-xf', 'source.tar'], { cwd: dir });
    const startMs = performance.now();
    execFileSync('npm', ['start', '--', '--once'], { cwd: dir, stdio: 'pipe' });
    return (performance.now() - startMs) / 1_000;
  });
}
