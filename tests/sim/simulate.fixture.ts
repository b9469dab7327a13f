/** For tests: runs the built simulator. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect } from 'vitest';
import { sweepsAll } from '../e2e/harness/sweep.ts';

/** The simulator yields to all other tests for as long as they run, so its limit is in processor time. */
const PROCESSOR_SECONDS = sweepsAll ? 3_600 : 900;
const LAUNCH = `ulimit -t ${PROCESSOR_SECONDS}; exec nice -n 19 "$@"`;

function run(program: string, args: readonly string[]): { status: number | null; output: string } {
  // Each worker loads and compiles the product, which only pays in a long run.
  const command = [join(import.meta.dirname, 'dist', program), ...args, '--workers', sweepsAll ? '2' : '1'];
  const { status, stdout, stderr } = spawnSync('sh', ['-ec', LAUNCH, 'sh', process.execPath, ...command], {
    encoding: 'utf8',
  });
  return { status, output: stdout + stderr };
}

/** Shows the exempt shares, and returns the output. */
export function expectToPass(...args: readonly string[]): string {
  const { status, output } = run('main.js', [...args, '--counts']);
  const summary = `npm run sim -- ${args.join(' ')}\n${output.replaceAll(/^ +\d+ .*\n/gm, '')}`;
  expect(status, summary).toBe(0);
  expect(output).toMatch(/ 0 failed\n$/);
  console.log(summary);
  return output;
}

/** Runs the scripts, and seeds until no gap is left. The whole sweep adds the first `sweep` seeds. Returns the output of each batch. */
export function expectScenarioToPass(scenario: string, { sweep }: { readonly sweep: number }): readonly string[] {
  const batches = sweepsAll ? [['--chosen'], ['--seeds', String(sweep)]] : [['--chosen']];
  return batches.map((seeds) => expectToPass('--scenario', scenario, ...seeds));
}

/** Four of five seeds of a control fail. The batch ends at the first one, so no particular seed has to. */
export function expectControlToFail(scenario: string, message: RegExp): void {
  expect(run('main.js', ['--scenario', scenario, '--seeds', '8', '--bail'])).toEqual({
    status: 1,
    output: expect.stringMatching(message),
  });
}

export function expectBugToBeCaught(name: string, seeds: number): void {
  expect(run('deliberate-bugs.js', ['--bug', name, '--seeds', String(seeds)]).output).toContain('1 bugs, 0 missed');
}
