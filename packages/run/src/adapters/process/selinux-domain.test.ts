import { expect, it } from 'vitest';
import { inCallersDomain } from './selinux-domain.ts';

const SYSTEMD = 'system_u:system_r:init_t:s0';
const ROLLCALL = 'system_u:system_r:rollcall_t:s0';

it.each([
  ['/usr/sbin/nginx', ['/usr/bin/env']],
  ['/opt/a=b/server', ['/usr/bin/nice', '-n0']],
])('executes %s from the domain of the caller', (program, executor) => {
  const command = inCallersDomain([program, '-g'], { current: ROLLCALL, previous: SYSTEMD });
  expect(command).toEqual(['/usr/bin/runcon', SYSTEMD, ...executor, '--', program, '-g']);
});

it.each([
  ['without a security module', '', ''],
  ['with AppArmor', 'unconfined', ''],
  ['without the policy module', 'system_u:system_r:initrc_t:s0', SYSTEMD],
  ['if Rollcall is the caller', ROLLCALL, ROLLCALL],
])('leaves the command alone %s', (_, current, previous) => {
  expect(inCallersDomain(['nginx'], { current, previous })).toEqual(['nginx']);
});
