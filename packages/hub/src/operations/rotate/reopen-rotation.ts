/**
 * Implements `rotation rollback` for a rotation that has already finished, which is called reopening it. The hub
 * enables the old version again, waits until verifiers accept it, and then moves callers back to it. This file reads
 * the facts and stores the result. The rules for when that is allowed are in core's `reopen/reopen.ts`.
 */

import assert from 'node:assert/strict';
import { encodeHex } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { assertCapable, whyUnsupported } from '@rollcall/core/internal/capabilities';
import { decideReopen, type Exposure, type ReopenFacts, whyNotReopen } from '@rollcall/core/internal/reopen';
import type { Rotation } from '@rollcall/core/rotation';
import type { RotationStatus } from '@rollcall/protocol';
import { findRecorded } from '../../continuity/lost-changes/lost-rotations.ts';
import { writeLiftedBan } from '../../continuity/trust-changes/lifted-bans.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { compromises } from '../../fleet/hosts/compromises.ts';
import type { Caches, Using } from '../../hub.ts';
import { listAuditedExposures } from '../../legacy/old-exposures.ts';
import { describeAhead } from '../../secrets/assignments/hosts-ahead.ts';
import { issueAssignments } from '../../secrets/assignments/issue-assignments.ts';
import { readCredentialKind } from '../../secrets/kinds/read-kind.ts';
import { enterPhase } from '../../secrets/phases/enter-phase.ts';
import { findRotation } from '../../secrets/rotation/rotations.ts';
import type { RollbackInput } from '../../secrets/rotation/rotator.ts';
import { assignableHostsOf } from '../../secrets/shared-tokens/check-token-start.ts';
import { reenableOldVersion } from '../../secrets/shared-tokens/reenabling.ts';
import { isRevokedAtServer } from '../../secrets/shared-tokens/test-old-values.ts';
import { tokenRotator } from '../../secrets/shared-tokens/token-rotator.ts';
import { viewToken } from '../../secrets/shared-tokens/view-token.ts';
import { findExposure } from '../../secrets/versions/exposures.ts';
import { readSuspectBelow } from '../../secrets/versions/lost-history.ts';
import { deleteOldValue, findOldValueState } from '../../secrets/versions/old-values.ts';
import { listVersions } from '../../secrets/versions/secrets.ts';
import { prepareRollback } from './prepare-rollback.ts';

/**
 * Moves a finished rotation to the `reverting` phase, and tells verifiers to accept its old version again. Call it last
 * in its transaction.
 *
 * Throws if the old version must not or cannot be used again (`version_leaked`, `version_exposed`, `version_destroyed`,
 * `version_revoked`), if a third version is enabled (`version_enabled`), or if this rotation cannot be rolled back
 * (`no_rollback`).
 */
export async function reopenRotation(
  hub: Using<'evidence'>,
  tx: Tx,
  rotation: Rotation,
  { because, actor, overwrite }: RollbackInput,
): Promise<void> {
  const { secret, from } = rotation;
  const facts = await readFacts(hub, tx, rotation);
  const old = (await listVersions(tx, hub.vault, secret)).find(({ version }) => version === from);
  const audited = old === undefined ? [] : await listAuditedExposures(tx, rotation, old.createdAtMs);
  const refusal = whyNotReopen(rotation, { ...facts, exposures: [...facts.exposures, ...audited] }, hub.clock.now());
  if (refusal !== undefined) throw refusal;
  assert(old !== undefined);
  assertCapable(facts.kind, 'roll_back', secret);

  const view = await viewToken(hub, tx, rotation);
  const after = decideReopen(rotation, view.kind, view.participants, hub.clock.now());
  const ahead = await prepareRollback(hub, tx, after, overwrite);
  await reenableOldVersion(hub, tx, after);
  await deleteOldValue(hub, tx, secret, from);
  const details = { ...describeAhead(ahead), stillExcluded: after.excluded };
  await enterPhase(hub, tx, {
    rotator: tokenRotator,
    view,
    after,
    actor,
    because,
    action: 'rotation.rolled_back',
    details,
  });
  // The trust record rejects the old version until this transaction commits, so the assignments that `enterPhase`
  // issued omit it. Issue them again with the old version included.
  await issueAssignments(hub, tx, secret, assignableHostsOf(view.participants), { enables: from, always: true });
  await writeLiftedBan(tx, hub.vault, hub.trust.record, { digest: encodeHex(old.digest) });
}

/**
 * For `rotation status`: returns the rollback action if the rotation is done and the hub would allow its rollback, and
 * otherwise `{}`.
 */
export async function showReopenAction(
  hub: Using<'evidence'>,
  rotation: Rotation,
): Promise<Pick<RotationStatus, 'actions'>> {
  if (rotation.phase !== 'done') return {};
  // Unlike `reopenRotation`, this does not search the audit log, which is too slow for every status request.
  const facts = await awaitOrUnreadable(readFacts(hub, hub.db, rotation));
  const isAllowed =
    facts !== 'unreadable' &&
    whyUnsupported(facts.kind, 'roll_back') === undefined &&
    whyNotReopen(rotation, facts, hub.clock.now()) === undefined;
  return isAllowed ? { actions: { advance: false, pause: false, rollBack: true } } : {};
}

async function readFacts(hub: Using<'evidence'>, db: Db, rotation: Rotation): Promise<ReopenFacts> {
  const { id, secret, from } = rotation;
  const recorded = findRecorded(hub, secret, from);
  return {
    kind: await readCredentialKind(hub, db, secret),
    hasIssuer: hub.secrets.isIssued(secret),
    newestId: (await findRotation(db, hub.vault, secret))?.id ?? id,
    versions: await listVersions(db, hub.vault, secret),
    isOldDestroyed: recorded?.refused === 'destroyed',
    oldExpires: hub.secrets.declaration(secret).expiries?.[from],
    isOldRevoked:
      (await findOldValueState(hub, db, secret, from)) === 'revoked' || (await isRevokedAtServer(hub, db, rotation)),
    exposures: [
      ...(recorded?.isLeaked ? [{ cause: 'leak', upTo: from } as const] : []),
      ...(await listExposures(hub, db, secret)),
    ],
  };
}

/**
 * Returns the events through which versions of the secret may have become known to an attacker. Throws
 * `store_unreadable` for a damaged row, because that row may be the one that forbids the rollback.
 */
async function listExposures({ vault }: Caches, db: Db, secret: string): Promise<Exposure[]> {
  const stored = await findExposure(db, vault, secret);
  // A compromised host may also know the secrets of the pools that it could join.
  const ofCompromises = (await compromises.list(db, vault)).flatMap(([host, compromise]): Exposure[] => {
    if (compromise === 'unreadable')
      throw new RollcallError('store_unreadable', { table: 'meta', row: `compromise ${host}` });
    return compromise.items.flatMap((item) =>
      item.kind === 'secret' && item.name === secret ? [{ cause: 'eviction', host, upTo: item.upTo }] : [],
    );
  });
  const suspectBelow = await readSuspectBelow(db, vault, secret);
  return [...(stored ? [stored] : []), ...ofCompromises, { cause: 'lost_history', upTo: suspectBelow - 1 }];
}
