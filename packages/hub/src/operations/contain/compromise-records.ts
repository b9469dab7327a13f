/** Changes the stored list of a compromised host. */

import { type Compromise, idOf, isOpen, type ReportCause, requestReport } from '@rollcall/core/internal/compromise';
import { type Actor, appendAudits, hubActor } from '../../audit/audit.ts';
import { recordChange } from '../../database/changes.ts';
import type { Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { compromises } from '../../fleet/hosts/compromises.ts';
import type { Basics } from '../../hub.ts';

/** Also writes an audit record for each item that is added or ends. */
export async function storeCompromise(
  { vault, clock }: Basics,
  tx: Tx,
  before: Compromise | undefined,
  after: Compromise,
  actor: Actor,
): Promise<void> {
  if (isSame(before, after)) return;
  await compromises.write(tx, vault, after.host, after);
  // The list of lockouts must get the report, even if the host was banned before.
  if (before?.reportedAtMs !== after.reportedAtMs) await recordChange(tx, after.host);
  const states = new Map(before?.items.map((item) => [idOf(item), item.outcome?.how ?? 'open']));
  const entry = { at: clock.now(), actor, target: after.host, outcome: 'done' } as const;
  const changed = after.items.filter((item) => states.get(idOf(item)) !== (item.outcome?.how ?? 'open'));
  const hasEnded = !after.items.some(isOpen) && (before?.items.some(isOpen) ?? true);
  await appendAudits(tx, [
    ...changed.map((item) => {
      const how = item.outcome?.how;
      if (how === undefined) return { ...entry, action: 'compromise.item_added', details: { item: idOf(item) } };
      const details = { item: idOf(item), how };
      return { ...entry, actor: how === 'seen' ? hubActor : actor, action: 'compromise.item_done', details };
    }),
    ...(hasEnded ? [{ ...entry, action: 'compromise.ended' }] : []),
  ]);
}

/** Returns `false`, and changes nothing, if the host has a list from `atMs` or later. */
export async function askForReport(
  hub: Basics,
  tx: Tx,
  host: string,
  cause: ReportCause,
  atMs: number,
): Promise<boolean> {
  const found = await awaitOrUnreadable(compromises.find(tx, hub.vault, host));
  const stored = found === 'unreadable' ? undefined : found;
  if (stored !== undefined && stored.reportedAtMs >= atMs) return false;
  await storeCompromise(hub, tx, stored, requestReport(host, cause, atMs, stored), hubActor);
  return true;
}

export function isSame(before: Compromise | undefined, after: Compromise): boolean {
  return JSON.stringify(before) === JSON.stringify(after);
}
