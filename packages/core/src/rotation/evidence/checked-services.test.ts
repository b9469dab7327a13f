/** What the check of a server means for blockers, unverified items, batches and the automatic rollback. */
import { describe, expect, it } from 'vitest';
import { findBlockers, findUnverified } from '../../legacy/secret-kinds.ts';
import { requireOfKey } from '../../secret-kinds/keys/key-requirements.ts';
import {
  observedParticipants,
  participant,
  recorded,
  refusesOld,
  replica,
  service,
  tokenPolicy,
  tokenRotation,
} from '../model/participant.fixture.ts';
import type { Participant, TokenFileState } from '../model/participant.ts';
import type { Phase, Rotation } from '../model/phases.ts';
import { now } from '../model/registry.fixture.ts';
import { GROWING_BATCH, planGrowth } from '../pacing/batch-growth.ts';
import { findRoles, predictBlockers } from '../requirements/plan.ts';
import { everyCheckPassed, everyHostSearched } from '../requirements/token-requirements.ts';
import { answersOf, decideReturn } from '../steps/return-hosts.ts';

type Changes = Partial<Participant>;

const answers = (accepts: number[], refuses: number[] = []) => ({ probe: { accepts, refuses, randomRefused: true } });
const file: TokenFileState = { name: 'token', isCurrent: true, isReloaded: true, problem: null, checksTokens: false };
const unswitched = { switched: false, provenVersion: 1 } as const;
const noCounter = { reportsUsage: false, evidence: null } as const;
const untested = { probe: null } as const;
const inconclusive = { probe: null, problem: 'check_inconclusive' } as const;
const twoVersions = { check: 'two_versions' } as const;
const oneVersion = { check: 'one_version', ...noCounter } as const;
const front = { check: 'front', ...noCounter } as const;
const health = { check: 'health', verifies: false, ...noCounter, ...answers([]) } as const;

describe('the blockers of a checked server', () => {
  function find(phase: Phase, changes: Changes, rotation: Partial<Rotation> = {}) {
    const participants = [replica(), service('a/check', changes)];
    return findBlockers(tokenRotation(phase, rotation), observedParticipants(participants), tokenPolicy, now).filter(
      ({ who }) => who === 'a/check',
    );
  }

  // biome-ignore format: a table
  const cases: readonly (readonly [Phase, what: string, Changes, code: string])[] = [
    ['accept', 'accepts both versions', twoVersions, 'none'],
    ['accept', 'has no result yet', { ...twoVersions, ...untested }, 'service_not_probed'],
    ['accept', 'has an inconclusive check', { ...twoVersions, ...inconclusive }, 'service_not_probed'],
    ['accept', 'has a secondary, and rejects the new version', { ...twoVersions, ...answers([1], [2]) }, 'version_rejected'],
    ['accept', 'accepts a random value', { ...twoVersions, probe: { accepts: [1, 2], refuses: [], randomRefused: false } }, 'any_token_accepted'],
    ['accept', 'has one version, and rejects the new one', { ...oneVersion, ...answers([1], [2]) }, 'none'],
    ['accept', 'has one version, which is the new one already', { ...oneVersion, ...answers([2], [1]) }, 'none'],
    ['accept', 'has one version, and rejects both', { ...oneVersion, ...answers([], [1, 2]) }, 'version_rejected'],
    ['accept', 'is a vendor, and rejects the new version', { ...oneVersion, check: 'vendor', ...answers([1], [2]) }, 'version_rejected'],
    ['accept', 'is a vendor, and accepts only the new version', { ...oneVersion, check: 'vendor', ...answers([2], [1]) }, 'none'],
    ['accept', 'has one version, and no result yet', { ...oneVersion, ...untested }, 'service_not_probed'],
    ['accept', 'rejects the new version through its front', { ...front, ...answers([1], [2]) }, 'version_rejected'],
    ['accept', 'has only a health check', health, 'none'],
    ['switch', 'accepts the new version', { ...oneVersion, ...answers([2]) }, 'none'],
    ['switch', 'has no result since its host switched', { ...oneVersion, ...untested }, 'service_not_probed'],
    ['switch', 'rejects the new version after its host switched', { ...oneVersion, ...answers([1], [2]) }, 'version_rejected'],
    ['switch', 'rejects the new version before its host switches', { ...oneVersion, ...unswitched, ...answers([1], [2]) }, 'none'],
    ['switch', 'passes its health check', health, 'none'],
    ['switch', 'fails its health check', { ...health, ...inconclusive }, 'service_not_probed'],
    ['switch', 'has a probe instead of a check, and no result', untested, 'none'],
    ['observe', 'has counted no request for the whole window', twoVersions, 'none'],
    ['observe', 'has lost the new version', { ...twoVersions, ...answers([1], [2]) }, 'version_rejected'],
    ['observe', 'has no result', { ...twoVersions, ...untested }, 'service_not_probed'],
    ['observe', 'has two versions and no counter', { ...twoVersions, ...noCounter }, 'usage_unreported'],
    ['observe', 'has not reported its counter yet', { ...twoVersions, evidence: null }, 'usage_unknown'],
    ['observe', 'has stopped reporting its counter', { ...twoVersions, evidence: recorded(now - 9_000, now - 101) }, 'usage_unknown'],
    ['observe', 'has an unusable counter', { ...twoVersions, problem: 'usage_metric_unusable' }, 'service_not_probed'],
    ['observe', 'has counted for less than the window', { ...twoVersions, evidence: recorded(now - 500, now) }, 'quiet_window'],
    ['observe', 'has one version and no counter', { ...oneVersion, ...answers([2]) }, 'none'],
    ['observe', 'has a front that counts for it', front, 'none'],
    ['disable', 'rejects the old version', { ...twoVersions, probe: refusesOld }, 'none'],
    ['disable', 'still accepts the old version', twoVersions, 'version_accepted'],
    ['disable', 'was not asked about the old version', { ...oneVersion, ...answers([2]) }, 'version_accepted'],
    ['disable', 'has no result', { ...oneVersion, ...untested }, 'service_not_probed'],
    ['reverting', 'accepts the old version again', { ...oneVersion, ...unswitched, ...answers([1], [2]) }, 'none'],
    ['reverting', 'has no result since its host went back', { ...oneVersion, ...unswitched, ...untested }, 'service_not_probed'],
    ['reverting', 'still accepts only the new version', { ...oneVersion, ...unswitched, ...answers([2], [1]) }, 'version_rejected'],
    ['withdrawing', 'rejects the withdrawn version', { ...twoVersions, ...answers([1], [2]) }, 'none'],
    ['withdrawing', 'still accepts the withdrawn version', twoVersions, 'version_accepted'],
  ];

  it.each(cases)('in %s, if it %s', (phase, _what, changes, expected) => {
    expect(find(phase, changes).map(({ code }) => code)).toEqual(expected === 'none' ? [] : [expected]);
  });

  it.each<Phase>(['accept', 'switch', 'observe', 'disable'])('blame the check for a wrong answer in %s', (phase) => {
    const failing = { ...twoVersions, ...answers([1], [2]) };
    expect(find(phase, failing)).toMatchObject([{ problem: 'check_failed' }]);
    expect(find(phase, failing, { excluded: ['a/check'] })).toEqual([]);
  });

  it('include a missing result in the switch phase of a rehearsal', () => {
    const rehearsal = { reason: 'rehearsal' } as const;
    expect(find('switch', { ...twoVersions, ...untested }, rehearsal)).toMatchObject([{ code: 'service_not_probed' }]);
    expect(find('switch', twoVersions, rehearsal)).toEqual([]);
  });

  it.each(['switch', 'observe', 'reverting'] as const)('are also required of a key in %s', (phase) => {
    expect(requireOfKey(everyHostSearched)[phase]).toContain(everyCheckPassed);
  });

  it('report a counted request, unless the request may be from before the phase', () => {
    const countedAt = (lastUseMs: number) =>
      find('observe', { ...twoVersions, evidence: { ...recorded(lastUseMs, now), count: 1, uses: 1, lastUseMs } });
    expect(countedAt(now - 10)).toMatchObject([
      { code: 'old_version_counted', version: 1, atMs: now - 10, untilMs: now + 990 },
    ]);
    expect(countedAt(now - 450)).toMatchObject([{ code: 'quiet_window', untilMs: now + 550 }]);
    expect(countedAt(now - 1_000)).toEqual([]);
  });
});

describe('the unverified items of a checked server', () => {
  function itemsIn(phase: Phase, changes: Changes, excluded: readonly string[] = []): string[] {
    const participants = [replica(), participant('a', { tokenFiles: [file] }), service('a/check', changes)];
    const evidence = { participants, callersBehind: [], hasLostCallers: false, acceptances: [] };
    return findUnverified(tokenRotation(phase, { excluded }), evidence)
      .filter(({ code }) => code === 'one_version' || code === 'no_service')
      .map(({ who, code }) => `${who} ${code}`);
  }

  it.each<[string, Changes, string[]]>([
    ['two versions', twoVersions, []],
    ['a front', front, []],
    ['one version', oneVersion, ['a/check one_version']],
    ['one version at a vendor', { ...oneVersion, check: 'vendor' }, []],
    ['only a health check', health, ['api no_service']],
  ])('with %s', (_what, changes, expected) => {
    expect([itemsIn('accept', changes), itemsIn('observe', changes)]).toEqual([expected, expected]);
  });

  it('leave out one_version after the old version is disabled, and for an excluded server', () => {
    expect(itemsIn('disable', oneVersion)).toEqual([]);
    expect(itemsIn('accept', oneVersion, ['a/check'])).toEqual(['api no_service']);
  });
});

describe('the plan of a rotation', () => {
  it('lists a check as a service, but not a health check', () => {
    expect(findRoles([service('a/check', oneVersion), service('b/check', health)]).services).toEqual(['a/check']);
  });

  it('does not assume that a file with a secondary is only for sending', () => {
    const hosts = [
      participant('a', { tokenFiles: [{ ...file, hasSecondary: true }] }),
      participant('b', { tokenFiles: [file] }),
    ];
    expect(findRoles(hosts).assumedSenders).toEqual(['b/token']);
  });

  it('predicts no rejection for a health check, which lists no accepted version', () => {
    const predict = (check: string) => predictBlockers([service('a/check', { check, ...answers([]) })], now);
    expect(predict('health')).toEqual([]);
    expect(predict('one_version')).toMatchObject([{ code: 'version_rejected' }]);
  });
});

describe('the batch after the first host', () => {
  const HEARTBEAT_MS = 10_000;
  const DAY_MS = 86_400_000;

  function plan(changes: Changes, afterMs: number, excluded: readonly string[] = []): string {
    const waiting = Array.from({ length: 11 }, (_, at) => [
      participant(`h${at}`, unswitched),
      service(`h${at}/check`, { ...twoVersions, ...unswitched }),
    ]);
    const first = [participant('a', { tokenFiles: [file], assignedAtMs: now }), service('a/check', changes)];
    const rotation = tokenRotation('switch', {
      excluded,
      terms: { auto: 'off', batch: GROWING_BATCH, deadlineMs: null },
    });
    const { batch, isSettling } = planGrowth(rotation, [...first, ...waiting.flat()], now + afterMs, HEARTBEAT_MS);
    return isSettling ? 'waits' : `has size ${batch}`;
  }

  it.each<[string, string, Changes, number]>([
    ['has size 2', 'a passed check', { ...twoVersions, ...answers([2]) }, 0],
    ['has size 2', 'a passed health check', health, 0],
    ['waits', 'a check that has run for a minute', { ...twoVersions, ...untested }, 60_000],
    ['has size 1', 'a result that never comes', { ...twoVersions, ...untested }, DAY_MS],
    ['waits', 'a rejected new version', { ...twoVersions, ...answers([1], [2]) }, DAY_MS],
    ['waits', 'an inconclusive check', { ...twoVersions, ...inconclusive }, DAY_MS],
    ['waits', 'a failed health check', { ...health, ...inconclusive }, DAY_MS],
    ['has size 2', 'a check that was removed', { ...twoVersions, ...inconclusive, isGone: true }, 0],
  ])('%s after %s', (expected, _what, changes, afterMs) => {
    expect(plan(changes, afterMs)).toBe(expected);
  });

  it('ignores a failed check that the operator has excluded', () => {
    expect(plan({ ...twoVersions, ...answers([1], [2]) }, 0, ['a/check'])).toBe('has size 2');
  });
});

describe('the automatic rollback', () => {
  it.each<[string, string, Changes]>([
    ['begins', 'with one version rejects the new one after its switch', { ...oneVersion, ...answers([1], [2]) }],
    ['begins', 'with a secondary rejects the new version', { ...twoVersions, ...unswitched, ...answers([1], [2]) }],
    ['does not begin', 'with one version has yet to switch', { ...oneVersion, ...unswitched, ...answers([1], [2]) }],
    ['does not begin', 'accepts the new version', { ...oneVersion, ...answers([2]) }],
    ['does not begin', 'has an inconclusive check', { ...oneVersion, ...inconclusive }],
    ['does not begin', 'fails its health check', { ...health, ...inconclusive }],
  ])('%s if a server %s', (expected, _what, changes) => {
    const rotation = tokenRotation('switch');
    const facts = {
      answers: answersOf(rotation, [service('a/check', changes)]),
      returns: { count: 0, fixedAtMs: null },
      isOldRevoked: false,
    };
    expect(decideReturn(rotation, facts, now, 1)?.kind).toBe(expected === 'begins' ? 'returned' : undefined);
  });
});
