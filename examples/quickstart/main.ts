/**
 * What `npm start` runs: docs/quickstart.md, with a small fleet of real programs on this machine. It rotates the fleet's
 * token while the programs call each other, and finds two forgotten copies of the old token.
 *
 *     npm start -- --once       exit after the rotation
 *     npm start -- --verbose    also show what an attacker with the old token can do
 */
import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import type { RotationStatus } from '@rollcall/protocol';
import { createFleet } from './fleet.ts';
import { Terminal } from './terminal.ts';

const { values: options } = parseArgs({ options: { once: { type: 'boolean' }, verbose: { type: 'boolean' } } });
const dir = realpathSync(mkdtempSync(join(tmpdir(), 'rollcall-')));
const terminal = new Terminal(dir);
const fleet = await createFleet(dir, terminal);
const { say, type, until } = terminal;

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => terminal.interrupt());

try {
  await rotateToken();
  if (options.verbose === true) await attack();
  if (options.once !== true) await stayUp();
  await terminal.stop();
  rmSync(dir, { recursive: true });
} catch (error) {
  await terminal.stop();
  if (terminal.isInterrupted) {
    rmSync(dir, { recursive: true });
  } else {
    say(`FAILED: ${(error as Error).message}`, `The logs are in ${dir}/logs.`);
    process.exitCode = 1;
  }
}

async function rotateToken(): Promise<void> {
  say(
    'A control plane and three hosts call each other all the time. They all use',
    'the token in node.env. Rollcall replaces it without interrupting them.',
  );
  await type('hub', 'init', '--dir', 'hub', '--listen', fleet.hubAddress);
  await fleet.startHub();
  await type(
    'secret',
    'import',
    'fleet-token',
    '--env-file',
    'node.env',
    '--variable',
    'NODE_TOKEN',
    '--format',
    'keep',
  );
  await type('host', 'join-token', '--hosts', 'control,web-[1-3]', '>', 'join-token');
  await fleet.startAgents();
  say('The scan shows where the token is:');
  await type('secret', 'scan', 'fleet-token');
  say(
    'These daemons check the token, so on a real host you would now run',
    '`rollcall service connect`, which finds that out and puts a front before',
    'each. The demo has no systemd, so it starts them through `rollcall run`.',
    'The code of the daemons stays the same.',
  );
  await fleet.startDaemons();

  await until('all services report their callers', async () => {
    return (await terminal.run('rotation', 'plan', 'fleet-token')).stdout.includes('can start');
  });

  await type('rotation', 'start', 'fleet-token', '--auto');
  await until('all programs send the new token', async () => (await terminal.phase('fleet-token')) === 'observe');
  say('Every host now sends the new token. But two copies of the old one', 'are left, in two forgotten jobs:');
  await until('the hub finds both copies', async () => {
    const blockers = JSON.stringify((await terminal.ask<RotationStatus>('rotations/fleet-token')).blockers);
    if (blockers.includes('caller_not_switched')) return false;
    const { stdout } = await terminal.run('rotation', 'status', 'fleet-token');
    return (
      stdout.includes('nightly-report') && stdout.includes('quarterly-audit') && !stdout.includes('caller_not_switched')
    );
  });
  await type('rotation', 'status', 'fleet-token');

  say(
    'Both jobs now get the token from `rollcall run` too. The old token',
    'must be unused for the quiet window, which is 4 s here and 50 h by default:',
  );
  await fleet.repairJobs();
  await type('secret', 'scan', 'fleet-token');
  await until('nothing blocks the rotation', async () => {
    if (await terminal.isBlocked('fleet-token')) return false;
    const { exit } = await terminal.run('rotation', 'advance', 'fleet-token', '--from', 'observe');
    return exit === 0;
  });
  say('$ rollcall rotation advance fleet-token --from observe');
  await until('the old token is disabled', async () => (await terminal.phase('fleet-token')) === 'done');
  const answers = await fleet.ask(fleet.oldToken, 'check/1');
  if (answers.some((status) => status !== 401)) throw new Error(`the old token got ${answers.join(', ')}`);

  const { accepted, refused } = fleet.countRequests();
  if (refused > 0) throw new Error(`${refused} valid requests were refused`);
  say(
    'Done. All services refuse the old token.',
    `The fleet has sent ${accepted} valid requests, and none of them was refused.`,
    'To do this with your own token, follow README.md.',
  );
}

async function attack(): Promise<void> {
  const answers = await fleet.ask(fleet.oldToken, 'attacker/1');
  say('An attacker with the old token tries it on every machine:', `  ${answers.join(', ')}`);
  await until('the hub knows about the attempts', async () => {
    return (await terminal.run('secret', 'show', 'fleet-token')).stdout.includes('attacker');
  });
  await type('secret', 'show', 'fleet-token');
}

async function stayUp(): Promise<void> {
  const { stdout: link } = await terminal.run('dashboard');
  say('This link opens the dashboard once. `rollcall dashboard` prints another:', `  ${link.trim()}`);
  say(
    'The fleet keeps running until Ctrl-C. In another terminal, from this directory:',
    '  export PATH="$PWD/node_modules/.bin:$PATH"',
    `  export ROLLCALL_HUB=unix:${dir}/hub/operator.sock`,
    '  rollcall host list',
    '  rollcall rotation start fleet-token --auto',
  );
  await terminal.interrupted;
}
