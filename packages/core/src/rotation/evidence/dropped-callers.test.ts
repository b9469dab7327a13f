import { expect, it } from 'vitest';
import type { Rotation } from '../model/phases.ts';
import { findHoldups } from '../steps/causes.ts';
import { findAttention } from '../steps/unattended.ts';
import { markAccepted } from './unverified.ts';

const rotation = { phase: 'observe', pausedBecause: null } as Rotation;
const context = { nowMs: 0, heartbeatMs: 10_000, quietWindowMs: 60_000, issuerHost: undefined, needsDecision: false };

it.each([
  ['callers_dropped', true],
  ['requests_unread', false],
])('%s calls a person during the quiet window, and stops a lenient hub: %s', (code, isUrgent) => {
  const item = { who: 'web-1/api', code, sinceMs: 0 };
  const view = { rotation, blockers: [{ ...item, code: 'quiet_window' as const }], unverified: [item] };
  expect(findAttention(view, false)?.reason).toBe(isUrgent ? 'unverified' : undefined);
  expect(findHoldups(view, context)[0]?.causes[0]?.afterMs).toBe(isUrgent ? 0 : Infinity);
  expect(markAccepted([item], { acceptances: [], warnsBecause: 'setting' }, 0)[0]?.accepted === undefined).toBe(
    isUrgent,
  );
});

it.each(['backend_tls', 'backend_not_http'])('%s stops a hub on which other items only warn', (code) => {
  const items = [code, 'backend_exposed'].map((one) => ({ who: 'web-1/api', code: one }));
  const marked = markAccepted(items, { acceptances: [], warnsBecause: 'setting' }, 0);
  expect(marked.map(({ accepted }) => accepted === undefined)).toEqual([true, false]);
});
