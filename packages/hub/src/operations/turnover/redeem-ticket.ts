/**
 * Lets a pool host return after the hub was restored from a backup that lacks the host. The host presents a ticket,
 * which is the hub's signed proof of its pool, incarnation and public key. `return-host.ts` calls these functions to
 * compare the ticket with the database, and to recreate the lost rows.
 */

import { RollcallError } from '@rollcall/core/errors';
import { decideReturn, holdsLaterVersions, type KnownOfHost } from '@rollcall/core/internal/turnover';
import { findNewerPin, noProofs } from '@rollcall/core/pins';
import { HostPublicKey } from '@rollcall/core/seal';
import type { KeyProofBody } from '@rollcall/protocol';
import { hubActor } from '../../audit/audit.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { awaitOrUnavailable } from '../../database/trust-row.ts';
import { findHost, type HostRecord, listHostsIgnoringCase, putHosts } from '../../fleet/hosts/host-rows.ts';
import { findIntactPin, writePin } from '../../fleet/pins/host-keys.ts';
import { readLostHosts } from '../../fleet/pools/lost-hosts.ts';
import { findMember, findPool, readPool, writeMember } from '../../fleet/pools/pool-rows.ts';
import { readPurged } from '../../fleet/pools/purged-hosts.ts';
import type { Ticket } from '../../fleet/pools/tickets.ts';
import type { Basics, Caches, Using } from '../../hub.ts';
import { listAssignments, writeAssignments } from '../../secrets/assignments/assignments.ts';
import { listTokensOf } from '../../secrets/assignments/participants.ts';
import { keepDependents } from '../../secrets/dependents/keep-dependents.ts';
import { listVersions } from '../../secrets/versions/secrets.ts';
import { depart } from './depart.ts';
import { clearDeparted, newMember } from './former-members.ts';

/** Returns the host's public key that the ticket certifies. */
export function keyOf({ key }: Ticket): HostPublicKey {
  return new HostPublicKey(Uint8Array.from(Buffer.from(key, 'base64url')));
}

/**
 * Compares a verified ticket with the database. Returns `known` if the hub still has the host's rows, `lost` if a
 * restore has lost them, and otherwise the reason why the host cannot return. Throws `unavailable` if a row is damaged,
 * or if the result depends on a restore that is not accepted yet.
 */
export async function evaluateTicket(hub: Caches, db: Db, ticket: Ticket): Promise<ReturnType<typeof decideReturn>> {
  const { vault, trust } = hub;
  const { host: id } = ticket;
  let sameHost: HostRecord | undefined;
  for (const { host } of await listHostsIgnoringCase(db, vault, [id])) {
    if (host === 'unreadable') throw new RollcallError('unavailable', { because: 'store_unreadable' });
    if (host.id === id) sameHost = host;
    else if (host.status !== 'removed') return 'taken';
  }
  const verdict = decideReturn(ticket, {
    row: sameHost && (await awaitOrUnavailable(describeRow(hub, db, sameHost))),
    isRevoked:
      ticket.incarnation < trust.lowestIncarnation(id) ||
      hub.revocations.isLockedOut(id, ticket.incarnation) ||
      findNewerPin(trust.record, id, ticket) !== undefined ||
      trust.record.removedGrants?.includes(`pool ${ticket.pool} ${id}`) === true,
    lost: await awaitOrUnavailable(findLostPeriod(hub, db, ticket)),
  });
  if (verdict !== 'known' && trust.problem !== null)
    throw new RollcallError('unavailable', { because: 'trust_frozen' });
  return verdict;
}

async function describeRow(
  { vault }: Basics,
  db: Db,
  { id, status, banned, incarnation }: HostRecord,
): Promise<KnownOfHost['row']> {
  const member = await findMember(db, vault, id);
  const row = { incarnation, pool: member?.pool, hasPin: (await findIntactPin(db, vault, id)) !== undefined };
  if (banned === 1) return { ...row, status: 'banned' };
  return { ...row, status: status === 'removed' && member !== undefined ? 'departed' : status };
}

/**
 * Returns the epochs and the earliest time in which a ticket must have been issued for its host to count as lost, or
 * `undefined` if no host can return with this ticket.
 */
async function findLostPeriod(hub: Basics, db: Db, ticket: Ticket): Promise<KnownOfHost['lost']> {
  if (!ticket.hasCurrentSigner || !(await readLostHosts(hub, db, ticket.pool)).mayReturn) return undefined;
  const pool = await findPool(db, hub.vault, ticket.pool);
  if (pool === undefined || (pool.id ?? '') !== ticket.poolId) return undefined;
  // A purged host has no rows either. It does not count as lost, because its ticket is older than its departure.
  const { departedAtMs } = await readPurged(db, hub.vault, hub.clock.now());
  return { fromEpoch: pool.ticketsFromEpoch ?? 1, beforeEpoch: hub.epoch, afterMs: departedAtMs };
}

/**
 * Recreates a lost host's rows and pinned key from its ticket. Stores the host as expired, so that it returns like any
 * other expired host. If the backup has an earlier host with the same id, that host is replaced.
 */
export async function storeLostHost(hub: Using<'evidence'>, tx: Tx, ticket: Ticket): Promise<void> {
  const { vault } = hub;
  const { host: id, incarnation, generation, joinedAtMs } = ticket;
  const pool = await readPool(tx, vault, ticket.pool);
  const predecessor = hub.registry.get(id);
  const former = await findHost(tx, vault, id);
  const isEvicted = former?.status === 'evicted';
  const wasEnded = isEvicted || (former !== undefined && (await findMember(tx, vault, id)) === undefined);
  if (isEvicted) await keepDependents(hub, tx, id, 'ended');
  else if (predecessor !== undefined) await depart(hub, tx, predecessor, pool, 'expired', hubActor);
  await clearDeparted(hub, tx, id);
  const host = newMember(pool, { id, incarnation, added_at: joinedAtMs }, former);
  await putHosts(tx, vault, [{ ...host, status: 'removed' }]);
  const since = hub.clock.now();
  await writeMember(tx, vault, {
    host: id,
    pool: pool.name,
    state: 'expired',
    since,
    // `null` means that an operator ended the earlier host with this id, by evicting or removing it. The trust record
    // skips a host whose incarnation matches its membership, as an ordinary pool join or departure. With `null`, it
    // records the host, and so keeps the revocation.
    incarnation: wasEnded ? null : incarnation,
    joined_by: null,
  });
  const { fingerprint, bytes } = keyOf(ticket);
  const pin = { host: id, fingerprint, state: 'pinned', since, public: bytes, trust_source: 'join-token' } as const;
  await writePin(tx, vault, pin, { ...noProofs, incarnation, ...(generation > 0 && { generation }) });
}

/**
 * Prevents a returning host's new assignments from replacing tokens that the restore has lost with older ones. For each
 * secret of which the host reports later versions than the hub would assign, stores the assignment with the host's
 * epoch and a lower revision than the host's. The host then counts as ahead of the hub, like the hosts in the backup.
 */
export async function keepLaterTokens(
  { vault, epoch, clock }: Basics,
  tx: Tx,
  { host, held = [] }: Pick<KeyProofBody, 'host' | 'held'>,
): Promise<void> {
  const secrets = await listTokensOf(tx, vault, host);
  for (const reported of held.filter((one) => one.epoch < epoch && secrets.includes(one.secret))) {
    const { secret } = reported;
    const versions = await listVersions(tx, vault, secret);
    // The host has no assignment if the trust record rejects the current version. Use a placeholder in that case, which
    // the hub never delivers.
    const send = versions.find(({ state }) => state === 'current')?.version;
    const rejected =
      send === undefined ? undefined : { host, secret, accept: [send], send, refuse: [], issuedAt: clock.now() };
    const issued = (await listAssignments(tx, vault, secret, [host])).get(host) ?? rejected;
    if (typeof issued !== 'object' || !holdsLaterVersions(reported, issued)) continue;
    const newest = Math.max(...reported.accept);
    // If the hub has rolled back the host's newest version, the host must not keep that version.
    if (versions.some(({ version, state }) => version === newest && (state === 'disabled' || state === 'destroyed')))
      continue;
    // The hub takes the difference between the two revisions as the most versions that it can have lost
    // (`countLostVersions`). So lower the revision by the number of newer versions, and by at least 1, so that the host
    // is ahead.
    const revision = Math.max(0, reported.revision - Math.max(1, newest - issued.send));
    await writeAssignments(tx, vault, [
      { ...issued, epoch: reported.epoch, revision, ackedRevision: 0, ackedAt: null },
    ]);
  }
}
