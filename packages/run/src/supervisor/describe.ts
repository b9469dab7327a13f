/** What the agent and systemd are told about the supervisor's state. */

import { type Claim, NO_ANSWER, type ProgramState, type WrappedProgram } from '@rollcall/core/internal/run';
import { wantedHolding } from '../credentials/choose-token.ts';
import { canRollBack, type SupervisorState, versionsOf } from './state.ts';

/** A daemon does from its first start on. */
export function takesTurns({ settings, reported }: SupervisorState): boolean {
  return settings.restarts && reported.length > 0;
}

/** `at` is the position of a secret. */
export function programOf(state: SupervisorState, at: number): WrappedProgram {
  const { settings, step, failure, reported, restartMs } = state;
  const { id, service, budget, handover } = settings;
  const status = 'exit' in step && 'status' in step.exit ? step.exit.status : failure?.detail;
  return { id, service, budget, handover, state: programStateOf(state), version: reported[at] ?? 0, restartMs, status };
}

function programStateOf({ step, purpose, failure }: SupervisorState): ProgramState {
  if ('outcome' in step) return step.outcome;
  if (failure !== undefined) return 'failed';
  if (step.name === 'running') return 'up';
  return purpose === 'first' ? 'starting' : 'restarting';
}

/** The versions that a rotation must wait for, and why. Agents that grant no turns know only these claims. */
export function versionClaimsOf(state: SupervisorState, at: number, id: number): Claim[] {
  const { settings, step, run, standby, leaving, failure, stop } = state;
  // The previous versions stay claimed until the proof ends, so that the rotation cannot end the way back.
  const rollbackTo = step.name !== 'running' && canRollBack(state) ? state.previous : undefined;
  const held = 'exit' in step ? [] : [run.tokens, standby?.tokens, leaving?.tokens, rollbackTo];
  const versions = new Set(held.flatMap((tokens) => versionsOf(tokens ?? [])[at] ?? []));
  const claims = [...versions].flatMap((version): Claim[] => [
    { kind: 'holds', version, id },
    ...(settings.restarts && stop === undefined ? [{ kind: 'restarts', version, id } as const] : []),
  ]);
  const failed = failure?.versions[at];
  if (failure !== undefined && failed !== undefined && failed !== state.reported[at])
    claims.push({ kind: failure.kind, version: failed, id, detail: failure.detail ?? 0 });
  if (at === 0 && step.name === 'starting' && step.isSilent)
    claims.push({ kind: 'failed', version: wantedHolding(state.files[0]) ?? 0, id, detail: NO_ANSWER });
  return claims;
}

/** Whether a process may end now although the unit goes on. */
export function isReplacing({ step, purpose, leaving, stop }: SupervisorState): boolean {
  if (stop !== undefined || 'exit' in step) return false;
  return leaving !== undefined || (purpose !== 'first' && step.name !== 'running');
}

/** Whether no process can be expected to feed systemd's watchdog. A new one gets the start timeout to begin. */
export function needsWatchdog(state: SupervisorState, nowMs: number): boolean {
  const { step, purpose, stop, startedAtMs, startTimeoutMs } = state;
  if (purpose === 'first' || stop !== undefined) return false;
  return step.name === 'draining' || step.name === 'stopping' || nowMs - startedAtMs < startTimeoutMs;
}
