/** The single decisions. `services/set-command.test.ts` runs them together, with a crash at each point. */
import { describe, expect, it } from 'vitest';
import type { RunOutcome } from '../../token-files/ports.ts';
import {
  type Facts,
  nextAction,
  recordObservation,
  recordOutcome,
  recordStart,
  recordTest,
  resultOf,
  resume,
  retarget,
  type SetState,
} from './plan-set.ts';
import { listStoredValues, parseSetJournal } from './set-journal.ts';

const OLD = { version: 1, value: 'old' };
const NEW = { version: 2, value: 'new' };
const FACTS: Facts = { monotonicMs: 0, listed: [NEW, OLD], isPaused: false, hasHeardFromHub: true };
const TIME = { monotonicMs: 0, wallMs: 1_000 };
const IDLE = resume({ accepted: OLD, possible: [] }, OLD, 'settings', 0);
const STARTED = recordStart(recordTest(retarget(IDLE, NEW), { accepted: OLD }, TIME), 'ab', 0);

/** Returns the state after the server has kept the old value in every round. */
function afterNoEffect(outcome: RunOutcome, from: SetState = STARTED): SetState {
  let state = recordObservation(recordOutcome(from, outcome), true, 0);
  while (state.step.kind === 'verifying') state = recordTest(state, { accepted: OLD }, TIME);
  return state;
}

describe('the state machine of a set command', () => {
  it('tests the wanted value first, and every other value once', () => {
    expect(nextAction(IDLE, FACTS)).toBeUndefined();
    expect(nextAction(retarget(IDLE, NEW), FACTS)).toEqual({ kind: 'test', values: [NEW, OLD] });
  });

  it('treats a different value with the same version number as a change', () => {
    const reused = { version: 1, value: 'after a restore' };
    expect(resultOf(IDLE, reused)).toEqual({ state: 'pending' });
    expect(nextAction(retarget(IDLE, reused), { ...FACTS, listed: [reused] })).toMatchObject({ values: [reused, OLD] });
  });

  it.each<[RunOutcome, boolean]>([
    [{ kind: 'exited', status: 0 }, true],
    [{ kind: 'exited', status: 1 }, true],
    [{ kind: 'not_started', cause: 'EACCES' }, false],
    [{ kind: 'timed_out' }, true],
    [{ kind: 'killed' }, true],
  ])('decides whether to keep the new value after the outcome %j had no visible effect: %s', (outcome, isKept) => {
    expect(listStoredValues(afterNoEffect(outcome).journal)).toEqual(isKept ? [OLD, NEW] : [OLD]);
  });

  it('keeps the value of a command that timed out, even if its retry fails to start', () => {
    const retry = recordStart(recordTest(afterNoEffect({ kind: 'timed_out' }), { accepted: OLD }, TIME), 'cd', 0);
    expect(listStoredValues(afterNoEffect({ kind: 'not_started', cause: 'EACCES' }, retry).journal)).toEqual([
      OLD,
      NEW,
    ]);
  });

  it('watches for a late effect at growing intervals for a day, and then forgets the value', () => {
    let state = recordTest(retarget(afterNoEffect({ kind: 'timed_out' }), OLD), { accepted: OLD }, TIME);
    const times: number[] = [];
    while (state.step.kind === 'live' && Number.isFinite(state.step.dueAtMs) && times.length < 1_000) {
      const monotonicMs = state.step.dueAtMs;
      times.push(monotonicMs);
      expect(nextAction(state, { ...FACTS, monotonicMs: monotonicMs - 1 })).toBeUndefined();
      expect(nextAction(state, { ...FACTS, monotonicMs, listed: [OLD] })).toEqual({ kind: 'test', values: [OLD, NEW] });
      state = recordTest(state, { accepted: OLD }, { monotonicMs, wallMs: TIME.wallMs + monotonicMs });
    }
    expect([times[0], times.length < 200, Math.floor((times.at(-1) ?? 0) / 3_600_000)]).toEqual([2_000, true, 24]);
    expect(listStoredValues(state.journal)).toEqual([OLD]);
  });

  it('waits for a command from before an agent restart to exit, and reports a failure if it never does', () => {
    const journal = parseSetJournal(JSON.parse(JSON.stringify(STARTED.journal)));
    const resumed = retarget(resume(journal, OLD, 'settings', 0), OLD);
    expect([nextAction(resumed, FACTS), resultOf(resumed, OLD).state]).toEqual([
      { kind: 'observe', id: 'ab' },
      'pending',
    ]);
    const stuck = recordObservation(resumed, false, 100_000);
    const later = { ...FACTS, monotonicMs: 200_000 };
    expect([nextAction(stuck, later)?.kind, resultOf(stuck, OLD).state]).toEqual(['observe', 'failed']);
    expect(nextAction(recordObservation(stuck, true, 200_000), later)).toEqual({ kind: 'test', values: [NEW] });
  });
});
