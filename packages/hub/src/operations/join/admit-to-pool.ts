/**
 * Registers a machine as a host of a pool, which is a named group of hosts that need not be added one by one. The
 * caller has already verified the machine's pool token or platform JWT. This file checks that the credential is still
 * valid, that the host id is free and that the pool has room, and then pins the machine's key. Unlike a join token, a
 * pool join never replaces the pinned key of a registered host.
 */

import { hash } from 'node:crypto';
import { RollcallError } from '@rollcall/core/errors';
import { shortCredentialId } from '@rollcall/core/internal/signed-lists';
import { describePoolRefusal, type PoolRefusal } from '@rollcall/core/internal/turnover';
import { matchesPoolPattern, POOL_PREFIX } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { type HostPublicKey, parseHostPublicKey } from '@rollcall/core/seal';
import type { JoinAnswer, JoinBody } from '@rollcall/protocol';
import { auditChange } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import { awaitOrUnavailable } from '../../database/trust-row.ts';
import { type HostRecord, listHostsIgnoringCase, putHosts } from '../../fleet/hosts/host-rows.ts';
import { readUnusedIncarnation } from '../../fleet/hosts/unused-incarnation.ts';
import { findPin } from '../../fleet/pins/host-keys.ts';
import {
  countMembers,
  credentialIdsOf,
  findMember,
  findPool,
  findPoolOf,
  type Member,
  type Pool,
  writeMember,
} from '../../fleet/pools/pool-rows.ts';
import { withValidCredentials } from '../../fleet/pools/pools.ts';
import { readPurged } from '../../fleet/pools/purged-hosts.ts';
import { forgetAllowedJoin, type UsedJoin, useJoin } from '../../fleet/pools/used-joins.ts';
import type { Using } from '../../hub.ts';
import { assignmentOf } from '../../secrets/assignments/assignment-entries.ts';
import { issueAssignments } from '../../secrets/assignments/issue-assignments.ts';
import { listTokensOf } from '../../secrets/assignments/participants.ts';
import { listIssuers } from '../../secrets/issued-login/issuer-record.ts';
import { findRunning, includeAgain } from '../../secrets/rotation/rotations.ts';
import { MASTER } from '../../secrets/versions/secrets.ts';
import { setPin } from '../pin-keys/set-pin.ts';
import { NAMED_ROTATIONS } from '../rotate/rotator-of.ts';
import { clearDeparted, newMember, withdrawLostTokens } from '../turnover/former-members.ts';
import { answerJoin, type JoinCertificate } from './answer-join.ts';

type Deps = Using<'evidence' | 'keys' | 'pools'>;

/** A request to join a pool, as the join method has verified it. */
export interface PoolJoin extends UsedJoin {
  /** The pool as it was when the proof was verified. */
  readonly pool: Pool;
  readonly method: 'jwt' | 'pool-token';
  readonly host: string;
  readonly hostKey: JoinBody['hostKey'];
  /** The certificate request, present only if the proof covers it. */
  readonly certificate?: JoinCertificate | undefined;
  readonly from: string;
}

/**
 * Admits the machine, and returns the join response. Every refusal throws the same `unauthenticated`, and its cause is
 * recorded for operators. Throws `unavailable` while the hub has a problem with its trust record.
 */
export async function admitToPool(hub: Deps, join: PoolJoin): Promise<JoinAnswer> {
  const key = parseHostPublicKey(join.hostKey);
  const outcome = await awaitOrUnavailable(transact(hub.db, (tx) => admit(hub, tx, join, key)));
  if (typeof outcome !== 'string') return answerJoin(hub, outcome, join.certificate, join.from);
  hub.pools.recordRefusal(join.pool.name, outcome, join.from);
  throw new RollcallError('unauthenticated');
}

/** Returns the host, or the cause of the refusal. A refusal writes nothing. */
async function admit(hub: Deps, tx: Tx, join: PoolJoin, key: HostPublicKey): Promise<HostRecord | string> {
  const { vault, trust } = hub;
  const { host: id, method, from } = join;
  if (trust.problem !== null) throw new RollcallError('unavailable', { because: 'trust_frozen' });
  const nowMs = hub.clock.now();
  const pool = await findPool(tx, vault, join.pool.name);
  if (pool === undefined) return 'The pool was removed.';
  const objection = findCredentialProblem(withValidCredentials(trust, pool), join, nowMs);
  if (objection !== undefined) return objection;

  const joinedBy = digestOf(join, key);
  const member = await findMember(tx, vault, id);
  let former: HostRecord | undefined;
  for (const { host } of await listHostsIgnoringCase(tx, vault, [id])) {
    if (host === 'unreadable') return `The database record of the host ${id} is damaged.`;
    if (host.status !== 'removed') {
      const isRetry = member?.joined_by === joinedBy && (await isUnfinished(hub, tx, host, key));
      return isRetry ? host : describePoolRefusal(whyRegistered(host, method), pool.name, host.id);
    }
    if (host.id === id) former = host;
  }
  const obstacle = await findObstacle(hub, tx, { ...join, pool }, member);
  if (obstacle !== undefined) return obstacle;
  const wasRemoved = former !== undefined && member === undefined;
  if (wasRemoved) await forgetAllowedJoin(tx, id, join);
  const isFirst = await useJoin(tx, join);
  if (!isFirst && !mayJoinAgain(join, key, member, former))
    return describePoolRefusal(member === undefined ? 'removed' : 'joined_before', pool.name, id);

  const incarnation = Math.max(
    (former?.incarnation ?? member?.incarnation ?? (await readPurged(tx, vault, nowMs)).incarnation) + 1,
    trust.lowestIncarnation(id),
    await readUnusedIncarnation(tx, vault),
  );
  const invited = newMember(pool, { id, incarnation, added_at: nowMs }, former);
  await putHosts(tx, vault, [invited]);
  await writeMember(tx, vault, {
    host: id,
    pool: pool.name,
    state: 'member',
    since: nowMs,
    incarnation: wasRemoved ? null : incarnation,
    joined_by: joinedBy,
  });
  if (former !== undefined) {
    await clearDeparted(hub, tx, id);
    await withdrawLostTokens(hub, tx, id);
    await includeAgain(hub, tx, [MASTER, ...NAMED_ROTATIONS, ...(await listTokensOf(tx, vault, id))], [id]);
  }
  const { fingerprint } = key;
  const host = await setPin(
    hub,
    tx,
    invited,
    { fingerprint, trustSource: 'join-token', raisesIncarnation: false },
    key,
  );
  await skipOldVersions(hub, tx, pool, id);
  const actor = { id, kind: 'host', authMethod: method, verified: true } as const;
  await auditChange(hub, tx, actor, 'host.joined', id, {
    fingerprint,
    incarnation,
    from,
    replaced: null,
    pool: pool.name,
    ...describeCredential(hub, join),
  });
  return host;
}

/** Returns why the pool cannot admit a host with this id although the id is free, or `undefined` if it can. */
async function findObstacle(
  hub: Deps,
  tx: Tx,
  join: PoolJoin,
  member: Member | undefined,
): Promise<string | undefined> {
  const { host: id, pool } = join;
  if (hub.revocations.isLockedOut(id)) return describePoolRefusal('removed', pool.name, id);
  const issued = await findForeignSecret(hub, tx, join, member);
  if (issued !== undefined)
    return `The id ${id} is reserved for the issuer of ${issued}, and the pool does not have that secret. Join with a different --host. To move the issuer to another host, run \`rollcall secret issuer ${issued} NEW_HOST\`.`;
  return (await countMembers(tx, pool.name)) >= pool.maxHosts ? describePoolRefusal('full', pool.name, id) : undefined;
}

/**
 * Returns a secret that the pool does not have, but that the machine would receive because its id is that of the
 * secret's former issuer host. An issuer receives every version of its secret, and with a pool token a machine chooses
 * its own id.
 */
async function findForeignSecret(
  { vault }: Deps,
  tx: Tx,
  { host, pool, tokenId }: PoolJoin,
  member: Member | undefined,
): Promise<string | undefined> {
  if (tokenId === undefined) return undefined;
  const issued = (await listIssuers(tx, vault)).filter(([, issuer]) => issuer !== 'unreadable' && issuer.host === host);
  if (issued.length === 0) return undefined;
  if (member?.pool === pool.name && (await findPoolOf(tx, vault, member)) !== undefined) return undefined;
  const own = await listTokensOf(tx, vault, POOL_PREFIX + pool.name);
  return issued.map(([secret]) => secret).find((secret) => !own.includes(secret));
}

/**
 * Returns the audit field that identifies the token or rule, but only on a hub that has been restored. Such a hub may
 * learn later that the credential was revoked.
 */
function describeCredential({ epoch }: Deps, { tokenId, pool }: PoolJoin): { admittedBy?: string } {
  return epoch > 1 ? { admittedBy: shortCredentialId(tokenId ?? pool.ruleId) } : {};
}

/** Returns a digest of the instance and its key, by which a retry of the same join is recognized. */
function digestOf({ instance }: PoolJoin, key: HostPublicKey): string {
  return hash('sha256', `${instance} ${key.fingerprint}`);
}

/** Returns whether a machine that has already used its credential to join may use it again. */
function mayJoinAgain(
  join: PoolJoin,
  key: HostPublicKey,
  member: Member | undefined,
  former: HostRecord | undefined,
): boolean {
  // A machine that never received the join response has no other credential with which to return after it has expired.
  if (member?.state === 'expired') return member.joined_by === digestOf(join, key) && former?.proven_version === null;
  // This is a 0.3.0 agent with `leave_on_stop` after a reboot. Only the holder of the same key can read the response.
  return (
    join.method === 'jwt' &&
    member?.state === 'left' &&
    member.pool === join.pool.name &&
    member.joined_by === key.fingerprint
  );
}

function whyRegistered({ status, banned }: HostRecord, method: PoolJoin['method']): PoolRefusal {
  if (banned === 1) return 'banned';
  if (status === 'evicted' || status === 'suspended') return status;
  return method === 'jwt' ? 'instance_taken' : 'taken';
}

/** Returns why the token or rule no longer admits this host, or `undefined` if it does. */
function findCredentialProblem(
  pool: Pool,
  { tokenId, host, pool: { ruleId } }: PoolJoin,
  nowMs: number,
): string | undefined {
  if (!credentialIdsOf(pool).includes(tokenId ?? ruleId)) return 'The pool token or JWT rule was replaced.';
  if (pool.tokens.some(({ id, expiresAtMs }) => id === tokenId && expiresAtMs <= nowMs))
    return describePoolRefusal('token_ended', pool.name, host);
  // The hub derives the id from a JWT, so the pattern limits only the names that machines choose.
  return tokenId === undefined || matchesPoolPattern(pool.hosts, host)
    ? undefined
    : `The host id ${host} does not match ${pool.hosts}. Join with a different --host.`;
}

/**
 * Returns whether a repeated join counts as a retry after a lost response: the host is active with the same key, and
 * either joined recently or has never used its credentials. A later replay must not substitute for a recovery.
 */
async function isUnfinished({ vault, clock }: Deps, tx: Tx, host: HostRecord, key: HostPublicKey): Promise<boolean> {
  const isRecent = host.proven_version === null || clock.now() - host.added_at < limits.joinRepeatMs;
  return isRecent && host.status === 'active' && (await findPin(tx, vault, host.id))?.fingerprint === key.fingerprint;
}

/**
 * In the switch phase of a rotation, assigns the new version to a new host at once if another host of the pool has
 * already switched. Otherwise each new host would prolong the phase.
 */
async function skipOldVersions(hub: Deps, tx: Tx, pool: Pool, id: string): Promise<void> {
  if (hub.secrets.tokens().every((secret) => hub.secrets.retiring(secret) === null)) return;
  for (const secret of await listTokensOf(tx, hub.vault, id)) {
    const rotation = await findRunning(tx, hub.vault, secret);
    if (rotation?.phase !== 'switch' || rotation.pausedBecause !== null) continue;
    const isProven = hub.registry.cached().some((entry) => {
      const wanted = entry.pool === pool.name ? assignmentOf(entry, secret)?.wanted : undefined;
      return wanted?.send === rotation.to && wanted.ackedRevision === wanted.revision;
    });
    if (isProven) await issueAssignments(hub, tx, secret, [id], { switches: [id] });
  }
}
