import { describe, expect, it } from 'vitest';
import type { PauseReason, Rotation } from '../model/phases.ts';
import { invitedHost, registeredHost, rotationIn } from '../model/registry.fixture.ts';
import type { RegisteredHost } from '../model/registry.ts';
import { type Batch, type BatchPolicy, planBatch } from './batch.ts';

/** Not switched, still with the old version. */
function waiting(id: string, changes: Partial<RegisteredHost> = {}): RegisteredHost {
  return registeredHost(id, { switched: false, provenVersion: 1, ...changes });
}

/** Switched, but has not used the new version yet. */
function switching(id: string, changes: Partial<RegisteredHost> = {}): RegisteredHost {
  return registeredHost(id, { provenVersion: 1, ...changes });
}

function plan(
  participants: readonly RegisteredHost[],
  changes: Partial<Rotation> = {},
  batch: BatchPolicy['batch'] = 'everyone',
): Batch {
  return planBatch(rotationIn('switch', changes), participants, { batch });
}

function summary(batch: Batch): string {
  if (batch.kind === 'paused') return `paused: ${JSON.stringify(batch.because)}`;
  if (batch.kind === 'resumed') return `resumed by ${batch.host}`;
  return `canary ${batch.canary ?? '-'}, switch ${batch.participants.join(' ') || '-'}`;
}

type Case = readonly [what: string, participants: readonly RegisteredHost[], rotation: Partial<Rotation>, then: string];

// biome-ignore format: a table
const cases: readonly Case[] = [
  ['one host is the canary', [waiting('b'), waiting('a')], {}, 'canary a, switch a'],
  ['an offline host is not', [waiting('a', { fresh: false }), waiting('b')], {}, 'canary b, switch b'],
  ['a host without a pinned key is not', [waiting('a', { pin: 'none' }), waiting('b')], {}, 'canary b, switch b'],
  ['a suspended host is not', [waiting('a', { status: 'suspended' }), waiting('b')], {}, 'canary b, switch b'],
  ['an excluded host is not', [waiting('a'), waiting('b')], { excluded: ['a'] }, 'canary b, switch b'],
  ['no host can be the canary: wait', [waiting('a', { fresh: false }), invitedHost('b')], {}, 'canary -, switch -'],
  ['the canary is switching: wait', [switching('a'), waiting('b')], { canary: 'a' }, 'canary a, switch -'],
  ['the canary stays the same', [waiting('a'), switching('b')], { canary: 'b' }, 'canary b, switch -'],
  ['the canary was chosen but not switched, because of a crash', [waiting('a'), waiting('b')], { canary: 'b' }, 'canary b, switch b'],
  ['the canary was excluded: another one', [switching('a'), waiting('b')], { canary: 'a', excluded: ['a'] }, 'canary b, switch b'],
  ['a host was switched but not stored as canary', [switching('a'), waiting('b')], {}, 'canary a, switch -'],
  ['the canary is offline: another one', [switching('a', { fresh: false }), waiting('b')], { canary: 'a' }, 'canary b, switch b'],
  ['the canary was removed: another one', [waiting('b')], { canary: 'a' }, 'canary b, switch b'],
  ['the canary was evicted: another one', [switching('a', { status: 'evicted' }), waiting('b')], { canary: 'a' }, 'canary b, switch b'],
  ['the canary refuses its delivery: another one', [switching('a', { refusal: 'disk_full' }), waiting('b')], { canary: 'a' }, 'canary b, switch b'],
  ['the only possible canary refuses: wait for it', [switching('a', { refusal: 'disk_full' }), waiting('b', { fresh: false })], { canary: 'a' }, 'canary a, switch -'],
  ['an excluded host refuses: another canary', [switching('a', { refusal: 'disk_full' }), waiting('b')], { canary: 'a', excluded: ['a'] }, 'canary b, switch b'],
  ['a refusal of an earlier assignment does not pause', [waiting('a', { refusal: 'disk_full' }), waiting('b')], {}, 'canary b, switch b'],
  ['the canary uses the new version: all others, including offline ones', [registeredHost('a'), waiting('b'), waiting('c', { fresh: false }), invitedHost('d')], { canary: 'a' }, 'canary a, switch b c d'],
  ['an earlier canary uses the new version: all others', [registeredHost('a', { fresh: false }), switching('b'), waiting('c')], { canary: 'b' }, 'canary b, switch c'],
  ['evicted hosts are not switched', [registeredHost('a'), waiting('b', { status: 'evicted' })], { canary: 'a' }, 'canary a, switch -'],
  ['a host that joined later is switched too', [registeredHost('a'), switching('b'), waiting('c')], { canary: 'a' }, 'canary a, switch c'],
  ['a refusal after the canary delays no other host', [registeredHost('a'), switching('b', { refusal: 'disk_full' }), waiting('c')], { canary: 'a' }, 'canary a, switch c'],
  ['a host with an unreadable assignment cannot be the canary', [waiting('a', { unreadable: ['assignment'] }), waiting('b')], {}, 'canary b, switch b'],
  ['the assignment of the canary is unreadable: another one', [switching('a', { unreadable: ['assignment'] }), waiting('b')], { canary: 'a' }, 'canary b, switch b'],
  ['a host with an unreadable assignment gets no new one', [registeredHost('a'), waiting('b', { unreadable: ['assignment'] }), waiting('c', { unreadable: ['keys'] })], { canary: 'a' }, 'canary a, switch c'],
  ['paused: no host', [registeredHost('a'), waiting('b')], { canary: 'a', pausedBecause: { reason: 'operator' } }, 'canary a, switch -'],
  ['an empty registry: no host', [], {}, 'canary -, switch -'],
];

describe('batches for the master key', () => {
  it.each(cases)('%s', (_what, participants, rotation, then) => {
    expect(summary(plan(participants, rotation))).toBe(then);
    expect(plan(participants, rotation).kind).toBe('switch');
  });

  it('prefer a canary whose next heartbeat is due soon, but is not yet on its way', () => {
    const participants = Object.entries({ a: 900, b: 100, c: 300, d: 200 }).map(([id, lastSeenAtMs]) =>
      waiting(id, { lastSeenAtMs }),
    );
    const after = (canarySeenAfterMs: number) =>
      summary(planBatch(rotationIn('switch'), participants, { batch: 'everyone', canarySeenAfterMs }));
    expect(after(150)).toBe('canary d, switch d');
    expect(after(1_000)).toBe('canary a, switch a');
  });

  it('wait for the canary only for a limited time', () => {
    const participants = [switching('a'), waiting('b'), waiting('c', { fresh: false })];
    const at = (canaryIsOver: boolean) =>
      summary(planBatch(rotationIn('switch', { canary: 'a' }), participants, { batch: 'everyone', canaryIsOver }));
    expect(at(false)).toBe('canary a, switch -');
    expect(at(true)).toBe('canary a, switch b c');
    const paused = rotationIn('switch', { canary: 'a', pausedBecause: { reason: 'operator' } });
    expect(summary(planBatch(paused, participants, { batch: 'everyone', canaryIsOver: true }))).toBe(
      'canary a, switch -',
    );
  });

  it.each(['planned', 'accept', 'observe', 'disable', 'done', 'reverting', 'withdrawing', 'rolled_back'] as const)(
    'switch no host in %s',
    (phase) => {
      expect(planBatch(rotationIn(phase), [waiting('a')], { batch: 'everyone' })).toMatchObject({ participants: [] });
    },
  );
});

describe('batches for shared tokens', () => {
  const proven = [registeredHost('a'), registeredHost('b')];

  it('have the configured size, and no offline host', () => {
    const participants = [...proven, waiting('c', { fresh: false }), waiting('d'), waiting('e')];
    expect(summary(plan(participants, { canary: 'a' }, 1))).toBe('canary a, switch d');
    expect(summary(plan(participants, { canary: 'a' }, 2))).toBe('canary a, switch d e');
    expect(summary(plan(participants, { canary: 'a' }, 9))).toBe('canary a, switch d e');
  });

  it('include a host that is online without its certificate', () => {
    const participants = [...proven, waiting('c', { fresh: false, lacksCertificate: true })];
    expect(summary(plan(participants, { canary: 'a' }, 1))).toBe('canary a, switch c');
  });

  it('include an offline host only if it is excluded, because it then delays nobody', () => {
    const participants = [...proven, waiting('c', { fresh: false })];
    expect(summary(plan(participants, { canary: 'a' }, 1))).toBe('canary a, switch -');
    expect(summary(plan(participants, { canary: 'a', excluded: ['c'] }, 1))).toBe('canary a, switch c');
  });

  it('wait until all hosts of the last batch use the new version, unless they are excluded', () => {
    const participants = [...proven, switching('c'), waiting('d')];
    expect(summary(plan(participants, { canary: 'a' }, 2))).toBe('canary a, switch -');
    expect(summary(plan(participants, { canary: 'a', excluded: ['c'] }, 2))).toBe('canary a, switch d');
  });

  it('do not wait for a host that went offline during its batch', () => {
    const participants = [...proven, switching('c', { fresh: false }), waiting('d')];
    expect(summary(plan(participants, { canary: 'a' }, 2))).toBe('canary a, switch d');
  });

  it('wait while the last batch reloads', () => {
    const at = (isSettling: boolean) =>
      summary(planBatch(rotationIn('switch', { canary: 'a' }), [...proven, waiting('c')], { batch: 2, isSettling }));
    expect([at(true), at(false)]).toEqual(['canary a, switch -', 'canary a, switch c']);
  });

  it('wait for the canary without a limit', () => {
    const participants = [switching('a'), waiting('b')];
    const batch = planBatch(rotationIn('switch', { canary: 'a' }), participants, { batch: 1, canaryIsOver: true });
    expect(summary(batch)).toBe('canary a, switch -');
    const first = planBatch(rotationIn('switch'), [waiting('a'), waiting('b')], { batch: 1, canaryIsOver: true });
    expect(summary(first)).toBe('canary a, switch a');
  });

  it('continue with another canary if the first one was excluded', () => {
    const participants = [switching('a'), waiting('b'), waiting('c')];
    expect(summary(plan(participants, { canary: 'a' }, 1))).toBe('canary a, switch -');
    expect(summary(plan(participants, { canary: 'a', excluded: ['a'] }, 1))).toBe('canary b, switch b');
  });

  it('pause if a host refuses, unless it is excluded', () => {
    const refusing = switching('c', { refusal: 'disk_full' });
    expect(summary(plan([refusing, waiting('d')], { canary: 'c' }, 1))).toBe(
      'paused: {"host":"c","problem":"disk_full"}',
    );
    expect(summary(plan([...proven, refusing, waiting('d')], { canary: 'a' }, 1))).toBe(
      'paused: {"host":"c","problem":"disk_full"}',
    );
    expect(summary(plan([...proven, refusing, waiting('d')], { canary: 'a', excluded: ['c'] }, 1))).toBe(
      'canary a, switch d',
    );
  });

  it('resume after a refusal if the host has used the new version', () => {
    const refused = { host: 'c', problem: 'disk_full' };
    const paused = (participants: readonly RegisteredHost[], pausedBecause: PauseReason = refused) =>
      summary(plan([...proven, ...participants, waiting('d')], { canary: 'a', pausedBecause }, 1));
    expect(paused([registeredHost('c')])).toBe('resumed by c');
    expect(paused([switching('c')])).toBe('canary a, switch -');
    expect(paused([registeredHost('c')], { reason: 'c' })).toBe('canary a, switch -');
    expect(paused([registeredHost('c')], { ...refused, host: 'cc' })).toBe('canary a, switch -');
  });

  it.each([0, -1, Number.NaN])('cannot have the size %d', (batch) => {
    expect(() => plan(proven, {}, batch)).toThrow('a batch needs at least one participant');
  });
});
