/**
 * Two versions for shared tokens: at most two versions are accepted, the value of a version never changes, and no
 * version is disabled or destroyed before its rotation ends.
 */

import { ADOPT } from '../acts/restores.ts';
import { LIKELY } from '../keys/secrets.ts';
import { isOver, type RotationRow, type StoreSnapshot, type TokenVersionRow } from '../machines/store-snapshot.ts';
import { reopenedIn } from '../reference-phases.ts';
import { assertThat, type Check } from './invariant.ts';

const twoAcceptedAtMost: Check = {
  onCommit: (world, _before, { currentTokens, tokenVersions, tokenRotations }) => {
    const hubNowMs = world.tokens?.ledger.hubNow() ?? 0;
    for (const secret of currentTokens.keys()) {
      const rotation = tokenRotations.get(secret);
      const undelivered = rotation?.phase === 'planned' ? rotation.to_version : undefined;
      const accepted = [...tokenVersions.values()].filter(
        (row) =>
          row.secret === secret && row.version !== undelivered && row.text !== undefined && !isRefused(row, hubNowMs),
      );
      assertThat(accepted.length <= 2, 'two versions', () => `${accepted.length} versions of ${secret} are accepted`);
    }
  },
};

function isRefused({ state, enabled_until: untilMs }: TokenVersionRow, hubNowMs: number): boolean {
  return state === 'disabled' && (untilMs === null || hubNowMs >= untilMs);
}

const oneNumberIsOneValue: Check = {
  onCommit: (_world, before, after) => {
    for (const [key, { text }] of after.tokenVersions) {
      const former = before.tokenVersions.get(key);
      if (former === undefined || former.text === text) continue;
      assertThat(text === undefined, 'two versions', () => `the value of ${key} changed`);
    }
  },
};

const replacedAfterLeak: readonly string[] = ['accept', 'disable', 'reverting', 'withdrawing'];

/**
 * A version goes from in use to disabled to destroyed, unless its rotation is rolled back. Only a leaked version is destroyed
 * directly, and never that of a likely key.
 */
const versionsEndAfterTheirRotation: Check = {
  onCommit: (_world, before, after, by) => {
    // An adoption repeats the ends of lost rotations.
    if (by?.name.endsWith(ADOPT)) return;
    for (const [key, { state }] of after.tokenVersions) {
      const former = before.tokenVersions.get(key);
      if (former === undefined || former.state === state) continue;
      if (former.state === 'disabled') {
        const isBack = reopenedIn(before, after, former.secret)?.from_version === former.version;
        assertThat(state === 'destroyed' || isBack, 'two versions', () => `${key} was disabled, and is ${state}`);
      } else if (state === 'disabled' || state === 'destroyed') {
        const rotation = after.tokenRotations.get(former.secret);
        const ended = before.tokenRotations.get(former.secret);
        const isReplaced = ended !== undefined && ended.id !== rotation?.id;
        const isFinished = isReplaced && keepsNewVersion(before, ended);
        const isSuperseded =
          isReplaced &&
          (ended.reason === 'rehearsal' || (rotation?.reason === 'leak' && replacedAfterLeak.includes(ended.phase))) &&
          former.version === (isFinished ? ended.from_version : ended.to_version);
        assertThat(
          isSuperseded || isRetired(after, former),
          'two versions',
          () => `${key} was ${state} in ${rotation?.phase}`,
        );
        const isLeak = isFinished ? ended.reason === 'leak' : rotation?.reason === 'leak' && rotation.phase === 'done';
        assertThat(
          (state === 'destroyed') === (isLeak && former.secret !== LIKELY),
          'two versions',
          () => `${key} was ${state} after ${rotation?.reason}`,
        );
      }
    }
  },
};

/** Whether every caller is told to send the new version, and has never been told to return. */
function keepsNewVersion({ currentTokens }: StoreSnapshot, { secret, phase, to_version }: RotationRow): boolean {
  return phase === 'disable' || (phase === 'reverting' && currentTokens.get(secret) === to_version);
}

function isRetired({ tokenRotations }: StoreSnapshot, { secret, version }: TokenVersionRow): boolean {
  const rotation = tokenRotations.get(secret);
  const goes = rotation?.phase === 'done' ? rotation.from_version : rotation?.to_version;
  return rotation !== undefined && isOver(rotation) && goes === version;
}

/** No operator's rollback brings back a version that may have leaked, or that an evicted host has. */
const onlyTrustedVersionsReturn: Check = {
  onCommit: (world, before, after, by) => {
    for (const secret of after.tokenRotations.keys()) {
      const rotation = reopenedIn(before, after, secret);
      if (rotation === undefined) continue;
      const { reason, deadline, from_version: version } = rotation;
      assertThat(
        reason === 'planned' && deadline === null,
        'two versions',
        () => `version ${version} of ${secret} returned after a leak or a deadline`,
      );
      // A restored hub only repeats a rollback, which may have come before the eviction.
      if (by?.name.endsWith('accept-restore')) continue;
      const evicted = [...before.tokenAssignments.values()].find(
        (row) => row.secret === secret && row.send >= version && before.hosts.get(row.host)?.status === 'evicted',
      );
      assertThat(
        evicted === undefined,
        'two versions',
        () => `version ${version} of ${secret} returned, although ${evicted?.host} is evicted`,
      );
      world.coverage.note('a finished rotation was reopened');
    }
  },
};

export const twoVersionsForTokens: readonly Check[] = [
  onlyTrustedVersionsReturn,
  twoAcceptedAtMost,
  oneNumberIsOneValue,
  versionsEndAfterTheirRotation,
];
