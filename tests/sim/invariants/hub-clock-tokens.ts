/** Hub clock for shared tokens: the old version expires at its deadline, and a deadline is never extended. */

import { lacksValue } from '../machines/store-snapshot.ts';
import { HUB } from '../token-ledger.ts';
import type { World } from '../world.ts';
import { assertThat, type Check, type Handling } from './invariant.ts';

/** Whether the token had expired when the request arrived. `undefined`: no deadline applies to it. */
export function isPastDeadline(world: World, { hubNowMs, nowMs }: Handling, text: string): boolean | undefined {
  const ledger = world.tokens?.ledger;
  const known = ledger?.values.get(text);
  if (ledger === undefined || known === undefined) return undefined;
  const rotation = world.snapshot.tokenRotations.get(known.secret);
  if (rotation?.from_version !== known.version || rotation.phase === 'rolled_back') return undefined;
  // An operator may have enabled it again since.
  if (world.snapshot.tokenVersions.get(`${known.secret} ${known.version}`)?.enabled_until !== null) return undefined;
  // The cache may not have seen `secret disable` yet.
  if (ledger.wasEnabled(known, hubNowMs, nowMs - world.cacheAgeMs)) return undefined;
  // A restore undoes a deadline, unless the hub had disabled the version.
  if (rotation.deadline === null && !ledger.reachedDisable.has(rotation.id)) return undefined;
  const end = ledger.ends.get(rotation.id);
  // The cache may still have the previous, later deadline.
  return end && hubNowMs >= end.deadlineMs && nowMs - end.sinceMs > world.cacheAgeMs;
}

const expiredTokensAreRefused: Check = {
  onAnswered: (world, handling, { status }) => {
    if (status !== 200) return;
    for (const text of handling.request.tokens) {
      const known = world.tokens?.ledger.values.get(text);
      const isOver = isPastDeadline(world, handling, text);
      assertThat(
        !isOver,
        'hub clock',
        () => `${HUB} accepted version ${known?.version} of ${known?.secret} after its deadline`,
      );
      if (isOver === false) world.coverage.note('a token was accepted before its deadline');
    }
  },
};

const deadlinesAreNeverExtended: Check = {
  onCommit: (_world, before, after) => {
    if (after.timesAccepted > before.timesAccepted) return;
    for (const { id, secret, deadline } of after.tokenRotations.values()) {
      const former = before.tokenRotations.get(secret);
      if (former?.id !== id || former.deadline === null) continue;
      // A deadline comes into force with the new value. Until then, a repeated start may replace it too.
      if (lacksValue(before, former)) continue;
      const isNearer = deadline !== null && deadline <= former.deadline;
      assertThat(isNearer, 'hub clock', () => `the deadline of ${secret} was extended`);
    }
  },
};

/** A temporarily enabled version expires on time, even if the hub's job has not run yet. */
const enabledTokensEnd: Check = {
  onCommit: ({ tokens, scheduler }, before, after) => {
    for (const [key, { enabled_until: untilMs }] of after.tokenVersions)
      if (untilMs !== null && before.tokenVersions.get(key)?.state === 'next')
        tokens?.ledger.handedOverAtMs.set(key, scheduler.nowMs);
  },
  onAnswered: (world, { request, hubNowMs, nowMs }, { status }) => {
    const ledger = world.tokens?.ledger;
    if (ledger === undefined || status !== 200) return;
    for (const text of request.tokens) {
      const known = ledger.values.get(text);
      const row =
        known === undefined ? undefined : world.snapshot.tokenVersions.get(`${known.secret} ${known.version}`);
      if (row?.state !== 'disabled' || row.enabled_until === null) continue;
      world.coverage.note('an enabled version was accepted');
      // As with a deadline, the cache may be from before the handover, when the version had no expiry.
      const knownForMs = nowMs - (ledger.handedOverAtMs.get(`${row.secret} ${row.version}`) ?? -Infinity);
      const isOver = hubNowMs >= row.enabled_until && knownForMs > world.cacheAgeMs;
      assertThat(
        !isOver,
        'hub clock',
        () => `${HUB} accepted version ${row.version} of ${row.secret} after it expired`,
      );
    }
  },
};

export const hubClockForTokens: readonly Check[] = [
  expiredTokensAreRefused,
  deadlinesAreNeverExtended,
  enabledTokensEnd,
];
