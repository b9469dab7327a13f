/** A removed host's id is free again, so a limited operator could undo an eviction or a ban by removing the host. */
import { RollcallError } from '@rollcall/core/errors';
import type { Operator } from '../../access/operators/operators.ts';
import { type Actor, listAudit } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import type { RepairedHost } from '../pin-keys/repair-rows.ts';

export function isLimited(actor: Actor): boolean {
  return (actor as Partial<Operator>).scope !== undefined;
}

/** A damaged or outdated row may hide a ban, which its repair would drop. Throws `out_of_scope`. */
export function assertMayEvict({ wasOutdated, repaired }: RepairedHost, actor: Actor): void {
  if (isLimited(actor) && (wasOutdated || repaired.includes('hosts')))
    throw refusal('The host’s database record is damaged or outdated.');
}

/** Throws `out_of_scope`. */
export async function assertMayRemove(tx: Tx, found: RepairedHost, actor: Actor): Promise<void> {
  if (!isLimited(actor)) return;
  assertMayEvict(found, actor);
  const { id, banned, status, incarnation } = found.host;
  if (banned === 1) throw refusal('Removing the host would lift its ban.');
  if (status !== 'evicted') return;
  const [last] = await listAudit(tx, 0, 1, { action: 'host.evicted', target: id, order: 'newest' });
  // Records of 0.3 do not say whether the operator was limited.
  const isByTeam = last?.details['limited'] ?? (last?.actor.verified === true && last.actor.id === actor.id);
  if (isByTeam !== true || last?.details['formerIncarnation'] !== incarnation - 1)
    throw refusal('Removing the host would undo another operator’s eviction.');
}

function refusal(cause: string): RollcallError {
  return new RollcallError('out_of_scope', {
    hint: `${cause} Ask an operator whose token is not limited to specific pools or secrets.`,
  });
}
