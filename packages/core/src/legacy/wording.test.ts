import { expect, it } from 'vitest';
import { explanations, fillIn, templatesOf } from './wording.ts';

it.each([
  ['instance_down', '`rollcall rotation exclude api web-2 --reason TEXT`'],
  ['host_offline', '`rollcall rotation exclude api web-1 --reason TEXT`'],
  ['deadline_pending', '`rollcall rotation set-deadline api --until TIME`'],
  ['pool_expiry_paused', '`rollcall pool expire shop`'],
] as const)('fills in the command of %s as release 0.6.0 did', (code, command) => {
  const problem = { code, names: ['web-1'], waitsFor: 'web-2', place: 'shop' };
  for (const template of [explanations[code][1], templatesOf(problem)[1] ?? ''])
    expect(fillIn(template, problem, 'api', 0)).toContain(command);
});
