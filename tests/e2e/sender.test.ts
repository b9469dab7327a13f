/** The agent restarts a program that only sends the token, and reads it once from an environment file. */
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { RotationStatus } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { useFleet } from './harness/use-fleet.ts';

const fleet = useFleet({ hubFlags: ['--heartbeat', '200ms', '--quiet-window', '1s'] });
const FIRST = 'what-the-fleet-has-always-had';

it('restarts a sender once in a rotation, and waits while the restart fails', async () => {
  const { dir } = fleet();
  const path = join(dir, 'worker-token');
  const restart = fleet().write(
    'restart.sh',
    `cd ${dir} && test ! -e broken && . ./worker-token/env && echo "$NODE_TOKEN" >> starts\n`,
  );
  const config = fleet().write(
    'agent.yaml',
    `token_files:
  - name: worker
    path: ${path}
    secret: fleet
    send_only: true
    restart_command: [/bin/sh, ${restart}]
`,
  );
  const starts = () => (existsSync(join(dir, 'starts')) ? readFileSync(join(dir, 'starts'), 'utf8') : '');
  const advance = () => fleet().ask('POST', '/v1/rotations/fleet/advance', {});
  const until = (what: string, matches: (status: RotationStatus) => boolean) =>
    fleet().waitUntil(what, async () => matches(await fleet().ask('GET', '/v1/rotations/fleet')), { withinMs: 60_000 });
  const untilReady = (phase: string) =>
    until(`${phase} has no blockers`, ({ rotation, blockers }) => rotation.phase === phase && blockers.length === 0);

  fleet().startAgent('a', '--config', config, '--join', fleet().write('a.token', await fleet().addHost('a')));
  await fleet().rollcall('secret', 'import', 'fleet', '--file', fleet().write('first', FIRST), '--used-by', 'a');
  await fleet().waitUntil('the program has the first token', async () => starts() === `${FIRST}\n`);
  expect(readdirSync(path)).toEqual(['env', 'send', 'version']);

  const broken = fleet().write('broken', '');
  await fleet().ask('POST', '/v1/rotations', { secret: 'fleet' });
  await untilReady('accept');
  await advance();
  await untilReady('switch');
  await advance();
  await until('the failed restart blocks the rotation', ({ blockers }) =>
    blockers.some(({ problem }) => problem === 'token_file_reload_failed'),
  );
  expect(await fleet().host('a')).toMatchObject({ flags: ['token_file_problem'] });

  rmSync(broken);
  await untilReady('observe');
  await advance();
  await until('the rotation is done', ({ rotation }) => rotation.phase === 'done');
  const second = readFileSync(join(path, 'send'), 'utf8');
  expect(second).not.toBe(FIRST);
  expect(starts()).toBe(`${FIRST}\n${second}\n`);
});
