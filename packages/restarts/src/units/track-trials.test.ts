import { describe, expect, it } from 'vitest';
import { hostWith } from './host.fixture.ts';
import { listPassedTrials } from './track-trials.ts';

describe('a trial restart', () => {
  it('restarts the unit once for each order, without a write, and remembers the earlier ones', () => {
    const host = hostWith({ trials: ['r-1'] });
    expect([host.app.run, listPassedTrials(host.memory)]).toEqual([2, []]);
    expect([host.pass(120), listPassedTrials(host.memory)]).toEqual(['', ['r-1']]);
    host.trials = ['r-2'];
    expect([host.pass(120), listPassedTrials(host.memory)]).toEqual(['try-restart', ['r-1', 'r-2']]);
  });

  it('is not repeated if the order is missing for a moment, as after a start of the agent', () => {
    const host = hostWith({ trials: ['r-1'] });
    host.pass(30);
    host.trials = undefined;
    host.pass(5);
    host.trials = ['r-1'];
    expect(host.pass(60)).toBe('');
  });

  it('passes only once the unit starts', () => {
    const host = hostWith({ failsWith: 1, trials: ['r-1'] });
    host.pass(30);
    expect([host.memory.state.name, listPassedTrials(host.memory)]).toEqual(['failed', []]);
    host.failsWith = undefined;
    host.pass(120);
    expect([host.memory.state.name, listPassedTrials(host.memory)]).toEqual(['idle', ['r-1']]);
  });

  it('does not start a unit that an operator has stopped', () => {
    const host = hostWith();
    Object.assign(host.app, { state: 'inactive', wasStopped: true });
    host.trials = ['r-1'];
    expect(host.pass(60)).toBe('');
  });
});
