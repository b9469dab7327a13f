/** Starts and shows the second leg of a rotation. The rules are in core's `way-back.ts`. */
import { decideWayBack, firstLegIdOf, isFirstLeg, isWayBack, wayBackIdOf } from '@rollcall/core/internal/legs';
import { describeBatch, type Rotation } from '@rollcall/core/rotation';
import type { PlanAnswer, RotationStatus } from '@rollcall/protocol';
import { hubActor } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Basics } from '../../hub.ts';
import type { IssuerRecord } from '../../secrets/issuers/issuer-record.ts';
import { readCutOff } from '../../secrets/phases/enter-phase.ts';
import { scheduledRunRecord } from '../../secrets/policy/policy.ts';
import type { ObservedRotation } from '../../secrets/rotation/kind.ts';
import { findRotation, insertRotation } from '../../secrets/rotation/rotations.ts';
import { recordRotation } from '../../secrets/rotation/write.ts';
import { listVersions } from '../../secrets/versions/secrets.ts';
import { askIssuer } from './obtain-value.ts';

type View = ObservedRotation & { readonly issuer?: IssuerRecord | undefined };

/** Call in the transaction that completes `first`, so that no crash and no other start can come between the legs. */
export async function startWayBack(hub: Basics, tx: Tx, { issuer }: View, first: Rotation): Promise<void> {
  if (issuer === undefined || !isFirstLeg(first, issuer)) return;
  const versions = await listVersions(tx, hub.vault, first.secret);
  const rotation = decideWayBack(first, Math.max(...versions.map(({ version }) => version)));
  const { id, secret, reason, excluded, terms } = rotation;
  await insertRotation(tx, hub.vault, rotation);
  await askIssuer(hub, tx, { secret, reason, exclude: excluded, deadlineMs: null }, hubActor);
  const run = await awaitOrUnreadable(scheduledRunRecord.find(tx, hub.vault, secret));
  if (run !== 'unreadable' && run?.id === first.id)
    await scheduledRunRecord.write(tx, hub.vault, secret, { ...run, id });
  const details = { reason, excluded, deadline: null, auto: terms.auto, ...describeBatch(terms.batch) };
  await recordRotation(hub, tx, rotation, hubActor, 'rotation.started', { ...details, follows: first.id });
}

/** For `rotation status`. */
export async function showLeg(hub: Basics, { rotation, issuer }: View): Promise<Pick<RotationStatus, 'leg'>> {
  const original = issuer?.evidence?.original;
  if (issuer === undefined || original === undefined) return {};
  const { login } = original;
  const find = (id: string) => awaitOrUnreadable(findRotation(hub.db, hub.vault, id));
  if (isWayBack(rotation)) {
    const other = firstLegIdOf(rotation.id);
    const first = await find(other);
    return { leg: { number: 2, login, other, followsLeak: first !== 'unreadable' && first?.reason === 'leak' } };
  }
  if (rotation.phase !== 'done') return isFirstLeg(rotation, issuer) ? { leg: { number: 1, login } } : {};
  const other = wayBackIdOf(rotation.id);
  return (await find(other)) === undefined ? {} : { leg: { number: 1, login, other } };
}

/** The way back takes the place of the first leg in the status, and must not hide who missed its deadline. */
export async function readCutOffOfLegs(hub: Basics, rotation: Rotation): Promise<string[]> {
  const first = isWayBack(rotation)
    ? await readCutOff(hub, hub.db, { ...rotation, id: firstLegIdOf(rotation.id) })
    : [];
  return [...new Set([...first, ...(await readCutOff(hub, hub.db, rotation))])];
}

/** For `rotation plan`. */
export function planLegs(issuer: IssuerRecord | undefined, current: number): PlanAnswer['originalLogin'] {
  const original = issuer?.evidence?.original;
  if (original === undefined) return undefined;
  const { login: name, returns, away } = original;
  return { name, returns, legs: returns && !away.includes(current) ? 2 : 1 };
}
