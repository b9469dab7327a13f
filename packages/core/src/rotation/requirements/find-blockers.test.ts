import { describe, expect, it } from 'vitest';
import { findBlockers } from '../../legacy/secret-kinds.ts';
import type { Blocker, Reason } from '../model/blocker.ts';
import type { EvidencePolicy, Observations } from '../model/observations.ts';
import type { Phase, Rotation } from '../model/phases.ts';
import { invitedHost, now, observed, registeredHost, rotationIn } from '../model/registry.fixture.ts';
import type { RegisteredHost } from '../model/registry.ts';

const policy: EvidencePolicy = { quietWindowMs: 1_000, reportedWithinMs: 100 };

function find(rotation: Rotation, observations: Observations): readonly Blocker[] {
  return findBlockers(rotation, observations, policy, now);
}

function summary(blockers: readonly Blocker[]): string {
  return blockers.map(({ who, code }) => `${who}: ${code}`).join(', ') || 'none';
}

const open: Partial<Observations> = { verifyUntilMs: now + 1 };
const leak: Partial<Rotation> = { reason: 'leak' };
const good = registeredHost('agent-1');
const old = registeredHost('agent-2', { provenVersion: 1, disabled: false });
const unknown = registeredHost('agent-2', { provenVersion: null, disabled: false });
const evicted: RegisteredHost = { ...invitedHost('agent-2'), status: 'evicted' };

function holding(...holds: readonly number[]): Partial<Observations> {
  return {
    replicas: [
      { id: 'hub-1', holds: [1, 2], sinceMs: 0 },
      { id: 'hub-2', holds, sinceMs: 7 },
    ],
  };
}

type Case = readonly [
  what: string,
  phase: Phase,
  hosts: readonly RegisteredHost[],
  Partial<Observations>,
  Partial<Rotation>,
  then: string,
];

// biome-ignore format: a table
const cases: readonly Case[] = [
  ['nothing is required before it begins', 'planned', [], {}, {}, 'none'],
  ['both replicas accept both versions', 'accept', [old], { ...open, ...holding(2, 1) }, {}, 'none'],
  ['one replica lacks the new version', 'accept', [good], { ...open, ...holding(1) }, {}, 'hub-2: replica_outdated'],
  ['one replica lacks the old version', 'accept', [good], { ...open, ...holding(2) }, {}, 'hub-2: replica_outdated'],
  ['the old version is refused, so no replica needs it', 'accept', [good], holding(2), {}, 'none'],
  ['the old version is refused, but one replica lacks the new one', 'accept', [good], holding(1), {}, 'hub-2: replica_outdated'],
  ['no replica', 'accept', [good], { replicas: [] }, {}, 'hub: replica_missing'],
  ['a replica lacks the new version after a leak', 'accept', [good], holding(1), leak, 'hub-2: replica_outdated'],

  ['all hosts use the new version', 'switch', [good], open, {}, 'none'],
  ['one uses the old version', 'switch', [good, old], open, {}, 'agent-2: version_unused'],
  ['the version of one is unknown', 'switch', [good, unknown], open, {}, 'agent-2: version_unused'],
  ['one is offline', 'switch', [good, { ...old, fresh: false }], open, {}, 'agent-2: host_offline'],
  ['one is suspended', 'switch', [good, { ...old, status: 'suspended' }], open, {}, 'agent-2: host_suspended'],
  ['one is invited', 'switch', [good, invitedHost('agent-2')], open, {}, 'agent-2: host_not_joined'],
  ['one is excluded', 'switch', [good, old], open, { excluded: ['agent-2'] }, 'none'],
  ['another one is excluded', 'switch', [good, old], open, { excluded: ['agent-1'] }, 'agent-2: version_unused'],
  ['one was evicted', 'switch', [good, evicted], open, {}, 'none'],
  ['an empty registry', 'switch', [], open, {}, 'registry: empty_registry'],
  ['all hosts are excluded', 'switch', [old], open, { excluded: ['agent-2'] }, 'none'],
  ['one sends the old version again', 'switch', [registeredHost('agent-2', { sendsOld: true })], open, {}, 'none'],
  ['after a leak, before the deadline', 'switch', [good, old], open, leak, 'agent-2: version_unused'],
  ['after a leak, after the deadline', 'switch', [good, old], {}, leak, 'none'],
  ['planned, after the deadline', 'switch', [good, old], {}, {}, 'agent-2: version_unused'],

  ['all hosts use the new version', 'observe', [good], {}, {}, 'none'],
  ['the deadline has passed', 'observe', [good], { verifyUntilMs: now }, {}, 'none'],
  ['the deadline has not passed', 'observe', [good], open, {}, 'master: deadline_pending'],
  ['the deadline has not passed after a leak', 'observe', [good], open, leak, 'master: deadline_pending'],
  ['one uses the old version', 'observe', [good, old], {}, {}, 'agent-2: version_unused'],
  ['the version of one is unknown', 'observe', [good, unknown], {}, {}, 'agent-2: version_unused'],
  ['one has no pinned key', 'observe', [good, registeredHost('agent-2', { pin: 'none' })], {}, {}, 'agent-2: host_key_missing'],
  ['one pinned key is unreadable', 'observe', [good, registeredHost('agent-2', { pin: 'unreadable' })], {}, {}, 'agent-2: host_key_missing'],
  ['one is unreadable', 'switch', [good, registeredHost('agent-2', { unreadable: ['assignment'] })], {}, {}, 'agent-2: host_data_damaged'],
  ['one is unreadable', 'observe', [good, registeredHost('agent-2', { unreadable: ['keys'] })], {}, {}, 'agent-2: host_data_damaged'],
  ['one is unreadable', 'disable', [good, registeredHost('agent-2', { unreadable: ['assignment'] })], {}, {}, 'agent-2: host_data_damaged'],
  ['an excluded host is unreadable', 'observe', [good, registeredHost('agent-2', { unreadable: ['assignment'] })], {}, { excluded: ['agent-2'] }, 'none'],
  ['a host is unreadable after a leak', 'observe', [good, registeredHost('agent-2', { unreadable: ['assignment'] })], {}, leak, 'none'],
  ['an excluded host has no pinned key', 'observe', [good, registeredHost('agent-2', { pin: 'none' })], {}, { excluded: ['agent-2'] }, 'none'],
  ['one sends the old version again', 'observe', [good, registeredHost('agent-2', { sendsOld: true })], {}, {}, 'agent-2: switched_back'],
  ['one sends the old version again after a leak', 'observe', [good, registeredHost('agent-2', { sendsOld: true })], {}, leak, 'none'],
  ['one was added later', 'observe', [good, invitedHost('agent-2')], {}, {}, 'agent-2: host_not_joined'],
  ['an empty registry', 'observe', [], {}, {}, 'registry: empty_registry'],

  ['all hosts disabled the old version', 'disable', [good], {}, {}, 'none'],
  ['one still accepts the old version', 'disable', [good, registeredHost('agent-2', { disabled: false })], {}, {}, 'agent-2: disable_unconfirmed'],
  ['one is excluded', 'disable', [good, registeredHost('agent-2', { disabled: false })], {}, { excluded: ['agent-2'] }, 'none'],
  ['an empty registry after a leak', 'switch', [], {}, leak, 'registry: empty_registry'],
  ['one still accepts the old version after a leak', 'disable', [good, registeredHost('agent-2', { disabled: false })], {}, leak, 'none'],
];

describe('the blockers of the master key', () => {
  it.each(cases)('%s (%s)', (_what, phase, hosts, changes, rotation, then) => {
    expect(summary(find(rotationIn(phase, rotation), observed(hosts, changes)))).toBe(then);
  });

  it('are sorted', () => {
    const hosts = ['c', 'a', 'b'].map((id) => registeredHost(id, { sendsOld: true, pin: 'none' }));
    const one = find(rotationIn('observe'), observed(hosts));
    const other = find(rotationIn('observe'), observed([...hosts].reverse()));
    expect(one).toEqual(other);
    expect(one.map(({ who, code }) => `${who} ${code}`)).toEqual([
      'a host_key_missing',
      'a switched_back',
      'b host_key_missing',
      'b switched_back',
      'c host_key_missing',
      'c switched_back',
    ]);
  });

  it('have a start time', () => {
    const first = (phase: Phase, hosts: readonly RegisteredHost[], changes: Partial<Observations> = {}) =>
      find(rotationIn(phase), observed(hosts, changes))[0];
    const sinceMs = now - 500;
    expect(first('observe', [good], open)).toEqual({
      who: 'master',
      code: 'deadline_pending',
      sinceMs,
      untilMs: now + 1,
    });
    expect(first('switch', [old])).toEqual({ who: 'agent-2', code: 'version_unused', sinceMs, version: 2 });
    expect(first('switch', [])).toEqual({ who: 'registry', code: 'empty_registry', sinceMs });
    expect(first('accept', [good], holding(1))).toEqual({ who: 'hub-2', code: 'replica_outdated', sinceMs: 7 });
    expect(first('accept', [good], { replicas: [] })).toEqual({ who: 'hub', code: 'replica_missing', sinceMs });
  });

  it.each<readonly [Partial<RegisteredHost>, Reason]>([
    [{}, { code: 'version_unused', version: 2 }],
    [{ status: 'invited' }, { code: 'host_not_joined' }],
    [{ status: 'suspended' }, { code: 'host_suspended' }],
    [{ pin: 'unreadable' }, { code: 'host_key_missing' }],
    [{ unreadable: ['keys'], status: 'suspended' }, { code: 'host_data_damaged' }],
    [{ refusal: 'disk_full' }, { code: 'delivery_refused', problem: 'disk_full' }],
    [
      { refusal: 'disk_full', fresh: false },
      { code: 'delivery_refused', problem: 'disk_full' },
    ],
    // The last heartbeat of an offline host is known, but not its current version.
    [
      { fresh: false, lastSeenAtMs: 5 },
      { code: 'host_offline', atMs: 5 },
    ],
    [{ fresh: false, lastSeenAtMs: null }, { code: 'host_offline' }],
  ])('say why a host has not used the new version: %j', (changes, reason) => {
    const blockers = find(rotationIn('switch'), observed([{ ...old, ...changes }]));
    expect(blockers).toEqual([{ who: 'agent-2', sinceMs: now - 500, ...reason }]);
  });

  it('do not exist after the end, nor in phases of other secrets', () => {
    expect(find(rotationIn('done'), observed([old]))).toEqual([]);
    expect(() => find(rotationIn('reverting'), observed([good]))).toThrow('master has no phase reverting');
  });
});
