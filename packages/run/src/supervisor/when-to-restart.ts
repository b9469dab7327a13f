/**
 * A program restarts when `isRestartDue` and `mayRestart` both hold. The only other restart is the way back from a failed
 * one, which needs no turn.
 */
import { type Answer, areAccepted, areWanted, type SupervisorState, versionsOf } from './state.ts';

export function isRestartDue(state: SupervisorState, nowMs: number): boolean {
  return isFree(state) && isOutdated(state) && !awaitsRetry(state, nowMs);
}

export function mayRestart(state: SupervisorState, { agent, hasTurn }: Answer): boolean {
  const hasDeadToken = !areAccepted(state, state.run.tokens);
  // Only the hub's turn interrupts a slow start, unless its version has ended.
  const isReady = state.step.name !== 'starting';
  switch (agent) {
    case 'current':
    case 'none':
      return hasTurn;
    case 'earlier':
      return isReady || hasDeadToken;
    case 'cluster':
      return (isReady && hasTurn) || hasDeadToken;
  }
}

/** A restart must finish before the next begins, because other instances rely on its proof. A dead token cannot wait for that. */
function isFree(state: SupervisorState): boolean {
  const { settings, step, purpose, stop, standby, leaving } = state;
  if (!settings.restarts || (stop ?? standby ?? leaving) !== undefined) return false;
  const hasDeadToken = !areAccepted(state, state.run.tokens);
  if (step.name === 'proving') return purpose === 'first' || hasDeadToken;
  return step.name === 'running' || (step.name === 'starting' && (step.isSilent || hasDeadToken));
}

function isOutdated(state: SupervisorState): boolean {
  return !areWanted(state, versionsOf(state.run.tokens)) || !areAccepted(state, state.run.tokens);
}

/** The pause after a failure ends early if there are other versions to try, or those of the way back have ended. */
function awaitsRetry(state: SupervisorState, nowMs: number): boolean {
  const { failure, run } = state;
  if (failure === undefined || nowMs >= failure.retryAtMs || !areWanted(state, failure.versions)) return false;
  return !failure.wasRollbackPossible || areAccepted(state, run.tokens);
}
