/** Decides whether a unit has come back from a restart that adds, changes or removes its wrapper. */
import type { ProgramState } from '@rollcall/core/internal/run';
import { type Properties, STAY_UP_MS } from '@rollcall/core/internal/units';

export interface StartLook {
  readonly isActivating: boolean;
  /** One of its ports at which nothing listens. */
  readonly closed: number | undefined;
  /** What its wrappers say. A unit without one counts as `up`. */
  readonly states: readonly ProgramState[];
  readonly startMs: number;
  /** From the last verdict: since when all its ports have been open. */
  readonly openAtMs: number | undefined;
  readonly nowMs: number;
  readonly startTimeoutMs: number;
}

export type StartVerdict =
  | { readonly is: 'pending'; readonly openAtMs: number | undefined }
  | { readonly is: 'back' }
  | { readonly is: 'failed'; readonly cause: string };

/** The agent's `judgeRestart` does not fit here, because it expects the addresses from before, and a wrapper moves them. */
export function judgeStart(look: StartLook): StartVerdict {
  const { closed, states, nowMs } = look;
  const openAtMs = look.isActivating || closed !== undefined ? undefined : (look.openAtMs ?? nowMs);
  if (states.includes('up') && !states.includes('starting') && nowMs - (openAtMs ?? nowMs) >= STAY_UP_MS)
    return { is: 'back' };
  if (nowMs - (openAtMs ?? look.startMs) <= look.startTimeoutMs + STAY_UP_MS) return { is: 'pending', openAtMs };
  const cause =
    closed === undefined ? 'The program was not ready within --start-timeout.' : `Nothing listens at port ${closed}.`;
  return { is: 'failed', cause };
}

/** Says how the run `invocation` has ended, or returns `undefined` while it lasts. */
export function describeEnding(properties: Properties, invocation: string | undefined): string | undefined {
  const { InvocationID, SubState = '', ExecMainCode, ExecMainStatus } = properties;
  const isRunning = /^(?:condition|start|running|reload)/.test(SubState);
  if (isRunning && invocation !== undefined && InvocationID === invocation) return undefined;
  return ExecMainCode === '1' ? `The program exited with status ${ExecMainStatus}.` : 'The program did not stay up.';
}
