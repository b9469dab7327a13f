/** A program with a list restarts in accept already. So an open `edit_pending` must withhold its turn, and not only the switch. */
import { describeEdit } from '@rollcall/core/internal/unverified';
import { isRunning, waitsForOperator } from '@rollcall/core/rotation';
import type { Part, RecordedHeartbeat } from '../../fleet/hosts/received-heartbeat.ts';
import { grantRestarts } from '../../fleet/restarts/grant-restarts.ts';
import type { HostInstance } from '../../fleet/restarts/instances.ts';
import type { Using } from '../../hub.ts';
import { viewToken } from '../../secrets/shared-tokens/view-token.ts';

/** Reads the database only for the single instance of a service that is due to restart with an edit. */
export function grantUnlessEdited(hub: Using<'evidence'>, heartbeat: RecordedHeartbeat): Part {
  const hasEdit = heartbeat.body.tokenFiles?.some(({ programs }) => programs?.some(({ pendingEdit }) => pendingEdit));
  const edited = hasEdit ? hub.restartTurns.listEditedAlone(heartbeat.sender.entry) : [];
  if (edited.length === 0) return grantRestarts(hub, heartbeat);
  // After an error, the turn waits, and the host still gets its deliveries and urgent restarts.
  const held = listHeld(hub, edited).catch(() => edited.map(({ id }) => id));
  return held.then((ids) => grantRestarts(hub, heartbeat, ids));
}

async function listHeld(hub: Using<'evidence'>, edited: readonly HostInstance[]): Promise<string[]> {
  const held: string[] = [];
  for (const { id, pendingEdit, secrets } of edited) {
    // The deadline of another of its secrets must leave it time to switch.
    if (secrets.some(({ rotation }) => rotation && isRunning(rotation) && rotation.terms.deadlineMs !== null)) continue;
    for (const rotation of new Set(secrets.map((one) => one.rotation))) {
      if (rotation?.phase !== 'accept' || pendingEdit === undefined) continue;
      const { unverified } = await viewToken(hub, hub.db, rotation);
      const own = unverified.filter(
        ({ code, place }) => code === 'edit_pending' && place === describeEdit(pendingEdit),
      );
      if (waitsForOperator(rotation, own)) held.push(id);
    }
  }
  return held;
}
