/** The words for a rotation and its phases. */

import { judgePhase } from '@rollcall/core/wording';
import type { RotationRow, RotationStatus } from '@rollcall/protocol';
import { counted } from '../ui/format.ts';
import type { Tone } from '../ui/icon.tsx';

type Phase = RotationRow['phase'];

export interface Step {
  readonly phase: Phase;
  readonly name: string;
  readonly meaning: string;
}

const AUTH_METHOD_PREFIX = 'auth-method:';

export function kindOf({ secret }: RotationRow): 'master' | 'authority' | 'auth-method' | 'token' {
  if (secret === 'master' || secret === 'authority') return secret;
  return secret.startsWith(AUTH_METHOD_PREFIX) ? 'auth-method' : 'token';
}

export function isRunning({ phase }: RotationRow): boolean {
  return phase !== 'done' && phase !== 'rolled_back';
}

export function isRollback({ phase }: RotationRow): boolean {
  return ['reverting', 'withdrawing', 'rolled_back'].includes(phase);
}

export function titleOf(rotation: RotationRow): string {
  const { secret, from, to } = rotation;
  if (rotation.reason === 'rehearsal') return `Rehearsal of ${secret} ${from} → ${to}`;
  return kindOf(rotation) === 'auth-method' ? `Disabling ${oldOf(rotation)}` : `${secret} ${from} → ${to}`;
}

/** What the rotation replaces: `version 1`, or `shared-token`. */
export function oldOf(rotation: RotationRow): string {
  const { secret, from } = rotation;
  return kindOf(rotation) === 'auth-method' ? secret.slice(AUTH_METHOD_PREFIX.length) : `version ${from}`;
}

export function newOf(rotation: RotationRow): string {
  return kindOf(rotation) === 'auth-method' ? 'a stronger auth method' : `version ${rotation.to}`;
}

/** The four phases, or the two of a rollback. */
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

/** The phase that an operator can begin next. The hub advances the master key, rehearsals and the last phase by itself. */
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

/** For the list of earlier rotations, which has no room for reasons. */
export function resultOf({ phase, verified }: { phase: string; verified?: boolean }): readonly [Tone, string] {
  if (phase !== 'done') return ['neutral', 'Rolled back'];
  if (verified === undefined) return ['neutral', 'Done'];
  return verified ? ['good', 'Done, verified'] : ['warn', 'Done, not verified'];
}
