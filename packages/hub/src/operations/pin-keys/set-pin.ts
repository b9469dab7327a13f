/** Pins a key: replaces all other keys of the host, and issues new assignments. */
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { findNewerPin, type NewPin, noProofs } from '@rollcall/core/pins';
import { type HostPublicKey, isDowngrade } from '@rollcall/core/seal';
import { deleteHostTokens } from '../../access/host-tokens/host-tokens.ts';
import type { Tx } from '../../database/schema.ts';
import { type HostRecord, updateHost } from '../../fleet/hosts/host-rows.ts';
import { readUnusedIncarnation } from '../../fleet/hosts/unused-incarnation.ts';
import { deleteHostKeys, findIntactPin, writePin } from '../../fleet/pins/host-keys.ts';
import type { Hub } from '../../hub.ts';
import { issueAllAssignments } from '../../secrets/assignments/issue-assignments.ts';
import { readCurrentMasterVersion } from '../../secrets/versions/master-versions.ts';
import { isOutdated } from './repair-rows.ts';

/** Throws `host_key_downgrade`, or `host_evicted` if the row of the host is outdated. */
export async function setPin(
  hub: Pick<Hub, 'vault' | 'clock' | 'epoch' | 'trust'>,
  tx: Tx,
  host: HostRecord,
  taken: NewPin,
  key: HostPublicKey,
): Promise<HostRecord> {
  if (await isOutdated(hub, tx, host)) throw new RollcallError('host_evicted', { host: host.id });
  const replaced = await findIntactPin(tx, hub.vault, host.id);
  if (isDowngrade(replaced?.public, key)) throw new RollcallError('host_key_downgrade');
  const now = hub.clock.now();
  // An approval cannot skip numbers, because the host fetches its new token with that of the previous incarnation.
  const unused = taken.trustSource === 'join-token' ? await readUnusedIncarnation(tx, hub.vault) : 1;
  const after: HostRecord = {
    ...host,
    // Joining makes a host active. Approving the key of a suspended host does not.
    status: taken.trustSource === 'join-token' ? 'active' : host.status,
    incarnation: Math.max(
      taken.raisesIncarnation ? host.incarnation + 1 : host.incarnation,
      hub.trust.lowestIncarnation(host.id),
      unused,
    ),
    // After an approval, the host still has credentials of its former incarnation. It needs them to fetch what is
    // encrypted to the new key.
    former_incarnation_until:
      taken.raisesIncarnation && taken.trustSource === 'operator' ? now + limits.formerIncarnationMs : null,
    // The trust record also raises the incarnation of a suspended host. Its earlier proofs and reports then end too.
    proven_version:
      taken.raisesIncarnation || hub.trust.lowestIncarnation(host.id) > host.incarnation ? null : host.proven_version,
  };
  await updateHost(tx, hub.vault, after);
  // Deletes the former pin and all pending keys.
  await deleteHostKeys(tx, host.id);
  // After a pin was lost, the trust record may still have a key of this incarnation. The new key must count as newer.
  const recorded = findNewerPin(hub.trust.record, host.id, { incarnation: after.incarnation });
  const history = { ...noProofs, ...(recorded && { generation: recorded.generation + 1 }) };
  await writePin(
    tx,
    hub.vault,
    {
      host: host.id,
      fingerprint: key.fingerprint,
      state: 'pinned',
      since: now,
      public: key.bytes,
      trust_source: taken.trustSource,
    },
    { ...history, incarnation: after.incarnation, grantedVersion: await readCurrentMasterVersion(tx, hub.vault) },
  );
  // Tokens are valid for one incarnation only.
  if (taken.raisesIncarnation) await deleteHostTokens(tx, host.id);
  await issueAllAssignments(hub, tx, host.id, { hasJoined: true });
  return after;
}
