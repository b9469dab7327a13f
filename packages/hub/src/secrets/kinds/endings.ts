/** Stores how far the `Ending` of a kind has come. */

import type { EndingProgress } from '@rollcall/core/internal/secret-kinds';
import type { Rotation } from '@rollcall/core/rotation';
import { hubActor } from '../../audit/audit.ts';
import { keyedRecord } from '../../database/records.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import type { Basics } from '../../hub.ts';
import { recordRotation } from '../rotation/write.ts';

const endings = keyedRecord<{ readonly of: string; readonly ending: EndingProgress | undefined }>('key_ending');

/** After a return, a rollback or a restore, the other version may have been used again. */
function phaseOf({ epoch }: Basics, { id, phase, phaseStartedAtMs }: Rotation): string {
  return `${id} ${phase} ${phaseStartedAtMs} ${epoch}`;
}

/** A damaged row only starts the wait again. */
export async function findEnding(hub: Basics, db: Db, rotation: Rotation): Promise<EndingProgress | undefined> {
  const stored = await awaitOrUnreadable(endings.find(db, hub.vault, rotation.secret));
  return stored !== 'unreadable' && stored?.of === phaseOf(hub, rotation) ? stored.ending : undefined;
}

export async function storeEnding(
  hub: Basics,
  tx: Tx,
  rotation: Rotation,
  ending: EndingProgress | undefined,
): Promise<void> {
  await endings.write(tx, hub.vault, rotation.secret, { of: phaseOf(hub, rotation), ending });
  await hub.clock.save(tx);
  if (ending?.turn !== undefined)
    await recordRotation(hub, tx, rotation, hubActor, 'rotation.reencryption_ordered', { host: ending.turn.host });
}
