import { expect, it } from 'vitest';
import { filterNotification, withOwnPid } from './unit-messages.ts';

it.each([
  ['READY=1\nMAINPID=7\nSTATUS=up', false, 'READY=1\nSTATUS=up'],
  ['STOPPING=1\nSTATUS=bye', true, 'STATUS=bye'],
  ['STOPPING=1\nSTATUS=bye', false, 'STOPPING=1\nSTATUS=bye'],
  ['WATCHDOG=1', true, 'WATCHDOG=1'],
])('passes on %j, if a restart is %s, as %j', (message, isRestarting, passed) => {
  expect(filterNotification(message, isRestarting)).toBe(passed);
});

it('needs a shell only for a process id, and keeps the words of the command out of its script', () => {
  expect(withOwnPid(['app', '$(id)'], [])).toEqual(['app', '$(id)']);
  expect(withOwnPid(['app', '$(id)'], ['LISTEN_PID']).slice(2)).toEqual([
    'export LISTEN_PID=$$; exec "$@"',
    'sh',
    'app',
    '$(id)',
  ]);
});
