import { expect, it } from 'vitest';
import type { RunOutcome } from '../token-files/ports.ts';
import { testValues, type ValueTest } from './test-values.ts';

/** Answers the runs in order. A number is an exit status. */
async function run(test: ValueTest, ...outcomes: (number | RunOutcome)[]) {
  const sent: string[] = [];
  const result = await testValues(async (value) => {
    const outcome = outcomes[sent.push(value) - 1] ?? expect.unreachable('one run too many');
    return typeof outcome === 'number' ? { kind: 'exited', status: outcome } : outcome;
  }, test);
  return { sent: sent.join(' '), ...result };
}

const both = { references: ['old', 'new'], values: ['old', 'new'] };

it('sends a single value only once', async () => {
  const single = { references: ['old'], values: ['old'] };
  expect(await run(single, 0)).toEqual({ sent: 'old', kind: 'answered', accepted: ['old'], rejected: [] });
});

it('reports two accepted values if the first still works after the second', async () => {
  expect(await run(both, 0, 0, 0)).toEqual({
    sent: 'old new old',
    kind: 'answered',
    accepted: ['old', 'new'],
    rejected: [],
  });
});

it('does not report two accepted values if the server changes its only value during the test', async () => {
  expect(await run(both, 0, 0, 22)).toMatchObject({ sent: 'old new old', kind: 'inconclusive' });
});

it.each([1, 7, 22, 127, 255])('counts status %i as a rejection between two successes', async (status) => {
  expect(await run(both, 0, status, 0)).toEqual({
    sent: 'old new old',
    kind: 'answered',
    accepted: ['old'],
    rejected: ['new'],
  });
});

it('counts no rejection if the server fails afterwards too', async () => {
  expect(await run(both, 0, 22, 7)).toEqual({
    sent: 'old new old',
    kind: 'inconclusive',
    cause: 'the command exited with status 7, after it had just succeeded',
  });
});

it('counts no rejection, and sends no wrong value, if no reference succeeds', async () => {
  expect(await run({ ...both, wrong: 'wrong' }, 7, 22)).toEqual({
    sent: 'old new',
    kind: 'inconclusive',
    cause: 'the command exited with status 7',
  });
});

it('repeats a value that failed before the first success, because the server may just have started', async () => {
  expect(await run(both, 7, 0, 0, 0)).toMatchObject({
    sent: 'old new old new',
    accepted: ['new', 'old'],
    rejected: [],
  });
  expect(await run(both, 22, 0, 22, 0)).toMatchObject({ sent: 'old new old new', rejected: ['old'] });
});

it.each<[RunOutcome, string]>([
  [{ kind: 'timed_out' }, 'the command timed out'],
  [{ kind: 'not_started', cause: 'ENOENT' }, 'the command could not start: ENOENT'],
])('never counts %j as a rejection', async (outcome, cause) => {
  expect(await run(both, 0, outcome)).toEqual({ sent: 'old new', kind: 'inconclusive', cause });
});

it('sends the wrong value only if the server has rejected nothing else', async () => {
  const test = { ...both, wrong: 'wrong' };
  expect(await run(test, 0, 0, 1, 0)).toMatchObject({ sent: 'old new wrong old', rejected: ['wrong'] });
  expect(await run(test, 0, 1, 0)).toMatchObject({ sent: 'old new old', rejected: ['new'] });
});
