/** Evicts a host, whether it is registered, departed, removed or purged. */
import { RollcallError } from '@rollcall/core/errors';
import type { Actor } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { findHost, listHostsIgnoringCase, putHosts } from '../../fleet/hosts/host-rows.ts';
import { setMayJoinAgain } from '../../fleet/pools/used-joins.ts';
import type { Using } from '../../hub.ts';
import { storeEviction, storeRemoval } from '../manage-hosts/end-host.ts';
import { blankHost } from '../pin-keys/repair-rows.ts';
import { recallDeparted } from '../turnover/return-host.ts';

/** Returns the incarnation of the banned row. */
export async function banHost(hub: Using<'evidence'>, tx: Tx, id: string, actor: Actor): Promise<number> {
  await recallDeparted(hub, tx, id);
  const row = await awaitOrUnreadable(findHost(tx, hub.vault, id));
  if (row !== 'unreadable' && (row === undefined || row.status === 'removed')) {
    const rows = await listHostsIgnoringCase(tx, hub.vault, [id]);
    const other = rows.find(({ host }) => host === 'unreadable' || host.status !== 'removed')?.id;
    if (other !== undefined) {
      const hint = `${other} has taken the id, and may be the same machine. Run \`rollcall host compromised ${other}\`.`;
      throw new RollcallError('host_unknown', { host: id, hint });
    }
    // Only a registered host can have a ban.
    const former = row ?? { ...(await blankHost(hub, tx, id)), known_master_version: null };
    await putHosts(tx, hub.vault, [{ ...former, status: 'evicted' }]);
  }
  return (await storeEviction(hub, tx, id, true, actor)).incarnation;
}

/** A departed host only loses its way back. Bans of many such hosts would fill their pool. */
export async function lockOutSuspect(hub: Using<'evidence'>, tx: Tx, id: string, actor: Actor): Promise<void> {
  const row = await awaitOrUnreadable(findHost(tx, hub.vault, id));
  if (row === undefined) return;
  if (row === 'unreadable' || row.status !== 'removed') {
    if (row === 'unreadable' || row.banned === 0) await storeEviction(hub, tx, id, true, actor);
    return;
  }
  await recallDeparted(hub, tx, id);
  if ((await findHost(tx, hub.vault, id))?.status === 'removed') await setMayJoinAgain(tx, id, false);
  else await storeRemoval(hub, tx, id, actor);
}
