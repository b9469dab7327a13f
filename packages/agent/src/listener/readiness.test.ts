/** Each row changes one input of a ready host. */
import { limits } from '@rollcall/core/limits';
import { describe, expect, it } from 'vitest';
import type { AgentState } from '../state/agent-state.ts';
import { decideReadiness, type ReadinessInputs } from './readiness.ts';

const NOW_MS = 10_000_000;
const answeredAgo = (ms: number): NonNullable<AgentState['lastAnswer']> => ({
  wallMs: Date.UTC(2026, 2, 1, 12),
  monotonicMs: NOW_MS - ms,
  pin: 'pinned',
});
const well: ReadinessInputs = { lastAnswer: answeredAgo(5_000), isEmpty: false };

describe('a host', () => {
  it.each<readonly [string, Partial<ReadinessInputs>, string]>([
    ['that the hub accepted a moment ago is ready', {}, 'ready'],
    ['whose hub is briefly down is ready', { lastAnswer: answeredAgo(limits.readyWithoutHubMs - 1) }, 'ready'],
    ['is not ready after a long hub outage', { lastAnswer: answeredAgo(limits.readyWithoutHubMs) }, 'not_ready'],
    ['is not ready after a refusal', { isRefused: true }, 'not_ready'],
    ['is not ready if it accepts no credential', { isEmpty: true }, 'not_ready'],
    ['is not ready if its clock went backward', { lastAnswer: answeredAgo(-1) }, 'not_ready'],
  ])('%s', (_what, changes, status) => {
    const lastAnswerAt = '2026-03-01T12:00:00.000Z';
    expect(decideReadiness({ ...well, ...changes }, NOW_MS)).toEqual({ status, lastAnswerAt });
  });

  it('is not ready until the hub has accepted it since startup', () => {
    expect(decideReadiness({ isEmpty: false }, NOW_MS)).toEqual({ status: 'not_ready', lastAnswerAt: null });
  });
});
