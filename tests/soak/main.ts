/** What `npm run soak` runs. `docs/contributing/soak.md` describes it. */
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { root } from '../e2e/harness/child.ts';
import { findTool } from '../e2e/harness/tool.ts';
import { eventNames, restarts } from './events.ts';
import { faults } from './faults.ts';
import { type Check, judge } from './judge.ts';
import { type Plan, soak } from './run.ts';

const USAGE = 'Usage: npm run soak -- [--rotations 52] [--seed 1] [--only everyday|faults]';

const runs: Readonly<Record<string, Pick<Plan, 'events' | 'faults'>>> = {
  everyday: { events: eventNames, faults: [] },
  faults: { events: eventNames.filter((name) => !restarts.includes(name)), faults },
};

const { rotations = '52', seed = '1', only } = readFlags();
const chosen = Object.entries(runs).filter(([name]) => name === (only ?? name));
if (!/^[1-9]\d{0,3}$/.test(rotations) || chosen.length === 0) refuse(USAGE);
const missing = ['nginx', 'vault', 'psql', 'curl'].filter((name) => findTool(name) === undefined);
if (missing.length > 0) refuse(`The soak needs ${missing.join(', ')}. On Debian 12, run .ci/install-tools.`);

const stopping = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => stopping.abort(new Error('interrupted')));

const reports = await Promise.all(
  chosen.map(async ([name, run]) => {
    const say = (text: string): void => print(`${new Date().toISOString().slice(11, 19)} ${name.padEnd(8)} ${text}`);
    const logs = join(root, 'reports/soak', name);
    const plan = { ...run, rotations: Number(rotations), seed, say, logs, signal: stopping.signal };
    const checks = await soak(plan).then(
      (result) => judge(plan, result),
      (error: unknown): Check[] => [[false, String(error)]],
    );
    return { name, logs, checks };
  }),
);
for (const { name, logs, checks } of reports) {
  print(`\n${name}, with seed ${seed} and logs in ${logs}`);
  for (const [isMet, text] of checks) print(`  ${isMet ? 'ok  ' : 'FAIL'}  ${text}`);
}
// After a failure, an event may still be waiting.
process.exit(reports.every(({ checks }) => checks.every(([isMet]) => isMet)) ? 0 : 1);

function readFlags(): { rotations?: string; seed?: string; only?: string } {
  const text = { type: 'string' } as const;
  try {
    return parseArgs({ options: { rotations: text, seed: text, only: text } }).values;
  } catch {
    return refuse(USAGE);
  }
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

function refuse(message: string): never {
  process.stderr.write(`${message}\n`);
  process.exit(2);
}
