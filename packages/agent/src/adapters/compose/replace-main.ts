/** Entry point of the unit that replaces the containers of one service. Its last argument is the `Replacement`, as JSON. */
import { spawn } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { listContainersOf } from '@rollcall/platforms/internal/docker';
import { type Command, type Replacement, replaceContainers } from '../../compose/replacement.ts';
import { followIntent, type Intent } from '../../compose/team-commands.ts';
import { AddressKeeper } from './keep-addresses.ts';
import { findTeamCommand } from './watch-team.ts';

const LOOK_MS = 200;
/** The service may be down meanwhile. */
const YIELD_MS = 60_000;

const plan = JSON.parse(process.argv.at(-1) ?? '') as Replacement;
const unitOf = (service: string): string => `compose:${plan.subject.project}/${service}`;
const addresses = new AddressKeeper(unitOf(plan.subject.service), (args, input) => run([plan.docker, ...args], input));
let last: Intent | undefined;

// A whole command can pass during one step.
setInterval(look, LOOK_MS).unref();
void replaceContainers(plan, {
  run,
  listContainers: (service) => listContainersOf(unitOf(service)),
  // No error here may keep a stopped service from starting.
  keepAddresses: (service) => addresses.keep(unitOf(service)).catch(logFailure),
  releaseAddresses: async () => void (await addresses.release().catch(logFailure)),
  pause: () => sleep(LOOK_MS),
  yieldToTeam,
}).then((isDone) => process.exit(isDone ? 0 : 1));

function look(): Intent | undefined {
  const now = findTeamCommand(plan.subject);
  last = followIntent(last, now);
  return now;
}

async function yieldToTeam(): Promise<Intent | undefined> {
  for (const endMs = performance.now() + YIELD_MS; look() && performance.now() < endMs; ) await sleep(LOOK_MS);
  return last;
}

function logFailure(error: unknown): false {
  process.stderr.write(`Rollcall cannot keep the addresses of the service: ${String(error)}\n`);
  return false;
}

function run([program = '', ...args]: Command, input?: Uint8Array): Promise<boolean> {
  return new Promise((resolve) => {
    const child = spawn(program, args, { stdio: [input ? 'pipe' : 'inherit', 'inherit', 'inherit'] })
      .once('error', () => resolve(false))
      .once('exit', (status) => resolve(status === 0));
    child.stdin?.on('error', () => undefined).end(input);
  });
}
