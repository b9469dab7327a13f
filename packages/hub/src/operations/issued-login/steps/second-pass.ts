/**
 * Starts and shows the passes of a database rotation. The first pass moves programs to a temporary login, and the
 * second pass moves them back to the original login with a new password. Each pass is stored as a rotation.
 *
 * A temporary move, called `detour` in the code, uses the same passes for `secret enable`: it moves programs to the
 * second login, so that the original login can have its old password again for a while. The rules are in core's
 * `second-pass.ts` and `old-password.ts`.
 */
import { encodeHex } from '@rollcall/core/bytes';
import {
  decideMove,
  decideSecondPass,
  findDetour,
  findDetourStep,
  findDetourVersion,
  firstPassIdOf,
  isFirstPass,
  isSecondPass,
  restorePassword,
  secondPassIdOf,
} from '@rollcall/core/internal/passes';
import { describeBatch, type Rotation, type TokenVersion } from '@rollcall/core/rotation';
import type { RotationStatus } from '@rollcall/protocol';
import { hubActor } from '../../../audit/audit.ts';
import type { Tx } from '../../../database/schema.ts';
import { awaitOrUnreadable } from '../../../database/trust-row.ts';
import type { Basics, Hub, Using } from '../../../hub.ts';
import type { IssuerRecord } from '../../../secrets/issued-login/issuer-record.ts';
import { changeOldPasswords, findLogins, readLogins } from '../../../secrets/issued-login/old-passwords.ts';
import { readCutOff } from '../../../secrets/phases/enter-phase.ts';
import { scheduledRunRecord } from '../../../secrets/policy/policy.ts';
import { findRotation, insertRotation } from '../../../secrets/rotation/rotations.ts';
import type { AuditDetails, ObservedRotation } from '../../../secrets/rotation/rotator.ts';
import { recordRotation } from '../../../secrets/rotation/write.ts';
import { listVersions } from '../../../secrets/versions/secrets.ts';
import { findBan, storeEnabled } from '../../manage-secrets/disabled-versions.ts';
import { askIssuer } from './obtain-value.ts';

type View = ObservedRotation & { readonly issuer?: IssuerRecord | undefined };

/**
 * Starts what follows a finished rotation, if anything: the next step of a temporary move, or the second pass after a
 * completed first pass. Call it in the transaction that finishes the rotation, so that neither a crash nor another
 * rotation can come between the passes.
 */
export async function startNextPass(hub: Using<'evidence'>, tx: Tx, { issuer }: View, ended: Rotation): Promise<void> {
  if (issuer === undefined) return;
  const { id, secret } = ended;
  if (findDetour({ issuer, newest: ended, epoch: hub.epoch }) !== undefined) {
    await continueDetour(hub, tx, secret);
    return;
  }
  if (ended.phase !== 'done' || !isFirstPass(ended, issuer)) return;
  const rotation = decideSecondPass(ended, highestOf(await listVersions(tx, hub.vault, secret)));
  await startPass(hub, tx, rotation, { follows: id });
  const run = await awaitOrUnreadable(scheduledRunRecord.find(tx, hub.vault, secret));
  if (run !== 'unreadable' && run?.id === id)
    await scheduledRunRecord.write(tx, hub.vault, secret, { ...run, id: rotation.id });
}

/**
 * Performs the step of a temporary move that is due, and returns whether there was one. The steps are to move programs
 * to the second login, to enable the old version, and then to move programs back or just forget the move. Call it last
 * in its transaction.
 */
export async function continueDetour(hub: Using<'evidence'>, tx: Tx, secret: string): Promise<boolean> {
  const logins = await findLogins(hub, tx, secret);
  const nowMs = hub.clock.now();
  const detour = logins?.issuer.oldPasswords?.detour;
  const step = logins && findDetourStep(logins, nowMs);
  if (logins?.newest === undefined || detour === undefined || step === undefined) return false;
  const { newest, versions } = logins;
  const move = (id: string): Rotation => decideMove(id, newest, highestOf(versions), nowMs);
  const version = versions.find((one) => one.version === detour.version);
  if (step === 'move') {
    const id = `r-${encodeHex(hub.random(6))}`;
    await changeOldPasswords(hub, tx, secret, { detour: { ...detour, after: id, hasMoved: true } });
    await startPass(hub, tx, move(id), { enables: detour.version });
  } else if (step === 'enable' && version !== undefined && findBan(hub, version) === undefined) {
    const restored = restorePassword(logins, detour, nowMs);
    await changeOldPasswords(hub, tx, secret, restored);
    // Logins with the old password were refused, and were counted for the version that occupied the login then.
    for (const other of restored.displaced ?? []) await hub.refused.forget(tx, secret, other);
    await storeEnabled(hub, tx, version, nowMs + (detour.forMs ?? 0), hubActor, { requestedBy: detour.by });
  } else {
    await changeOldPasswords(hub, tx, secret, { detour: undefined });
    if (step !== 'return') return true;
    const id = secondPassIdOf(newest.id);
    await startPass(hub, tx, move(id), { follows: newest.id });
    // No operator is present, so the allowed hours apply as they do to a scheduled rotation.
    await scheduledRunRecord.write(tx, hub.vault, secret, { id });
  }
  return true;
}

async function startPass(hub: Basics, tx: Tx, rotation: Rotation, cause: AuditDetails): Promise<void> {
  const { secret, reason, excluded, terms } = rotation;
  await insertRotation(tx, hub.vault, rotation);
  await askIssuer(hub, tx, { secret, reason, exclude: excluded, deadlineMs: null }, hubActor);
  const details = { reason, excluded, deadline: null, auto: terms.auto, ...describeBatch(terms.batch) };
  await recordRotation(hub, tx, rotation, hubActor, 'rotation.started', { ...details, ...cause });
}

function highestOf(versions: readonly TokenVersion[]): number {
  return Math.max(...versions.map(({ version }) => version));
}

/**
 * Returns the `leg` field of `rotation status`, which says which pass this rotation is and gives the id of the other
 * pass. Returns an empty object if the rotation is not one of two passes.
 */
export async function showPass(
  hub: Basics & Pick<Hub, 'epoch'>,
  { rotation, issuer }: View,
): Promise<Pick<RotationStatus, 'leg'>> {
  const original = issuer?.evidence?.original;
  if (issuer === undefined || original === undefined) return {};
  const { login } = original;
  const enables = await findEnabledByDetour(hub, issuer, rotation);
  if (enables !== undefined) return { leg: { number: 1, login, enables } };
  const find = (id: string) => awaitOrUnreadable(findRotation(hub.db, hub.vault, id));
  if (isSecondPass(rotation)) {
    const other = firstPassIdOf(rotation.id);
    const first = await find(other);
    return { leg: { number: 2, login, other, followsLeak: first !== 'unreadable' && first?.reason === 'leak' } };
  }
  if (rotation.phase !== 'done') return isFirstPass(rotation, issuer) ? { leg: { number: 1, login } } : {};
  const other = secondPassIdOf(rotation.id);
  return (await find(other)) === undefined ? {} : { leg: { number: 1, login, other } };
}

/**
 * Returns the version that a temporary move enables, if this rotation is the one that moves programs to the second
 * login.
 */
async function findEnabledByDetour(
  hub: Basics & Pick<Hub, 'epoch'>,
  issuer: IssuerRecord,
  { id, secret }: Rotation,
): Promise<number | undefined> {
  if (issuer.oldPasswords?.detour?.after !== id) return undefined;
  return findDetourVersion(await readLogins(hub, hub.db, secret, issuer), hub.clock.now());
}

/**
 * Returns the hosts that were cut off at a deadline. For a second pass, this includes those of the first pass, because
 * the second pass replaces the first in the status and must not hide them.
 */
export async function readCutOffOfPasses(hub: Basics, rotation: Rotation): Promise<string[]> {
  const first = isSecondPass(rotation)
    ? await readCutOff(hub, hub.db, { ...rotation, id: firstPassIdOf(rotation.id) })
    : [];
  return [...new Set([...first, ...(await readCutOff(hub, hub.db, rotation))])];
}
