/**
 * Chooses which hosts switch to the new version next, during the switch phase of a rotation. One host, the "canary",
 * switches first. The others follow in batches, each after the previous batch has been seen to use the new version.
 * `batch-growth.ts` decides the size of a batch.
 */

import assert from 'node:assert/strict';
import { type PauseReason, phases, type Rotation } from '../model/phases.ts';
import { hasProven, isAssignable, isEvicted, type RegisteredHost } from '../model/registry.ts';

export interface BatchPolicy {
  /**
   * How many callers switch at a time after the canary. With a number, a refused delivery pauses the rotation.
   *
   * The master key uses `everyone`. The hub accepts both versions, so a refusal harms no other host, and an attacker
   * with one host's credential must not be able to stop the rotation. The refusing host becomes a blocker, and another
   * host becomes the canary.
   */
  readonly batch: number | 'everyone';
  /**
   * The canary has timed out (`limits.canaryMs`). With `everyone`, the other hosts then switch anyway. Otherwise an
   * attacker impersonating the canary could stall until the deadline locks them all out.
   */
  readonly canaryIsOver?: boolean;
  /**
   * No operator attends the rotation, so a pause for a host ends by itself if that host is gone, evicted or excluded.
   */
  readonly isUnattended?: boolean;
  /** The last batch has switched, but has not finished its reloads and probes. */
  readonly isSettling?: boolean;
  /** The hosts whose switch restarts a program without a restart slot. A batch contains at most one of them. */
  readonly restarting?: ReadonlySet<string>;
  /** Prefer as canary the first host that was last seen after this time, because its next heartbeat is due soonest. */
  readonly canarySeenAfterMs?: number;
}

export type Batch =
  /** Switch these callers. If empty, wait for those that are switching. */
  | { readonly kind: 'switch'; readonly participants: readonly string[]; readonly canary: string | null }
  /** A host refused its delivery: no other caller switches until an operator resumes the rotation. */
  | { readonly kind: 'paused'; readonly because: PauseReason }
  /** A refusal had paused the rotation, but this host has used the new version since. */
  | { readonly kind: 'resumed'; readonly host: string };

/**
 * Returns the hosts to switch now, or a decision to pause or resume the rotation. The list of hosts is empty outside
 * the switch phase, during a pause, and while the previous batch is unfinished. It never switches a host back.
 *
 * `participants` must contain all hosts of the registry, or all hosts that have the token.
 */
export function planBatch(rotation: Rotation, participants: readonly RegisteredHost[], policy: BatchPolicy): Batch {
  assert(policy.batch === 'everyone' || policy.batch >= 1, 'a batch needs at least one participant');
  const wait: Batch = { kind: 'switch', participants: [], canary: rotation.canary };
  if (!phases[rotation.phase].switches) return wait;
  const { pausedBecause } = rotation;
  if (pausedBecause !== null) {
    const isOver =
      'host' in pausedBecause &&
      isRefusalOver(
        rotation,
        participants.find(({ id }) => id === pausedBecause.host),
        policy,
      );
    return isOver ? { kind: 'resumed', host: pausedBecause.host } : wait;
  }

  if (policy.batch !== 'everyone') {
    for (const host of participants) {
      const hasRefused = isAwaited(rotation, host) && host.switched && host.refusal !== null;
      if (hasRefused) return { kind: 'paused', because: { host: host.id, problem: host.refusal } };
    }
  }

  const needsCanary = policy.batch !== 'everyone' || policy.canaryIsOver !== true;
  if (needsCanary && !participants.some((host) => hasProven(host, rotation.to)))
    return planCanary(rotation, participants, policy);
  const waiting = participants.filter((host) => !host.switched && isAssignable(host)).sort(freshFirst);
  if (policy.batch === 'everyone') return { ...wait, participants: waiting.map((host) => host.id) };
  // The next batch starts when all callers of the last one have used the new version. An offline caller
  // blocks only the end of the phase.
  const isBatchRunning = participants.some((host) => host.switched && isOnline(host) && isAwaited(rotation, host));
  if (isBatchRunning || policy.isSettling === true) return wait;
  // An offline host is switched only after it returns. Otherwise many hosts could return and switch at the same time.
  const ready = waiting.filter((host) => isOnline(host) || !isAwaited(rotation, host));
  const restarts = ({ id }: RegisteredHost) => policy.restarting?.has(id) === true;
  const first = ready.find(restarts);
  const allowed = ready.filter((host) => host === first || !restarts(host));
  return { ...wait, participants: allowed.slice(0, policy.batch).map((host) => host.id) };
}

/**
 * Returns whether a pause for a host's refused delivery can end. It ends once the host uses the new version, because
 * anyone with the host's credential can report a refusal. In an unattended rotation, it also ends if the rotation no
 * longer waits for the host.
 */
function isRefusalOver(
  rotation: Rotation,
  host: RegisteredHost | undefined,
  { isUnattended = false }: BatchPolicy,
): boolean {
  if (host === undefined) return isUnattended;
  return isUnattended ? !isAwaited(rotation, host) : hasProven(host, rotation.to);
}

/** Chooses the canary: an online host with a pinned key. If the canary goes offline, another host replaces it. */
function planCanary(rotation: Rotation, participants: readonly RegisteredHost[], policy: BatchPolicy): Batch {
  const canary = participants.find((host) => host.id === rotation.canary);
  if (canary !== undefined && canBeCanary(rotation, canary)) {
    return { kind: 'switch', participants: canary.switched ? [] : [canary.id], canary: canary.id };
  }
  const { canarySeenAfterMs = Number.MAX_SAFE_INTEGER } = policy;
  const rankOf = ({ lastSeenAtMs }: RegisteredHost) =>
    lastSeenAtMs !== null && lastSeenAtMs > canarySeenAfterMs ? lastSeenAtMs : Number.MAX_SAFE_INTEGER;
  const candidates = participants.filter((host) => canBeCanary(rotation, host));
  const [chosen] = candidates.sort((a, b) => rankOf(a) - rankOf(b) || freshFirst(a, b));
  if (chosen === undefined) return { kind: 'switch', participants: [], canary: rotation.canary };
  return { kind: 'switch', participants: chosen.switched ? [] : [chosen.id], canary: chosen.id };
}

/** An excluded host cannot be the canary, because the rotation does not wait for it. */
function canBeCanary(rotation: Rotation, host: RegisteredHost): boolean {
  const isHealthy = host.status === 'active' && host.fresh && host.pin === 'usable' && host.refusal === null;
  return isHealthy && isAssignable(host) && !rotation.excluded.includes(host.id);
}

/** Whether the rotation waits for this host to use the new version. */
function isAwaited(rotation: Rotation, host: RegisteredHost): boolean {
  return !isEvicted(host) && !rotation.excluded.includes(host.id) && !hasProven(host, rotation.to);
}

function isOnline({ fresh, lacksCertificate }: RegisteredHost): boolean {
  return fresh || lacksCertificate === true;
}

function freshFirst(a: RegisteredHost, b: RegisteredHost): number {
  if (a.fresh !== b.fresh) return a.fresh ? -1 : 1;
  return a.id < b.id ? -1 : 1;
}
