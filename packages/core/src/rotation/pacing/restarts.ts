/**
 * When a program may restart (docs/concepts/restarts.md). The instances of a service share a budget of unavailable ones.
 * An instance restarts in its turn, which ends when it is back and has stayed up. Only a deadline overrides the budget.
 */
import { type Program, sizeOfBudget } from '../../run/programs.ts';
import { isRunning, type Rotation } from '../model/phases.ts';
import { oldTokenVerifies } from '../steps/token-start.ts';
import type { TokenVersion } from '../versions/disabled-versions.ts';

export interface Instance extends Program {
  readonly host: string;
  readonly hasTurn: boolean;
  /** `unknown`: the hub has just started, and a restore or failover may have lost a turn of this host. */
  readonly presence: 'online' | 'offline' | 'unknown';
  /** It did not answer its last probe. Probes pause while it waits for a restart, so that may be outdated. */
  readonly isSilent?: boolean;
  /** Its host has not reported since the hub gave it a new assignment, so it may have just gone down. */
  readonly isUnheard?: boolean;
  /** An operator has told a running rotation to continue without it. */
  readonly isExcluded: boolean;
  /** An operator's command restarts it. So it waits only for turns, and not for instances that are down anyway. */
  readonly isAsked?: boolean;
}

export interface Peers {
  /** The other instances of the service. Those with a turn come first, so that a large service needs no full pass. */
  readonly others: Iterable<Instance>;
  /** The service has at most this many instances. */
  readonly size: number;
  /** The `--batch` of the rotation that causes the restart, which raises the budget; otherwise 1. */
  readonly batch: number;
}

/** The other instance that keeps `own` from restarting now, if any. */
export function findRestartObstacle(own: Instance, { others, size, batch }: Peers): Instance | undefined {
  const budgets = new Set([own.budget]);
  const down: Instance[] = [];
  // A deadline gives turns beyond the budget. For a further restart in such a turn, their holders go one after another.
  const listAhead = (): Instance[] =>
    own.hasTurn && !own.isExcluded ? down.filter((other) => other.hasTurn && !waitsBehind(other, own)) : down;
  // A retry needs no more room in the budget.
  const isFull = (instances: number): boolean =>
    own.state !== 'failed' &&
    listAhead().length >= Math.max(batch, Math.min(...[...budgets].map((one) => sizeOfBudget(one, instances))));
  let count = 1;
  let healthy = 0;
  let unproven: Instance | undefined;
  for (const other of others) {
    // An excluded instance still waits for the others, or two of them would restart together.
    if (other.isExcluded && !own.isExcluded) continue;
    count += 1;
    budgets.add(other.budget);
    if (isBesideAsked(other, own)) continue;
    if (isUnproven(other, own)) unproven = other;
    else if (hasFailed(other) && own.state !== 'failed') return other;
    else if (other.hasTurn || other.state !== 'up' || other.presence === 'unknown') down.push(other);
    else healthy += 1;
    if (isFull(size)) return listAhead()[0];
  }
  if (isFull(count)) return listAhead()[0];
  const isLastHealthy = healthy === 0 && own.isSilent !== true;
  if (!isLastHealthy || own.handover !== 'closes') return undefined;
  return down.find((other) => !waitsBehind(other, own)) ?? unproven;
}

/** Some fleets always have an offline host, so an instance whose state is unknown uses no budget. It proves no health either. */
function isUnproven({ state, presence, hasTurn, isSilent, isUnheard }: Instance, own: Instance): boolean {
  // Its host has shut down, which is the same as being offline.
  if (state === 'stopped') return true;
  if (hasTurn) return false;
  if (presence === 'offline' || isSilent === true) return true;
  return isUnheard === true && state === 'up' && presence === 'online' && !own.isAsked;
}

/** An instance on the same host may be the unit itself, which the command may repair. */
function isBesideAsked(other: Instance, own: Instance): boolean {
  if (!own.isAsked) return false;
  if (other.hasTurn) return other.host === own.host && hasFailed(other);
  return other.host === own.host || other.state !== 'up' || other.presence !== 'online' || other.isSilent === true;
}

/**
 * Returns whether `own` need not wait for `other`, because both would otherwise wait for each other. That happens if both have
 * failed, which a deadline can cause, or if both got their turns while a third instance was healthy and that one has left.
 */
function waitsBehind(other: Instance, own: Instance): boolean {
  if (own.state === 'failed' && other.state === 'failed') return true;
  const isWaiting = other.hasTurn && other.state === 'up' && other.isBehind;
  return own.hasTurn && isWaiting && `${other.host} ${other.id}` > `${own.host} ${own.id}`;
}

/** It did not come back from a restart, and the next instance would probably not come back either. */
export function hasFailed({ state }: Pick<Program, 'state'>): boolean {
  return state === 'failed' || state === 'lost';
}

/** Enough for a program to start after a boot, and to stay up. */
const RETURN_WITHIN_MS = 120_000;

/** Nothing shows that the restart has ended it, and it may be starting again. It stops other restarts, but needs no person yet. */
export function mayStillReturn({ hasVanished, endedAtMs = 0 }: Program, nowMs: number): boolean {
  return hasVanished === true && Math.abs(nowMs - endedAtMs) < RETURN_WITHIN_MS;
}

/** One secret of a program, on its host. */
export interface ProgramSecret {
  /** The newest rotation, running or ended. */
  readonly rotation: Rotation | undefined;
  /** The host's assignment. */
  readonly send: number | null;
  readonly assignedAtMs: number;
  /** The program needs a restart for this secret, because its host has switched or returned. */
  readonly isDue: boolean;
}

/** At most this long, and three heartbeats, a restart waits for another secret. */
const GATHER_MS = 30_000;

/** Whether another rotation is about to switch the host, so that one restart can serve both. */
export function awaitsOtherSecret(secrets: readonly ProgramSecret[], nowMs: number, heartbeatMs: number): boolean {
  const sinceMs = Math.max(...secrets.filter(({ isDue }) => isDue).map(({ assignedAtMs }) => assignedAtMs));
  if (Math.abs(nowMs - sinceMs) >= GATHER_MS + 3 * heartbeatMs) return false;
  return secrets.some(({ rotation, send, isDue }) => {
    if (rotation === undefined || isDue || send === rotation.to || rotation.pausedBecause !== null) return false;
    const { phase, terms } = rotation;
    return phase === 'switch' || (terms.auto !== 'off' && (phase === 'planned' || phase === 'accept'));
  });
}

/** For a program that has not been measured. */
export const USUAL_RESTART_MS = 30_000;

/** Whether a program must begin now to have the new version before a deadline ends the old one. */
export function isLastMoment(
  { restartMs = USUAL_RESTART_MS }: Pick<Program, 'restartMs'>,
  secrets: readonly ProgramSecret[],
  nowMs: number,
  heartbeatMs: number,
): boolean {
  // The next heartbeat may be lost, and programs that restart together take longer.
  const doneAtMs = nowMs + 2 * heartbeatMs + Math.max(2 * restartMs, 5_000);
  return secrets.some(
    ({ rotation, send, isDue }) =>
      isDue && rotation?.to === send && isRunning(rotation) && !oldTokenVerifies(rotation, doneAtMs),
  );
}

export interface RestartFacts {
  /** The versions that the host's assignment accepts. Empty if the token was unassigned. */
  readonly accept: readonly number[];
  /** The versions that the host's programs may still accept. */
  readonly mayAccept: readonly number[];
  readonly versions: readonly Pick<TokenVersion, 'version' | 'state'>[];
  /** The newest rotation of the token, running or ended. */
  readonly rotation: Rotation | undefined;
}

/**
 * Whether a host restarts its programs without a turn, even after a failure elsewhere, because their version has passed
 * its deadline or was unassigned. One host must not keep a revoked token valid on the others.
 */
export function skipsRestartQueue({ accept, mayAccept, versions, rotation }: RestartFacts, nowMs: number): boolean {
  if (accept.length === 0) return true;
  const isOverdue = (version: number) => {
    // A later rotation may have replaced the one that ended this version.
    if (versions.some((known) => known.version === version && known.state === 'destroyed')) return true;
    // A leak rotation ends at its deadline. The deadline of another one does not cover a later `secret enable`.
    if (rotation === undefined || (rotation.reason !== 'leak' && !isRunning(rotation))) return false;
    return version < rotation.to && !oldTokenVerifies(rotation, nowMs);
  };
  return mayAccept.some((version) => !accept.includes(version) && isOverdue(version));
}
