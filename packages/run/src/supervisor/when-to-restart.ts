/**
 * Decides when the wrapper (the `rollcall run` process) restarts its program with new versions of its secrets: when
 * both `isRestartDue` and `mayRestart` are true. A restart normally needs a restart slot (`hasTurn`), which is the
 * hub's permission for one instance to restart. The only other restart is the rollback of a failed one, which needs no
 * slot.
 */
import { type Answer, areAccepted, areWanted, type SupervisorState, versionsOf } from './state.ts';

/** Returns whether the program's versions are outdated, its state allows a restart, and no retry delay applies. */
export function isRestartDue(state: SupervisorState, nowMs: number): boolean {
  return canBeginRestart(state) && isOutdated(state) && !awaitsRetry(state, nowMs);
}

/**
 * Returns whether the agent's answer permits a restart now.
 * - With a `current` agent or `none`, the program needs a restart slot.
 * - An `earlier` agent is too old to grant slots, so the program may restart unless it is still starting.
 * - In a pod (`cluster`), the program needs a slot, and must not still be starting.
 *
 * In the last two cases, a program whose token is no longer accepted may always restart.
 */
export function mayRestart(state: SupervisorState, { agent, hasTurn }: Answer): boolean {
  const hasRejectedToken = !areAccepted(state, state.run.tokens);
  // A slow start is interrupted only for a restart slot on a host, or because its version is no longer accepted.
  const isReady = state.step.name !== 'starting';
  switch (agent) {
    case 'current':
    case 'none':
      return hasTurn;
    case 'earlier':
      return isReady || hasRejectedToken;
    case 'cluster':
      return (isReady && hasTurn) || hasRejectedToken;
  }
}

/**
 * Returns whether the supervisor's state allows a restart to begin. A restart must finish before the next one begins,
 * because other instances rely on the result of its health test. A process whose token is no longer accepted cannot
 * wait for that. The health test of the first start, and a start that has timed out, can also be interrupted.
 */
function canBeginRestart(state: SupervisorState): boolean {
  const { settings, step, purpose, stop, standby, leaving } = state;
  if (!settings.restarts || (stop ?? standby ?? leaving) !== undefined) return false;
  const hasRejectedToken = !areAccepted(state, state.run.tokens);
  if (step.name === 'proving') return purpose === 'first' || hasRejectedToken;
  return step.name === 'running' || (step.name === 'starting' && (step.isSilent || hasRejectedToken));
}

function isOutdated(state: SupervisorState): boolean {
  return !areWanted(state, versionsOf(state.run.tokens)) || !areAccepted(state, state.run.tokens);
}

/**
 * Returns whether the retry delay after a failed restart still applies. The delay ends early if there are other
 * versions to try, or if the versions to which the program rolled back are no longer accepted.
 */
function awaitsRetry(state: SupervisorState, nowMs: number): boolean {
  const { failure, run } = state;
  if (failure === undefined || nowMs >= failure.retryAtMs || !areWanted(state, failure.versions)) return false;
  return !failure.wasRollbackPossible || areAccepted(state, run.tokens);
}
