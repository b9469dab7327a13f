/**
 * Handles the return of a pool host that has departed (it stopped or expired), or that a restore of the hub has lost.
 * Such a host can return only as in a recovery: it requests a challenge, and proves that it has its host key. A lost
 * host also presents a ticket, the hub's signed proof of its pool and key.
 *
 * The file also registers departed hosts again for operator commands that need a registered host.
 */

import { RollcallError } from '@rollcall/core/errors';
import { describePoolRefusal } from '@rollcall/core/internal/turnover';
import { limits } from '@rollcall/core/limits';
import type { ChallengeAnswer, ChallengeBody, KeyProofBody } from '@rollcall/protocol';
import { appendAudit, auditChange, hubActor } from '../../audit/audit.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { awaitOrUnavailable, awaitOrUnreadable } from '../../database/trust-row.ts';
import { type HostRecord, listHostsIgnoringCase, updateHost } from '../../fleet/hosts/host-rows.ts';
import { deleteHostKeys, findIntactPin, historyOf } from '../../fleet/pins/host-keys.ts';
import { withPoolIdentities } from '../../fleet/pools/pool-identities.ts';
import {
  countMembers,
  deleteMember,
  findMember,
  findPool,
  findPoolOf,
  writeMember,
} from '../../fleet/pools/pool-rows.ts';
import { type Ticket, verifyTicket } from '../../fleet/pools/tickets.ts';
import type { Basics, Using } from '../../hub.ts';
import { issueAllAssignments } from '../../secrets/assignments/issue-assignments.ts';
import { listTokensOf } from '../../secrets/assignments/participants.ts';
import { includeAgain } from '../../secrets/rotation/rotations.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { receiveChallengeRequest } from '../certify/certify-host.ts';
import { NAMED_ROTATIONS } from '../rotate/rotator-of.ts';
import { withdrawLostTokens } from './former-members.ts';
import { evaluateTicket, keepLaterTokens, keyOf, storeLostHost } from './redeem-ticket.ts';

/**
 * Returns a key challenge like `receiveChallengeRequest`, but also knows the keys of departed and lost hosts. If a host
 * with a ticket cannot return, records the reason for operators. Throws `host_forgotten` if that host must join again.
 */
export async function challengeAnyHost(
  hub: Using<'keys' | 'replicas' | 'pools'>,
  body: ChallengeBody,
  from = '',
): Promise<ChallengeAnswer> {
  const { host, purpose, suite } = body;
  if (purpose !== 'recovery' || hub.registry.pools.size === 0) return receiveChallengeRequest(hub, body);
  const lostKey = await checkTicket(hub, body, from);
  const pin =
    lostKey === undefined && (await isAway(hub.db, host)) ? await findIntactPin(hub.db, hub.vault, host) : undefined;
  const pinned = lostKey ?? pin?.public;
  if (pinned === undefined) return receiveChallengeRequest(hub, body);
  const challenge = await hub.challenges.issueAsync({
    host,
    purpose,
    suite: suite === undefined ? 'x25519' : 'x-wing',
    pinned,
    counter: historyOf(pin).counter,
    nowMs: hub.clock.now(),
  });
  return { challenge: challenge as ChallengeAnswer['challenge'] };
}

/** Returns the ticket's key if a restore has lost the host, and otherwise `undefined`. Throws `host_forgotten`. */
async function checkTicket(
  hub: Using<'keys' | 'pools'>,
  body: ChallengeBody,
  from: string,
): Promise<Uint8Array | undefined> {
  const ticket = verifyTicket(hub, body.host, body.ticket);
  if (ticket === undefined) return undefined;
  const { pool, host } = ticket;
  const verdict = await evaluateTicket(hub, hub.db, ticket);
  if (verdict === 'known' || verdict === 'lost') {
    if (body.isCopy === true) await recordCopy(hub, ticket, from);
    return verdict === 'lost' ? keyOf(ticket).bytes : undefined;
  }
  hub.pools.recordRefusal(pool, describePoolRefusal(body.isCopy === true ? 'copied' : verdict, pool, host), from);
  if (verdict === 'forgotten') throw new RollcallError('host_forgotten');
  return undefined;
}

/**
 * Returns whether the host has left its pool or expired. The query finds no row for a registered host, so that its
 * duration does not reveal which hosts exist.
 */
async function isAway(db: Db, host: string): Promise<boolean> {
  const away = db.selectFrom('pool_members').select('host').where('state', 'in', ['left', 'expired']);
  return (await away.where('host', '=', host).executeTakeFirst()) !== undefined;
}

/**
 * Registers a departed or lost host again, in its former incarnation, if `fingerprint` matches its key. Does nothing
 * for other hosts. Throws `pool_full`. The caller must then check the proof of `fingerprint` as for any active host, in
 * the same transaction.
 */
export async function readmit(
  hub: Using<'keys' | 'pools' | 'evidence'>,
  tx: Tx,
  body: KeyProofBody,
  fingerprint: string,
  from: string,
): Promise<void> {
  const { vault } = hub;
  const { host: id } = body;
  if (hub.registry.pools.size === 0) return;
  const ticket = verifyTicket(hub, id, body.ticket);
  const wasLost =
    ticket !== undefined &&
    (await evaluateTicket(hub, tx, ticket)) === 'lost' &&
    keyOf(ticket).fingerprint === fingerprint;
  if (wasLost) await storeLostHost(hub, tx, ticket);
  if (!(await isAway(tx, id)) || (await findIntactPin(tx, vault, id))?.fingerprint !== fingerprint) return;
  const member = await awaitOrUnavailable(findMember(tx, vault, id));
  const pool = member && (await awaitOrUnavailable(findPool(tx, vault, member.pool)));
  const host = await findDeparted(hub, tx, id);
  if (member === undefined || pool === undefined || host === undefined) return;
  // The limit does not apply to a lost host, because a restored pool may be full of hosts that no longer exist.
  if (!wasLost && (await countMembers(tx, pool.name)) >= pool.maxHosts) {
    hub.pools.recordRefusal(pool.name, describePoolRefusal('full', pool.name, id), from);
    throw new RollcallError('pool_full', { name: pool.name });
  }
  await updateHost(tx, vault, withPoolIdentities({ ...host, status: 'active' }, { to: pool }));
  await writeMember(tx, vault, { ...member, state: 'member', since: hub.clock.now(), joined_by: null });
  await withdrawLostTokens(hub, tx, id);
  // Removing an earlier host with this id has excluded the id from running rotations.
  if (wasLost) await includeAgain(hub, tx, [MASTER, ...NAMED_ROTATIONS, ...(await listTokensOf(tx, vault, id))], [id]);
  await issueAllAssignments(hub, tx, id);
  await keepLaterTokens(hub, tx, body);
  const actor = { id, kind: 'host', authMethod: 'pinned-key', verified: true } as const;
  await auditChange(hub, tx, actor, 'host.returned', id, {
    pool: pool.name,
    from,
    ...(wasLost && { wasLost, fingerprint }),
  });
}

/**
 * For `host rejoin`: registers a departed host as invited, in a new incarnation, and deletes its keys, so that it must
 * join again. Does nothing if the host has not departed.
 */
export async function inviteDeparted(hub: Basics, tx: Tx, id: string): Promise<void> {
  const { vault } = hub;
  const member = (await isAway(tx, id)) ? await findMember(tx, vault, id) : undefined;
  const pool = member && (await findPoolOf(tx, vault, member));
  const host = pool && (await findDeparted(hub, tx, id));
  if (member === undefined || host === undefined) return;
  const invited = { ...host, status: 'invited', incarnation: host.incarnation + 1, proven_version: null } as const;
  await updateHost(tx, vault, withPoolIdentities(invited, { to: pool }));
  await writeMember(tx, vault, {
    ...member,
    state: 'member',
    since: hub.clock.now(),
    incarnation: null,
    joined_by: null,
  });
  await deleteHostKeys(tx, id);
  await withdrawLostTokens(hub, tx, id);
}

/** Registers a departed host again, so that the caller can evict, ban or remove it in the same transaction. */
export async function recallDeparted(hub: Basics, tx: Tx, id: string): Promise<void> {
  const member = await awaitOrUnreadable(findMember(tx, hub.vault, id));
  if (member === 'unreadable') await deleteMember(tx, id);
  const host = typeof member === 'object' && member.state !== 'member' ? await findDeparted(hub, tx, id) : undefined;
  if (typeof member !== 'object' || host === undefined) return;
  await updateHost(tx, hub.vault, { ...host, status: 'active' });
  if ((await awaitOrUnreadable(findPoolOf(tx, hub.vault, member))) === undefined) await deleteMember(tx, id);
  else await writeMember(tx, hub.vault, { ...member, state: 'member', joined_by: null });
}

/**
 * Returns the row of the removed host with this id. Returns `undefined` if there is none, or if another host now uses
 * the id, ignoring letter case.
 */
async function findDeparted({ vault }: Basics, tx: Tx, id: string): Promise<HostRecord | undefined> {
  const hosts = (await listHostsIgnoringCase(tx, vault, [id])).map(({ host }) => host);
  const removed = hosts.filter((host): host is HostRecord => host !== 'unreadable' && host.status === 'removed');
  return removed.length === hosts.length ? removed.find((host) => host.id === id) : undefined;
}

/**
 * Records that an agent found that its state was copied from another machine, and stopped. The original host is not
 * affected.
 */
async function recordCopy(hub: Using<'pools'>, { host, pool }: Ticket, from: string): Promise<void> {
  const { pools, clock } = hub;
  pools.recordRefusal(pool, describePoolRefusal('copied', pool, host), from);
  hub.counts.add('instances', 'clone');
  // Limit the audit records per pool, because an autoscaler starts many machines from the same image, and each machine
  // keeps restarting its agent.
  if (clock.monotonic() - (pools.copyAlertedAtMs.get(pool) ?? -Infinity) < limits.cloneAlertMs) return;
  pools.copyAlertedAtMs.set(pool, clock.monotonic());
  const entry = {
    at: clock.now(),
    actor: hubActor,
    action: 'host.cloned',
    target: host,
    details: { pool, copy: from },
  };
  await transact(hub.db, (tx) => appendAudit(tx, { ...entry, outcome: 'refused' }));
}
