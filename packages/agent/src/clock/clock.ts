/** When the agent asks the hub for the time, and what it concludes about its own clock. */

import { errorTable } from '@rollcall/core/errors';
import { judgeHostClock, wasInterrupted } from '@rollcall/core/liveness';
import type { HeartbeatBody } from '@rollcall/protocol';
import type { AgentEvent, AgentState, LogAction, Moment } from '../state/agent-state.ts';

export interface StatedTime {
  readonly hubMs: number;
  readonly isConfirmed: boolean;
}

/** True at startup, after a suspend or a jump of the clock, and after a certificate from the hub was rejected. */
export function isTimeCheckDue({ askedAt }: AgentState, now: Moment): boolean {
  return askedAt === undefined || wasInterrupted(askedAt, now);
}

/** Updates `askedAt` after an event has been handled. */
export function recordRequest(state: AgentState, { wallMs, monotonicMs }: Moment, event: AgentEvent): AgentState {
  if (state.doing.kind === 'asking') return { ...state, askedAt: { wallMs, monotonicMs } };
  return event.type === 'failed' && event.code === 'hub_untrusted' ? { ...state, askedAt: undefined } : state;
}

/** Judges the clock by the time in the response to the last request. */
export function measureClock(
  { clock: before, askedAt }: AgentState,
  { wallMs, monotonicMs }: Moment,
  stated: StatedTime | undefined,
): Pick<AgentState, 'clock'> & { readonly logs: readonly LogAction[] } {
  if (stated === undefined || askedAt === undefined) return { clock: before, logs: [] };
  const clock = judgeHostClock(before, {
    ...stated,
    wallMs,
    monotonicMs,
    roundTripMs: monotonicMs - askedAt.monotonicMs,
  });
  const code = 'clock_unsynchronized';
  if (clock.state === code && before.state !== code) {
    const { text: message, hint } = errorTable[code];
    return { clock, logs: [{ type: 'log', level: 'warn', message, fields: { code, hint, skewMs: clock.skewMs } }] };
  }
  const isCorrected = clock.state === 'synchronized' && before.state === code;
  return {
    clock,
    logs: isCorrected ? [{ type: 'log', level: 'info', message: 'the clock is synchronized again' }] : [],
  };
}

const STATED_TIMES_KEPT = 32;

export function keepStatedTime(
  { statedTimes = [] }: AgentState,
  now: Moment,
  stated: StatedTime | undefined,
): NonNullable<AgentState['statedTimes']> {
  if (stated === undefined) return statedTimes;
  return [...statedTimes, { hubMs: stated.hubMs, receivedMs: Math.ceil(now.monotonicMs) }].slice(-STATED_TIMES_KEPT);
}

/** Only a heartbeat with calls has the clock, so that the others can stay unchanged. */
export function reportClock(
  { statedTimes = [] }: AgentState,
  { monotonicMs, reports }: Moment,
): Pick<HeartbeatBody, 'clock'> {
  const calls = reports?.services?.flatMap(({ usage }) => usage?.samples ?? []) ?? [];
  if (calls.length === 0) return {};
  // A paused machine's clock stands still. A time from after that pause would make the calls before it newer.
  const oldestMs = Math.min(...calls.map(({ time }) => time?.earliestMs ?? Infinity));
  const answer = statedTimes.findLast(({ receivedMs }) => receivedMs <= oldestMs) ?? statedTimes[0];
  return { clock: { nowMs: Math.floor(monotonicMs), ...(answer && { answer }) } };
}

/** The current time by the hub's clock, or by the host's if the difference is unknown. */
export function hubNowMs({ clock }: AgentState, now: Moment): number {
  return now.wallMs - (clock.state === 'unknown' ? 0 : clock.skewMs);
}
