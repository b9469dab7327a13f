/** Hub clock: neither a clock jump nor a deadline that is too short locks a host out. */

import { equalBytes } from '@rollcall/core/bytes';
import { applies } from '../exemptions.ts';
import type { StoreSnapshot } from '../machines/store-snapshot.ts';
import type { World } from '../world.ts';
import { assertThat, type Check } from './invariant.ts';

/** A replaced version of the master key. All times are in the simulator's true time. */
interface Replaced {
  readonly master: Uint8Array;
  /** Since when hosts have been able to switch. */
  readonly sinceMs: number;
  /** When its deadline passes by elapsed time. */
  readonly endsMs: number;
  /** After a leak an operator who accepts a wrong time ends it at once. */
  readonly mayEndNow: boolean;
}

const replaced = new WeakMap<World, Map<number, Replaced>>();

/** Time for a canary that never responds, two heartbeats to switch, and two lost heartbeats. */
function neededMs(heartbeatMs: number): number {
  return Math.min(6 * heartbeatMs, 60_000) + 4 * heartbeatMs;
}

export const hostsHaveTimeToSwitch: Check = {
  onCommit: (world, before, after) => {
    const known = replaced.get(world) ?? new Map<number, Replaced>();
    replaced.set(world, known);
    const { nowMs } = world.scheduler;
    const hubNowMs = world.hub.time?.now() ?? after.clockFloorMs;
    const isTimeChanged = after.timesAccepted > before.timesAccepted;
    for (const { version, state, verify_until, master } of after.masterVersions.values()) {
      if (state !== 'previous' || master === undefined) continue;
      const endsMs = nowMs + (verify_until ?? 0) - hubNowMs;
      const former = known.get(version);
      const isSame = former !== undefined && equalBytes(former.master, master);
      // After one change of the time, `endsMs` is only a lower bound, so a second change needs the stored deadline.
      const isRunning =
        (former?.endsMs ?? 0) > nowMs || (before.masterVersions.get(version)?.verify_until ?? 0) > hubNowMs;
      if (!isSame) known.set(version, { master, sinceMs: nowMs, endsMs, mayEndNow: false });
      // A deadline that has passed stays passed, so only a running one gives hosts new time.
      else if (isTimeChanged && isRunning)
        known.set(version, { master, sinceMs: nowMs, endsMs: nowMs, mayEndNow: isLeaked(after, version) });
      else if (before.masterVersions.get(version)?.verify_until !== verify_until)
        known.set(version, { ...former, endsMs });
    }
  },
  onAnswered: (world, { request, host, bearer, before }, { status }) => {
    if (status !== 401 || request.path !== '/v1/heartbeat' || request.tokens.length > 0) return;
    if (host === undefined || bearer === undefined || request.from !== host) return;
    // Neither a restore nor a replayed row lifts a ban, or brings back a version that has ended.
    if (bearer.incarnation < world.ledger.lowestIncarnation(host)) return;
    if (world.hasLostRecords && world.ledger.endOf(bearer.master) <= (world.hub.time?.now() ?? 0)) return;
    const version = replaced.get(world)?.get(bearer.version);
    if (version === undefined || version.mayEndNow || !equalBytes(version.master, bearer.master)) return;
    const isPresent = (snapshot: StoreSnapshot) => {
      const row = snapshot.hosts.get(host);
      const isPrevious = snapshot.masterVersions.get(bearer.version)?.state === 'previous';
      return isPrevious && row?.status === 'active' && row.incarnation === bearer.incarnation;
    };
    if (!isPresent(before) || !isPresent(world.snapshot)) return;
    if (world.snapshot.rotations.some(({ excluded }) => excluded.includes(host))) return;
    if (!applies(world, 'master key lockout', world.exemptions.causeOf(host))) return;
    const soonestMs = Math.max(version.endsMs, version.sinceMs + neededMs(world.knobs.heartbeatMs));
    // A request may wait for a slow database until the deadline has passed.
    const { nowMs } = world.scheduler;
    // Clocks drift, and the hub trusts small steps of its wall clock.
    const slackMs = 2_000 + (nowMs - version.sinceMs) / 50 + world.smallStepsMs(version.sinceMs);
    assertThat(
      nowMs + slackMs >= soonestMs,
      'hub clock',
      () => `${host} was locked out ${Math.round((soonestMs - nowMs) / 1_000)} s too early`,
    );
  },
};

function isLeaked({ rotations }: StoreSnapshot, version: number): boolean {
  return rotations.some(({ from_version, reason }) => from_version === version && reason === 'leak');
}
