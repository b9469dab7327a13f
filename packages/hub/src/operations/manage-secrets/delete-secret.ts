/** `secret delete`: removes a secret that no host has received, or that every host has dropped. */

import { RollcallError } from '@rollcall/core/errors';
import { isRunning } from '@rollcall/core/rotation';
import { isDrop } from '@rollcall/core/seal';
import { releaseName } from '../../access/operators/limits.ts';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { recordGrants } from '../../continuity/trust-changes/removed-grants.ts';
import { deleteRecordsOfRotation } from '../../database/records.ts';
import type { Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { listRegistry } from '../../fleet/hosts/host-rows.ts';
import { keysInState, listHostKeys } from '../../fleet/pins/host-keys.ts';
import type { Basics, Using } from '../../hub.ts';
import { listAssignments } from '../../secrets/assignments/assignments.ts';
import { findStillValid, type StillValid } from '../../secrets/issued-login/show-login.ts';
import { assertSupported } from '../../secrets/kinds/read-kind.ts';
import { deleteRotationsOf, findRotation, listRotationsOf } from '../../secrets/rotation/rotations.ts';
import { deleteSecretRows, readSecret } from '../../secrets/versions/secrets.ts';
import { refresh } from '../../transactions/refresh.ts';

export async function deleteSecret(
  hub: Using<'evidence'>,
  name: string,
  actor: Actor,
): Promise<{ readonly name: string; readonly stillValid?: StillValid }> {
  const stillValid = await transact(hub.db, (tx) => eraseSecret(hub, tx, name, actor));
  await forgetSecret(hub, name);
  return { name, ...(stillValid && { stillValid }) };
}

/** Call after the transaction of `eraseSecret`. */
export async function forgetSecret(hub: Using<'evidence'>, name: string): Promise<void> {
  hub.probes.forget(name);
  await refresh(hub);
  // Callers that were refused during the deletion belong to no secret, so they can never be written.
  await transact(hub.db, (tx) => hub.refused.forget(tx, name));
}

/** Also drops evidence from memory, so call it after every step of the transaction that may be refused. */
export async function eraseSecret(
  hub: Using<'evidence'>,
  tx: Tx,
  name: string,
  actor: Actor,
): Promise<StillValid | undefined> {
  // Deleting is the way out for a secret with damaged rows.
  await awaitOrUnreadable(assertSupported(hub, tx, name, 'delete'));
  await readSecret(hub, tx, name);
  const rotation = await findRotation(tx, hub.vault, name);
  if (rotation !== undefined && isRunning(rotation) && !rotation.lacksValue)
    throw new RollcallError('rotation_running', { hosts: [] });
  const hosts = await hostsThatMayHaveIt(hub, tx, name);
  if (hosts.length > 0) throw new RollcallError('secret_received', { hosts });
  const found = await awaitOrUnreadable(findStillValid(hub, tx, name));
  const valid = found === 'unreadable' ? undefined : found;
  await hub.evidence.forget(tx, name);
  await hub.refused.forget(tx, name);
  hub.callers.forget(name);
  await hub.scans.forget(tx, name);
  for (const { id } of await listRotationsOf(tx, hub.vault, name)) await deleteRecordsOfRotation(tx, id);
  await deleteRotationsOf(tx, name);
  // The issuer then gets the order to forget its values.
  if (valid !== undefined) await recordGrants(tx, hub.vault, [`issuer ${name} ${valid.issuer}`]);
  await deleteSecretRows(tx, name);
  await releaseName(hub, tx, name, actor);
  await auditChange(
    hub,
    tx,
    actor,
    'secret.deleted',
    name,
    valid && { issuer: valid.issuer, stillValid: valid.versions.map(String) },
  );
  return valid;
}

/**
 * Any host with an assignment may have received the secret, even without a proof, unless it has confirmed dropping it.
 * Assignment rows are kept, because the host accepts only later revisions if the name is reused.
 */
export async function hostsThatMayHaveIt(hub: Basics, tx: Tx, name: string): Promise<readonly string[]> {
  const assignments = await listAssignments(tx, hub.vault, name);
  const registry = await listRegistry(tx, hub.vault);
  const keysOf = await listHostKeys(tx, hub.vault);
  return registry.flatMap(({ id, status }) => {
    const assignment = assignments.get(id);
    if (assignment === undefined) return [];
    if (assignment === 'unreadable') return [id];
    const { ackedRevision, revision } = assignment;
    const isDropped = isDrop(assignment) && ackedRevision === revision;
    // Deliveries need a pinned key, which neither an invited host nor one without an agent has. An eviction deletes the pin.
    const keys = keysOf.get(id) ?? [];
    const isUnpinned = keys !== 'unreadable' && keysInState(keys, 'pinned').length === 0;
    const getsNothing = status === 'invited' || (isUnpinned && (status === 'active' || status === 'suspended'));
    return isDropped || (getsNothing && ackedRevision === 0) ? [] : [id];
  });
}
