import { expect, it } from 'vitest';
import { dateRefusal } from '../rotation/evidence/date-refusal.ts';
import { startEvidence } from '../rotation/evidence/evidence.ts';
import { acceptsBoth, participant, refusesOld, service, tokenRotation } from '../rotation/model/participant.fixture.ts';
import { dateReport, type IssuerEvidence } from '../secret-kinds/issued-login/evidence.ts';
import type { IssuerOrder } from '../secret-kinds/issued-login/order.ts';
import { groupOf, type PhaseEvidence } from './phase-evidence.ts';
import { type PhaseView, summarizePhase } from './summarize-phase.ts';

const disable = { rotation: tokenRotation('disable'), blockers: [] };
const observe = { rotation: tokenRotation('observe'), blockers: [] };
const summarize = (view: PhaseView, activeHosts: string[] = []): PhaseEvidence =>
  summarizePhase(view, { departed: groupOf([]), activeHosts, quietWindowMs: 60_000 });
const time = (ms: number): string => new Date(ms).toISOString();

it.each([
  ['refused', refusesOld],
  ['accepted', acceptsBoth],
  ['unknown', null],
  ['unknown', { ...refusesOld, accepts: [], refuses: [1, 2] }],
  ['unknown', { ...refusesOld, randomRefused: false }],
])('records %s for the probe %j', (result, probe) => {
  const { refusals } = summarize({ ...disable, participants: [service('a/api', { probe })] });
  expect(refusals?.rows).toMatchObject([{ result }]);
});

it('records the time of a new refusal, but not of one that an earlier release stored', () => {
  expect(dateRefusal(refusesOld, acceptsBoth, 5).refusedAtMs).toBe(5);
  expect(dateRefusal(refusesOld, refusesOld, 5)).toEqual(refusesOld);
});

it('keeps the time of an issuer’s first refusal until it accepts the version again', () => {
  const order = { rotation: disable.rotation.id, phase: 'disable', versions: [{ version: 1, goal: 'disabled' }] };
  let evidence: IssuerEvidence | undefined;
  const report = (atMs: number, accepts: number[], refuses: number[]) => {
    evidence = dateReport(
      evidence,
      { kind: 'postgres', accepts, refuses, ageMs: 0 },
      order as unknown as IssuerOrder,
      atMs,
    );
    return summarize({ ...disable, participants: [], issuer: { host: 'db', evidence } }).refusals?.rows[0]?.firstAt;
  };
  expect([report(1, [], [1]), report(2, [], []), report(3, [], [1])]).toEqual([time(1), null, time(1)]);
  expect([report(4, [1], []), report(5, [], [1])]).toEqual([null, time(5)]);
});

it('stays small for 10,000 hosts, and keeps the exception and the acceptance', () => {
  const participants = Array.from({ length: 10_000 }, (_, at) =>
    service(`web-${at}/api`, { probe: at === 7_000 ? acceptsBoth : { ...refusesOld, refusedAtMs: at } }),
  );
  const unverified = [
    ...participants.slice(0, 300).map(({ id }, at) => ({ who: id, code: `gap_${at}`, sinceMs: 0 })),
    { who: 'caller:ci', code: 'caller_unseen', sinceMs: 0, accepted: { by: 'ana', reason: 'hook', atMs: 1 } },
  ];
  const evidence = summarize({ ...disable, participants, unverified });
  expect(evidence.refusals?.rows).toMatchObject([
    { names: ['web-7000/api'], result: 'accepted' },
    { count: 9_999, firstAt: time(0), lastAt: time(9_999) },
  ]);
  expect([evidence.items.rows[0]?.by, evidence.items.omitted]).toEqual(['ana', 101]);
  expect(JSON.stringify(evidence).length).toBeLessThan(30_000);
});

it('records the wait for an issuer as a risk, unless the arrival of its value ends the phase', () => {
  const blockers = [{ who: 'issuer:db', code: 'issuer_report_pending', sinceMs: 0 }] as const;
  const rotations = [tokenRotation('planned', { lacksValue: true }), tokenRotation('observe')];
  expect(rotations.map((rotation) => summarize({ rotation, blockers }).items.rows.length)).toEqual([0, 1]);
});

it('counts no search from before the phase', () => {
  const { scan } = participant('a');
  const participants = [participant('a'), participant('b', { scan: scan && { ...scan, askedAtMs: 0 } })];
  const { search } = summarize({ rotation: tokenRotation('observe'), blockers: [], participants });
  expect(search).toMatchObject({ hosts: 2, unsearched: { names: ['b'] } });
});

it('keeps the output of other programs out of the log, and survives an invalid time', () => {
  const blocker = {
    who: 'issuer:db',
    code: 'issuer_problem',
    place: 'password hunter2',
    sinceMs: 0,
    atMs: Number.NaN,
  } as const;
  const text = JSON.stringify(summarize({ ...disable, blockers: [blocker] }));
  expect(text).toContain('issuer_problem');
  expect(text).not.toContain('hunter2');
});

it('records the hosts and processes that no search covered', () => {
  const { scan } = participant('a');
  const participants = Object.entries({ a: undefined, b: 'none', c: 'tree' }).map(([id, processScope]) =>
    participant(id, { scan: scan && { ...scan, covered: { paths: [], files: 1, processes: 0, processScope } } }),
  );
  expect(summarize({ ...observe, participants }, ['a', 'b', 'c', 'd']).search).toMatchObject({
    unassigned: 1,
    processesOff: { names: ['b'] },
    processesLimited: { names: ['c'] },
  });
});

it('records the latest callers once each, and a use without a caller', () => {
  const seen = startEvidence('r', 0);
  const sources = Array.from({ length: 25 }, (_, atMs) => ({
    address: '10.0.0.1',
    userAgent: `job-${atMs}`,
    route: '',
    host: null,
    atMs,
  }));
  const usageOf = (...all: Partial<typeof seen>[]): PhaseEvidence['usage'] =>
    summarize({
      ...observe,
      participants: all.map((one, at) => service(`${at}/api`, { evidence: { ...seen, ...one } })),
    }).usage;
  const usage = usageOf({ sources }, { sources });
  expect(usage).toMatchObject({ quietWindowMs: 60_000, lastAt: time(24), callers: { omitted: 5 } });
  expect(usage?.callers.rows[0]).toMatchObject({ userAgent: 'job-24', names: ['0/api', '1/api'], lastAt: time(24) });
  expect([usageOf({ sources }, { lastUseMs: 99 })?.lastAt, usageOf({})?.lastAt]).toEqual([time(99), null]);
});
