/**
 * The steps of the rotation phase `planned` for a secret with an issuer, the agent component that creates the secret's
 * credentials in a database or another external system. The rules are in core's `next-version.ts`.
 * 1. `askIssuer` asks the issuer for a fresh check.
 * 2. `findRoomStep` frees the login or key that the new version needs.
 * 3. `acceptValue` stores the value that the issuer created, and starts the accept phase.
 */

import { encodeHex } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import {
  decideArrival,
  earliestDeadlineMs,
  hasAnsweredCheck,
  isReplacedByLost,
  whyKeepDisabled,
} from '@rollcall/core/internal/awaited-value';
import { isDisplaced, planRoom } from '@rollcall/core/internal/passes';
import { isEnabled, type Rotation, waitsForRestoreGap } from '@rollcall/core/rotation';
import { type Actor, auditChange, hubActor } from '../../../audit/audit.ts';
import { alignDeadline } from '../../../continuity/lost-changes/lost-rotations.ts';
import { findRestoreGap } from '../../../continuity/lost-changes/restore-gap.ts';
import type { Db, Tx } from '../../../database/schema.ts';
import { toTimeOrNull } from '../../../http/to-time.ts';
import type { Basics, Using } from '../../../hub.ts';
import { findValueRequest, withoutValueRequest } from '../../../legacy/value-request.ts';
import { listHostsAhead, reserveLostNumbers } from '../../../secrets/assignments/hosts-ahead.ts';
import { verifyNextValue } from '../../../secrets/issued-login/check-start.ts';
import { findIssuer, type IssuerRecord, writeIssuer } from '../../../secrets/issued-login/issuer-record.ts';
import { changeOldPasswords, readLogins } from '../../../secrets/issued-login/old-passwords.ts';
import { enterPhase } from '../../../secrets/phases/enter-phase.ts';
import type { StartInput, Step } from '../../../secrets/rotation/rotator.ts';
import { storeNextVersion, tokenRotator } from '../../../secrets/shared-tokens/token-rotator.ts';
import { type TokenView, viewToken } from '../../../secrets/shared-tokens/view-token.ts';
import { destroyVersion, listVersions } from '../../../secrets/versions/secrets.ts';
import { propagate } from '../../manage-secrets/disabled-versions.ts';

type Deps = Using<'evidence'>;

/** Returns the issuer record with a new check id, so that only a report that answers this check counts as fresh. */
export function withNewCheck({ random }: Basics, issuer: IssuerRecord): IssuerRecord {
  return { ...issuer, check: encodeHex(random(8)) };
}

/**
 * Asks the issuer for a fresh check, so that earlier reports and failures no longer count. Call it at each start of a
 * rotation. Throws `issuer_value_missing` if the secret has no issuer, or `issuer_pending` if a value was requested
 * because of a leak and this rotation has another reason.
 */
export async function askIssuer(hub: Basics, tx: Tx, input: StartInput, actor: Actor): Promise<void> {
  const { secret, reason, overwrite } = input;
  const issuer = await findIssuer(hub, tx, secret);
  if (issuer === undefined) throw new RollcallError('issuer_value_missing');
  if (findValueRequest(hub, issuer)?.isLeak && reason !== 'leak') throw new RollcallError('issuer_pending');
  const renewed = withNewCheck(hub, withoutValueRequest(issuer));
  await writeIssuer(tx, hub.vault, secret, { ...renewed, failure: undefined, overwrites: overwrite });
  await auditChange(hub, tx, actor, 'issuer.asked', secret, { host: issuer.host, reason });
}

/**
 * Returns whether the issuer may destroy old credentials and create the new one now. It may not while the rotation is
 * paused or the issuer has failed. After a restore, it may already have created a value for this rotation, so the hub
 * also waits for hosts that are ahead or have not reported, unless the rotation overwrites or has a deadline.
 */
export async function mayObtain(hub: Deps, db: Db, rotation: Rotation, issuer: IssuerRecord): Promise<boolean> {
  if (rotation.pausedBecause !== null || issuer.failure !== undefined) return false;
  if (issuer.overwrites === true) return true;
  const { unreported } = await findRestoreGap(hub, db, rotation.secret);
  const ahead = (await listHostsAhead(hub)).get(rotation.secret) ?? [];
  return !waitsForRestoreGap(rotation, { unreported, ahead });
}

/**
 * Returns the step that makes room for the new version, or `undefined` if none is needed or allowed now. The new
 * version needs the second login or key, which disabled versions may occupy. The step destroys them, or marks them as
 * displaced, which means that the hub keeps their value although the login gets another password.
 */
export async function findRoomStep(
  hub: Deps,
  tx: Tx,
  { rotation, issuer, isRecalling }: TokenView,
): Promise<Step | undefined> {
  const { secret } = rotation;
  // The issuer's answer to the check also shows that it has the values that it must destroy.
  if (issuer === undefined || isRecalling || !hasAnsweredCheck(issuer)) return undefined;
  const logins = await readLogins(hub, tx, secret, issuer);
  const { destroy, displace } = planRoom(logins);
  if (destroy.length + displace.length === 0 || !(await mayObtain(hub, tx, rotation, issuer))) return undefined;
  // Keep disabled versions while the issuer reports a fault, because the rotation would probably fail. The version of a
  // superseded rotation is an exception: the issuer reports a fault for as long as that version occupies the login.
  const occupying = [...destroy, ...displace].filter((version) => !isDisplaced(issuer, version));
  const endsRecall = occupying.length > 0 && occupying.every((version) => isEnabled(version, hub.clock.now()));
  if (!endsRecall && whyKeepDisabled(rotation, issuer) !== undefined) return undefined;
  return async () => {
    if (displace.length > 0) {
      const kept = logins.versions.filter((version) => displace.includes(version) || isDisplaced(issuer, version));
      await changeOldPasswords(hub, tx, secret, { displaced: kept.map(({ version }) => version) });
    }
    for (const version of destroy) {
      await destroyVersion(tx, hub.vault, version);
      await hub.refused.forget(tx, secret, version.version);
      await auditChange(hub, tx, hubActor, 'version.destroyed', secret, {
        version: version.version,
        because: 'replaced',
      });
    }
    await propagate(hub, tx, secret);
  };
}

/** Stores `text` as the new version, and starts the accept phase. Throws if the hub cannot use the value. */
export async function acceptValue(hub: Deps, tx: Tx, rotation: Rotation, text: string): Promise<void> {
  const { secret, from, terms } = rotation;
  const view = await viewToken(hub, tx, rotation);
  if (view.issuer?.overwrites !== true) await reserveLostNumbers(hub, tx, secret);
  const versions = await listVersions(tx, hub.vault, secret);
  const current = versions.find(({ version }) => version === from);
  if (current === undefined) throw new RollcallError('store_unreadable', { table: 'secret_versions', row: secret });
  const value = await verifyNextValue(hub, tx, current, text);
  const highest = Math.max(...versions.map(({ version }) => version));
  const after = decideArrival(rotation, highest, { nowMs: hub.clock.now(), heartbeatMs: hub.settings.heartbeatMs });
  await storeNextVersion(hub, tx, after, value);
  const { deadlineMs } = after.terms;
  const details = deadlineMs === terms.deadlineMs ? {} : { deadline: toTimeOrNull(deadlineMs) };
  await enterPhase(hub, tx, { rotator: tokenRotator, view, after, actor: hubActor, because: 'value_created', details });
  // After a restore, hosts may use a later version than `from`. The recorded expiry belongs to `from`, and must not
  // become the deadline for the version that hosts use.
  if (isReplacedByLost(from, view.issuer)) return;
  await alignDeadline(hub, tx, after, deadlineMs, earliestDeadlineMs(hub.clock.now(), hub.settings.heartbeatMs));
}
