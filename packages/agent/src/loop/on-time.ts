/** Handles the response of `POST /v1/time`. Anyone may have sent it, so only its signed parts count. */

import { type ErrorCode, RollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import type { JsonValue } from '@rollcall/core/json';
import { verifyStatement } from '@rollcall/core/seal';
import type { StatedTime } from '../clock/clock.ts';
import { keepStatedTime, measureClock } from '../clock/clock.ts';
import { applyStatements } from '../hub/apply-statements.ts';
import { parseTimeAnswer } from '../hub/hub-answers.ts';
import { withClock } from '../identities/certificates.ts';
import { TRUST_BUNDLE } from '../identities/trust-bundle.ts';
import type { AgentState, LogAction, Moment, TickResult } from '../state/agent-state.ts';
import { ask } from './next-action.ts';
import { assertActivity, nothingDelivered, write } from './step.ts';

/** Throws `hub_answer_unusable`, or an error of `verifyStatement`. */
export function onTime(before: AgentState, now: Moment, body: Uint8Array): TickResult {
  const { signedTime, statements } = parseTimeAnswer(body);
  const signed = signedTime === undefined ? undefined : verifyTime(before, signedTime);
  const measured = measureClock(before, now, signed);
  // Ignore `inForce`: the listener must not open before a heartbeat has fetched the missed deliveries.
  const { next, seen, logs: rejected } = applyUnlessReplayed(before, statements, signed?.bundle);
  const state: AgentState = {
    ...withClock(before, measured.clock),
    statedTimes: keepStatedTime(before, now, signed),
    statements: seen,
  };
  const logs = [...measured.logs, ...rejected];
  if (next === before.durable) return ask(state, now, logs);
  return write(state, { ...nothingDelivered, next, continueImmediately: true, wakeAtMs: now.monotonicMs }, logs);
}

/** Continues without a delay. If the hub is down, the next request reports that and backs off. */
export function onTimeFailure(state: AgentState, now: Moment, code: ErrorCode, cause: string): TickResult {
  const level = code === 'unknown_hub_key' || code === 'bad_signature' ? 'warn' : 'debug';
  const log: LogAction = {
    type: 'log',
    level,
    message: 'the agent could not verify the hub’s time; see `rollcall agent status`',
    fields: { code, cause },
  };
  return ask(state, now, [log]);
}

/**
 * Roots from a join have no statement time, so a recorded bundle with a leaked root would look newer. The first bundle
 * must therefore have the id that the hub has signed together with the nonce.
 */
function applyUnlessReplayed(
  { durable, statements: seen }: AgentState,
  received: readonly JsonValue[],
  currentId: unknown,
) {
  const applied = applyStatements(durable, seen, received);
  if (durable.bundle !== undefined || applied.next.bundle?.id === currentId) return applied;
  const others = received.filter((json) => decode.anyObject(json, 'statement')['kind'] !== TRUST_BUNDLE);
  return applyStatements(durable, seen, others);
}

function verifyTime(state: AgentState, json: JsonValue): StatedTime & { readonly bundle: unknown } {
  const { hubRoot, hubKeySerial } = state.durable;
  const { kind, body, timeMs } = verifyStatement(json, { hubRoot, highestSerial: hubKeySerial });
  if (kind !== 'time' || body['nonce'] !== assertActivity(state, 'asking').nonce)
    throw new RollcallError('hub_answer_unusable', { reason: 'nonce' });
  return { hubMs: timeMs, isConfirmed: body['confirmed'] === true, bundle: body['bundle'] };
}
