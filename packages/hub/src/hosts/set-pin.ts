/** Pins a key: replaces all other keys of the host, and issues new assignments. */
import { limits } from '@rollcall/core/limits';
import { findNewerPin, type NewPin, noProofs } from '@rollcall/core/pins';
import type { HostPublicKey } from '@rollcall/core/seal';
import type { Tx } from '../database/schema.ts';
import type { Hub } from '../hub.ts';
import { deleteHostKeys, writePin } from '../registry/host-keys.ts';
import { deleteHostTokens } from '../registry/host-tokens.ts';
import { type HostRecord, updateHost } from '../registry/hosts.ts';
import { issueAllAssignments } from '../rotation/issue-assignments.ts';
import { readCurrentMasterVersion } from '../secrets/master-versions.ts';

export async function setPin(
  hub: Pick<Hub, 'vault' | 'clock' | 'epoch' | 'trust'>,
  tx: Tx,
  host: HostRecord,
  taken: NewPin,
  key: HostPublicKey,
): Promise<HostRecord> {
  const now = hub.clock.now();
  const after: HostRecord = {
    ...host,
    // Joining makes a host active. Approving the key of a suspended host does not.
    status: taken.trustSource === 'join-token' ? 'active' : host.status,
    incarnation: Math.max(
      taken.raisesIncarnation ? host.incarnation + 1 : host.incarnation,
      hub.trust.lowestIncarnation(host.id),
    ),
    // After an approval, the host still has credentials of its former incarnation. It needs them to fetch what is
    // encrypted to the new key.
    former_incarnation_until:
      taken.raisesIncarnation && taken.trustSource === 'operator' ? now + limits.formerIncarnationMs : null,
    proven_version: taken.raisesIncarnation ? null : host.proven_version,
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
  await issueAllAssignments(hub, tx, host.id);
  return after;
}
