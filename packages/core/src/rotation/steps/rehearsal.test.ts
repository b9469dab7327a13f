import { describe, expect, it } from 'vitest';
import { limits } from '../../limits.ts';
import { startEvidence } from '../evidence/evidence.ts';
import type { BlockerCode } from '../model/blocker.ts';
import type { Phase, Rotation } from '../model/phases.ts';
import { shortestDeadlineMs } from '../time/shortest-deadline.ts';
import { decideRehearsalStep, type ObservedRehearsal } from './rehearsal.ts';
import { decideRecall } from './supersede.ts';

const rehearsal = (phase: Phase): Rotation => ({
  id: 'r-1',
  secret: 'api',
  from: 1,
  to: 2,
  phase,
  reason: 'rehearsal',
  startedAtMs: 0,
  phaseStartedAtMs: 0,
  excluded: [],
  pausedBecause: null,
  canary: null,
  terms: { auto: 'off', batch: 1, deadlineMs: null },
});
const clock = { uptimeMs: 100, quietWindowMs: 1_000, heartbeatMs: 10 / limits.freshIntervals };

function observed(phase: Phase, code: BlockerCode | null, more: Partial<ObservedRehearsal> = {}): ObservedRehearsal {
  const blockers = code === null ? [] : [{ who: 'a', code, sinceMs: 0 }];
  const defaults = { participants: [], callersBehind: [], unswitched: [], isRefused: false };
  return { rotation: rehearsal(phase), blockers, observeMs: 500, phaseTimeoutMs: 100, ...defaults, ...more };
}

describe('a phase of a rehearsal', () => {
  it.each<[Phase, BlockerCode | null, nowMs: number, next: Phase | undefined, found: number | undefined]>([
    ['accept', null, 0, 'switch', 0],
    ['accept', 'version_rejected', 99, undefined, undefined],
    ['accept', 'version_rejected', 100, 'withdrawing', 1],
    ['accept', 'version_rejected', -100, 'withdrawing', 1],
    ['switch', null, 0, 'observe', 0],
    ['switch', 'host_offline', 100, 'reverting', 1],
    ['observe', null, 0, 'reverting', 0],
    ['observe', 'quiet_window', 509, undefined, undefined],
    ['observe', 'quiet_window', 510, 'reverting', 0],
    ['observe', 'copy_found', 510, 'reverting', 1],
    ['observe', 'scan_pending', 599, undefined, undefined],
    ['observe', 'scan_pending', 600, 'reverting', 1],
    ['reverting', null, 0, 'withdrawing', 0],
    ['reverting', 'usage_unreported', 1_099, undefined, undefined],
    ['reverting', 'usage_unreported', 1_100, 'withdrawing', 1],
    ['reverting', 'host_offline', 1e9, undefined, undefined],
    ['reverting', 'usage_unknown', 1e9, undefined, undefined],
    ['reverting', 'old_version_used', 1e9, undefined, undefined],
    ['withdrawing', 'host_offline', 99, undefined, undefined],
    ['withdrawing', 'host_offline', 100, 'rolled_back', 1],
    ['withdrawing', 'issuer_silent', 99, undefined, undefined],
    ['withdrawing', 'issuer_silent', 100, 'withdrawing', 1],
    ['withdrawing', 'issuer_gone', 1e9, 'withdrawing', 1],
    ['withdrawing', 'issuer_problem', 1e9, 'withdrawing', 1],
    ['withdrawing', 'issuer_report_pending', 1e9, 'withdrawing', 1],
    ['withdrawing', 'old_login_connected', 100, 'rolled_back', 1],
    ['rolled_back', null, 0, undefined, undefined],
  ])('%s with the blocker %s at %d leads to %s', (phase, code, nowMs, next, found) => {
    const step = decideRehearsalStep(observed(phase, code), { ...clock, nowMs });
    expect([step?.next, step?.findings.length]).toEqual([next, found]);
  });

  it('does not time out before hosts had time to report to a hub that was down', () => {
    expect(decideRehearsalStep(observed('accept', 'host_offline'), { ...clock, nowMs: 1e9, uptimeMs: 99 })).toBeNull();
  });

  it('times out on a hub that restarts more often than a long timeout', () => {
    const slow = observed('accept', 'host_offline', { phaseTimeoutMs: limits.rehearsalPhaseMaxMs });
    const uptimeMs = limits.rehearsalPhaseTimeoutMs;
    expect(decideRehearsalStep(slow, { ...clock, nowMs: slow.phaseTimeoutMs, uptimeMs })?.next).toBe('withdrawing');
  });

  it('rolls back without a host that never had to send the new version', () => {
    const asleep = observed('reverting', 'host_offline', { unswitched: ['a'] });
    expect(decideRehearsalStep(asleep, { ...clock, nowMs: 0 })?.next).toBe('withdrawing');
  });

  it('finds the callers of a listener, except those from before the switch', () => {
    const source = (atMs: number) => ({ address: '10.0.0.1', userAgent: `at ${atMs}`, route: '/', host: null, atMs });
    const evidence = { ...startEvidence('x', 0), sources: [source(10), source(9)] };
    const seen = observed('observe', 'old_version_used', { participants: [{ id: 'a', kind: 'host', evidence }] });
    expect(decideRehearsalStep(seen, { ...clock, nowMs: 510 })?.findings).toMatchObject([{ userAgent: 'at 10' }]);
  });
});

const switchMs = shortestDeadlineMs(1_000);

it.each<[Phase, deadlineMs: number | null, untilMs: number | null]>([
  ['accept', null, null],
  ['withdrawing', null, null],
  ['switch', null, limits.enabledVersionMaxMs],
  ['reverting', null, limits.enabledVersionMaxMs],
  ['observe', 10 * switchMs, switchMs],
  ['observe', switchMs + 1, 1],
  ['observe', switchMs, null],
])('a rotation during %s with the deadline %s accepts the rehearsed version until %s', (phase, deadlineMs, untilMs) => {
  const real = { ...rehearsal('accept'), terms: { auto: 'off', batch: 1, deadlineMs } } as const;
  expect(decideRecall(rehearsal(phase), real, 1_000)).toBe(untilMs);
});

describe('missing evidence in a rehearsal', () => {
  const item = { who: 'a/redis', code: 'probe_missing', sinceMs: 0 };

  it('rolls back before any caller switches, unless an operator has accepted it', () => {
    const step = (one: object) =>
      decideRehearsalStep(observed('accept', null, { unverified: [{ ...item, ...one }] }), { ...clock, nowMs: 0 });
    expect(step({})).toEqual({ next: 'withdrawing', findings: [], unverified: [item] });
    expect(step({ accepted: { reason: 'checked', by: 'ops', atMs: 0 } })).toEqual({ next: 'switch', findings: [] });
  });

  it('rolls back before it switches a server with one version, even if an operator has accepted that', () => {
    const oneVersion = { ...item, code: 'one_version' } as const;
    const unverified = [{ ...oneVersion, accepted: { reason: 'at night', by: 'ops', atMs: 0 } }];
    expect(decideRehearsalStep(observed('accept', null, { unverified }), { ...clock, nowMs: 0 })).toEqual({
      next: 'withdrawing',
      findings: [],
      unverified: [oneVersion],
    });
  });

  it('does not count downtime as observed', () => {
    const step = (fromMs: number, nowMs: number) => {
      const participants = [
        { id: 'a', kind: 'service' as const, evidence: { ...startEvidence('r', fromMs), untilMs: nowMs } },
      ];
      return decideRehearsalStep(observed('observe', 'quiet_window', { participants }), { ...clock, nowMs });
    };
    expect(step(0, 510)).toEqual({ next: 'reverting', findings: [] });
    expect(step(50, 510)).toBeNull();
    expect(step(50, 550)).toEqual({ next: 'reverting', findings: [] });
    expect(step(400, 600)?.unverified).toEqual([{ who: 'a', code: 'period_missed', sinceMs: 0 }]);
  });
});

describe('a rehearsal of a secret whose items only warn', () => {
  const step = (more: Partial<ObservedRehearsal>) =>
    decideRehearsalStep(observed('observe', 'quiet_window', { warnsBecause: 'upgrade', ...more }), {
      ...clock,
      nowMs: 600,
    });

  it('warns of a missed period', () => {
    const evidence = { ...startEvidence('r', 400), untilMs: 600 };
    const warnings = [expect.objectContaining({ who: 'a', code: 'period_missed', isWarning: true })];
    expect(step({ participants: [{ id: 'a', kind: 'service', evidence }] })).toEqual({
      next: 'reverting',
      findings: [],
      warnings,
    });
  });

  it('fails for a caller that has not switched, but not for an ambiguous one', () => {
    const caller = { verifier: 'a', version: 1, address: '192.0.2.1', userAgent: 'curl/8.5.0', host: null, atMs: 100 };
    const callersBehind = [{ ...caller, isAmbiguous: true as const }];
    expect(step({ callersBehind })?.findings).toEqual([]);
    expect(step({ callersBehind, warnsBecause: undefined })?.findings).toHaveLength(1);
    expect(step({ callersBehind: [caller] })?.findings).toHaveLength(1);
  });
});
