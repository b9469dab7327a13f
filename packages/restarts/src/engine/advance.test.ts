import { expect, it } from 'vitest';
import { advance } from './advance.ts';
import { type FrontStatus, NO_ACTIVITY } from './observation.ts';
import { type Failure, failureOf } from './state.ts';
import { unitTimings } from './timings.ts';

const goal = {
  ...{ timings: unitTimings(30_000), target: '2', isUrgent: false, written: 1 },
  ...{ isWritten: () => true, canRollBack: () => true },
};
const quiet = { isOnDemand: false, isQueued: false, hasCrashed: false, hangsForMs: 0, runningForMs: 0 };

/** Returns what the engine blames after a rollback has failed too. */
function failRollback(first: Partial<Failure>, state: 'failed' | 'running', front: FrontStatus) {
  const failure: Failure = { of: 'restart', cause: '', program: 'down', target: '2', count: 1, retryAtMs: 0, ...first };
  const transition = advance(
    {
      name: 'rollingBack',
      step: { name: 'verifying', from: 'old', to: 'new', askedAtMs: 0, written: 1 },
      attempt: { baseline: { activity: NO_ACTIVITY, versions: 1 }, method: 'restart', failure },
    },
    { facts: { ...quiet, state, invocation: 'new' }, front, nowMs: 0 },
    goal,
  );
  return transition.outcome?.is === 'failed' ? failureOf(transition.state)?.of : undefined;
}

it.each<[Partial<Failure>, Failure['of']]>([
  [{}, 'heldPort'],
  [{ tiedUnit: 'proxy.service' }, 'restart'],
  [{ of: 'check' }, 'restart'],
])('suspects the front after a failed rollback only if the program has never started behind it: %j', (first, of) => {
  expect(failRollback(first, 'failed', {})).toBe(of);
});

it('does not suspect a front that already serves the run of the rollback', () => {
  expect(failRollback({}, 'running', { serving: 'new', isWorse: true })).toBe('restart');
});
