/**
 * The agent's dealings with the hub as a state machine without I/O. `loop.ts` and the simulator call `tick`, and
 * perform the effect that it returns. The agent does one thing at a time, and each activity finishes with one event:
 * - waiting: `woken` (or `started`, the first time);
 * - sending a request: `answered` or `failed`;
 * - writing its state to disk: `persisted` or `persist_failed`.
 */

import { limits } from '@rollcall/core/limits';
import { firstHeartbeatMs } from '@rollcall/core/liveness';
import { recordRequest } from '../clock/clock.ts';
import type { AgentEvent, AgentState, Moment, TickResult } from '../state/agent-state.ts';
import { nextAction } from './next-action.ts';
import { onAnswer, onFailure } from './on-answer.ts';
import { onPersisted, onPersistFailed } from './on-write.ts';
import { assertActivity, wait } from './step.ts';

/**
 * Handles one event, and returns the next state and the actions to perform: any log lines, followed by exactly one
 * effect. Throws a `TypeError` if the event does not belong to the current activity.
 */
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

/**
 * Subtracts one failure, so that an early retry does not lengthen the backoff. Something new to report interrupts a
 * backoff. If each such attempt counted, a short restart of the hub could silence a busy host for a minute.
 */
function keepBackoff(state: AgentState): AgentState {
  return state.failures > 1 ? { ...state, failures: state.failures - 1 } : state;
}

/**
 * Waits for a random time, to spread out the first heartbeats of hosts that restart together. A new host starts
 * immediately.
 */
function start(state: AgentState, now: Moment): TickResult {
  assertActivity(state, 'waiting');
  if (state.startup === 'fresh') return nextAction(state, now);
  return wait(state, now.monotonicMs + firstHeartbeatMs(limits.firstHeartbeatSpreadMs, now.random));
}
