import { describe, expect, it } from 'vitest';
import { detailsOf, refusalOf } from '../../refusal.fixture.ts';
import { sweepRegistry } from '../master-key/sweep.ts';
import type { Blocker } from '../model/blocker.ts';
import { isRunning, type Phase, phases } from '../model/phases.ts';
import { masterVersions, now, registeredHost, rotationIn } from '../model/registry.fixture.ts';
import { decideAdvance, decideExclude, decideRollback, listActions } from './advance.ts';

const offline: Blocker = { who: 'agent-1', code: 'host_offline', sinceMs: 0 };

describe('advancing', () => {
  it('goes from planned to done, one phase at a time', () => {
    let rotation = rotationIn('planned');
    const visited: Phase[] = ['planned'];
    while (isRunning(rotation)) {
      rotation = decideAdvance(rotation, [], rotation.phase, now);
      visited.push(rotation.phase);
    }
    expect(visited).toEqual(['planned', 'accept', 'switch', 'observe', 'disable', 'done']);
    expect(rotation.phaseStartedAtMs).toBe(now);
  });

  it('changes only the phase and its start, and leaves its argument as it was', () => {
    const rotation = rotationIn('accept', { excluded: ['web-9'], canary: 'web-1' });
    const before = structuredClone(rotation);
    const after = decideAdvance(rotation, [], 'accept', now + 5);
    expect(after).toEqual({ ...before, phase: 'switch', phaseStartedAtMs: now + 5 });
    expect(rotation).toEqual(before);
  });

  it('is refused for the second of two operators', () => {
    const moved = decideAdvance(rotationIn('accept'), [], 'accept', now);
    expect(refusalOf(() => decideAdvance(moved, [], 'accept', now))).toBe('rotation_moved_on');
    expect(refusalOf(() => decideAdvance(moved, [], 'switch', now))).toBe('accepted');
    expect(refusalOf(() => decideAdvance(rotationIn('done'), [], 'done', now))).toBe('rotation_moved_on');
  });

  it('is refused if there are blockers or the rotation is paused', () => {
    expect(refusalOf(() => decideAdvance(rotationIn('switch'), [offline], 'switch', now))).toBe('phase_blocked');
    const paused = rotationIn('switch', { pausedBecause: { host: 'agent-1', problem: 'disk_full' } });
    expect(refusalOf(() => decideAdvance(paused, [], 'switch', now))).toBe('rotation_paused');
  });
});

it('errors contain the phase or the names', () => {
  const twice = [offline, offline, { ...offline, who: 'b' }];
  expect(detailsOf(() => decideAdvance(rotationIn('switch'), twice, 'switch', now))).toEqual({
    blockers: ['agent-1', 'b'],
  });
  expect(detailsOf(() => decideAdvance(rotationIn('switch'), [], 'accept', now))).toEqual({ phase: 'switch' });
  expect(detailsOf(() => decideRollback(rotationIn('done', { secret: 'api' }), now))).toEqual({ phase: 'done' });
  expect(detailsOf(() => decideExclude(rotationIn('done'), [], []))).toEqual({ phase: 'done' });
  expect(detailsOf(() => decideExclude(rotationIn('switch'), ['z', 'y', 'z'], ['a']))).toEqual({ hosts: ['y', 'z'] });
});

describe('a rollback', () => {
  it.each([
    ['accept', 'withdrawing'],
    ['switch', 'reverting'],
    ['observe', 'reverting'],
  ] as const)('leads from %s to %s', (phase, to) => {
    const rotation = rotationIn(phase, { secret: 'api-token', pausedBecause: { reason: 'x' } });
    expect(decideRollback(rotation, now)).toMatchObject({ phase: to, phaseStartedAtMs: now, pausedBecause: null });
  });

  it.each(['planned', 'disable', 'done'] as const)('is not possible in %s', (phase) => {
    expect(refusalOf(() => decideRollback(rotationIn(phase, { secret: 'api-token' }), now))).toBe('no_rollback');
  });

  it('is not possible for the master key', () => {
    expect(refusalOf(() => decideRollback(rotationIn('switch'), now))).toBe('no_rollback');
  });

  it('ends, like every rotation', () => {
    for (const start of Object.keys(phases) as Phase[]) {
      let phase: Phase | null = start;
      let steps = 0;
      while (phase !== null && steps < 20) {
        phase = phases[phase].next;
        steps += 1;
      }
      expect(phase).toBeNull();
    }
  });
});

describe('excluding participants later', () => {
  const sweep = sweepRegistry([registeredHost('agent-1'), registeredHost('agent-2')], masterVersions(now), now);

  it('adds them to the excluded ones', () => {
    const rotation = rotationIn('switch', { excluded: ['agent-2'] });
    expect(decideExclude(rotation, ['agent-1', 'agent-1'], sweep.registry).excluded).toEqual(['agent-1', 'agent-2']);
  });

  it('is refused for unknown names and ended rotations', () => {
    expect(refusalOf(() => decideExclude(rotationIn('switch'), ['agent-3'], sweep.registry))).toBe('exclude_unknown');
    expect(refusalOf(() => decideExclude(rotationIn('done'), ['agent-1'], sweep.registry))).toBe('rotation_moved_on');
  });
});

it.each([
  ['accept', 'accept', 'accepted'],
  ['accept', 'switch', 'phase_not_reached'],
  ['accept', 'disable', 'phase_not_reached'],
  ['switch', 'reverting', 'phase_not_reached'],
  ['observe', 'accept', 'rotation_moved_on'],
  ['reverting', 'observe', 'rotation_moved_on'],
] as const)('in %s, advancing from %s is %s', (phase, expected, code) => {
  expect(refusalOf(() => decideAdvance(rotationIn(phase), [], expected, now))).toBe(code);
});

describe('the actions that an operator is offered', () => {
  const token = rotationIn('switch', { secret: 'api' });

  it.each([
    ['a token', token],
    ['the master key', rotationIn('switch')],
    ['a pause', { ...token, pausedBecause: { reason: 'lunch' } }],
    ['a rehearsal', { ...token, reason: 'rehearsal' }],
    ['a deadline', { ...token, terms: { ...token.terms, deadlineMs: now } }],
    ['a missing value', { ...token, phase: 'planned', lacksValue: true }],
    ['the disable phase', { ...token, phase: 'disable' }],
  ] as const)('match the decisions for %s', (_, rotation) => {
    for (const blockers of [[], [offline]]) {
      expect(listActions(rotation, blockers, false)).toMatchObject({
        advance: refusalOf(() => decideAdvance(rotation, blockers, rotation.phase, now)) === 'accepted',
        rollBack: refusalOf(() => decideRollback(rotation, now)) === 'accepted',
      });
    }
  });

  it('include no rollback to a revoked version', () => {
    expect(listActions(token, [], false)).toEqual({ advance: true, pause: true, rollBack: true });
    expect(listActions(token, [], true)).toEqual({ advance: true, pause: true, rollBack: false });
  });
});
