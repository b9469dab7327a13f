/**
 * What `npm start` runs: the steps of the README, with a small fleet of real programs on this machine. It rotates the fleet's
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
const { say, type, typeQuietly, until } = terminal;

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => terminal.interrupt());

try {
  await setUp();
  await switchHosts();
  await connectJobs();
  await disableOldToken();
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

async function setUp(): Promise<void> {
  say('A control plane and three hosts call each other with the token in node.env.');
  await typeQuietly(['hub', 'init', '--dir', 'hub', '--listen', fleet.hubAddress]);
  await fleet.startHub();
  await typeQuietly('secret import fleet-token --env-file node.env --variable NODE_TOKEN'.split(' '));
  await typeQuietly('host join-token --hosts control,web-[1-3] --token-out join-token'.split(' '));
  await fleet.startAgents();
  await fleet.startPrograms();
  await until('all services report their callers', async () => {
    return (await terminal.run('rotation', 'plan', 'fleet-token')).stdout.includes('can start');
  });
}

async function switchHosts(): Promise<void> {
  say('The daemons restart one at a time. Each must stay up before the next restarts.');
  await typeQuietly(['rotation', 'start', 'fleet-token', '--auto']);
  await terminal.follow(['rotation', 'watch', 'fleet-token'], /observe/);
}

async function connectJobs(): Promise<void> {
  await until('the hub finds both jobs', async () => {
    const blockers = JSON.stringify((await terminal.ask<RotationStatus>('rotations/fleet-token')).blockers);
    return /nightly-report/.test(blockers) && /quarterly/.test(blockers) && !blockers.includes('caller_not_switched');
  });
  say('Two forgotten jobs still have the old token, so the rotation waits.');
  await type('rotation', 'status', 'fleet-token');
  const { stdout } = await type('secret', 'scan', 'fleet-token');
  const printed = [...stdout.matchAll(/^ +rollcall (service connect .*)$/gm)];
  if (printed.length === 0) throw new Error('the scan has printed no command');
  say('On web-3, we run those commands. The old token must then be unused for 4 s.');
  for (const [, command = ''] of printed) await fleet.typeOn('web-3', command.split(' '));
  await typeQuietly(['secret', 'scan', 'fleet-token']);
}

async function disableOldToken(): Promise<void> {
  const advance = ['rotation', 'advance', 'fleet-token', '--from', 'observe'];
  await until('nothing blocks the rotation', async () => {
    return !(await terminal.isBlocked('fleet-token')) && (await terminal.run(...advance)).exit === 0;
  });
  terminal.show(`$ rollcall ${advance.join(' ')}`);
  await until('the old token is disabled', async () => (await terminal.phase('fleet-token')) === 'done');
  const answers = await fleet.ask(fleet.oldToken, 'check/1');
  if (answers.some((status) => status !== 401)) throw new Error(`the old token got ${answers.join(', ')}`);
  if (!(await fleet.runNightlyJob())) throw new Error('the nightly job was refused');

  const { accepted, refused } = fleet.countRequests();
  if (refused > 0) throw new Error(`${refused} valid requests were refused`);
  say(
    'Done. All services refuse the old token, and the nightly job has the new one.',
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
