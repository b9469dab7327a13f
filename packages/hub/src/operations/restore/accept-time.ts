/**
 * Handles jumps in the hub's time. The hub keeps its own time, and does not follow a jump of the wall clock until that
 * is confirmed. Its time jumps at startup, when a wrong wall clock is corrected, and when an operator
 * (`hub accept-time`) or enough hosts confirm the wall clock. Rotation deadlines are moved as part of the jump, so that
 * it does not lock out hosts that had no time to switch.
 */

import { versionRulesOf } from '@rollcall/core/internal/secret-kinds';
import { limits } from '@rollcall/core/limits';
import { isHostFresh } from '@rollcall/core/liveness';
import {
  type HubTime,
  isConfirmedByHosts,
  isRunning,
  isWallClockCorrected,
  isWindowOpen,
  moveDeadline,
  type Rotation,
  shortestDeadlineMs,
  type TimeChange,
} from '@rollcall/core/rotation';
import { type AcceptTimeAnswer, routes } from '@rollcall/protocol';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import { type Actor, appendAudit, hubActor } from '../../audit/audit.ts';
import { readMeta, writeMeta } from '../../database/meta.ts';
import type { Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { listRegistry, putHosts } from '../../fleet/hosts/host-rows.ts';
import { revokeJoinTokens } from '../../fleet/join-tokens/join-tokens.ts';
import { toTime, toTimeOrNull } from '../../http/to-time.ts';
import type { Basics, Caches } from '../../hub.ts';
import { findRotation, updateRotation } from '../../secrets/rotation/rotations.ts';
import { listSecretNames, listVersions, MASTER, writeVersion } from '../../secrets/versions/secrets.ts';
import { refresh } from '../../transactions/refresh.ts';
import { closeFirstUse } from '../pin-keys/accept-first-use.ts';
import { NAMED_ROTATIONS } from '../rotate/rotator-of.ts';

type Change = Pick<TimeChange, 'beforeMs' | 'afterMs'>;

/** Registers the operator route for `hub accept-time`. */
export function registerClockRoutes(on: OperatorRegister, hub: Caches): void {
  on(routes.acceptTime, async ({ actor }) => acceptTime(hub, actor));
}

/**
 * Sets the hub's time to the wall clock. Returns the times before and after, the master key version that the hub
 * rejects afterwards (if any), and the hosts that lost temporary access because the time was set back.
 */
export async function acceptTime(hub: Caches, actor: Actor): Promise<AcceptTimeAnswer> {
  await followTime(hub);
  return hub.clock.adjust(async () => {
    for (;;) {
      const answer = await jumpToWallTime(hub, actor);
      if (answer !== undefined) return answer;
    }
  });
}

/** Adopts the time and the epoch of the other replicas. */
export async function followTime({ clock, db, secrets }: Caches): Promise<void> {
  const follow = await clock.prepareToFollow(db);
  await secrets.catchUp();
  follow();
}

/**
 * What differs between a forward and a backward jump. Comparing deadlines with a later time than they were set for
 * would lock out hosts. The hub therefore loads the moved deadlines before a forward jump, and after a backward one.
 */
interface Direction {
  /** By how much the jump increases the epoch, the number that agents compare before they compare times. */
  readonly newEpochs: number;
  /** Runs in the transaction that moves the deadlines. Returns the hosts that lose temporary access. */
  store?(hub: Caches, tx: Tx, change: Change, accepted: HubTime): Promise<string[]>;
  afterCommit?(hub: Caches): Promise<unknown>;
  /** Runs directly before the hub switches to the new time. */
  beforeSwitch?(hub: Caches): void;
}

const directions: Record<'forward' | 'back', Direction> = {
  // The new time is saved only after it takes effect. Until then, other code could overwrite it with the old time.
  forward: { newEpochs: 0, afterCommit: ({ secrets }) => secrets.catchUp() },
  back: {
    // Within an epoch, agents accept only increasing times. Without a new epoch, they would reject every signed
    // statement until the wrong time is reached again.
    newEpochs: 1,
    async store(hub, tx, change, accepted) {
      await rewindRotations(hub, tx, accepted.nowMs);
      await rewindEnabledVersions(hub, tx, change);
      // Access granted while the clock was ahead would last too long.
      const hosts = await endTemporaryAccess(hub, tx);
      await hub.clock.save(tx, accepted);
      return hosts;
    },
    beforeSwitch: ({ secrets }) => secrets.freezeTime(),
  },
};

/**
 * Makes one attempt at the jump. Returns `undefined` if a deadline passed meanwhile. The time is then unchanged, and
 * the caller must try again.
 */
async function jumpToWallTime(hub: Caches, actor: Actor): Promise<AcceptTimeAnswer | undefined> {
  const beforeMs = hub.clock.now();
  const accepted = hub.clock.wallTime();
  const change = { beforeMs, afterMs: accepted.nowMs };
  const direction = directions[accepted.nowMs < beforeMs ? 'back' : 'forward'];
  let epoch = hub.epoch + direction.newEpochs;
  let running: readonly Rotation[] = [];
  const closed = await transact(hub.db, async (tx) => {
    running = await listWithDeadline(hub, tx);
    const moved = await moveDeadlines(hub, tx, running, change);
    const hosts = (await direction.store?.(hub, tx, change, accepted)) ?? [];
    // Another replica may have just begun an epoch.
    epoch = Math.max(epoch, Number(await readMeta(tx, hub.vault, 'epoch')));
    await writeMeta(tx, hub.vault, 'epoch', String(epoch));
    await recordChange(tx, actor, change, { ...moved, hosts });
    return { masterVersion: moved.masterVersion, hosts };
  });
  if (direction.afterCommit) await direction.afterCommit(hub);
  // If a deadline passed during this transaction, it was not moved, and the new time would reopen it.
  if (hasDeadlinePassed(hub, running, beforeMs)) return undefined;
  direction.beforeSwitch?.(hub);
  // Set both with no `await` in between, so that no statement combines the new epoch with the old time.
  hub.clock.accept(accepted);
  hub.epoch = epoch;
  // Skews measured against the old time must not confirm another jump.
  for (const entry of hub.registry.entries()) entry.skewMs = null;
  await hub.clock.save(hub.db);
  await hub.secrets.catchUp();
  await refresh(hub);
  hub.nudgeRotation();
  return { before: toTime(beforeMs), after: toTime(accepted.nowMs), ...closed };
}

/**
 * Accepts a wall clock that is ahead, if it is ahead only slightly or enough hosts agree with it. Returns whether the
 * hub's time has changed.
 */
export async function acceptConfirmedTime(hub: Caches): Promise<boolean> {
  if (!isConfirmed(hub)) return false;
  await followTime(hub);
  // Meanwhile, the wall clock may have jumped again, or another replica may have stored a later time.
  if (!isConfirmed(hub)) return false;
  return (await hub.clock.adjust(() => jumpToWallTime(hub, hubActor))) !== undefined;
}

function isConfirmed(hub: Caches): boolean {
  const time = hub.clock.read();
  if (isWallClockCorrected(time)) return true;
  // Right after startup, too few hosts have reported to represent the fleet.
  const isStarting = !hub.registry.isLoaded || time.monotonicMs - hub.clock.startedMonotonic < hub.settings.heartbeatMs;
  return time.aheadMs > 0 && !isStarting && isConfirmedByHosts(time, clocksOfHosts(hub, time.monotonicMs));
}

/**
 * Returns the clock skew of each recently seen host. After a leak, only hosts that use the new master key version
 * count, because an attacker can send heartbeats with the old one.
 */
function clocksOfHosts({ registry, secrets }: Caches, nowMonotonicMs: number): readonly number[] {
  const requiredVersion =
    secrets.masterVersion('previous')?.leaked === true ? secrets.masterVersion('current')?.version : undefined;
  return registry.entries().flatMap((entry) => {
    const { status, authMethod, version, skewMs } = entry;
    const isKnown = status === 'active' && authMethod !== 'shared-token' && isHostFresh(entry, nowMonotonicMs);
    const usesTrustedVersion = requiredVersion === undefined || version === requiredVersion;
    return isKnown && skewMs !== null && usesTrustedVersion ? [skewMs] : [];
  });
}

/**
 * Call at startup, before the listeners open. Postpones planned deadlines that passed while the hub was down, because
 * hosts had no chance to switch.
 */
export async function resumeTime(hub: Caches): Promise<void> {
  const { resumedFromMs: beforeMs } = hub.clock;
  const change = { beforeMs, afterMs: hub.clock.now() };
  if (beforeMs === 0 || change.afterMs <= beforeMs) return;
  const hasMoved = await transact(hub.db, async (tx) => {
    const moved = await moveDeadlines(hub, tx, await listWithDeadline(hub, tx), change);
    if (moved.deadlines.length === 0) return false;
    await hub.clock.save(tx);
    await recordChange(tx, hubActor, change, { ...moved, hosts: [] });
    return true;
  });
  if (hasMoved) await refresh(hub);
}

interface Moved {
  /** The master key version that the hub rejects after the change. */
  readonly masterVersion: number | null;
  readonly deadlines: readonly string[];
}

async function moveDeadlines(hub: Basics, tx: Tx, rotations: readonly Rotation[], change: Change): Promise<Moved> {
  const shortestMs = shortestDeadlineMs(hub.settings.heartbeatMs);
  const deadlines: string[] = [];
  let masterVersion: number | null = null;
  for (const rotation of rotations) {
    const { secret, terms, reason, startedAtMs: setAtMs } = rotation;
    const longestMs = versionRulesOf(secret).hasGracePeriod ? hub.settings.gracePeriodMs : limits.deadlineMaxMs;
    const deadline = { untilMs: terms.deadlineMs, leaked: reason === 'leak', setAtMs };
    const untilMs = moveDeadline(deadline, { ...change, shortestMs, longestMs });
    if (secret === MASTER && !isWindowOpen(untilMs, change.afterMs)) masterVersion = rotation.from;
    if (untilMs === terms.deadlineMs) continue;
    await updateRotation(tx, hub.vault, { ...rotation, terms: { ...terms, deadlineMs: untilMs } }, rotation.phase);
    deadlines.push(`${rotation.id} ends ${toTimeOrNull(untilMs)}`);
  }
  return { masterVersion, deadlines };
}

/**
 * Moves the start times of running rotations back to `nowMs` if they are later. A phase that started in the future
 * would wait until then, and running hosts would count as asleep.
 */
async function rewindRotations(hub: Basics, tx: Tx, nowMs: number): Promise<void> {
  for (const rotation of await listReadable(hub, tx)) {
    if (!isRunning(rotation) || rotation.phaseStartedAtMs <= nowMs) continue;
    const times = { startedAtMs: Math.min(rotation.startedAtMs, nowMs), phaseStartedAtMs: nowMs };
    await updateRotation(tx, hub.vault, { ...rotation, ...times }, rotation.phase);
  }
}

/**
 * Moves the expiry of each re-enabled version back with the time, so that the version keeps its remaining time.
 * Disabling it instead would lock out its callers. The trust record adopts the earlier expiry. Skips corrupt rows,
 * which must not block a clock correction.
 */
async function rewindEnabledVersions({ vault }: Basics, tx: Tx, { beforeMs, afterMs }: Change): Promise<void> {
  for (const name of await listSecretNames(tx)) {
    const versions = await awaitOrUnreadable(listVersions(tx, vault, name));
    for (const version of versions === 'unreadable' ? [] : versions) {
      if (version.enabledUntilMs === null) continue;
      await writeVersion(tx, vault, { ...version, enabledUntilMs: version.enabledUntilMs - beforeMs + afterMs });
    }
  }
}

async function recordChange(
  tx: Tx,
  actor: Actor,
  { beforeMs, afterMs }: Change,
  { masterVersion, deadlines, hosts }: Moved & { readonly hosts: readonly string[] },
): Promise<void> {
  const details = { before: toTime(beforeMs), after: toTime(afterMs), masterVersion, hosts, rotations: deadlines };
  await appendAudit(tx, { at: afterMs, actor, action: 'hub.time_accepted', target: 'hub', outcome: 'done', details });
}

function hasDeadlinePassed(hub: Basics, rotations: readonly Rotation[], beforeMs: number): boolean {
  const now = hub.clock.now();
  return rotations.some(
    ({ terms: { deadlineMs } }) => isWindowOpen(deadlineMs, beforeMs) && !isWindowOpen(deadlineMs, now),
  );
}

async function listWithDeadline(hub: Caches, tx: Tx): Promise<readonly Rotation[]> {
  const rotations = await listReadable(hub, tx);
  const previous = hub.secrets.masterVersion('previous')?.version;
  // Setting the time back would revive the previous master key version even after its rotation has finished.
  const isRelevant = (rotation: Rotation) =>
    isRunning(rotation) || (rotation.secret === MASTER && rotation.from === previous);
  return rotations.filter((rotation) => rotation.terms.deadlineMs !== null && isRelevant(rotation));
}

/**
 * Returns the newest rotation of each secret. Skips corrupt rows: the hub already rejects their old version, and they
 * must not block a clock correction.
 */
async function listReadable({ vault }: Basics, tx: Tx): Promise<readonly Rotation[]> {
  const names = [...(await listSecretNames(tx)), ...NAMED_ROTATIONS];
  const found = await Promise.all(names.map((name) => awaitOrUnreadable(findRotation(tx, vault, name))));
  return found.filter((rotation) => rotation !== undefined && rotation !== 'unreadable');
}

/**
 * Revokes all first-use windows, join tokens and access for previous incarnations. All of these are short-lived, and an
 * operator can grant them again. Returns the affected hosts.
 */
export async function endTemporaryAccess(hub: Basics, tx: Tx): Promise<string[]> {
  const hosts = (await listRegistry(tx, hub.vault)).filter((host) => host.status !== 'unreadable');
  const open = hosts.filter((host) => host.former_incarnation_until !== null);
  await putHosts(
    tx,
    hub.vault,
    open.map((host) => ({ ...host, former_incarnation_until: null })),
  );
  const hadFirstUse = await closeFirstUse(hub, tx);
  const hadToken = await revokeJoinTokens(tx);
  return [...new Set([...open.map(({ id }) => id), ...hadFirstUse, ...hadToken])].sort();
}
