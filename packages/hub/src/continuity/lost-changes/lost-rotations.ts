/** A restore can lose a rotation while the trust record keeps its result: the old version ends, and may have leaked. */

import { encodeHex } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { versionRulesOf } from '@rollcall/core/internal/secret-kinds';
import { type RecordedVersion, refusalAt } from '@rollcall/core/pins';
import { decideRestoredDeadline, type Rotation, withDeadline } from '@rollcall/core/rotation';
import { describeEnding } from '@rollcall/core/wording';
import type { EndingRow } from '@rollcall/protocol';
import type { Tx } from '../../database/schema.ts';
import { toTimeOrNull } from '../../http/to-time.ts';
import type { Caches, Hub } from '../../hub.ts';
import { type AheadHub, isBacked, isMajorityAhead, reportsAhead } from '../../secrets/assignments/hosts-ahead.ts';
import type { StartInput } from '../../secrets/rotation/rotator.ts';
import { storeRotation } from '../../secrets/rotation/write.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { inSlices } from '../../transactions/in-slices.ts';
import { writeLiftedBan } from '../trust-changes/lifted-bans.ts';

type EndingHub = AheadHub & Pick<Hub, 'trust'>;

export function findRecorded(
  { secrets, trust }: Pick<Hub, 'secrets' | 'trust'>,
  secret: string,
  version: number,
): (RecordedVersion & { readonly digest: string }) | undefined {
  const stored = secrets.versions(secret).find((candidate) => candidate.version === version);
  if (stored === undefined) return undefined;
  const digest = encodeHex(stored.digest);
  const recorded = trust.record.versions.get(digest);
  return recorded && { ...recorded, digest };
}

/** Finds nothing before `hub accept-restore`, because that command may still end a restored rotation. */
export async function findEnding(hub: EndingHub, secret: string): Promise<EndingRow | undefined> {
  const version = hub.secrets.stateOf(secret).staying;
  const recorded = findRecorded(hub, secret, version);
  if (hub.trust.problem !== null || recorded === undefined) return undefined;
  const untilMs = refusalAt(recorded, hub.clock.now()) === null ? recorded.expiresAtMs : null;
  if (untilMs === undefined) return undefined;
  const ending = { secret, version, until: toTimeOrNull(untilMs) };
  if (!recorded.isLeaked) return { ...ending, next: versionRulesOf(secret).isShared ? 'adopt' : 'rotate' };
  return { ...ending, next: (await canAdoptLater(hub, secret, version)) ? 'adopt' : 'rotate_after_leak' };
}

export async function listEndings(hub: EndingHub): Promise<EndingRow[]> {
  const endings: (EndingRow | undefined)[] = [];
  for (const secret of [MASTER, ...hub.secrets.tokens()]) endings.push(await findEnding(hub, secret));
  return endings.filter((ending) => ending !== undefined);
}

/** Hosts can be ahead and still send the leaked version, which the hub does not adopt. */
async function canAdoptLater(hub: AheadHub, secret: string, version: number): Promise<boolean> {
  let isSent = false;
  await inSlices(hub.clock, hub.registry.cached(), (entry) => {
    isSent ||= reportsAhead(hub, entry).some(
      (report) =>
        report.secret === secret && isBacked(report) && (report.returned?.send ?? report.file?.version ?? 0) > version,
    );
  });
  return isSent && isMajorityAhead(hub, secret);
}

/** Rethrows a refusal. If only a rotation after a leak helps, the hint names that command. */
export async function throwWithEnding(hub: EndingHub, secret: string, error: unknown): Promise<never> {
  if (!isRollcallError(error) || error.row.exit !== 3) throw error;
  const ending = await findEnding(hub, secret);
  if (ending?.next !== 'rotate_after_leak') throw error;
  throw new RollcallError(error.code, { ...error.details, hint: describeEnding(ending) });
}

/** A planned rotation of a shared token waits for the leaked version's callers, and one of them may be the attacker. */
export async function assertNoLostLeak(hub: EndingHub, { secret, reason, overwrite }: StartInput): Promise<void> {
  if (reason === 'leak' || overwrite === true || !versionRulesOf(secret).isShared) return;
  const ending = await findEnding(hub, secret);
  if (ending?.next === 'rotate_after_leak')
    throw new RollcallError('version_leaked', { version: ending.version, hint: describeEnding(ending) });
}

/** Makes the deadline of a new rotation and the recorded expiry of its old version equal. */
export async function alignDeadline(
  hub: Caches,
  tx: Tx,
  rotation: Rotation,
  chosenMs: number | null,
  earliestMs?: number,
): Promise<Rotation> {
  const recorded = findRecorded(hub, rotation.secret, rotation.from);
  if (recorded?.expiresAtMs === undefined) return rotation;
  const { expiresAtMs, digest } = recorded;
  const nowMs = hub.clock.now();
  const isRevoked = refusalAt(recorded, nowMs) !== null;
  const deadlineMs = decideRestoredDeadline(rotation, chosenMs, { expiresAtMs, isRevoked }, earliestMs ?? nowMs);
  if (deadlineMs === null) return rotation;
  const aligned = { ...rotation, terms: withDeadline(rotation.terms, deadlineMs) };
  await storeRotation(hub, tx, aligned, rotation.phase);
  if (!isRevoked && deadlineMs > expiresAtMs) await writeLiftedBan(tx, hub.vault, hub.trust.record, { digest });
  return aligned;
}
