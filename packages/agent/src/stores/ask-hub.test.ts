import { expect, it, vi } from 'vitest';
import { awaitingHeartbeat, heartbeatAnswer } from '../loop/driven.fixture.ts';
import { createStoreQuestions } from './ask-hub.ts';

const key = Buffer.alloc(32).toString('base64url');

it.each([
  ['confirms', [{ secret: 'fleet', isCurrent: true, target: 2, key, retired: [] }], { isCurrent: true, target: 2 }],
  ['is in doubt', [{ secret: 'fleet', isCurrent: false }], { isCurrent: false }],
  ['sends a malformed answer', [{ secret: 'fleet', isCurrent: true, key: 7 }], { isCurrent: false }],
  ['is of release 0.3.0', undefined, { isCurrent: true }],
])('counts only a heartbeat that left after the question, with a hub that %s', (_, stores, expected) => {
  const agent = awaitingHeartbeat();
  const { ask, reports, update } = createStoreQuestions();
  const onAnswer = vi.fn();
  const earlier = reports.take();
  ask('fleet', onAnswer);
  reports.taken(earlier);
  update(agent.answer(heartbeatAnswer()).state);
  expect(reports.news().aborted).toBe(true);

  expect(reports.take()).toEqual({ stores: ['fleet'] });
  update(agent.wake().on({ type: 'failed', code: 'hub_unreachable', cause: '' }).state);
  expect(onAnswer).not.toHaveBeenCalled();

  reports.taken(reports.take());
  update(agent.wake().answer({ ...heartbeatAnswer(), stores }).state);
  expect(onAnswer.mock.calls).toMatchObject([[expected]]);
  expect(reports.take()).toEqual({});
});
