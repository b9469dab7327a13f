/**
 * The agent as a pure function: maps the state, the time and one event to the next state and actions. The agent does
 * one thing at a time: it waits, sends a request, or writes its state. Each of these ends with one event.
 */

import { limits } from '@rollcall/core/limits';
import { firstHeartbeatMs } from '@rollcall/core/liveness';
import { recordRequest } from '../clock/clock.ts';
import type { AgentEvent, AgentState, Moment, TickResult } from '../state/agent-state.ts';
import { nextAction } from './next-action.ts';
import { onAnswer, onFailure } from './on-answer.ts';
import { onPersisted, onPersistFailed } from './on-write.ts';
import { assertActivity, wait } from './step.ts';

export function tick(state: AgentState, now: Moment, event: AgentEvent): TickResult {
  const result = handle(state, now, event);
  return { ...result, state: recordRequest(result.state, now, event) };
}

function handle(state: AgentState, now: Moment, event: AgentEvent): TickResult {
  switch (event.type) {
    case 'started':
      return start(state, now);
    case 'woken':
      assertActivity(state, 'waiting');
      return nextAction(event.isEarly === true ? keepBackoff(state) : state, now);
    case 'answered':
      return onAnswer(state, now, event.answer);
    case 'failed':
      return onFailure(state, now, { code: event.code, cause: event.cause, hasAnswered: false });
    case 'persisted':
      return onPersisted(state, now);
    case 'persist_failed':
      return onPersistFailed(state, now, event);
  }
}

/** News ends a backoff early. If each such attempt counted, a hub's short restart could silence a busy host for a minute. */
function keepBackoff(state: AgentState): AgentState {
  return state.failures > 1 ? { ...state, failures: state.failures - 1 } : state;
}

/** Spreads out the first heartbeats of hosts that restart together. A new host starts immediately. */
function start(state: AgentState, now: Moment): TickResult {
  assertActivity(state, 'waiting');
  if (state.startup === 'fresh') return nextAction(state, now);
  return wait(state, now.monotonicMs + firstHeartbeatMs(limits.firstHeartbeatSpreadMs, now.random));
}
