import { describe, expect, it } from 'vitest';
import { callersNotSwitched } from '../../legacy/callers.ts';
import { findUnverified, predictUnverified } from '../../legacy/secret-kinds.ts';
import { refusalOf } from '../../refusal.fixture.ts';
import { chooseKind } from '../../secret-kinds/kinds.ts';
import { caller, nothingSkipped, participant, replica, service, tokenRotation } from '../model/participant.fixture.ts';
import type { Participant, TokenFileState } from '../model/participant.ts';
import type { Phase } from '../model/phases.ts';
import { judgePhase } from '../model/verdict.ts';
import { estimateDuration, findRoles, predictBlockers } from '../requirements/plan.ts';
import { decideAccept } from './accept.ts';
import type { Caller } from './callers.ts';
import { predictStop, type TokenEvidence, waitsForOperator } from './unverified.ts';

const scan = { ...nothingSkipped, askedAtMs: 0, copies: [], more: 0, gaps: [] };
const file = (name: string, more: Partial<TokenFileState> = {}) => ({
  name,
  isCurrent: true,
  isReloaded: true,
  problem: null,
  checksTokens: false,
  ...more,
});
const host = (id: string, more: Partial<Participant> = {}) => participant(id, { scan, ...more });
const healthy = [
  replica(),
  host('a', { tokenFiles: [file('api', { checksTokens: true }), file('cron')] }),
  service('a/api'),
];
const redis = (id: string) => host(id, { tokenFiles: [file('redis', { checksTokens: true })] });
const evidence = (participants: readonly Participant[], more: Partial<TokenEvidence> = {}) => ({
  participants,
  callersBehind: [],
  hasLostCallers: false,
  acceptances: [],
  ...more,
});
const phases: Phase[] = ['accept', 'switch', 'observe', 'disable', 'done', 'reverting'];

describe('unverified items', () => {
  it('name sessions that an issuer cannot end only once a leaked version is disabled', () => {
    const given = evidence([...healthy, service('issuer:db', { gaps: [{ code: 'sessions_unseen' }] })]);
    const shownIn = (more: { readonly reason?: 'leak' }) =>
      phases.filter((phase) => findUnverified({ ...tokenRotation(phase), ...more }, given).length > 0);
    expect(shownIn({ reason: 'leak' })).toEqual(['disable', 'done']);
    expect(shownIn({})).toEqual([]);
    expect(predictUnverified('api', given, 0)).toEqual([]);
  });

  it.each<[string, TokenEvidence, string]>([
    ['', evidence(healthy), ''],
    ['api no_service', evidence([replica(), host('a', { tokenFiles: [file('cron')] })]), 'accept observe reverting'],
    ['b/redis probe_missing', evidence([...healthy, redis('b')]), 'accept observe reverting'],
    ['caller:ci caller_unseen', evidence([...healthy, caller('caller:ci')]), 'observe reverting'],
    ['b coverage_unknown', evidence([...healthy, participant('b')]), 'observe reverting'],
    [
      'b/x from_a_newer_agent',
      evidence([...healthy, host('b', { tokenFiles: [file('x', { gaps: [{ code: 'from_a_newer_agent' }] })] })]),
      'accept observe reverting',
    ],
    [
      'b path_missing',
      evidence([...healthy, host('b', { scan: { ...scan, gaps: [{ code: 'path_missing' }] } })]),
      'observe reverting',
    ],
    [
      'a/web connections_open',
      evidence([...healthy, service('a/web', { gaps: [{ code: 'connections_open', version: 1 }] })]),
      'observe disable done',
    ],
    ['api callers_forgotten', evidence(healthy, { hasLostCallers: true }), 'observe reverting'],
  ])('"%s" appears in the plan and in the phases that depend on it', (item, given, expected) => {
    const found = phases.flatMap((phase) =>
      findUnverified(tokenRotation(phase), given).map(({ who, code }) => `${phase}: ${who} ${code}`),
    );
    expect(found).toEqual(expected === '' ? [] : expected.split(' ').map((phase) => `${phase}: ${item}`));
    expect(
      predictUnverified('api', given, 0)
        .map(({ who, code }) => `${who} ${code}`)
        .join(),
    ).toBe(item);
  });

  it('leave out excluded and evicted hosts', () => {
    const given = evidence([...healthy, redis('b'), redis('c'), { ...redis('d'), status: 'evicted' }]);
    expect(findUnverified(tokenRotation('accept', { excluded: ['b'] }), given)).toMatchObject([{ who: 'c/redis' }]);
  });

  it('do not count an excluded service as probed', () => {
    const found = findUnverified(tokenRotation('observe', { excluded: ['a/api'] }), evidence(healthy));
    expect(found).toMatchObject([{ code: 'no_service' }]);
  });

  it('keep connections that the agent cannot see after the rotation', () => {
    const gaps = [{ code: 'connections_unknown' }, { code: 'log_lost' }];
    const found = findUnverified(tokenRotation('done'), evidence([service('a/api', { gaps })]));
    expect(found).toMatchObject([{ code: 'connections_unknown' }]);
  });

  it('cannot be accepted by the host that reports them', () => {
    const gaps = [{ code: 'log_truncated', accepted: { reason: '', by: 'ops', atMs: 0 } }];
    const rotation = tokenRotation('observe');
    expect(waitsForOperator(rotation, findUnverified(rotation, evidence([service('a/api', { gaps })])))).toBe(true);
  });

  it('keep no host from switching before a deadline', () => {
    const waits = (deadlineMs: number | null) =>
      (['accept', 'observe', 'disable'] as const).map((phase) =>
        waitsForOperator(tokenRotation(phase, { terms: { auto: 'all', batch: 1, deadlineMs } }), [
          { who: 'api', code: 'no_service', sinceMs: 0 },
        ]),
      );
    expect(waits(null)).toEqual([true, true, true]);
    expect(waits(1)).toEqual([false, true, false]);
  });
});

describe('an acceptance', () => {
  const request = { code: 'probe_missing', who: [], undo: false, reason: 'checked', by: 'ops', atMs: 1 };
  const items = predictUnverified('api', evidence([...healthy, redis('b'), redis('c')]), 0);
  const { acceptances } = decideAccept([], items, request);
  const open = (given: typeof acceptances) =>
    predictUnverified('api', evidence([...healthy, ...['b', 'c', 'd'].map(redis)], { acceptances: given }), 0).flatMap(
      ({ who, accepted }) => (accepted ? [] : who),
    );

  it('covers only the items that the operator could see', () => {
    expect(open(acceptances)).toEqual(['d/redis']);
  });

  it('follows a caller to another service, but not to another address', () => {
    const job = { address: '10.0.0.1', userAgent: 'curl/8', host: null, version: 1, atMs: 0, verifier: 'a/api' };
    const seen = predictUnverified('api', evidence(healthy, { callersBehind: [job] }), 0);
    const decided = decideAccept([], seen, { ...request, code: 'caller_not_switched' });
    const callersBehind = [
      { ...job, verifier: 'b/api' },
      { ...job, address: '10.0.0.2' },
    ];
    const later = predictUnverified('api', evidence(healthy, { ...decided, callersBehind }), 0);
    expect(later.map(({ accepted }) => accepted?.reason)).toEqual(['checked', undefined]);
  });

  it('can be withdrawn for one item, even if that item does not occur now', () => {
    expect(open(decideAccept(acceptances, [], { ...request, who: ['b/redis'], undo: true }).acceptances)).toEqual([
      'b/redis',
      'd/redis',
    ]);
  });

  it.each([
    [{ who: ['b/redis'] }, 'accepted'],
    [{ who: ['b/redis', 'typo'] }, 'item_unknown'],
    [{ code: 'no_service' }, 'item_unknown'],
    [{ undo: true }, 'item_unknown'],
  ])('with %j is %s', (change, result) => {
    expect(refusalOf(() => decideAccept([], items, { ...request, ...change }))).toBe(result);
  });
});

it.each([
  [[], [], 'proven'],
  [[], [{ code: 'no_service' }], 'unverified'],
  [[], [{ code: 'no_service', accepted: {} }], 'unverified'],
  [[{ code: 'quiet_window' }], [{ code: 'no_service' }], 'waiting'],
  [[{ code: 'token_file_not_reloaded', problem: 'unreloaded' }], [], 'waiting'],
  [[{ code: 'token_file_not_reloaded', problem: 'disk_full' }], [], 'blocked'],
  [[{ code: 'quiet_window' }, { code: 'from_a_newer_hub' }], [], 'blocked'],
])('blockers %j and items %j are %s', (blockers, unverified, verdict) => {
  expect(judgePhase({ blockers, unverified }).verdict).toBe(verdict);
});

it.each<[string, string, oldAt: number, newSince: number, isListed: boolean]>([
  ['switched with its host', 'curl/8.5.0', 1, 2, false],
  ['has its own name and was repaired', 'backup/1', 60, 120, false],
  ['has a generic name', 'curl/8.5.0', 60, 120, true],
  ['alternates between the versions', 'backup/1', 60, 2, true],
])('a caller that last sent the new version and %s', (_what, userAgent, oldAt, newSince, isListed) => {
  const program = { address: '10.0.0.1', userAgent, host: null, verifier: 'a/api' };
  const old: Caller = { ...program, version: 1, atMs: oldAt * 1_000 };
  const uses = [old, { ...program, version: 2, sinceMs: newSince * 1_000, atMs: 200_000 }];
  expect(callersNotSwitched(uses, tokenRotation('observe', { phaseStartedAtMs: 0 }), 1_000)).toEqual(
    isListed ? [{ ...old, isAmbiguous: true }] : [],
  );
});

it('a plan names roles, known obstacles and the time', () => {
  expect(findRoles([...healthy, caller('caller:ci')])).toEqual({
    services: ['a/api'],
    listeners: ['replica:local', 'a'],
    senders: ['a', 'caller:ci'],
    assumedSenders: ['a/cron'],
  });
  const fleet = [...healthy, host('b', { fresh: false }), service('a/db', { reportsUsage: false })];
  expect(predictBlockers(fleet, 0).map(({ who, code }) => `${who} ${code}`)).toEqual([
    'b host_offline',
    'a/db usage_unreported',
  ]);
  expect(estimateDuration({ hosts: 21, batch: 10, heartbeatMs: 10, observeMs: 1_000 })).toEqual({
    switchMs: 50,
    observeMs: 1_000,
    totalMs: 1_070,
  });
});

it('a caller that last sent the old version stops a rotation whose other items only warn', () => {
  const observe = tokenRotation('observe');
  const stops = (more: Partial<TokenEvidence>) =>
    waitsForOperator(observe, findUnverified(observe, evidence([...healthy, redis('b')], more)));
  const callersBehind = [{ verifier: 'a/api', version: 1, address: '10.0.0.9', userAgent: 'job', host: null, atMs: 0 }];
  expect(stops({})).toBe(true);
  expect(stops({ warnsBecause: 'upgrade' })).toBe(false);
  expect(stops({ warnsBecause: 'upgrade', callersBehind })).toBe(true);
});

it('predicts that `auto: all` waits for a self-reported probe, also where items only warn', () => {
  const stop = (auto: 'all' | 'to_disable', given: TokenEvidence, excluded: string[] = []) =>
    predictStop(
      chooseKind({}),
      tokenRotation('accept', { excluded, terms: { auto, batch: 1, deadlineMs: null } }),
      given,
    );
  const lenient = evidence(healthy, { warnsBecause: 'setting' });
  const waits = { phase: 'observe', items: [], isSelfReported: true };
  expect(stop('all', evidence(healthy))).toEqual(waits);
  expect(stop('all', lenient)).toEqual(waits);
  expect(stop('all', evidence([...healthy, redis('b')]))).toMatchObject({ phase: 'accept', isSelfReported: true });
  expect(stop('all', lenient, ['a/api'])).toBeUndefined();
  expect(stop('to_disable', evidence(healthy))).toBeUndefined();
});
