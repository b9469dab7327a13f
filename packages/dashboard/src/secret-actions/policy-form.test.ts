import { expect, it } from 'vitest';
import { changesOf, type FormField, textOf } from './policy-form.ts';

const policy = { owner: 'payments', every: '30d', allowedHours: ['Mon 09:00-17:00', 'Sat,Sun'], unattended: true };

it.each<[Partial<Record<FormField, string>>, object, string[]]>([
  [{}, {}, []],
  [{ owner: '', every: '7d' }, { every: '7d' }, ['owner']],
  [{ allowedHours: 'Sat,Sun ; 22:00-06:00;' }, { allowedHours: ['Sat,Sun', '22:00-06:00'] }, []],
])('sends only the edits %j', (typed, set, unset) => {
  expect(changesOf(policy, (field) => typed[field] ?? textOf(policy, field))).toEqual({ set, unset });
});
