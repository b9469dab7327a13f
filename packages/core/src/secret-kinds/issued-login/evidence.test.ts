import { expect, it } from 'vitest';
import type { Rotation } from '../../rotation/model/phases.ts';
import { dateReport, findIssuerBlockers, type IssuerEvidence } from './evidence.ts';
import type { IssuerUsage } from './report.ts';

const rotation = {
  id: 'r',
  from: 1,
  to: 2,
  phase: 'observe',
  phaseStartedAtMs: 0,
  excluded: [],
} as unknown as Rotation;
const order = { versions: [], rotation: 'r', phase: 'observe', request: null, everyMs: 10 };
const used = (serial: number, more = {}) => ({
  callers: [{ version: 1, address: 'a', userAgent: 'job', serial, open: 0, isLatest: true, ...more }],
});

/** `reports` are keyed by their time. */
function codesAt(nowMs: number, reports: Record<number, Partial<IssuerUsage>>, change: Partial<Rotation> = {}): string {
  let evidence: IssuerEvidence | undefined;
  for (const [atMs, given] of Object.entries(reports)) {
    const usage = { session: 's', delayMs: 0, callers: [], gaps: [], ...given };
    evidence = dateReport(
      evidence,
      { kind: 'command', ageMs: 0, accepts: [2], refuses: [], usage },
      order,
      Number(atMs),
    );
  }
  const policy = { quietWindowMs: 1_000, reportedWithinMs: 30 };
  return findIssuerBlockers({ ...rotation, ...change }, { host: 'h', evidence }, policy, nowMs)
    .map(({ code }) => code)
    .join();
}

it.each<[string, number, Record<number, Partial<IssuerUsage>>, string]>([
  ['a quiet window', 1_000, { 0: {}, 1000: {} }, ''],
  ['a window that no report covers', 1_000, { 0: {}, 999: {} }, 'quiet_window'],
  ['late usage data', 1_499, { 0: {}, 1499: { delayMs: 500 } }, 'quiet_window'],
  ['late usage data, after the delay', 1_500, { 0: {}, 1500: { delayMs: 500 } }, ''],
  ['lost uses', 1_000, { 0: {}, 1000: { session: 'new' } }, 'quiet_window'],
  ['a use that is reported twice', 1_000, { 0: used(1), 1000: used(1) }, ''],
  ['a second use', 1_000, { 0: used(1), 1000: used(2) }, 'old_version_used'],
  ['a caller with both versions', 1_000, { 0: {}, 1000: used(2, { isLatest: false }) }, 'old_version_used'],
  ['a use of the new version', 1_000, { 0: {}, 1000: used(2, { version: 2 }) }, ''],
  ['an open connection', 1_000, { 0: used(1), 1000: used(1, { open: 1 }) }, 'old_login_connected'],
  ['an old report', 1_100, { 0: {}, 1000: {} }, 'issuer_report_pending'],
  ['silence', 900_000, { 0: {}, 1000: {} }, 'issuer_silent'],
])('judges %s', (_name, nowMs, reports, codes) => {
  expect(codesAt(nowMs, reports)).toBe(codes);
});

it('needs a report of this phase, and a test before any host switches', () => {
  expect(codesAt(0, { 0: {} }, { phase: 'accept' })).toBe('issuer_report_pending');
  expect(codesAt(0, {}, { phase: 'accept', excluded: ['issuer:h'] })).toBe('issuer_silent');
  expect(codesAt(0, {}, { excluded: ['h'] })).toBe('issuer_silent');
  expect(codesAt(0, {}, { excluded: ['issuer:h'] })).toBe('');
});
