/**
 * Implements `pool add`, `pool set` and `pool remove`. A pool is a named group of hosts, which join with the pool's
 * token or with a platform JWT that matches its JWT rule. Members receive the secrets and service identities that are
 * assigned to the pool. The functions with a `tx` parameter also serve `rollcall apply`.
 */

import { encodeHex } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { isPoolPattern, POOL_PREFIX, parseSecretName } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { PoolSettings } from '@rollcall/protocol';
import { releaseName } from '../../access/operators/limits.ts';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { recordGrants } from '../../continuity/trust-changes/removed-grants.ts';
import { recordChange } from '../../database/changes.ts';
import type { Tx } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { readHost, updateHost } from '../../fleet/hosts/host-rows.ts';
import { withPoolIdentities } from '../../fleet/pools/pool-identities.ts';
import {
  countMembers,
  deleteMember,
  findMember,
  findMembers,
  findPool,
  listPools,
  type Pool,
  readPool,
  writeMember,
  writePool,
} from '../../fleet/pools/pool-rows.ts';
import { withValidCredentials } from '../../fleet/pools/pools.ts';
import type { Using } from '../../hub.ts';
import { deleteGrantedNames } from '../../keys/names/name-rows.ts';
import { readHubDefaults } from '../../legacy/old-hub.ts';
import { undeclareHolder } from '../../secrets/adoption/permissions.ts';
import { assertTokenLimit } from '../../secrets/assignments/host-capacity.ts';
import { issueAssignments } from '../../secrets/assignments/issue-assignments.ts';
import { listTokensOf } from '../../secrets/assignments/participants.ts';
import { findRunning, includeAgain } from '../../secrets/rotation/rotations.ts';
import { decideStrictness } from '../../secrets/shared-tokens/strictness.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { assertJwtRule } from '../join/jwt/assert-rule.ts';
import { ensureMasterKey } from '../manage-secrets/create-secret.ts';
import { clearDeparted, withdrawLostTokens } from '../turnover/former-members.ts';

type Deps = Using<'evidence'>;

/** Limits the work that an unauthenticated join request causes, and the number of metric labels. */
const MAX_POOLS = 256;
const DEFAULT_MAX_HOSTS = 1_000;

export const defaultSettings = { hosts: '*', maxHosts: DEFAULT_MAX_HOSTS, vanishedHosts: 'stop' } as const;

/** Validates the settings, and runs `insertPool` in its own transaction. Throws `pool_invalid` for invalid settings. */
export async function addPool(hub: Deps, name: string, settings: PoolSettings, actor: Actor): Promise<void> {
  assertSettings(settings);
  await commitChange(hub, (tx) => insertPool(hub, tx, name, settings, actor));
  hub.nudgeRotation();
}

/**
 * Creates a pool. If a damaged row has this name, it replaces the row and keeps that pool's members. Throws
 * `pool_exists`, `pool_invalid` if the hub already has `MAX_POOLS` pools, or the errors of `updatePool` about hosts.
 */
export async function insertPool(hub: Deps, tx: Tx, name: string, settings: PoolSettings, actor: Actor): Promise<void> {
  const pools = await listPools(tx, hub.vault);
  if (typeof pools.get(parseSecretName(name)) === 'object') throw new RollcallError('pool_exists', { name });
  if (!pools.has(name) && pools.size >= MAX_POOLS)
    throw invalid(`A hub can have at most ${MAX_POOLS} pools. Remove one first.`);
  await releaseName(hub, tx, POOL_PREFIX + name, actor);
  const isOldHub = !(await readHubDefaults(tx, hub.vault)).stopsForOrphans;
  const { storesOnlyWarn } = decideStrictness({ setting: hub.settings.unverified, isOldHub });
  const blank = {
    name,
    id: encodeHex(hub.random(16)),
    ...(!pools.has(name) && { createdAtMs: hub.clock.now() }),
    ...defaultSettings,
    expireAfterMs: null,
    vanishedHosts: storesOnlyWarn ? undefined : ('stop' as const),
    ruleId: '',
    identities: [],
    tokens: [],
  };
  await applySettings(hub, tx, blank, settings, { actor, action: 'pool.added' });
}

/** Validates the settings, and runs `updatePool` in its own transaction. Throws `pool_invalid` for invalid settings. */
export async function setPool(hub: Deps, name: string, settings: PoolSettings, actor: Actor): Promise<void> {
  assertSettings(settings);
  await commitChange(hub, (tx) => updatePool(hub, tx, name, settings, actor));
  hub.nudgeRotation();
}

/**
 * Changes the given settings of an existing pool, and adds or removes the given hosts. Throws `host_not_in_pool`,
 * `pool_full`, or `rotation_running` if a host would lose a secret that is being rotated.
 */
export async function updatePool(hub: Deps, tx: Tx, name: string, settings: PoolSettings, actor: Actor): Promise<void> {
  const pool = withValidCredentials(hub.trust, await readPool(tx, hub.vault, name));
  await applySettings(hub, tx, pool, settings, { actor, action: 'pool.changed' });
}

/** Runs `deletePool` in its own transaction. */
export async function removePool(hub: Deps, name: string, actor: Actor): Promise<void> {
  await commitChange(hub, (tx) => deletePool(hub, tx, name, actor));
}

/**
 * Deletes a pool. A later pool with this name inherits neither its secrets nor its expired hosts. Throws
 * `pool_not_empty` if the pool has members.
 */
export async function deletePool(hub: Deps, tx: Tx, name: string, actor: Actor): Promise<void> {
  const { vault } = hub;
  await awaitOrUnreadable(readPool(tx, vault, name));
  if ((await countMembers(tx, name)) > 0) throw new RollcallError('pool_not_empty', { name });
  const expired = await tx
    .selectFrom('pool_members')
    .select('host')
    .where('pool', '=', name)
    .where('state', 'in', ['left', 'expired'])
    .execute();
  for (const member of (
    await findMembers(
      tx,
      vault,
      expired.map(({ host }) => host),
    )
  ).values()) {
    if (member === 'unreadable') continue;
    await clearDeparted(hub, tx, member.host);
    await writeMember(tx, vault, { ...member, state: 'left' });
  }
  const holder = POOL_PREFIX + name;
  const assigned = await tx.deleteFrom('participants').where('participant', '=', holder).returning('secret').execute();
  const secrets = assigned.map(({ secret }) => secret);
  await recordGrants(
    tx,
    vault,
    secrets.map((secret) => `token ${secret} ${holder}`),
  );
  await deleteGrantedNames(tx, `pool:${name}`);
  await tx.deleteFrom('pools').where('name', '=', name).execute();
  await undeclareHolder(hub, tx, holder);
  await releaseName(hub, tx, holder, actor);
  await recordChange(tx);
  await auditChange(hub, tx, actor, 'pool.removed', name, { secrets });
}

/**
 * Returns the role that these settings require. Only an admin may set a JWT rule, because the hub fetches the rule's
 * URL, and the rule stays in effect after the operator who set it is removed.
 */
export function roleFor({ jwt }: PoolSettings): 'admin' | 'operator' {
  return jwt ? 'admin' : 'operator';
}

function assertSettings({ hosts, expireAfterMs, jwt }: PoolSettings): void {
  if (hosts !== undefined && !isPoolPattern(hosts))
    throw invalid('Set --hosts to a prefix followed by *, such as web-*.');
  if ((expireAfterMs ?? Infinity) < limits.freshMinMs)
    throw invalid(`Set --expire-after to at least ${limits.freshMinMs / 1_000}s.`);
  if (jwt) assertJwtRule(jwt);
}

function invalid(hint: string): RollcallError {
  return new RollcallError('pool_invalid', { hint });
}

/** Stores the pool with `settings` applied to `before`, and moves the listed hosts into or out of it. */
async function applySettings(
  hub: Deps,
  tx: Tx,
  before: Pool,
  settings: PoolSettings,
  { actor, action }: { readonly actor: Actor; readonly action: string },
): Promise<void> {
  const { hosts = before.hosts, maxHosts = before.maxHosts, expireAfterMs = before.expireAfterMs } = settings;
  const { jwt, addHosts = [], removeHosts = [], revokeTokens = false, vanishedHosts = before.vanishedHosts } = settings;
  const rule = jwt !== undefined && { jwt: jwt ?? undefined, ruleId: encodeHex(hub.random(16)) };
  const pool = {
    ...before,
    hosts,
    maxHosts,
    expireAfterMs,
    vanishedHosts,
    ...rule,
    tokens: revokeTokens ? [] : before.tokens,
  };
  const { name } = pool;
  if (jwt) await ensureMasterKey(hub, tx, actor);
  await writePool(tx, hub.vault, pool);
  await auditChange(hub, tx, actor, action, name, {
    hosts,
    maxHosts,
    expireAfterMs,
    ...(vanishedHosts && { vanishedHosts }),
    revokeTokens,
    ...(rule && { jwt: JSON.stringify(jwt) }),
  });
  for (const host of new Set(removeHosts)) {
    const member = await awaitOrUnreadable(findMember(tx, hub.vault, host));
    if (member !== 'unreadable' && member?.pool !== name) throw new RollcallError('host_not_in_pool', { host });
    await moveHost(hub, tx, host, undefined, actor);
  }
  for (const host of addHosts) await moveHost(hub, tx, host, pool, actor);
  if (addHosts.length === 0) return;
  if ((await countMembers(tx, name)) > maxHosts) throw new RollcallError('pool_full', { name });
  await assertTokenLimit(hub, tx, addHosts);
}

/** Moves a host to the pool `to`, or out of its pool if `to` is `undefined`, and updates its secrets and identities. */
async function moveHost(hub: Deps, tx: Tx, id: string, to: Pool | undefined, actor: Actor): Promise<void> {
  const { vault } = hub;
  const host = await readHost(tx, vault, id);
  const member = await awaitOrUnreadable(findMember(tx, vault, id));
  const from = typeof member === 'object' ? await findPool(tx, vault, member.pool) : undefined;
  if (to !== undefined && from?.name === to.name) return;
  const had = member === 'unreadable' ? [] : await listTokensOf(tx, vault, id);
  if (to === undefined) await deleteMember(tx, id);
  else
    await writeMember(tx, vault, {
      host: id,
      pool: to.name,
      state: 'member',
      since: hub.clock.now(),
      incarnation: null,
      joined_by: null,
    });
  await updateHost(tx, vault, withPoolIdentities(host, { from, to }));
  for (const secret of await withdrawLostTokens(hub, tx, id)) {
    // As in `secret unassign`, refuse because the rotation could no longer verify the host. The exception is a restored
    // hub, on which an operator must be able to repeat the removal.
    if (hub.trust.problem === null && (await findRunning(tx, vault, secret)) !== undefined)
      throw new RollcallError('rotation_running', { hosts: [] });
  }
  const gained = (await listTokensOf(tx, vault, id)).filter((secret) => !had.includes(secret));
  await includeAgain(hub, tx, gained, [id]);
  for (const secret of gained) await issueAssignments(hub, tx, secret, [id]);
  await recordGrants(
    tx,
    vault,
    from ? [`pool ${from.name} ${id}`] : [],
    (grant) => to !== undefined && grant === `pool ${to.name} ${id}`,
  );
  await auditChange(hub, tx, actor, 'host.pool_changed', id, {
    pool: to?.name ?? null,
    formerPool: from?.name ?? null,
  });
}
