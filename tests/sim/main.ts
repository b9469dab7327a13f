/**
 * The simulator's command line. It runs one scenario (`fleet` by default) with one or more seeds, and exits with status
 * 1 if a run fails or the batch of runs has tested too little.
 *
 * `npm run sim -- [--scenario NAME] [--script NAME] [--seeds N] [--first S] [--workers W] [--counts]`
 *
 * - `--script` leads each run through a script, which causes events that are otherwise rare.
 * - `--counts` prints how often each event occurred.
 * - `--seed S` performs a single run instead of a batch.
 * - `--bail` stops a batch at its first failure.
 * - `--chosen` performs the runs that CI performs.
 *
 * In a batch, one run in ten is repeated, and must produce the same trace hash.
 */

import { parseArgs } from 'node:util';
import { ceilings } from './batches/ceilings.ts';
import { chooseRun, findMissed, MOST_ATTEMPTS } from './batches/chosen.ts';
import { describeShare, findExemptShares } from './batches/exempt-shares.ts';
import { type Demands, findGaps } from './batches/judge.ts';
import { Coverage } from './engine/coverage.ts';
import { mustOccur } from './must-occur.ts';
import { type Job, type Report, runJobs, startRunners } from './runners.ts';
import { findScenario, findScript } from './scenarios.ts';
import { GAVE_UP } from './scripts/play.ts';
import { eventsOf } from './scripts/script.ts';

const { values } = parseArgs({
  options: {
    scenario: { type: 'string' },
    script: { type: 'string' },
    seeds: { type: 'string' },
    first: { type: 'string', default: '0' },
    seed: { type: 'string' },
    workers: { type: 'string', default: '2' },
    counts: { type: 'boolean', default: false },
    bail: { type: 'boolean', default: false },
    chosen: { type: 'boolean', default: false },
  },
});

const TWICE_EVERY = 10;
const PROGRESS_EVERY = 100;
/** `--chosen` runs at most this many times the scenario's `minSeeds` without a script. */
const SEEDS_PER_MIN_SEED = 3;

const scenario = values.scenario ?? 'fleet';
const { scripts } = findScenario(scenario);
const script = values.script === undefined ? undefined : findScript(scripts, values.script);
const { minSeeds, events = [] } = mustOccur[scenario] ?? {};
const demands: Demands = { events, ceilings: ceilings[scenario] ?? {} };
if (values.chosen && minSeeds === undefined)
  throw new Error(`${scenario} is a control that must fail, so it has no chosen runs.`);
// `--chosen` uses a single worker, because it selects each run based on the results of all earlier runs.
const runners = await startRunners(values.chosen || values.seed !== undefined ? 1 : toInteger(values.workers, 1));
process.exitCode = (await runCommand()) ? 0 : 1;
for (const runner of runners) runner.close();

/** Performs the runs that the options ask for, and returns whether they have passed. */
function runCommand(): Promise<boolean> {
  if (values.seed !== undefined) return runOne(toInteger(values.seed, 0));
  return values.chosen ? runChosen() : runSeeds(toInteger(values.first, 0), toInteger(values.seeds ?? '100', 1));
}

async function runOne(seed: number): Promise<boolean> {
  const reports = await runAll((index) =>
    index === 0 ? { scenario, script: script?.name, seed, twice: false } : undefined,
  );
  if (values.counts) printCounts(reports);
  for (const { hash, steps, events } of reports)
    console.log(`seed ${seed}: hash ${hash}, ${steps} steps, ${events} events`);
  return !reports.some(hasFailed);
}

/**
 * Runs the scenario's scripts and then unscripted seeds, until the batch covers what it must or the limits are reached.
 * Stops at the first run that fails. Returns whether the batch has passed.
 */
async function runChosen(): Promise<boolean> {
  const plan = { demands, scripts, mostUnscripted: SEEDS_PER_MIN_SEED * (minSeeds ?? 0) };
  const reports = await runAll((index, done) => {
    const next = done.some(hasFailed) ? undefined : chooseRun(done, plan);
    return next && { scenario, ...next, twice: index % TWICE_EVERY === 0 };
  });
  console.log(`runs: ${reports.map(({ script = 'seed', seed }) => `${script} ${seed}`).join(', ')}`);
  if (reports.some(hasFailed)) return conclude(reports, []);
  const misses = scripts.flatMap((one) =>
    findMissed(reports, one).map((event) => `the script ${one.name} never reached: ${event}`),
  );
  if (misses.length === 0) return conclude(reports, findGaps(reports, demands));
  const advice = `To see where a script gives up: npm run sim -- --scenario ${scenario} --script NAME --seeds ${MOST_ATTEMPTS}`;
  return conclude(reports, [...misses, advice]);
}

/**
 * Runs `count` consecutive seeds, and returns whether the batch has passed. The required events and the ceilings on
 * exemptions apply only to an unscripted batch of at least `minSeeds` runs.
 */
async function runSeeds(first: number, count: number): Promise<boolean> {
  const reports = await runAll((index, done) => {
    if (values.bail && done.some(hasFailed)) return undefined;
    const seed = first + index;
    return index < count ? { scenario, script: script?.name, seed, twice: seed % TWICE_EVERY === 0 } : undefined;
  });
  if (script !== undefined) printMisses(reports, eventsOf(script));
  const isJudged = script === undefined && minSeeds !== undefined && count >= minSeeds;
  if (minSeeds !== undefined && !isJudged)
    console.log(`Events and ceilings are only enforced with --chosen, or from ${minSeeds} seeds without a script on.`);
  return conclude(reports, isJudged ? findGaps(reports, demands) : []);
}

/** Runs jobs until `jobAt` returns `undefined`, and returns their reports. Prints each failure when it occurs. */
async function runAll(jobAt: (index: number, done: readonly Report[]) => Job | undefined): Promise<readonly Report[]> {
  const reports: Report[] = [];
  let started = 0;
  await runJobs(
    runners,
    () => jobAt(started++, reports),
    (report) => {
      reports.push(report);
      const failed = reports.filter(hasFailed).length;
      printFailure(report, failed === 1);
      if (reports.length % PROGRESS_EVERY === 0) console.log(`${reports.length} runs, ${failed} failed`);
    },
  );
  return reports;
}

/** Prints the summary, and returns whether the batch has passed. */
function conclude(reports: readonly Report[], gaps: readonly string[]): boolean {
  if (values.counts) printCounts(reports);
  for (const share of findExemptShares(reports)) console.log(describeShare(share, demands.ceilings[share.check] ?? 0));
  for (const gap of gaps) console.log(gap);
  const sum = (key: 'steps' | 'events'): number => reports.reduce((total, report) => total + report[key], 0);
  const failed = reports.filter(hasFailed).length;
  const seconds = process.uptime().toFixed(1);
  console.log(
    `${reports.length} seeds, ${sum('steps')} steps, ${sum('events')} events, ${seconds} s; ${failed} failed`,
  );
  return failed === 0 && gaps.length === 0;
}

/** Parses an integer of at least `least`, or throws. A mistyped number must not produce an empty batch that passes. */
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

/** Prints each run in which the script gave up or missed an expected event, which shows how reliable the script is. */
function printMisses(reports: readonly Report[], expected: readonly string[]): void {
  for (const { seed, coverage } of reports) {
    const end = [...coverage.keys()].find((event) => event.startsWith(GAVE_UP));
    const missing = expected.filter((event) => !coverage.has(event));
    if (end !== undefined || missing.length > 0) console.log(`seed ${seed}: ${end ?? `missed ${missing.join('; ')}`}`);
  }
}

function printFailure({ seed, script, violation, differs, hash }: Report, withTrace: boolean): void {
  if (differs !== undefined) console.log(`seed ${seed}: two runs differ: ${hash} and ${differs}`);
  if (violation === undefined) return;
  console.log(`seed ${seed}: ${violation.message}`);
  if (!withTrace) return;
  console.log(`  knobs ${JSON.stringify(violation.knobs)}`);
  console.log(violation.lastLines.join('\n'));
  console.log(
    `  to repeat: npm run sim -- --scenario ${scenario}${script ? ` --script ${script}` : ''} --seed ${seed}`,
  );
}
