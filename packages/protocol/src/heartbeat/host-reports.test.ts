import { Value } from 'typebox/value';
import { expect, it } from 'vitest';
import { programReport } from './host-reports.ts';

it.each([
  ['web.service', true],
  ['user:sam:sync.service', true],
  ['compose:shop/web', true],
  ['web; reboot', false],
])('a heartbeat can report a pending edit of %s: %s', (unit, isValid) => {
  const program = { id: 'web', service: 'web', state: 'up', isBehind: false, handover: 'closes', budget: '1' };
  const pendingEdit = { unit, file: '/srv/shop/web.conf', sinceMs: 1 };
  expect(Value.Check(programReport, { ...program, pendingEdit })).toBe(isValid);
});
