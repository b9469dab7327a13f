/**
 * Evicts and removes hosts. Both revoke all of the host's credentials. An evicted host stays in the registry, and can
 * rejoin with a new join token unless it is also banned. A removed host leaves the registry. In both cases the row
 * keeps the host's incarnation, the counter that makes its earlier credentials invalid. The result lists the secrets
 * that the host still knows, which the operator may need to rotate.
 */

import { RollcallError } from '@rollcall/core/errors';
import { ALL_HOSTS } from '@rollcall/core/keys';
import { isSuperseded, type Rotation } from '@rollcall/core/rotation';
import type { HostChangeAnswer } from '@rollcall/protocol';
import { deleteAuthPolicy } from '../../access/auth-methods/auth-policies.ts';
import { deleteHostTokens } from '../../access/host-tokens/host-tokens.ts';
import { type Actor, type AuditEntry, auditChange } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { awaitOrUnreadable, numberAbove } from '../../database/trust-row.ts';
import { compromises } from '../../fleet/hosts/compromises.ts';
import { findHost, type HostRecord, identitiesOf, updateHost } from '../../fleet/hosts/host-rows.ts';
import { deleteInventory, writeCeilings } from '../../fleet/inventory/inventories.ts';
import { revokeTokenOfHost } from '../../fleet/join-tokens/join-tokens.ts';
import { deleteHostKeys } from '../../fleet/pins/host-keys.ts';
import { deleteMember } from '../../fleet/pools/pool-rows.ts';
import { setMayJoinAgain } from '../../fleet/pools/used-joins.ts';
import type { Basics, Using } from '../../hub.ts';
import { deleteCertificates, describeUnrevocable } from '../../keys/certificates/certificates.ts';
import { warnOfLostCertificates } from '../../keys/revocations/list-gaps.ts';
import { latestNowMs } from '../../keys/revocations/recovered-entries.ts';
import { undeclareHolder } from '../../secrets/adoption/permissions.ts';
import { findAssignments } from '../../secrets/assignments/assignments.ts';
import { withdrawToken } from '../../secrets/assignments/issue-assignments.ts';
import { listTokensOf, removeParticipant } from '../../secrets/assignments/participants.ts';
import { keepDependents } from '../../secrets/dependents/keep-dependents.ts';
import { findRunning, updateRotation } from '../../secrets/rotation/rotations.ts';
import { recordRotation } from '../../secrets/rotation/write.ts';
import { recordEviction } from '../../secrets/versions/exposures.ts';
import { heldSecrets, listMasterVersions } from '../../secrets/versions/master-versions.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { type RepairedHost, repairRows } from '../pin-keys/repair-rows.ts';
import { withdrawLostTokens } from '../turnover/former-members.ts';
import { recallDeparted } from '../turnover/return-host.ts';
import { assertMayEvict, assertMayRemove, isLimited } from './limited-operators.ts';

/** Whether an operator decides this now, or the hub repeats an earlier decision that a restore has lost. */
type Decision = 'new' | 'repeated';

/**
 * Evicts the host, which invalidates all its credentials. With `ban`, it cannot rejoin either. Throws `host_evicted` if
 * the host is already evicted and the call would change nothing.
 */
export function evictHost(hub: Using<'evidence'>, id: string, ban: boolean, actor: Actor): Promise<HostChangeAnswer> {
  return commitEnd(hub, (tx) => storeEviction(hub, tx, id, ban, actor));
}

/**
 * Repeats an eviction, ban or removal that a restore has lost. Unlike a new decision, this does not lock out a pool
 * host that has joined under the same id since.
 */
export function repeatEnd(
  hub: Using<'evidence'>,
  id: string,
  how: 'evict' | 'ban' | 'remove',
  actor: Actor,
): Promise<HostChangeAnswer> {
  return commitEnd(hub, (tx) =>
    how === 'remove'
      ? storeRemoval(hub, tx, id, actor, 'repeated')
      : storeEviction(hub, tx, id, how === 'ban', actor, 'repeated'),
  );
}

/** Does the work of `evictHost` in the caller's transaction. */
export function storeEviction(
  hub: Using<'evidence'>,
  tx: Tx,
  id: string,
  ban: boolean,
  actor: Actor,
  decision: Decision = 'new',
): Promise<HostChangeAnswer> {
  return revokeHost(hub, tx, id, actor, async (found) => {
    assertMayEvict(found, actor);
    const { host, wasOutdated, repaired } = found;
    const isEvicted = host.status === 'evicted' && !wasOutdated;
    const last = highestIncarnationToRevoke(hub, found, decision);
    const changesNothing = isEvicted && (host.banned === 1 || (!ban && last === host.incarnation));
    if (changesNothing) throw new RollcallError('host_evicted', { host: id });
    // `limited` marks an eviction by an operator with a limited token. Adding a ban to someone else's eviction must not
    // make that eviction count as this operator's own.
    const details = { ban, repaired, ...(isLimited(actor) && { limited: !isEvicted }) };
    await auditHostChange(hub, tx, { action: 'host.evicted', host, actor, details });
    // Keys that were derived for an old incarnation stay invalid after the host rejoins.
    return {
      ...host,
      status: 'evicted',
      banned: ban ? 1 : host.banned,
      incarnation: last + 1,
    };
  });
}

/**
 * Removes the host from the registry. Its row stays, so that a new host with this id gets a higher incarnation. The
 * same machine can join again with a platform JWT, unless the host was evicted, banned or reported as compromised, or
 * its row is damaged, because an attacker may then have such a JWT.
 */
export function removeHost(hub: Using<'evidence'>, id: string, actor: Actor): Promise<HostChangeAnswer> {
  return commitEnd(hub, async (tx) => {
    const row = await awaitOrUnreadable(findHost(tx, hub.vault, id));
    const isCompromised = (await awaitOrUnreadable(compromises.find(tx, hub.vault, id))) !== undefined;
    const answer = await storeRemoval(hub, tx, id, actor);
    const isTrusted = typeof row === 'object' && row.status !== 'evicted' && row.banned === 0 && !isCompromised;
    await setMayJoinAgain(tx, id, isTrusted);
    return answer;
  });
}

/**
 * Removes the host in the caller's transaction, and excludes it from running rotations. Unlike `removeHost`, this never
 * allows the machine to join again with a JWT.
 */
export function storeRemoval(
  hub: Using<'evidence'>,
  tx: Tx,
  id: string,
  actor: Actor,
  decision: Decision = 'new',
): Promise<HostChangeAnswer> {
  return revokeHost(hub, tx, id, actor, async (found) => {
    await assertMayRemove(tx, found, actor);
    const { host, repaired } = found;
    const rotation = await findRunning(tx, hub.vault, MASTER);
    // The host may still use the old version, so the rotation lists it as excluded.
    const isExcluded =
      rotation !== undefined && !rotation.excluded.includes(id) && (host.proven_version ?? 0) < rotation.to;
    if (isExcluded) await excludeRemoved(hub, tx, rotation, id, actor);
    const excludedTokens = await excludeTokens(hub, tx, id, actor);
    await keepDependents(hub, tx, id, 'ended');
    await deleteMember(tx, id);
    await setMayJoinAgain(tx, id, false);
    await withdrawLostTokens(hub, tx, id);
    const details = { excludedInRotation: isExcluded, excludedInTokens: excludedTokens, repaired };
    // Otherwise, the rules would apply to a new host with this id.
    await deleteAuthPolicy(tx, id);
    if (id !== ALL_HOSTS) await undeclareHolder(hub, tx, id);
    await writeCeilings(tx, hub.vault, id, {});
    await auditHostChange(hub, tx, { action: 'host.removed', host, actor, details });
    return { ...host, status: 'removed', banned: 0, incarnation: highestIncarnationToRevoke(hub, found, decision) };
  });
}

/**
 * Returns the highest incarnation to invalidate. After a restore, a pool host may have a ticket (its signed proof of
 * membership) for a later incarnation than its row shows.
 */
function highestIncarnationToRevoke(
  hub: Using<'evidence'>,
  { host, wasOutdated }: RepairedHost,
  decision: Decision,
): number {
  const above = aboveLostTickets(hub);
  if (decision === 'new') return Math.max(host.incarnation, above);
  // An outdated row was raised to the first incarnation that the trust record still accepts.
  return wasOutdated && above > 0 ? host.incarnation - 1 : host.incarnation;
}

/**
 * Returns an incarnation above that of every ticket that a restore has lost, or 0 if there can be no such ticket. Does
 * not read the database.
 */
function aboveLostTickets({ registry, trust, epoch, revocations, clock }: Using<'evidence'>): number {
  const isAccepted = trust.problem === null;
  const wasNeverRestored = isAccepted && epoch === 1;
  if (registry.pools.size === 0 || wasNeverRestored) return 0;
  const accepted = isAccepted ? revocations.recovery()?.accepted : undefined;
  return numberAbove(accepted?.atMs ?? latestNowMs(clock));
}

async function commitEnd(
  hub: Using<'evidence'>,
  store: (tx: Tx) => Promise<HostChangeAnswer>,
): Promise<HostChangeAnswer> {
  const answer = await commitChange(hub, store);
  hub.nudgeRotation();
  return answer;
}

/**
 * The steps that eviction and removal share. `decide` returns the host's new row. This function stores it, and deletes
 * the host's keys, certificates, tokens and inventory.
 */
async function revokeHost(
  hub: Using<'evidence'>,
  tx: Tx,
  id: string,
  actor: Actor,
  decide: (found: RepairedHost) => Promise<HostRecord>,
): Promise<HostChangeAnswer> {
  await recallDeparted(hub, tx, id);
  const tokens = await listKnownTokens(hub, tx, id);
  // An operator must be able to remove a host whose rows are damaged.
  const host = await decide(await repairRows(hub, tx, id));
  const ended: HostRecord = {
    ...host,
    former_incarnation_until: null,
    proven_version: null,
    // A machine that later joins under this id must not inherit a service identity.
    identities: null,
  };
  await updateHost(tx, hub.vault, ended);
  if (ended.status === 'evicted') await recordEviction(hub, tx, id, tokens);
  // Removing a host that never joined only corrects the list of hosts, so a join token that it shares stays valid.
  const onlyIfUsed = ended.status === 'removed';
  const joinTokens = await revokeTokenOfHost(hub, tx, id, actor, { onlyIfUsed });
  await deleteHostKeys(tx, id);
  const remaining = await describeUnrevocable(tx, id, hub.clock.now());
  await deleteCertificates(tx, id);
  await deleteHostTokens(tx, id);
  await deleteInventory(tx, id);
  const masterVersions = await listMasterVersions(tx, hub.vault);
  // The derived keys of the host are already invalid. The answer lists the other secrets that it knows.
  return {
    host: id,
    status: ended.status,
    incarnation: ended.incarnation,
    heldSecrets: [...heldSecrets(ended, masterVersions, hub.clock.now()), ...tokens],
    ...(await showRotating(hub, tx, tokens)),
    ...remaining,
    ...(await warnOfLostCertificates(hub, tx)),
    ...joinTokens,
  };
}

/** Lists the tokens with a running rotation that a new rotation for a leak would not simply supersede. */
async function showRotating(
  { vault }: Basics,
  tx: Tx,
  tokens: readonly string[],
): Promise<Pick<HostChangeAnswer, 'rotatingSecrets'>> {
  const rotatingSecrets: string[] = [];
  for (const secret of tokens) {
    const running = await awaitOrUnreadable(findRunning(tx, vault, secret));
    if (typeof running === 'object' && !running.lacksValue && !isSuperseded(running, 'leak'))
      rotatingSecrets.push(secret);
  }
  return rotatingSecrets.length === 0 ? {} : { rotatingSecrets };
}

/**
 * Returns the shared tokens that the host may know. This includes tokens that were unassigned, because a stolen or
 * compromised host does not delete them.
 */
async function listKnownTokens({ vault }: Basics, tx: Tx, id: string): Promise<readonly string[]> {
  const delivered = (await findAssignments(tx, vault, id)).map(({ secret }) => secret);
  const names = new Set([...(await listTokensOf(tx, vault, id)), ...delivered]);
  return [...names].filter((name) => name !== MASTER).sort();
}

/**
 * Removes the host from all shared tokens and their running rotations. Returns the tokens whose rotations now exclude
 * it.
 */
async function excludeTokens(hub: Using<'evidence'>, tx: Tx, id: string, actor: Actor): Promise<readonly string[]> {
  const excluded: string[] = [];
  for (const secret of await listTokensOf(tx, hub.vault, id)) {
    if (await removeParticipant(tx, secret, id)) await withdrawToken(hub, tx, secret, [id]);
    const rotation = await findRunning(tx, hub.vault, secret);
    if (rotation === undefined || rotation.excluded.includes(id)) continue;
    await excludeRemoved(hub, tx, rotation, id, actor);
    excluded.push(secret);
  }
  return excluded;
}

/**
 * Excludes a removed host from a rotation. The rotation gets its own audit record, because the rotation's report does
 * not read the records about hosts.
 */
async function excludeRemoved(hub: Basics, tx: Tx, rotation: Rotation, id: string, actor: Actor): Promise<void> {
  await updateRotation(tx, hub.vault, { ...rotation, excluded: [...rotation.excluded, id].sort() }, rotation.phase);
  await recordRotation(hub, tx, rotation, actor, 'rotation.excluded', {
    exclude: [id],
    because: 'The host was removed.',
  });
}

async function auditHostChange(
  hub: Basics,
  tx: Tx,
  change: { action: string; host: HostRecord; actor: Actor; details: NonNullable<AuditEntry['details']> },
): Promise<void> {
  const { action, host, actor, details } = change;
  await auditChange(hub, tx, actor, action, host.id, {
    formerStatus: host.status,
    formerIncarnation: host.incarnation,
    ...(host.identities === null ? {} : { formerIdentities: identitiesOf(host) }),
    ...details,
  });
}
