import { expect, it } from 'vitest';
import { CallerList } from '../evidence/caller-list.ts';
import type { Rotation } from '../model/phases.ts';
import { describeCaller } from './caller-facts.ts';
import { type Call, type History, historyOf, historyRule } from './history.ts';
import { type CallerTerms, findOldCallers } from './old-callers.ts';
import { DAY_MS } from './rhythm.ts';
import { findUnsettled } from './settle.ts';
import { findSettlingRule, settlingRules } from './settling-rules.ts';

/** Times are in days. The rotation starts on day -1, and all hosts have switched on day 0. The quiet window is one day. */
const toMs = (day: number): number => (100 + day) * DAY_MS;
const timing = { quietWindowMs: DAY_MS, heartbeatMs: 10_000 };
const rotation = {
  id: 'r',
  from: 1,
  to: 2,
  phase: 'observe',
  reason: 'planned',
  phaseStartedAtMs: toMs(0),
  terms: { deadlineMs: null },
} as Rotation;

interface Case {
  readonly rule: string;
  readonly story: string;
  readonly userAgent?: string;
  /** The days of its calls with each version, and of calls with the new version from another address. */
  readonly old: readonly number[];
  readonly next?: readonly number[];
  readonly elsewhere?: readonly number[];
  readonly leftOn?: number;
  readonly copyRemovedOn?: number;
  readonly isUnattended?: true;
  readonly isStopped?: true;
  /** The first whole day on which it needs a person, and the first on which it is settled. */
  readonly asksOn?: number;
  readonly settlesOn?: number;
}

/** Four calls a day, including both ends. */
const steadily = (from: number, to: number): number[] =>
  Array.from({ length: 4 * (to - from) + 1 }, (_, n) => from + n / 4);

const alternating = { old: [-6, 2], next: [1, 3] };
const fixedCurl = { userAgent: 'curl/8', old: [1], next: [1.5] };

const cases: readonly Case[] = [
  { rule: 'ended', story: 'its pool host has left', old: steadily(-3, 0), leftOn: 0, settlesOn: 0 },
  { rule: 'stopped_service', story: 'a migration', old: [-2], isUnattended: true, isStopped: true, settlesOn: 0 },
  { rule: 'stopped_service', story: 'a migration during accept', old: [-0.5], isStopped: true, settlesOn: 0 },
  { rule: 'alternated', story: 'the old version returns', ...alternating, settlesOn: 37 },
  { rule: 'alternated', story: 'it has just returned', old: [2], next: [1, 2.5], asksOn: 2, settlesOn: 37 },
  { rule: 'maybe_monthly_job', story: 'a curl job with one late run', ...fixedCurl, settlesOn: 36 },
  { rule: 'maybe_two_programs', story: 'a weekly curl job', ...fixedCurl, old: [-6, 1], settlesOn: 16 },
  { rule: 'maybe_two_programs', story: 'a curl job loses its copy', ...fixedCurl, copyRemovedOn: 1.25, settlesOn: 5 },
  { rule: 'maybe_two_programs', story: 'no person attends', ...alternating, isUnattended: true, settlesOn: 17 },
  {
    rule: 'switched_late',
    story: 'a daemon restarts a day late',
    old: steadily(-3, 1),
    next: [1.25],
    isUnattended: true,
    settlesOn: 5,
  },
  { rule: 'switched', story: 'a job with its own name is fixed', old: [-6, 1], next: [2], settlesOn: 2 },
  { rule: 'restarted', story: 'a deployment', old: steadily(-3, 0), elsewhere: [0.25], settlesOn: 1 },
  { rule: 'maybe_weekly_job', story: 'a single call', old: [0], elsewhere: [0.25], asksOn: 4, settlesOn: 8 },
  { rule: 'maybe_weekly_job', story: 'a single late call', old: [1], elsewhere: [1.25], settlesOn: 9 },
  { rule: 'replaced', story: 'a daemon that has rested', old: [-6, ...steadily(-3, 0)], elsewhere: [1], settlesOn: 7 },
  { rule: 'idle', story: 'a weekly job before the start', old: [-9, -2], isUnattended: true, settlesOn: 13 },
  { rule: 'next_run_awaited', story: 'a weekly job at the switch', old: [-7, 0], isUnattended: true, asksOn: 15 },
  { rule: 'not_switched', story: 'a stopped service that was late', old: [1], isStopped: true, asksOn: 1 },
  { rule: 'not_switched', story: 'a forgotten job', old: [-6, 1], isUnattended: true, asksOn: 1 },
  { rule: 'not_switched', story: 'a job at the switch, while a person attends', old: [-7, 0], asksOn: 0 },
];

function record({ userAgent = 'shop', old, next = [], elsewhere = [], leftOn }: Case): History[] {
  const at = (address: string, version: number, days: readonly number[]): Call[] =>
    days.map((day) => ({ address, userAgent, host: null, verifier: 'a/api', version, atMs: toMs(day) }));
  const list = new CallerList(historyRule(() => rotation, String));
  for (const call of [...at('a', 1, old), ...at('a', 2, next), ...at('b', 2, elsewhere)].sort(
    (a, b) => a.atMs - b.atMs,
  ))
    list.note(historyOf(call, timing, call.atMs < toMs(-1) ? undefined : rotation));
  return list.kept().map((one) => ({ ...one, goneAtMs: leftOn === undefined ? undefined : toMs(leftOn) }));
}

it.each(cases)('$rule: $story', (one) => {
  const histories = record(one);
  const termsOn = (day: number): CallerTerms => ({
    ...timing,
    rotation,
    isUnattended: one.isUnattended === true,
    delayMs: 0,
    nowMs: toMs(day),
    isStoppedService: () => one.isStopped === true,
    copyRemovedAtMs: () => toMs(one.copyRemovedOn ?? -Infinity),
  });
  const firstDay = Math.floor(Math.max(0, ...one.old, ...(one.next ?? [])));
  const terms = termsOn(firstDay);
  const rules = findOldCallers(histories, terms).map((caller) => findSettlingRule(describeCaller(caller, terms)).name);
  expect(rules).toEqual([one.rule]);

  const days = Array.from({ length: 60 }, (_, n) => firstDay + n);
  const holderOn = (day: number) => findUnsettled(histories, termsOn(day))[0];
  const held = days.filter((day) => holderOn(day) !== undefined);
  expect(held).toEqual(days.filter((day) => day < (one.settlesOn ?? Infinity)));
  expect(held.find((day) => holderOn(day)?.untilMs === undefined)).toBe(one.asksOn);
  expect(held.filter((day) => holderOn(day)?.rule !== one.rule)).toEqual([]);
});

it('has a case for each row, in the order of the table', () => {
  expect([...new Set(cases.map(({ rule }) => rule))]).toEqual(settlingRules.map(({ name }) => name));
});
