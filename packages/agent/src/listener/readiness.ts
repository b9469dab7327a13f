/**
 * A host is ready if it has a credential to require from callers and the hub recently accepted it. A short hub outage
 * does not make a host unready. A refusal does, until the hub accepts the host again.
 */
import { limits } from '@rollcall/core/limits';
import type { AgentState } from '../state/agent-state.ts';

export interface ReadinessInputs extends Pick<AgentState, 'lastAnswer' | 'isRefused'> {
  /** True if the host has no credential to require from callers. */
  readonly isEmpty: boolean;
}

export interface Readiness {
  readonly status: 'ready' | 'not_ready';
  /** RFC 3339, or `null` before the hub's first response. */
  readonly lastAnswerAt: string | null;
}

export function decideReadiness(
  { lastAnswer, isRefused, isEmpty }: ReadinessInputs,
  nowMonotonicMs: number,
): Readiness {
  if (lastAnswer === undefined) return { status: 'not_ready', lastAnswerAt: null };
  const elapsedMs = nowMonotonicMs - lastAnswer.monotonicMs;
  const isRecent = elapsedMs >= 0 && elapsedMs < limits.readyWithoutHubMs;
  return {
    status: isRecent && isRefused !== true && !isEmpty ? 'ready' : 'not_ready',
    lastAnswerAt: new Date(lastAnswer.wallMs).toISOString(),
  };
}
