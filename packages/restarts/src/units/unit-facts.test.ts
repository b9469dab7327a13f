import { expect, it } from 'vitest';
import { factsOf } from './unit-facts.ts';

/** Returns a line of `ExecStart` or `ExecReload`, as `systemctl show` prints it. */
const command = (path: string, status: string, ignoresErrors = 'no'): string =>
  `{ path=${path} ; argv[]=${path} -x ; ignore_errors=${ignoresErrors} ; start_time=[n/a] ; stop_time=[n/a] ; pid=7 ; code=exited ; status=${status} }`;
const PROXY = '/usr/sbin/haproxy';
const MISSING_KILL = command('/bin/kill', '203');

it.each([
  ['its only command is not installed', [MISSING_KILL], false],
  [
    'a command is not installed, after the configuration has passed its test',
    [command(PROXY, '0'), MISSING_KILL],
    false,
  ],
  ['a command has exited with an error', [command('/bin/kill', '1')], true],
  ['a command was killed', [command(PROXY, '9/KILL'), MISSING_KILL], true],
  [
    'the configuration has failed its test, before a command that is not installed',
    [command(PROXY, '1'), MISSING_KILL],
    true,
  ],
  ['only an optional command is not installed', [command('/bin/kill', '203', 'yes'), command(PROXY, '1')], true],
  ['the program that starts the unit is not installed', [command(PROXY, '203')], true],
  ['another program is not installed, which a start script may need', [command('/usr/sbin/nginx', '203')], true],
  ['systemd no longer knows the status', [command('/bin/kill', '0/0')], true],
])('interprets an unsuccessful reload if %s', (_case, commands, hasReloadFailed) => {
  const properties = { ReloadResult: 'exit-code', ExecStart: command(PROXY, '0/0'), ExecReload: commands.join('\n') };
  expect(factsOf(properties, 0, 0)).toMatchObject({ hasReloadFailed });
});

it('does not attribute a reload that could not begin to a missing command of an earlier reload', () => {
  expect(factsOf({ ReloadResult: 'resources', ExecReload: MISSING_KILL }, 0, 0)).toMatchObject({
    hasReloadFailed: true,
  });
});

it('reads a long, malformed reload command of a user unit as a failed reload', () => {
  const ExecReload = `{ path=${' ; argv[]= ; ignore_errors=no ; '.repeat(20_000)}`;
  expect(factsOf({ ReloadResult: 'exit-code', ExecReload }, 0, 0)).toMatchObject({ hasReloadFailed: true });
});
