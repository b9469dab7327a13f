/** Stores whether the old values of a secret are revoked. The rules are in core's `rotation/versions/old-values.ts`. */
import { isRetiredVersion, type OldValue, withOldValue } from '@rollcall/core/internal/old-values';
import type { Rotation } from '@rollcall/core/rotation';
import { keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable, type Readable } from '../../database/trust-row.ts';
import type { Hub } from '../../hub.ts';

type Deps = Pick<Hub, 'vault' | 'secrets'>;

const oldValues = keyedRecord<readonly OldValue[]>('old_values');
const supplied = keyedRecord<true>('supplied');

/** Records that an operator has supplied the new value of this rotation. */
export function recordSupplied({ vault }: Deps, tx: Tx, { id }: Rotation): Promise<void> {
  return supplied.write(tx, vault, id, true);
}

/** Returns whether an operator has supplied the new value of this rotation. A damaged row also shows that. */
export async function wasSupplied({ vault }: Deps, db: Db, { id }: Rotation): Promise<boolean> {
  return (await awaitOrUnreadable(supplied.find(db, vault, id))) !== undefined;
}

/** Stores the state of one old value. It replaces a damaged record, which must not keep a rotation from finishing. */
export async function writeOldValue(hub: Deps, tx: Tx, secret: string, value: OldValue): Promise<void> {
  const stored = await awaitOrUnreadable(oldValues.find(tx, hub.vault, secret));
  await oldValues.write(tx, hub.vault, secret, withOldValue(stored === 'unreadable' ? [] : (stored ?? []), value));
}

/** Forgets the state of a version that hosts use again. Throws `store_unreadable`. */
export async function deleteOldValue({ vault }: Deps, tx: Tx, secret: string, version: number): Promise<void> {
  const others = (await oldValues.find(tx, vault, secret))?.filter((one) => one.version !== version);
  if (others !== undefined) await oldValues.write(tx, vault, secret, others);
}

/** Returns the state of an old value, or `undefined` if the hub has none. Throws `store_unreadable`. */
export async function findOldValueState(
  { vault }: Deps,
  db: Db,
  secret: string,
  version: number,
): Promise<OldValue['state'] | undefined> {
  return (await oldValues.find(db, vault, secret))?.find((one) => one.version === version)?.state;
}

/** Returns the field for `secret show` and `rotation status`. It needs no statement for a secret without old versions. */
export async function showOldValues(hub: Deps, db: Db, secret: string): Promise<{ oldValues?: OldValue[] }> {
  if (!hub.secrets.versions(secret).some(isRetiredVersion)) return {};
  const values = toShown(hub, secret, await awaitOrUnreadable(oldValues.find(db, hub.vault, secret)));
  return values.length === 0 ? {} : { oldValues: values };
}

/** Returns the old values of all secrets, with one statement. */
export async function listOldValues(hub: Deps, db: Db): Promise<(readonly [secret: string, values: OldValue[]])[]> {
  return (await oldValues.list(db, hub.vault)).map(([secret, stored]) => [secret, toShown(hub, secret, stored)]);
}

/** After a restore, hosts may use a version again. If the record is damaged, the newest old version counts as not revoked. */
function toShown({ secrets }: Deps, secret: string, stored: Readable<readonly OldValue[]> = []): OldValue[] {
  const retired = secrets.versions(secret).filter(isRetiredVersion);
  if (stored === 'unreadable') return retired.slice(-1).map(({ version }) => ({ version, state: 'unrevoked' }));
  return stored.filter(({ version }) => retired.some((one) => one.version === version));
}
