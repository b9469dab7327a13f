/**
 * `npm run sim -- [--scenario NAME] [--seeds N] [--first S] [--workers W] [--counts]`, or `--seed S` for a single run.
 * `--chosen` runs the seeds of CI, and `--choose` chooses them again. One seed in ten runs twice, and must give the same hash.
 */

import { parseArgs } from 'node:util';
import { ceilings } from './batches/ceilings.ts';
import { chooseSeeds } from './batches/choose.ts';
import { readChosen, writeChosen } from './batches/chosen-seeds.ts';
import { describeShare, findExemptShares } from './batches/exempt-shares.ts';
import { type Demands, findGaps } from './batches/judge.ts';
import { Coverage } from './engine/coverage.ts';
import { mustOccur } from './must-occur.ts';
import { type Job, type Report, runJobs, startRunners } from './runners.ts';
import { findScenario } from './scenarios.ts';

const { values } = parseArgs({
  options: {
    scenario: { type: 'string' },
    seeds: { type: 'string' },
    first: { type: 'string', default: '0' },
    seed: { type: 'string' },
    workers: { type: 'string', default: '2' },
    counts: { type: 'boolean', default: false },
    chosen: { type: 'boolean', default: false },
    choose: { type: 'boolean', default: false },
  },
});

const TWICE_EVERY = 10;
const PROGRESS_EVERY = 100;

const selected = values.scenario ?? 'fleet';
findScenario(selected);
if ((values.choose || values.chosen) && mustOccur[selected] === undefined)
  throw new Error(`${selected} is a control that must fail, so it has no chosen seeds.`);
const runners = await startRunners(values.seed === undefined ? toInteger(values.workers, 1) : 1);
process.exitCode = (await runCommand()) ? 0 : 1;
for (const runner of runners) runner.close();

async function runCommand(): Promise<boolean> {
  if (values.seed !== undefined) return runOne(selected, toInteger(values.seed, 0));
  if (!values.choose) return runBatch(selected, values.chosen ? readChosen(selected) : consecutiveSeeds(100));
  let isComplete = true;
  for (const scenario of values.scenario === undefined ? Object.keys(mustOccur) : [selected])
    if (!(await choose(scenario))) isComplete = false;
  return isComplete;
}

async function runOne(scenario: string, seed: number): Promise<boolean> {
  const reports = await runUntil([{ scenario, seed, twice: false }]);
  for (const { hash, steps, events } of reports)
    console.log(`seed ${seed}: hash ${hash}, ${steps} steps, ${events} events`);
  return !reports.some(hasFailed);
}

async function runBatch(scenario: string, seeds: readonly number[]): Promise<boolean> {
  const reports = await runUntil(
    seeds.map((seed, index) => ({ scenario, seed, twice: (values.chosen ? index : seed) % TWICE_EVERY === 0 })),
  );
  if (values.counts) printCounts(reports);
  printShares(scenario, reports);
  const { minSeeds } = mustOccur[scenario] ?? {};
  const isJudged = minSeeds !== undefined && (values.chosen || seeds.length >= minSeeds);
  if (minSeeds !== undefined && !isJudged)
    console.log(`Events and ceilings are only enforced with --chosen, or from ${minSeeds} seeds on.`);
  const gaps = isJudged ? findGaps(reports, demandsOf(scenario)) : [];
  for (const gap of gaps) console.log(gap);
  if (gaps.length > 0 && values.chosen)
    console.log('A change can shift what each seed does. Choose the seeds again: npm run sim -- --choose');
  const sum = (key: 'steps' | 'events'): number => reports.reduce((total, report) => total + report[key], 0);
  const [failed, seconds] = [reports.filter(hasFailed).length, process.uptime().toFixed(1)];
  console.log(`${seeds.length} seeds, ${sum('steps')} steps, ${sum('events')} events, ${seconds} s; ${failed} failed`);
  return failed === 0 && gaps.length === 0;
}

/** Tries the present seeds first, and stops once the demands are met. A seed that fails ends the search, so that none is dropped. */
async function choose(scenario: string): Promise<boolean> {
  const [demands, present] = [demandsOf(scenario), readChosen(scenario)];
  const candidates = new Set([...present, ...consecutiveSeeds(3 * (mustOccur[scenario]?.minSeeds ?? 0))]);
  const reports = await runUntil(
    [...candidates].map((seed) => ({ scenario, seed, twice: false })),
    (done) => done.some(hasFailed) || (done.length >= present.length && findGaps(done, demands).length === 0),
  );
  if (reports.some(hasFailed)) return false;
  const seeds = chooseSeeds(reports, demands);
  if (seeds === undefined) {
    printShares(scenario, reports);
    for (const gap of findGaps(reports, demands)) console.log(gap);
    console.log(`${scenario}: ${reports.length} seeds leave these gaps. Find the cause, or try more with --seeds N.`);
    return false;
  }
  writeChosen(scenario, seeds);
  console.log(`${scenario}: chose ${seeds.length} of ${reports.length} seeds`);
  return true;
}

/** Prints each failure when it occurs. */
async function runUntil(
  jobs: readonly Job[],
  isEnough: (done: readonly Report[]) => boolean = () => false,
): Promise<readonly Report[]> {
  const waiting = [...jobs];
  const reports: Report[] = [];
  await runJobs(
    runners,
    () => (isEnough(reports) ? undefined : waiting.shift()),
    (report, { scenario }) => {
      reports.push(report);
      const failed = reports.filter(hasFailed).length;
      printFailure(scenario, report, failed === 1);
      if (reports.length % PROGRESS_EVERY === 0) console.log(`${reports.length} of ${jobs.length}, ${failed} failed`);
    },
  );
  return reports;
}

function demandsOf(scenario: string): Demands {
  return { events: mustOccur[scenario]?.events ?? [], ceilings: ceilings[scenario] ?? {} };
}

function consecutiveSeeds(byDefault: number): readonly number[] {
  const first = toInteger(values.first, 0);
  return Array.from({ length: toInteger(values.seeds ?? String(byDefault), 1) }, (_, n) => first + n);
}

/** A mistyped number must not give an empty batch that passes. */
function toInteger(text: string, least: number): number {
  if (!/^\d+$/.test(text) || Number(text) < least)
    throw new Error(`Expected an integer from ${least} on, but got "${text}".`);
  return Number(text);
}

function hasFailed({ violation, differs }: Report): boolean {
  return violation !== undefined || differs !== undefined;
}

function printCounts(reports: readonly Report[]): void {
  const all = new Coverage();
  for (const { coverage } of reports) all.add(coverage);
  for (const [name, count] of [...all.counts].sort(([a], [b]) => (a < b ? -1 : 1)))
    console.log(`${String(count).padStart(8)} ${name}`);
}

function printShares(scenario: string, reports: readonly Report[]): void {
  for (const share of findExemptShares(reports))
    console.log(describeShare(share, ceilings[scenario]?.[share.check] ?? 0));
}

function printFailure(scenario: string, { seed, violation, differs, hash }: Report, withTrace: boolean): void {
  if (differs !== undefined) console.log(`seed ${seed}: two runs differ: ${hash} and ${differs}`);
  if (violation === undefined) return;
  console.log(`seed ${seed}: ${violation.message}`);
  if (!withTrace) return;
  console.log(`  knobs ${JSON.stringify(violation.knobs)}`);
  console.log(violation.lastLines.join('\n'));
  console.log(`  to repeat: npm run sim -- --scenario ${scenario} --seed ${seed}`);
}
