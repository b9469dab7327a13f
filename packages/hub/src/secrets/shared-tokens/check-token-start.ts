/** The checks before a rotation of a shared token or an issued credential. `rotation plan` runs them too. */

import { encodeHex } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { assertMayRepeat, awaitsValue } from '@rollcall/core/internal/awaited-value';
import { assertMayRecall } from '@rollcall/core/internal/recall';
import { isReenabling } from '@rollcall/core/internal/reopen';
import { limits } from '@rollcall/core/limits';
import {
  assertMayOverwrite,
  assertMayReturnTo,
  decideTokenStart,
  GROWING_BATCH,
  isEnabled,
  isRehearsal,
  isSuperseded,
  type Participant,
  type Rotation,
} from '@rollcall/core/rotation';
import type { Db } from '../../database/schema.ts';
import type { Using } from '../../hub.ts';
import { listHostsAhead } from '../assignments/hosts-ahead.ts';
import { assertIssuerPresent } from '../issued-login/check-start.ts';
import type { StartInput } from '../rotation/rotator.ts';
import { kindOfSecret } from '../versions/kind-of.ts';
import { listVersions, type VersionRecord } from '../versions/secrets.ts';
import { observeParticipants } from './observe-participants.ts';

interface TokenStart {
  readonly rotation: Rotation;
  readonly superseded: Rotation | null;
  /** `rotation` is the one that already waits for its value, with new terms. */
  readonly isRepeated: boolean;
  readonly current: VersionRecord;
  readonly enabled: readonly VersionRecord[];
  readonly hosts: readonly string[];
  readonly ahead: readonly string[];
}

export async function checkTokenStart(
  hub: Using<'evidence'>,
  db: Db,
  latest: Rotation | null,
  input: StartInput,
): Promise<TokenStart> {
  const { secret, reason, auto = 'off', batch = GROWING_BATCH } = input;
  const versions = await listVersions(db, hub.vault, secret);
  const current = versions.find(({ state }) => state === 'current');
  if (current === undefined) throw new RollcallError('store_unreadable', { table: 'secret_versions', row: secret });
  await assertIssuerPresent(hub, db, current, input);
  const isRepeated = awaitsValue(latest) && !isRehearsal(latest) && !isRehearsal(input);
  if (isRepeated) assertMayRepeat(latest, reason);
  // A rotation needs both places for accepted versions. Unless there is a leak, the operator decides when to free one.
  const enabled = versions.filter((version) => isEnabled(version, hub.clock.now()));
  if (enabled[0] !== undefined && reason !== 'leak' && !isRepeated)
    throw new RollcallError('version_enabled', { version: enabled[0].version });

  const participants: Participant[] = [];
  await observeParticipants(hub, db, secret, latest, (participant) => participants.push(participant));
  const kind = kindOfSecret(hub.secrets, secret);
  // After a restore, hosts that were ahead send an issued version from the start, and have none to return to.
  const isInUse =
    latest?.phase === 'accept' &&
    !isRehearsal(latest) &&
    kind.isCheckedElsewhere &&
    participants.some(({ switched }) => switched);
  const superseded = latest !== null && !isInUse && isSuperseded(latest, reason) ? latest : null;
  const keepsNewVersion =
    superseded !== null && (superseded.phase === 'disable' || isReenabling(superseded, current.version));
  const from = keepsNewVersion ? superseded.to : (superseded?.from ?? current.version);
  // A rotation that was canceled without a value keeps its number, because the numbers order the rotations.
  const taken = latest?.lacksValue ? latest.to - (isRepeated ? 1 : 0) : 0;
  const highest = Math.max(taken, ...versions.map(({ version }) => version));
  const id = isRepeated ? latest.id : `r-${encodeHex(hub.random(6))}`;
  const { heartbeatMs } = hub.settings;
  const request = { ...input, auto, batch, id, heartbeatMs, deadlineMaxMs: limits.deadlineMaxMs };
  const before = superseded === null && !isRepeated ? latest : null;
  const rotation = decideTokenStart(before, from, highest, request, participants, hub.clock.read());
  const refusal = kind.whyNotStart?.(rotation, participants, hub.secrets.declaration(secret));
  if (refusal !== undefined) throw new RollcallError(refusal, { secret });

  const hosts = assignableHostsOf(participants);
  const ahead = (await listHostsAhead(hub)).get(secret) ?? [];
  if (isRehearsal(input)) assertMayReturnTo(current.version, hub.secrets.refused(secret));
  // If the trust record rejects the old version, all hosts have a later one, even those that have not reported it yet.
  const isLost = ahead.length === 0 && hub.secrets.refused(secret).includes(from);
  assertMayOverwrite(isLost ? hosts : ahead, input);
  if (superseded !== null && !keepsNewVersion) assertMayRecall(superseded, rotation, participants, heartbeatMs);
  return { rotation, superseded, isRepeated, current, enabled, hosts, ahead };
}

/** Skips evicted hosts, which get an assignment when they rejoin, and released hosts, which no longer use the token. */
export function assignableHostsOf(
  participants: readonly Pick<Participant, 'id' | 'kind' | 'status' | 'isReleased'>[],
): string[] {
  return participants
    .filter(({ kind, status, isReleased }) => kind === 'host' && status !== 'evicted' && !isReleased)
    .map(({ id }) => id);
}
