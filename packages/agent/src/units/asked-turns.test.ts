import { FakeClock } from '@rollcall/core/testing';
import { expect, it } from 'vitest';
import { createAskedTurns } from './asked-turns.ts';

const turn = { id: 'connect-1', service: 'web', secrets: ['db'], budget: '1' };

function setUp() {
  const clock = new FakeClock();
  const host = { state: {}, unit: { ActiveState: 'failed', InvocationID: 'a', ActiveEnterTimestampMonotonic: '0' } };
  const systemd = {
    show: async () => host.unit,
    uptimeMs: () => 60_000,
    readEnding: async () => ({ wasStopped: false, exit: undefined }),
  };
  const turns = createAskedTurns({ clock, systemd, state: () => host.state }, new AbortController().signal);
  const ask = (step: string, changes = {}) => turns.ask({ ...turn, unit: 'web.service', step, ...changes });
  return { clock, host, ask, asked: () => turns.reports.take().askedTurns };
}

it('asks the hub until the command is done, and passes on its answers', () => {
  const { host, ask, asked } = setUp();
  expect([ask('hold'), asked()]).toEqual([{ hasTurn: false }, [turn]]);
  host.state = { turns: [], lastAnswer: { turnHolders: [{ id: turn.id, host: 'web-2' }] } };
  expect(ask('hold')).toEqual({ hasTurn: false, holder: 'web-2' });
  host.state = { turns: 'ungranted' };
  expect(ask('hold')).toEqual({ hasTurn: false });
  host.state = { turns: [turn.id] };
  expect(ask('hold')).toEqual({ hasTurn: true });
  ask('done');
  expect(asked()).toBeUndefined();
});

it('gives up the turn of a command that was killed', async () => {
  const { clock, ask, asked } = setUp();
  ask('hold');
  await clock.advance(29_000);
  expect(asked()).toEqual([turn]);
  await clock.advance(1_000);
  expect(asked()).toBeUndefined();
});

it('keeps the turn of a unit that is down, until another run has stayed up', async () => {
  const { clock, host, ask, asked } = setUp();
  ask('down');
  await clock.advance(60_000);
  host.unit = { ...host.unit, ActiveState: 'active' };
  await clock.advance(60_000);
  expect(asked()).toEqual([turn]);
  host.unit = { ...host.unit, InvocationID: 'b' };
  await clock.advance(10_000);
  expect(asked()).toBeUndefined();
});

it.each([
  ['failed', undefined],
  ['active', [turn]],
])(
  'of a unit that was %s and is now inactive, keeps the turn only if it has ended by itself',
  async (was, expected) => {
    const { clock, host, ask, asked } = setUp();
    host.unit = { ...host.unit, ActiveState: was };
    ask('down');
    await clock.advance(10_000);
    host.unit = { ...host.unit, ActiveState: 'inactive' };
    await clock.advance(10_000);
    expect(asked()).toEqual(expected);
  },
);

it('refuses a name for which the hub would refuse its heartbeats', () => {
  const { ask, asked } = setUp();
  expect(() => ask('hold', { service: 'Web Server' })).toThrow(expect.objectContaining({ code: 'malformed_json' }));
  expect(asked()).toBeUndefined();
});
