/** The steps of the phase `planned` in which an issuer creates the new version. The rules are in core's `next-version.ts`. */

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

export function withNewCheck({ random }: Basics, issuer: IssuerRecord): IssuerRecord {
  return { ...issuer, check: encodeHex(random(8)) };
}

/** Call with each start. Earlier reports and failures then no longer count. */
export async function askIssuer(hub: Basics, tx: Tx, input: StartInput, actor: Actor): Promise<void> {
  const { secret, reason, overwrite } = input;
  const issuer = await findIssuer(hub, tx, secret);
  if (issuer === undefined) throw new RollcallError('issuer_value_missing');
  if (findValueRequest(hub, issuer)?.isLeak && reason !== 'leak') throw new RollcallError('issuer_pending');
  const renewed = withNewCheck(hub, withoutValueRequest(issuer));
  await writeIssuer(tx, hub.vault, secret, { ...renewed, failure: undefined, overwrites: overwrite });
  await auditChange(hub, tx, actor, 'issuer.asked', secret, { host: issuer.host, reason });
}

/** Whether the issuer may destroy and create. After a restore, it may have answered this rotation already. */
export async function mayObtain(hub: Deps, db: Db, rotation: Rotation, issuer: IssuerRecord): Promise<boolean> {
  if (rotation.pausedBecause !== null || issuer.failure !== undefined) return false;
  if (issuer.overwrites === true) return true;
  const { unreported } = await findRestoreGap(hub, db, rotation.secret);
  const ahead = (await listHostsAhead(hub)).get(rotation.secret) ?? [];
  return !waitsForRestoreGap(rotation, { unreported, ahead });
}

/** The step that destroys or displaces the disabled versions, because the new one takes their place: a second login or key. */
export async function findRoomStep(
  hub: Deps,
  tx: Tx,
  { rotation, issuer, isRecalling }: TokenView,
): Promise<Step | undefined> {
  const { secret } = rotation;
  // The answer also shows that the issuer has the values that it must destroy.
  if (issuer === undefined || isRecalling || !hasAnsweredCheck(issuer)) return undefined;
  const logins = await readLogins(hub, tx, secret, issuer);
  const { destroy, displace } = planRoom(logins);
  if (destroy.length + displace.length === 0 || !(await mayObtain(hub, tx, rotation, issuer))) return undefined;
  // Disabled versions stay while the issuer reports a fault, because the rotation would probably fail. That does not
  // apply to the version of a superseded rotation: the issuer reports a fault for as long as that one takes the room.
  const placed = [...destroy, ...displace].filter((version) => !isDisplaced(issuer, version));
  const endsRecall = placed.length > 0 && placed.every((version) => isEnabled(version, hub.clock.now()));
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

/** Stores the new version, and starts the accept phase. Throws if the hub cannot use the value. */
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
  // The recorded expiry is that of `from`, and must not end the version that hosts use.
  if (isReplacedByLost(from, view.issuer)) return;
  await alignDeadline(hub, tx, after, deadlineMs, earliestDeadlineMs(hub.clock.now(), hub.settings.heartbeatMs));
}
