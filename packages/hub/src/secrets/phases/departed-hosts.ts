/** Counts the pool hosts that depart during a rotation. They are in no later view, so its report would omit them. */
import { type Group, groupOf } from '@rollcall/core/internal/phase-evidence';
import { isRehearsal, isRunning, type Rotation } from '@rollcall/core/rotation';
import { keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { HostEntry } from '../../fleet/registry/host-entry.ts';
import type { Basics, Using } from '../../hub.ts';
import { hasToken } from '../assignments/assignment-entries.ts';
import { MASTER } from '../versions/secrets.ts';

const departedHosts = keyedRecord<Group>('departed_hosts');

/** Call in the transaction that removes the host. */
export async function countDeparture(hub: Using<'evidence'>, tx: Tx, entry: HostEntry): Promise<void> {
  for (const { secret } of entry.assignments) {
    const rotation = hub.secrets.rotation(secret);
    if (rotation === undefined || !isRunning(rotation) || isRehearsal(rotation)) continue;
    if (secret === MASTER || !hasToken(entry, secret)) continue;
    const { names, count } = await readDeparted(hub, tx, rotation);
    await departedHosts.write(tx, hub.vault, rotation.id, { ...groupOf([...names, entry.id]), count: count + 1 });
  }
}

/** A damaged row must not keep a phase from ending. It shows that at least one host has departed. */
export async function readDeparted({ vault }: Basics, db: Db, { id }: Rotation): Promise<Group> {
  const found = await awaitOrUnreadable(departedHosts.find(db, vault, id));
  return found === 'unreadable' ? groupOf(['an unknown number of hosts']) : (found ?? groupOf([]));
}
