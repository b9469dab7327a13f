/** `--token-out`, `rollcall status` and name completion with a real hub, agent and shell. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { mainFile } from './harness/child.ts';
import { createFleet, type Fleet } from './harness/fleet.ts';

let fleet: Fleet;
beforeAll(async () => {
  fleet = await createFleet({ master: null });
  await fleet.ask('POST', '/v1/secrets', { name: 'api', usedBy: ['all'] });
  const token = join(fleet.dir, 'token');
  await fleet.rollcall('host', 'add', 'web-1', '--token-out', token);
  fleet.startAgent('web-1', '--join', token);
  await fleet.waitUntil('the host sends heartbeats', async () => (await fleet.host('web-1')).fresh);
}, 60_000);
afterAll(() => fleet.close());

it('status shows the hub, a running rotation and the agent', async () => {
  await fleet.ask('POST', '/v1/rotations', { secret: 'api' });
  const { code, stdout } = await fleet.rollcall('status', '--state', fleet.stateOf('web-1'));
  expect(stdout).toMatch(/^hub +running on .*, 1 host\nrotations +api 1 → 2 .*\n.*\nagent +running as web-1/);
  expect(code).toBe(0);
});

it.each([
  ['host show w', 'web-1'],
  ['rotation status a', 'api'],
])('bash completes %j with %s', (line, name) => {
  const script = `rollcall() { "$NODE" "$MAIN" "$@"; }
    eval "$(rollcall completion bash)"
    COMP_LINE="rollcall ${line}"; COMP_POINT=\${#COMP_LINE}; COMP_WORDS=($COMP_LINE); COMP_CWORD=3
    _rollcall; echo "\${COMPREPLY[@]}"`;
  const env = { NODE: process.execPath, MAIN: mainFile, ROLLCALL_HUB: `unix:${fleet.dir}/hub/operator.sock` };
  expect(execFileSync('bash', ['--norc', '-c', script], { env, encoding: 'utf8' })).toBe(`${name}\n`);
});
