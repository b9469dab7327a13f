/** Evicts and removes hosts. */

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

type Decision = 'new' | 'repeated';

/** Invalidates all credentials of the host. With `ban`, it cannot rejoin either. */
export function evictHost(hub: Using<'evidence'>, id: string, ban: boolean, actor: Actor): Promise<HostChangeAnswer> {
  return commitEnd(hub, (tx) => storeEviction(hub, tx, id, ban, actor));
}

/** Repeats what a restore has lost. Unlike a new decision, this spares a pool host that has taken the id since. */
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

export function storeEviction(
  hub: Using<'evidence'>,
  tx: Tx,
  id: string,
  ban: boolean,
  actor: Actor,
  decision: Decision = 'new',
): Promise<HostChangeAnswer> {
  return end(hub, tx, id, actor, async (found) => {
    assertMayEvict(found, actor);
    const { host, wasOutdated, repaired } = found;
    const isEvicted = host.status === 'evicted' && !wasOutdated;
    const last = lastToEnd(hub, found, decision);
    if (isEvicted && (host.banned === 1 || (!ban && last === host.incarnation)))
      throw new RollcallError('host_evicted', { host: id });
    // A ban on top of an eviction must not make that eviction the team's own.
    const details = { ban, repaired, ...(isLimited(actor) && { limited: !isEvicted }) };
    await record(hub, tx, { action: 'host.evicted', host, actor, details });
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
 * Removes the host from the registry. Its row stays, so that a new host with this id gets a higher incarnation. Its
 * instance can join again with a JWT, unless an attacker may have one.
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

export function storeRemoval(
  hub: Using<'evidence'>,
  tx: Tx,
  id: string,
  actor: Actor,
  decision: Decision = 'new',
): Promise<HostChangeAnswer> {
  return end(hub, tx, id, actor, async (found) => {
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
    await record(hub, tx, { action: 'host.removed', host, actor, details });
    return { ...host, status: 'removed', banned: 0, incarnation: lastToEnd(hub, found, decision) };
  });
}

/** The highest incarnation that ends. After a restore, a pool host may have a ticket for a later one than the row. */
function lastToEnd(hub: Using<'evidence'>, { host, wasOutdated }: RepairedHost, decision: Decision): number {
  const above = aboveLostTickets(hub);
  if (decision === 'new') return Math.max(host.incarnation, above);
  // An outdated row was raised to the first incarnation that the trust record still accepts.
  return wasOutdated && above > 0 ? host.incarnation - 1 : host.incarnation;
}

/** An incarnation above that of every ticket that a restore has lost; 0 if there can be none. Reads only memory. */
function aboveLostTickets({ registry, trust, epoch, revocations, clock }: Using<'evidence'>): number {
  const isAccepted = trust.problem === null;
  if (registry.pools.size === 0 || (isAccepted && epoch === 1)) return 0;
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

async function end(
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
  // Removing a host that never joined only corrects the list of hosts.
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

/** Includes tokens that were unassigned, because a stolen or compromised host does not delete them. */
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

/** The rotation gets its own audit record, because its report reads none about hosts. */
async function excludeRemoved(hub: Basics, tx: Tx, rotation: Rotation, id: string, actor: Actor): Promise<void> {
  await updateRotation(tx, hub.vault, { ...rotation, excluded: [...rotation.excluded, id].sort() }, rotation.phase);
  await recordRotation(hub, tx, rotation, actor, 'rotation.excluded', {
    exclude: [id],
    because: 'The host was removed.',
  });
}

async function record(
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
