/**
 * The dashboard's titles, labels and status badges for a rotation and its phases. Besides a secret, a rotation can
 * replace the hub's master key or certificate authority, or move the fleet off an auth method.
 */

import { judgePhase } from '@rollcall/core/wording';
import type { RotationRow, RotationStatus } from '@rollcall/protocol';
import { counted } from '../ui/format.ts';
import type { Tone } from '../ui/icon.tsx';

type Phase = RotationRow['phase'];

/** A phase as the timeline shows it. */
export interface Step {
  readonly phase: Phase;
  readonly name: string;
  readonly meaning: string;
}

const AUTH_METHOD_PREFIX = 'auth-method:';

/** Returns what a rotation replaces. `token` stands for every secret of the user, including keys and logins. */
export function kindOf({ secret }: RotationRow): 'master' | 'authority' | 'auth-method' | 'token' {
  if (secret === 'master' || secret === 'authority') return secret;
  return secret.startsWith(AUTH_METHOD_PREFIX) ? 'auth-method' : 'token';
}

/** Returns whether the rotation has neither completed nor finished rolling back. */
export function isRunning({ phase }: RotationRow): boolean {
  return phase !== 'done' && phase !== 'rolled_back';
}

/** Returns whether the rotation is rolling back or has been rolled back. */
export function isRollback({ phase }: RotationRow): boolean {
  return ['reverting', 'withdrawing', 'rolled_back'].includes(phase);
}

/** Returns the heading for a rotation, such as `api-token 1 → 2`. */
export function titleOf(rotation: RotationRow): string {
  const { secret, from, to } = rotation;
  if (rotation.reason === 'rehearsal') return `Rehearsal of ${secret} ${from} → ${to}`;
  return kindOf(rotation) === 'auth-method' ? `Disabling ${oldOf(rotation)}` : `${secret} ${from} → ${to}`;
}

/** Returns the name of what the rotation replaces, such as `version 1` or the auth method `shared-token`. */
export function oldOf(rotation: RotationRow): string {
  const { secret, from } = rotation;
  return kindOf(rotation) === 'auth-method' ? secret.slice(AUTH_METHOD_PREFIX.length) : `version ${from}`;
}

/** Returns the name of the replacement, such as `version 2`. */
export function newOf(rotation: RotationRow): string {
  return kindOf(rotation) === 'auth-method' ? 'a stronger auth method' : `version ${rotation.to}`;
}

/**
 * Returns the phases for the timeline: accept, switch, observe and disable, or the two phases of a rollback. "Prepare"
 * comes first while the rotation is still `planned`. A rehearsal (a trial rotation) reverts instead of disabling.
 */
export function stepsOf(rotation: RotationRow): readonly Step[] {
  const old = oldOf(rotation);
  const next = newOf(rotation);
  if (isRollback(rotation)) {
    return [
      { phase: 'reverting', name: 'Revert', meaning: `Callers return to ${old}.` },
      { phase: 'withdrawing', name: 'Withdraw', meaning: `Verifiers reject ${next}.` },
    ];
  }
  const prepare: Step = { phase: 'planned', name: 'Prepare', meaning: `Callers use ${old} until ${next} is ready.` };
  return [
    ...(rotation.phase === 'planned' ? [prepare] : []),
    { phase: 'accept', name: 'Accept', meaning: `Verifiers also accept ${next}.` },
    { phase: 'switch', name: 'Switch', meaning: `Callers change to ${next}.` },
    { phase: 'observe', name: 'Observe', meaning: `Use of ${old} falls to zero.` },
    rotation.reason === 'rehearsal'
      ? { phase: 'reverting', name: 'Revert', meaning: `Callers return to ${old}.` }
      : { phase: 'disable', name: 'Disable', meaning: `Verifiers reject ${old}.` },
  ];
}

/**
 * Returns the phase that an operator can begin next, or `undefined` if there is none. The hub itself advances rotations
 * of the master key and rehearsals, and finishes the last phase.
 */
export function nextStepOf(rotation: RotationRow): Step | undefined {
  if (!isRunning(rotation) || kindOf(rotation) === 'master' || rotation.reason === 'rehearsal') return undefined;
  const steps = stepsOf(rotation);
  return steps[steps.findIndex(({ phase }) => phase === rotation.phase) + 1];
}

const outlooks: Readonly<Record<NonNullable<RotationStatus['outlook']>, readonly [Tone, string]>> = {
  paused: ['warn', 'Paused'],
  blocked: ['warn', 'Blocked'],
  held: ['neutral', 'Outside allowed hours'],
  waiting: ['busy', 'In progress'],
  automatic: ['busy', 'In progress'],
  awaiting: ['busy', 'Waiting for callers'],
  unverified: ['warn', 'Unverified'],
  publishing: ['busy', 'Publishing the JWT key'],
  ready: ['good', 'Ready to continue'],
};

/**
 * Returns the tone and the label of a rotation's badge. Hosts that missed the deadline take precedence. A running
 * rotation shows the hub's outlook, and a finished one shows the most serious remaining concern.
 */
export function stateOf(status: RotationStatus): readonly [Tone, string] {
  const { rotation, outlook = 'waiting', cutOff, unconfirmed } = status;
  if (cutOff.length > 0) return ['bad', `${counted(cutOff.length, 'host')} missed the deadline`];
  if (isRunning(rotation)) return outlooks[outlook];
  if (unconfirmed !== undefined) return ['bad', 'Not confirmed by all hosts'];
  if (judgePhase(status).unverified.length > 0) return ['warn', 'Finished, but unverified'];
  if (status.innerTokens?.some(({ isRetired }) => isRetired)) return ['warn', 'Finished, but an inner token remains'];
  if (rotation.phase !== 'done') return ['neutral', 'Rolled back'];
  return [status.verification?.verified ? 'good' : 'warn', 'Done'];
}

/** Returns the tone and the label of a finished rotation for the list of earlier rotations, without any reasons. */
export function resultOf({ phase, verified }: { phase: string; verified?: boolean }): readonly [Tone, string] {
  if (phase !== 'done') return ['neutral', 'Rolled back'];
  if (verified === undefined) return ['neutral', 'Done'];
  return verified ? ['good', 'Done, verified'] : ['warn', 'Done, not verified'];
}
