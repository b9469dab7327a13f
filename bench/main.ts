/**
 * `npm run bench -- [--json] [--once] [--all | NAME…]` runs the headline benchmarks, all, or the named ones. Exits with
 * 1 if a result fails its guard, or a benchmark does not finish.
 */
import { availableParallelism, cpus } from 'node:os';
import { delimiter, join } from 'node:path';
import { parseArgs } from 'node:util';
import { benchmarks, headline } from './catalog.ts';
import { fails, withVerdict } from './runner/guard.ts';
import { judge, type NamedResult, type Run } from './runner/judge.ts';
import { findVersions } from './runner/peers.ts';
import { lineOf, setupOf, verdictOf } from './runner/print.ts';

const { values, positionals } = parseArgs({
  options: { json: { type: 'boolean' }, once: { type: 'boolean' }, all: { type: 'boolean' } },
  allowPositionals: true,
});
const names = new Set([...positionals, ...(values.all ? Object.keys(benchmarks) : [])]);
const chosen = (names.size > 0 ? [...names] : headline).map((name) => {
  const benchmark = benchmarks[name];
  if (benchmark !== undefined) return { name, ...benchmark };
  throw new Error(`Unknown benchmark ${name}. Choose from: ${Object.keys(benchmarks).join(', ')}`);
});

// The tests also find their programs in these directories.
process.env['PATH'] = [process.env['PATH'], '/usr/sbin', join(import.meta.dirname, '../../.bootstrap/tools/bin')].join(
  delimiter,
);
const peers = findVersions(chosen.flatMap(({ needs = [], mayUse = [] }) => [...needs, ...mayUse]));
const repeats = values.once ? 1 : 3;

const progress = values.json ? process.stderr : process.stdout;
const results: NamedResult[] = [];
for (const benchmark of chosen) {
  const measured = await judge(benchmark, { peers, repeats }, console.error);
  results.push(...measured.map((result) => withVerdict({ ...result, benchmark: benchmark.name })));
  for (const result of measured) progress.write(`${lineOf(result)}\n`);
}

const machine = `${cpus()[0]?.model ?? 'unknown processor'}, ${availableParallelism()} cores, Node ${process.versions.node}, OpenSSL ${process.versions.openssl}`;
const run: Run = { results, machine, peers, repeats };
progress.write(`\n${setupOf(run)}\n${verdictOf(results)}\n`);
if (values.json) process.stdout.write(`${JSON.stringify(run)}\n`);
process.exitCode = results.some(fails) ? 1 : 0;
