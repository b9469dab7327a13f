/** The rule for schedules, in the form that 0.3.0 exports. */
import type { Rotation } from '../rotation/model/phases.ts';
import { evaluateSchedule } from '../rotation/steps/schedule.ts';

/** `skip`: an operator has started the rotation that was due. `held`: another one still runs. */
export function decideScheduledStart(
  scheduledMs: number,
  newest: Rotation | undefined,
  time: { readonly nowMs: number; readonly quietWindowMs: number },
): 'wait' | 'skip' | 'held' | 'start' {
  if (time.nowMs < scheduledMs) return 'wait';
  const clock = { ...time, nextAfter: () => Number.POSITIVE_INFINITY };
  const { state, step } = evaluateSchedule('rotation', { dueMs: scheduledMs }, newest, clock);
  if (state.dueMs !== scheduledMs) return 'skip';
  return step === 'closed' ? 'wait' : step;
}
