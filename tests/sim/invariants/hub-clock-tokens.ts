/** Hub clock for shared tokens: the old version expires at its deadline, and a deadline is never extended. */

import { HUB } from '../token-ledger.ts';
import { assertThat, type Check } from './invariant.ts';

const expiredTokensAreRefused: Check = {
  onAnswered: (world, { request, hubNowMs, nowMs }, { status }) => {
    const ledger = world.tokens?.ledger;
    if (ledger === undefined || status !== 200 || request.tokens.length === 0) return;
    for (const text of request.tokens) {
      const known = ledger.values.get(text);
      const rotation = known === undefined ? undefined : world.snapshot.tokenRotations.get(known.secret);
      if (known === undefined || rotation?.from_version !== known.version || rotation.phase === 'rolled_back') continue;
      // An operator may have enabled it again since.
      if (world.snapshot.tokenVersions.get(`${known.secret} ${known.version}`)?.enabled_until !== null) continue;
      // The cache may not have seen `secret disable` yet.
      if (ledger.wasEnabled(known, hubNowMs, nowMs - world.cacheAgeMs)) continue;
      // A restore undoes a deadline, unless the hub had disabled the version.
      if (rotation.deadline === null && !ledger.reachedDisable.has(rotation.id)) continue;
      const end = ledger.ends.get(rotation.id);
      // The cache may still have the previous, later deadline.
      const isOver = end !== undefined && hubNowMs >= end.deadlineMs && nowMs - end.sinceMs > world.cacheAgeMs;
      assertThat(
        !isOver,
        'hub clock',
        () => `${HUB} accepted version ${known.version} of ${known.secret} after its deadline`,
      );
      if (end !== undefined) world.coverage.note('a token was accepted before its deadline');
    }
  },
};

const deadlinesAreNeverExtended: Check = {
  onCommit: (_world, before, after) => {
    if (after.timesAccepted > before.timesAccepted) return;
    for (const { id, secret, deadline } of after.tokenRotations.values()) {
      const former = before.tokenRotations.get(secret);
      if (former?.id !== id || former.deadline === null) continue;
      const isNearer = deadline !== null && deadline <= former.deadline;
      assertThat(isNearer, 'hub clock', () => `the deadline of ${secret} was extended`);
    }
  },
};

/** A temporarily enabled version expires on time, even if the hub's job has not run yet. */
const enabledTokensEnd: Check = {
  onAnswered: (world, { request, hubNowMs }, { status }) => {
    const ledger = world.tokens?.ledger;
    if (ledger === undefined || status !== 200) return;
    for (const text of request.tokens) {
      const known = ledger.values.get(text);
      const row =
        known === undefined ? undefined : world.snapshot.tokenVersions.get(`${known.secret} ${known.version}`);
      if (row?.state !== 'disabled' || row.enabled_until === null) continue;
      world.coverage.note('an enabled version was accepted');
      const isOver = hubNowMs >= row.enabled_until;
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
