/**
 * Explains why a program has not loaded the current contents of its token file yet: its restart has failed, it is
 * waiting for a restart slot, or its pods are still being updated. `token-requirements.ts` reports these blockers.
 *
 * A "restart slot" is the hub's permission to restart one instance of a service, so that the others keep running.
 */

import { isStartFailure } from '../../run/evaluate-processes.ts';
import { nameFile, type Reason } from '../model/blocker.ts';
import { type Participant, serviceId, type TokenFileState } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';
import { needsFix } from '../model/verdict.ts';

const WAITING = 'token_file_restart_waiting';

/**
 * Returns the blocker for a program on the host that has not restarted yet, if any. Such a program still sends the old
 * version, and the next phase would mistake it for a forgotten caller. A failed restart or a paused program is reported
 * first, because it explains why no further hosts switch. Next comes any fault of a program's file while other hosts
 * wait for this host, because a program keeps its restart slot until its file is repaired.
 */
export function findRestart(
  { excluded }: Rotation,
  { id, tokenFiles }: Participant,
  isAwaited: (host: string) => boolean,
): Reason | undefined {
  const code = 'token_file_not_reloaded';
  const keepsOthersWaiting = (file: TokenFileState): boolean =>
    hasError(file) && (file.programs ?? []).length > 0 && isAwaited(id);
  const stopsRestarts = (file: TokenFileState): boolean =>
    isStartFailure(file.problem) ||
    ['rollout_failed', 'service_paused'].includes(file.problem ?? '') ||
    cannotRestart(file);
  const included = tokenFiles?.filter(({ name }) => !excluded.includes(serviceId(id, name)));
  const failed = included?.find(stopsRestarts) ?? included?.find(keepsOthersWaiting);
  if (failed?.problem)
    return { code, ...nameFile(failed), problem: failed.problem, ...(failed.cause && { place: failed.cause }) };
  const store = included?.find(hasOldPods);
  if (store !== undefined) {
    const { name, problem, cause } = store;
    return { code, tokenFile: name, ...(problem && { problem }), ...(cause && { place: cause }) };
  }
  const restarting = tokenFiles?.find(
    ({ restartsAtSwitch, isReloaded, problem }) =>
      restartsAtSwitch && !isReloaded && [null, 'unreloaded', WAITING].includes(problem),
  );
  return restarting && (findSlotWait(restarting) ?? { code, ...nameFile(restarting) });
}

/** Returns the hosts for whose restart slot a program is waiting. A host whose instance is down has its own blocker. */
export function listAwaitedHosts(participants: readonly Participant[]): Set<string> {
  const files = participants.flatMap(({ tokenFiles }) => tokenFiles ?? []);
  return new Set(files.flatMap(({ waitsFor, downService }) => (downService === undefined && waitsFor) || []));
}

/** Returns whether a unit may still need its restart, and the agent cannot observe it or has found an obstacle. */
function cannotRestart({ problem, restartsAtSwitch, programs = [] }: TokenFileState): boolean {
  if (restartsAtSwitch !== true) return false;
  return problem === 'unit_state_unknown' || programs.some(({ isBehind, obstacle }) => isBehind && obstacle);
}

/**
 * Returns the blocker for a file whose program is waiting for a restart slot, or `undefined` if it is not. A program
 * that waits for no other host receives its slot with a later heartbeat.
 */
export function findSlotWait(file: TokenFileState): Reason | undefined {
  const { problem, waitsFor, downService } = file;
  if (problem !== WAITING) return undefined;
  if (waitsFor === undefined) return { code: 'token_file_not_reloaded', ...nameFile(file) };
  if (downService !== undefined) return { code: 'instance_down', ...nameFile(file), waitsFor, place: downService };
  return { code: 'restart_waiting', ...nameFile(file), waitsFor };
}

/**
 * Returns whether pods may still have the old version. That includes new pods, if the agent cannot write the Kubernetes
 * Secret or keep it written.
 */
function hasOldPods(file: TokenFileState): boolean {
  const isUnwritten = file.restartsAtSwitch === true && file.problem?.startsWith('store_') === true;
  return isUnwritten || isReachingPods(file) || file.problem === 'jobs_running';
}

/** Returns whether a change to a store is still being rolled out to pods, without an error. */
export function isReachingPods({ store, restartsAtSwitch, isReloaded, problem }: TokenFileState): boolean {
  if (store === undefined || restartsAtSwitch !== true || isReloaded) return false;
  return [null, 'unwritten', 'rollout_unfinished', 'pods_updating'].includes(problem);
}

/** Returns whether the file's problem needs a fix, unlike an update that is still in progress. */
export function hasError({ problem }: TokenFileState): boolean {
  return problem !== null && problem !== WAITING && needsFix({ code: 'token_file_not_reloaded', problem });
}
