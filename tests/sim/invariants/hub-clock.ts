/**
 * The simulator's checks of the "hub clock" guarantee for the master key: only a confirmed change of the hub's clock
 * extends a deadline, and an expired version stays expired. `hub-clock-tokens.ts` covers shared tokens.
 *
 * A version's *window* is the time until its deadline, during which the hub still accepts it after a rotation. The
 * *floor* is the time that the hub last stored. The hub's time never falls below it, unless an operator sets the time
 * back with `hub accept-time`, which also starts a new *epoch*.
 */
import { equalBytes } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import type { Hub } from '@rollcall/hub/parts';
import { ACCEPT_TIME } from '../acts/operator.ts';
import type { StoreSnapshot } from '../machines/store-snapshot.ts';
import type { World } from '../world.ts';
import { hostsHaveTimeToSwitch } from './hub-clock-time-to-switch.ts';
import { assertThat, type Check } from './invariant.ts';

/** Far more than a start takes with the slowest simulated database. */
const LONGEST_START_MS = 3_600_000;

/** The time and epoch of each hub process at the previous step. */
const lastReading = new WeakMap<Hub, { readonly nowMs: number; readonly epoch: number }>();
/**
 * The epoch that each `hub accept-time` starts if it sets the time back. The time of another replica may go back once,
 * when that replica enters this epoch.
 */
const rewoundEpochs = new WeakMap<World, readonly number[]>();
/** Hubs that have just committed `hub accept-time`. */
const accepting = new WeakSet<Hub>();
/**
 * The epoch that each replica was in when one of the replicas stored an earlier time and moved the deadlines. Until its
 * next epoch, a replica still uses the later time and the deadlines that belong to that time.
 */
const settingBack = new WeakMap<Hub, number>();
/** When each master key expired, in the scheduler's time, by the key that `windowOf` returns. */
const ended = new WeakMap<World, Map<string, number>>();

/**
 * The hub's time and its floor go back only through `hub accept-time`. A starting hub also does not jump far ahead of
 * its stored time without a confirmation.
 */
const hubTimeNeverGoesBack: Check = {
  onHubStarted: (world, hub, before) => {
    const nowMs = hub.clock.now();
    // Another replica may have changed the stored time during the start. The starting replica notices that at its next
    // poll.
    assertThat(
      nowMs >= Math.min(before.clockFloorMs, world.snapshot.clockFloorMs),
      'hub clock',
      () => `hub time began at ${nowMs}, before the stored floor`,
    );
    const { resumedFromMs } = hub.clock;
    const jumpMs = nowMs - Math.max(resumedFromMs, world.snapshot.clockFloorMs);
    assertThat(
      resumedFromMs === 0 || jumpMs <= limits.clockJumpMs + LONGEST_START_MS,
      'hub clock',
      () => `hub time began ${jumpMs} ms after the stored time, and nobody had confirmed that`,
    );
  },
  onStep: (world, hub) => {
    const nowMs = hub.clock.now();
    const { epoch } = hub;
    const last = lastReading.get(hub) ?? { nowMs, epoch };
    const isFollowing = epoch > last.epoch && rewoundEpochs.get(world)?.includes(epoch) === true;
    const isAllowed = nowMs >= last.nowMs || accepting.delete(hub) || isFollowing;
    assertThat(isAllowed, 'hub clock', () => `hub time went back to ${nowMs}`);
    lastReading.set(hub, { nowMs, epoch });
  },
  onCommit: (world, before, after, by) => {
    const { hub } = world.hub;
    const isAccepted = by?.name === `operator: ${ACCEPT_TIME}`;
    if (isAccepted && hub !== undefined) accepting.add(hub);
    if (hub !== undefined && isAccepted && after.timesAccepted > before.timesAccepted)
      rewoundEpochs.set(world, [...(rewoundEpochs.get(world) ?? []), hub.epoch + 1]);
    const isBack = after.clockFloorMs < before.clockFloorMs;
    if (isBack && after.timesAccepted > before.timesAccepted)
      for (const { hub: replica } of world.replicas) if (replica !== undefined) settingBack.set(replica, replica.epoch);
    assertThat(!isBack || isAccepted, 'hub clock', () => `the floor of hub time went back to ${after.clockFloorMs}`);
  },
};

/**
 * An expired version stays expired, even if an operator sets the time back. The exception is a hub that crashed before
 * it could store the time, because that hub has not refused any request yet.
 */
const endedWindowsStayClosed: Check = {
  onHubStarted: (world) => {
    const { masterVersions, clockFloorMs } = world.snapshot;
    for (const masterVersion of masterVersions.values())
      if (clockFloorMs < (masterVersion.verify_until ?? 0)) ended.get(world)?.delete(windowOf(masterVersion));
  },
  onStep: (world, hub) => {
    if (settingBack.get(hub) === hub.epoch) return;
    const known = ended.get(world) ?? new Map<string, number>();
    ended.set(world, known);
    const nowMs = hub.clock.now();
    for (const masterVersion of world.snapshot.masterVersions.values()) {
      const isOver = masterVersion.state === 'previous' && nowMs >= (masterVersion.verify_until ?? 0);
      if (isOver && !known.has(windowOf(masterVersion))) known.set(windowOf(masterVersion), world.scheduler.nowMs);
    }
  },
  onAnswered: (world, { request, bearer, before, nowMs }, { status }) => {
    if (status !== 200 || request.path !== '/v1/heartbeat' || bearer === undefined) return;
    const masterVersion = before.masterVersions.get(bearer.version);
    // In a restored backup, a version that had already expired can be the current version again.
    if (masterVersion === undefined || masterVersion.state === 'current') return;
    const endedMs = ended.get(world)?.get(windowOf(masterVersion)) ?? Number.POSITIVE_INFINITY;
    assertThat(
      nowMs <= endedMs + world.cacheAgeMs,
      'hub clock',
      () => `version ${bearer.version} was accepted after it had expired`,
    );
  },
};

/**
 * The hub stores its time before it refuses an expired version, so that a restart cannot make the version valid again.
 */
const refusedIsWritten: Check = {
  onAnswered: (world, { request, host, bearer, before, hubNowMs }, { status }) => {
    if (status !== 401 || request.path !== '/v1/heartbeat' || request.tokens.length > 0 || bearer === undefined) return;
    const rows = [before, world.snapshot].map(({ hosts }) => hosts.get(host ?? ''));
    if (rows.some((row) => row?.status !== 'active' || row.incarnation !== bearer.incarnation)) return;
    const masterVersions = [before, world.snapshot].map((snapshot) => snapshot.masterVersions.get(bearer.version));
    const [masterVersion, now] = masterVersions;
    if (masterVersion?.state !== 'previous' || now?.state !== 'previous' || windowOf(masterVersion) !== windowOf(now))
      return;
    const endMs = now.verify_until ?? 0;
    if (hubNowMs < endMs || !equalBytes(bearer.master, now.master ?? new Uint8Array())) return;
    assertThat(
      world.snapshot.clockFloorMs >= endMs,
      'hub clock',
      () => `version ${bearer.version} was refused, and a restart would open its window again`,
    );
    world.coverage.note('a version was refused after its deadline');
  },
};

type MasterVersion = NonNullable<ReturnType<StoreSnapshot['masterVersions']['get']>>;

/** Returns a key for this master key. It includes the value, because a restored hub may reuse a version number. */
function windowOf({ version, master }: MasterVersion): string {
  return `${version} ${Buffer.from(master ?? []).toString('hex')}`;
}

/** A commit never moves a previous version's deadline later, unless that commit confirms a jump of the clock. */
const windowsOnlyShorten: Check = {
  onCommit: (_world, before, after) => {
    if (after.timesAccepted > before.timesAccepted) return;
    for (const { version, state, verify_until } of after.masterVersions.values()) {
      const former = before.masterVersions.get(version);
      if (former?.state !== 'previous' || state === 'destroyed') continue;
      const isShorter = state === 'previous' && (verify_until ?? 0) <= (former.verify_until ?? 0);
      assertThat(isShorter, 'hub clock', () => `the window of version ${version} was extended`);
    }
  },
};

/** The hub refuses an expired version, once enough time has passed for its cache to contain the deadline. */
const expiredVersionsAreRefused: Check = {
  onAnswered: ({ ledger, cacheAgeMs }, { request, bearer, hubNowMs, nowMs }, { status }) => {
    if (status !== 200 || request.path !== '/v1/heartbeat' || bearer === undefined) return;
    const wasLive = ledger.wasLive(bearer.version, hubNowMs, nowMs, cacheAgeMs);
    assertThat(
      wasLive,
      'hub clock',
      () => `version ${bearer.version} was accepted at ${new Date(hubNowMs).toISOString()}, after its deadline`,
    );
  },
};

/** From the disable phase on, the hub refuses the old version regardless of its clock. */
const disabledVersionsStayClosed: Check = {
  onCommit: (world, _before, { rotations }) => {
    const known = disabled.get(world) ?? new Map<string, number>();
    disabled.set(world, known);
    for (const { id, phase } of rotations)
      if ((phase === 'disable' || phase === 'done') && !known.has(id)) known.set(id, world.scheduler.nowMs);
  },
  onAnswered: (world, { request, bearer, before, nowMs }, { status }) => {
    if (status !== 200 || request.path !== '/v1/heartbeat' || bearer === undefined) return;
    const { cacheAgeMs } = world;
    const isOver = before.rotations.some(({ id, from_version, phase }) => {
      const sinceMs = disabled.get(world)?.get(id) ?? Number.POSITIVE_INFINITY;
      return (
        from_version === bearer.version && (phase === 'disable' || phase === 'done') && sinceMs + cacheAgeMs < nowMs
      );
    });
    const isLive = before.masterVersions.get(bearer.version)?.state === 'current';
    assertThat(!isOver || isLive, 'hub clock', () => `version ${bearer.version} was accepted after it was disabled`);
  },
};

/** When each rotation entered the disable phase, by its id. */
const disabled = new WeakMap<World, Map<string, number>>();

export const hubClock: readonly Check[] = [
  hostsHaveTimeToSwitch,
  hubTimeNeverGoesBack,
  endedWindowsStayClosed,
  refusedIsWritten,
  windowsOnlyShorten,
  expiredVersionsAreRefused,
  disabledVersionsStayClosed,
];
