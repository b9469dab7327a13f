import { expect, it } from 'vitest';
import { unitOfCgroup } from './launchers.ts';
import { isOperators, ownUnitOf, type RunningProcess } from './process-owners.ts';

it.each([
  ['0::/system.slice/web.service', 'gunicorn', 'web.service'],
  ['1:name=systemd:/system.slice/system-web.slice/web@a.service', 'sh', 'web@a.service'],
  ['0::/system.slice/runner.service', 'runner', undefined],
  ['0::/system.slice/ssh.service', 'bash', undefined],
  ['0::/user.slice/user-0.slice/user@0.service/app.slice/web.service', 'sh', undefined],
  ['0::/system.slice/docker-1f.scope/system.slice/web.service', 'sh', undefined],
])('in %s, a child of %s has the unit %s', (cgroup, name, expected) => {
  const main: RunningProcess = { pid: 2, parent: 1, name, unit: unitOfCgroup(`${cgroup}\n`), args: [name] };
  const child = { ...main, pid: 3, parent: 2, name: 'gunicorn' };
  expect(ownUnitOf(child, new Map([[2, main]]), new Set([3]))).toBe(expected);
});

it.each([
  ['-bash', true, true],
  ['/bin/zsh -l', true, true],
  ['sudo -E bash', true, true],
  ['/usr/bin/rollcall secret scan', false, true],
  ['bash', false, false],
  ['bash report.sh', true, false],
  ['sh -c curl', true, false],
  ['python3 app.py', true, false],
  ['rollcall run -- app', false, false],
])('takes `%s`, with a terminal: %s, for the operator’s: %s', (line, hasTerminal, expected) => {
  expect(isOperators({ args: line.split(' ') } as never, () => hasTerminal)).toBe(expected);
});
