import type { PlanAnswer } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { formatPlan } from './plan.ts';
import { plainStyle } from './style.ts';

const plan: PlanAnswer = {
  secret: 'api',
  services: [],
  listeners: [],
  senders: ['a'],
  assumedSenders: [],
  callers: [],
  blockers: [{ who: 'a', code: 'host_offline', since: '2026-11-29T11:59:48.000Z', verdict: 'blocked' }],
  unverified: [],
  acceptances: [],
  duration: { batch: 1, switchMs: 1, observeMs: 1, totalMs: 2 },
};

it.each<[string, Partial<PlanAnswer>]>([
  ['rotation start api --exclude a', {}],
  ['rotation start api --value-file FILE --exclude a', { kind: 'issued_by_hand' }],
  ['authority rotate FILE --exclude a', { kind: 'authority' }],
  ['rotation exclude api a --reason TEXT', { refusal: { code: 'rotation_running', message: '', hint: '', hosts: [] } }],
])('a plan with an offline host suggests `%s`', (command, more) => {
  const text = formatPlan({ ...plan, ...more }, { width: 80, style: plainStyle, nowMs: 0 }).join(' ');
  expect(text.match(/`rollcall [^`]*exclude[^`]*`/g)).toEqual([`\`rollcall ${command}\``]);
});
