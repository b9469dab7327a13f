/**
 * `node tests/sim/dist/deliberate-bugs.js [--bug NAME] [--seeds N]` patches each deliberate bug into the product, and runs seeds
 * from 0 on until a check fails. A bug only counts as caught if its code ran.
 */
import { fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import type { Bug } from './bugs/bug.ts';
import { patchOnLoad } from './bugs/loader.ts';
import { findStalePatches, makePatch } from './bugs/patch.ts';
import { bugs } from './bugs/table.ts';

const { values } = parseArgs({
  options: {
    bug: { type: 'string' },
    seeds: { type: 'string', default: '1500' },
    workers: { type: 'string', default: '2' },
    worker: { type: 'boolean', default: false },
  },
});

interface BugResult {
  readonly name: string;
  /** How often the wrong code ran, over all seeds. */
  readonly acted: number;
  readonly caught?: { readonly rule: string; readonly seed: string; readonly message: string };
}

/** Relative to the built module. */
const packages = fileURLToPath(new URL('../../../packages', import.meta.url));

const wanted = bugs.filter(({ name }) => values.bug === undefined || values.bug === name);
if (wanted.length === 0) refuse([`No deliberate bug is named ${values.bug}.`]);
if (values.worker) await tryBug(wanted[0] as Bug, Number(values.seeds));
else await tryAll(wanted);

function refuse(problems: readonly string[]): never {
  console.error(problems.join('\n'));
  process.exit(1);
}

async function tryBug(bug: Bug, seeds: number): Promise<void> {
  let acted = 0;
  Object.assign(globalThis, {
    noteBug: () => {
      acted += 1;
      return true;
    },
  });
  const patch = makePatch(bug, packages);
  if ('problem' in patch) refuse([patch.problem]);
  patchOnLoad(patch);
  const { initHub } = await import('./init-hub.ts');
  const { findScenario } = await import('./scenarios.ts');
  const { run } = findScenario(bug.scenario);
  const { setTraps } = await import('./engine/traps.ts');
  const initialHub = await initHub();
  setTraps();
  let caught: BugResult['caught'];
  for (let seed = 0; seed < seeds; seed += 1) {
    const { violation } = await run(String(seed), initialHub, bug.script);
    if (violation === undefined) continue;
    caught = { rule: violation.rule, seed: String(seed), message: violation.message };
    break;
  }
  process.send?.({ name: bug.name, acted, ...(caught === undefined ? {} : { caught }) } satisfies BugResult);
  process.disconnect?.();
}

async function tryAll(all: readonly Bug[]): Promise<void> {
  const problems = findStalePatches(all, packages);
  if (problems.length > 0) refuse(problems);
  const waiting = [...all];
  let missed = 0;
  const work = async () => {
    for (let bug = waiting.shift(); bug !== undefined; bug = waiting.shift()) {
      const result = await inAProcess(bug);
      if (result?.caught === undefined || result.acted === 0) missed += 1;
      console.log(rowOf(bug, result));
    }
  };
  console.log('| bug | what it does | acted | meant to break | caught by | at seed |\n|---|---|---|---|---|---|');
  await Promise.all(Array.from({ length: Number(values.workers) }, work));
  console.log(`\n${all.length} bugs, ${missed} missed`);
  process.exitCode = missed === 0 ? 0 : 1;
}

function inAProcess({ name }: Bug): Promise<BugResult | undefined> {
  return new Promise((resolve) => {
    const child = fork(new URL(import.meta.url), ['--worker', '--bug', name, '--seeds', values.seeds]);
    let result: BugResult | undefined;
    child.on('message', (message: BugResult) => {
      result = message;
    });
    child.on('exit', () => resolve(result));
  });
}

function rowOf({ name, description, breaks }: Bug, result: BugResult | undefined): string {
  const caught = result?.caught;
  return `| ${name} | ${description} | ${result?.acted ?? 'crashed'} | ${breaks} | ${caught?.rule ?? '**missed**'} | ${caught?.seed ?? ''} |`;
}
