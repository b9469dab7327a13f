/**
 * Decides when the hub lets a program restart (docs/concepts/restarts.md). The instances of a service share a "restart
 * budget", the number that may be unavailable at the same time. An instance needs a "restart slot" from the hub, called
 * a turn in field names, and keeps it until it is healthy again and has stayed up.
 *
 * `findRestartObstacle` applies the budget. `isLastMoment` and `skipsRestartQueue` override it, when a deadline is near
 * or has passed, or the version is otherwise revoked.
 */
import { type Program, sizeOfBudget } from '../../run/programs.ts';
import { isRunning, type Rotation } from '../model/phases.ts';
import { oldTokenVerifies } from '../steps/token-start.ts';
import type { TokenVersion } from '../versions/disabled-versions.ts';

export interface Instance extends Program {
  readonly host: string;
  /** Whether the instance has a restart slot. */
  readonly hasTurn: boolean;
  /**
   * `unknown` means that the hub has just started, and a restore or failover may have lost a restart slot of this host.
   */
  readonly presence: 'online' | 'offline' | 'unknown';
  /** The instance did not answer its last probe. That may be outdated, as probes pause while it waits for a restart. */
  readonly isSilent?: boolean;
  /** The host has not reported since the hub gave it a new assignment, so the instance may have just gone down. */
  readonly isUnheard?: boolean;
  /** An operator has told a running rotation to continue without this instance. */
  readonly isExcluded: boolean;
  /**
   * An operator's command requests the restart. The instance then waits only for others that have a restart slot, and
   * not for instances that are down anyway.
   */
  readonly isAsked?: boolean;
}

export interface Peers {
  /**
   * The service's other instances. Those with a restart slot come first, so that a large service needs no full pass.
   */
  readonly others: Iterable<Instance>;
  /** The service has at most this many instances. */
  readonly size: number;
  /** The `--batch` of the rotation that causes the restart, which raises the budget; otherwise 1. */
  readonly batch: number;
}

/**
 * Returns the instance that prevents `own` from restarting now, or `undefined` if it may restart. It must wait if:
 * - another instance has failed to restart;
 * - the budget is used up, where the smallest budget of any instance applies; or
 * - it is the last healthy instance, its restart would close its port, and another instance is down or unproven.
 *
 * The first two do not apply to an instance that is retrying its own failed restart.
 */
export function findRestartObstacle(own: Instance, { others, size, batch }: Peers): Instance | undefined {
  const budgets = new Set([own.budget]);
  const down: Instance[] = [];
  // A deadline grants slots beyond the budget. If their holders must restart again, they do so one after another.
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

/**
 * Returns whether the instance's state is unknown. Such an instance uses none of the budget, because some fleets always
 * have an offline host. It does not count as healthy either.
 */
function isUnproven({ state, presence, hasTurn, isSilent, isUnheard }: Instance, own: Instance): boolean {
  // Its host has shut down, which is the same as being offline.
  if (state === 'stopped') return true;
  if (hasTurn) return false;
  if (presence === 'offline' || isSilent === true) return true;
  return isUnheard === true && state === 'up' && presence === 'online' && !own.isAsked;
}

/**
 * Returns whether a restart that an operator requested ignores the other instance. It ignores instances without a slot
 * that are down, offline or silent. It also ignores one on the same host, unless that is restarting and has not failed,
 * because it may be the very unit that the command repairs.
 */
function isBesideAsked(other: Instance, own: Instance): boolean {
  if (!own.isAsked) return false;
  if (other.hasTurn) return other.host === own.host && hasFailed(other);
  return other.host === own.host || other.state !== 'up' || other.presence !== 'online' || other.isSilent === true;
}

/**
 * Returns whether `own` need not wait for `other`, because each would otherwise wait for the other. That happens if
 * both have failed, which a deadline can cause. It also happens if both received their restart slots while a third
 * instance was healthy, and that instance has since left.
 */
function waitsBehind(other: Instance, own: Instance): boolean {
  if (own.state === 'failed' && other.state === 'failed') return true;
  const isWaiting = other.hasTurn && other.state === 'up' && other.isBehind;
  return own.hasTurn && isWaiting && `${other.host} ${other.id}` > `${own.host} ${own.id}`;
}

/** Returns whether the program did not become healthy after a restart. The next instance would probably fail too. */
export function hasFailed({ state }: Pick<Program, 'state'>): boolean {
  return state === 'failed' || state === 'lost';
}

/** Enough for a program to start after a boot, and to stay up. */
const RETURN_WITHIN_MS = 120_000;

/**
 * Returns whether a program vanished during its restart less than two minutes ago, without reporting a failure. It may
 * be starting again, so it blocks other restarts but does not need an operator yet.
 */
export function mayStillReturn({ hasVanished, endedAtMs = 0 }: Program, nowMs: number): boolean {
  return hasVanished === true && Math.abs(nowMs - endedAtMs) < RETURN_WITHIN_MS;
}

/** One secret of a program, on its host. */
export interface ProgramSecret {
  /** The newest rotation, running or ended. */
  readonly rotation: Rotation | undefined;
  /** The version that the host's assignment tells it to send. */
  readonly send: number | null;
  readonly assignedAtMs: number;
  /** The program needs a restart for this secret, because its host has switched or returned. */
  readonly isDue: boolean;
}

/** A restart waits for another secret's switch for at most this long plus three heartbeats. */
const GATHER_MS = 30_000;

/**
 * Returns whether a restart should wait because another rotation is about to switch the host, so one restart serves
 * both.
 */
export function awaitsOtherSecret(secrets: readonly ProgramSecret[], nowMs: number, heartbeatMs: number): boolean {
  const sinceMs = Math.max(...secrets.filter(({ isDue }) => isDue).map(({ assignedAtMs }) => assignedAtMs));
  if (Math.abs(nowMs - sinceMs) >= GATHER_MS + 3 * heartbeatMs) return false;
  return secrets.some(({ rotation, send, isDue }) => {
    if (rotation === undefined || isDue || send === rotation.to || rotation.pausedBecause !== null) return false;
    const { phase, terms } = rotation;
    return phase === 'switch' || (terms.auto !== 'off' && (phase === 'planned' || phase === 'accept'));
  });
}

/** The assumed duration of a restart that has not been measured. */
export const USUAL_RESTART_MS = 30_000;

/** Returns whether a program must restart now to have the new version before a deadline disables the old one. */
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
 * Returns whether a host restarts its programs without a restart slot, even after a failure elsewhere. It does so if
 * the token was unassigned, or if a program may still accept a version that is past its deadline or destroyed.
 * Otherwise one failing host could keep a revoked token valid on all the others.
 */
export function skipsRestartQueue({ accept, mayAccept, versions, rotation }: RestartFacts, nowMs: number): boolean {
  if (accept.length === 0) return true;
  const isOverdue = (version: number) => {
    // A later rotation may have replaced the one that ended this version.
    if (versions.some((known) => known.version === version && known.state === 'destroyed')) return true;
    // After a leak, the deadline still counts once the rotation has ended. The deadline of any other ended rotation
    // does not apply to a version that `secret enable` has enabled since.
    const doesDeadlineApply = rotation !== undefined && (rotation.reason === 'leak' || isRunning(rotation));
    if (!doesDeadlineApply) return false;
    return version < rotation.to && !oldTokenVerifies(rotation, nowMs);
  };
  return mayAccept.some((version) => !accept.includes(version) && isOverdue(version));
}
