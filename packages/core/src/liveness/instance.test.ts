import { describe, expect, it } from 'vitest';
import { limits } from '../limits.ts';
import { type InstanceNote, type InstanceState, isAhead, noInstances, noteInstance } from './instance.ts';

type Heartbeat = readonly [
  instance: string,
  seq: number,
  kind: InstanceNote['kind'],
  moves: boolean,
  currentIsFresh?: boolean,
];

/** Evaluates heartbeats in order and compares each result. Returns the last one. */
function play(heartbeats: readonly Heartbeat[], start: InstanceState = noInstances): InstanceNote {
  let state = start;
  let note: InstanceNote | undefined;
  for (const [instance, seq, kind, moves, currentIsFresh = true] of heartbeats) {
    note = noteInstance(state, instance, seq, currentIsFresh);
    expect([instance, seq, note.kind, note.moves]).toEqual([instance, seq, kind, moves]);
    state = note.state;
  }
  if (note === undefined) throw new Error('no heartbeats');
  return note;
}

// biome-ignore format: a table
const stories: readonly (readonly [what: string, heartbeats: readonly Heartbeat[]])[] = [
  ['an agent heartbeats', [['a', 1, 'new', true], ['a', 2, 'rising', true], ['a', 9, 'rising', true]]],
  ['an agent restarts', [['a', 5, 'new', true], ['b', 1, 'new', true], ['b', 2, 'rising', true]]],
  ['a heartbeat is replayed', [['a', 1, 'new', true], ['a', 2, 'rising', true], ['a', 2, 'replay', false], ['a', 1, 'replay', false], ['a', 3, 'rising', true]]],
  ['a heartbeat with an invalid number is a replay', [['a', 1, 'new', true], ['a', Number.NaN, 'replay', false]]],
  ['recorded heartbeats of an earlier instance are replays', [['a', 5, 'new', true], ['b', 1, 'new', true], ['a', 4, 'replay', false], ['a', 5, 'replay', false], ['a', 5, 'replay', false]]],
  ['one late heartbeat of an earlier instance is not a clone', [['a', 5, 'new', true], ['b', 1, 'new', true], ['a', 6, 'superseded', false], ['b', 2, 'rising', true]]],
  ['two machines alternate: a clone, and the newer one stays current', [
    ['a', 1, 'new', true], ['b', 1, 'new', true],
    ['a', 2, 'superseded', false], ['b', 2, 'rising', true],
    ['a', 3, 'clone', false], ['b', 3, 'rising', true],
    ['a', 4, 'clone', false], ['b', 4, 'rising', true],
  ]],
  ['the newer instance is offline: the earlier one is current again', [['a', 1, 'new', true], ['b', 1, 'new', true], ['a', 2, 'returned', true, false], ['a', 3, 'rising', true]]],
  ['a recorded heartbeat does not replace an offline instance', [['a', 5, 'new', true], ['b', 1, 'new', true], ['a', 5, 'replay', false, false]]],
  ['the replaced instance sends again: it is the clone', [
    ['a', 1, 'new', true], ['b', 1, 'new', true], ['a', 2, 'returned', true, false],
    ['b', 2, 'superseded', false], ['b', 3, 'clone', false],
  ]],
  ['an attacker starts new instances: the real agent is reported as the clone', [
    ['a', 1, 'new', true], ['x', 1, 'new', true], ['a', 2, 'superseded', false], ['y', 1, 'new', true], ['a', 3, 'clone', false],
  ]],
];

describe('instances', () => {
  it.each(stories)('%s', (_what, heartbeats) => {
    play(heartbeats);
  });

  it('a clone is reported with both instances', () => {
    const note = play([
      ['a', 1, 'new', true],
      ['b', 1, 'new', true],
      ['a', 2, 'superseded', false],
      ['a', 3, 'clone', false],
    ]);
    expect(note.evidence).toEqual({ current: 'b', other: 'a' });
  });

  it('a replay changes nothing', () => {
    const before = play([
      ['a', 1, 'new', true],
      ['b', 5, 'new', true],
    ]).state;
    expect(noteInstance(before, 'b', 5, true).state).toBe(before);
    expect(noteInstance(before, 'a', 1, true).state).toBe(before);
    expect(noteInstance(before, 'b', 6, true).state).not.toBe(before);
  });

  it('earlier instances are remembered, newest first', () => {
    const a = { instance: 'a', seq: 1, returns: 0 };
    const b = { instance: 'b', seq: 1, returns: 0 };
    expect(noInstances).toEqual({ current: null, superseded: [] });
    const first = noteInstance(noInstances, 'a', 1, true).state;
    expect(first).toEqual({ current: { instance: 'a', seq: 1 }, superseded: [] });
    const second = noteInstance(first, 'b', 1, true).state;
    const third = noteInstance(second, 'c', 1, true).state;
    expect(third).toEqual({ current: { instance: 'c', seq: 1 }, superseded: [b, a] });
    // It sends while the newer one is active: only its own entry changes.
    expect(noteInstance(third, 'a', 2, true).state).toEqual({
      current: { instance: 'c', seq: 1 },
      superseded: [b, { instance: 'a', seq: 2, returns: 1 }],
    });
    // It sends while the newer one is offline: it is current again.
    expect(noteInstance(third, 'a', 2, false).state).toEqual({
      current: { instance: 'a', seq: 2 },
      superseded: [{ instance: 'c', seq: 1, returns: 0 }, b],
    });
  });

  it('the number of remembered instances is limited', () => {
    let state = noInstances;
    for (let n = 0; n < 10_000; n += 1) state = noteInstance(state, `i${n}`, 1, true).state;
    expect(state.superseded).toHaveLength(limits.supersededInstances);
    expect(state.superseded[0]?.instance).toBe('i9998');
  });
});

// Each letter is one heartbeat of that instance.
it.each([
  ['aa', 'a', true],
  ['a', 'a', false],
  ['a', 'aa', false],
  ['ab', 'aaa', true],
  ['aaa', 'ab', false],
  ['ab', 'ac', false],
  ['ab', 'ba', false],
  ['a', '', true],
  ['', '', false],
])('a replica that saw "%s" is ahead of one that saw "%s": %s', (own, stored, expected) => {
  const saw = (text: string) =>
    text.split('').reduce((state, instance, seq) => noteInstance(state, instance, seq, true).state, noInstances);
  expect(isAhead(saw(own), saw(stored))).toBe(expected);
});

it('keeps the return of an agent when another replica still has the copy that replaced it', () => {
  const stored = { current: { instance: 'copy', seq: 7 }, superseded: [{ instance: 'agent', seq: 11, returns: 6 }] };
  const { kind, state: own } = noteInstance(stored, 'agent', 12, false);
  expect(kind).toBe('returned');
  expect([isAhead(own, stored), isAhead(stored, own)]).toEqual([true, false]);
  // The other replica has received a heartbeat that this one has not.
  expect(isAhead(own, noteInstance(stored, 'copy', 8, true).state)).toBe(false);
  expect(isAhead(own, noteInstance(stored, 'agent', 13, true).state)).toBe(false);
});
