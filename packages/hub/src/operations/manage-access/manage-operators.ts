/**
 * Adds, changes and removes the operators who connect to the hub over TCP, and rotates their tokens. An operator has a
 * role, and optionally a scope that limits them to certain pools and secrets. A token is shown once, and the hub stores
 * only its keyed digest.
 */

import { RollcallError } from '@rollcall/core/errors';
import { encodeToken, parseSecretName } from '@rollcall/core/keys';
import {
  type OperatorRole,
  type OperatorRow,
  type OperatorScope,
  type OperatorToken,
  type RemovedOperator,
  routes,
} from '@rollcall/protocol';
import { expectRevokedOperator } from '../../access/operators/confirm-revocation.ts';
import { limitGrant, listLimitableSecrets } from '../../access/operators/limits.ts';
import {
  deleteOperator,
  findOperator,
  listOperators,
  namesOf,
  type OperatorRecord,
  writeOperator,
} from '../../access/operators/operators.ts';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import { type Actor, auditChange } from '../../audit/audit.ts';
import { recordGrants } from '../../continuity/trust-changes/removed-grants.ts';
import type { Tx } from '../../database/schema.ts';
import { listHostsInvitedBy, revokeTokensOfOperator } from '../../fleet/join-tokens/join-tokens.ts';
import { deleteApprovedKeys } from '../../fleet/pins/host-keys.ts';
import { readPool } from '../../fleet/pools/pool-rows.ts';
import { revokePoolTokensOf } from '../../fleet/pools/pool-tokens.ts';
import { toTime } from '../../http/to-time.ts';
import type { Basics, Caches } from '../../hub.ts';
import { listAllVerifiers } from '../../secrets/probes/verifiers.ts';
import { commitChange } from '../../transactions/refresh.ts';

/** Registers the routes that list, add and remove operators, and rotate their tokens. */
export function registerOperatorRoutes(on: OperatorRegister, hub: Caches): void {
  on(routes.listOperators, async () => ({ operators: (await listOperators(hub.db, hub.vault)).map(toOperatorRow) }));
  on(routes.addOperator, async ({ body, actor }) => addOperator(hub, body.name, body.role, actor, body.scope));
  on(routes.removeOperator, async ({ name, actor }) => removeOperator(hub, name, actor), {
    expect: ({ name }) => expectRevokedOperator(hub, name),
  });
  on(routes.rotateOperatorToken, async ({ name, actor }) => rotateOperatorToken(hub, name, actor), {
    expect: ({ name }) => expectRevokedOperator(hub, name),
  });
}

/** Runs `insertOperator` in its own transaction. */
export async function addOperator(
  hub: Caches,
  name: string,
  role: OperatorRole,
  actor: Actor,
  limit?: OperatorScope,
): Promise<OperatorToken> {
  return commitChange(hub, (tx) => insertOperator(hub, tx, name, role, actor, limit));
}

/**
 * Adds an operator, and returns their token. Throws `operator_exists`, `usage` if an admin is given a `limit`, or an
 * error if the limit lists an unknown pool or secret.
 */
export async function insertOperator(
  hub: Basics,
  tx: Tx,
  name: string,
  role: OperatorRole,
  actor: Actor,
  limit?: OperatorScope,
): Promise<OperatorToken> {
  if ((await findOperator(tx, hub.vault, name)) !== undefined) throw new RollcallError('operator_exists', { name });
  const scope = limit && (await grantScope(hub, tx, { name, role }, limit));
  return issueToken(hub, tx, { name, role, scope, added_at: hub.clock.now() }, 'operator.added', actor);
}

/**
 * Changes an operator's role and scope. Throws `operator_unknown`, or the same errors for the scope as
 * `insertOperator`.
 *
 * Set `revokesToken` if the operator loses any access. The token is then replaced, and the new one is discarded. The
 * trust record, which survives a restore, tracks only tokens, so a restore or an open session would otherwise bring the
 * access back.
 */
export async function changeOperator(
  hub: Basics,
  tx: Tx,
  change: Pick<OperatorRecord, 'name' | 'role' | 'scope'> & { readonly revokesToken: boolean },
  actor: Actor,
): Promise<void> {
  const { name, role } = change;
  const scope = change.scope && (await grantScope(hub, tx, change, change.scope));
  const operator = { ...(await readOperator(hub, tx, name)), role, scope };
  await auditChange(hub, tx, actor, 'operator.changed', name, { role, ...scope });
  if (change.revokesToken) await issueToken(hub, tx, operator, 'operator.token_rotated', actor);
  else await writeOperator(tx, hub.vault, operator);
}

/**
 * Validates and records a scope, and returns it sorted and without duplicates. A scope cannot list the master key or
 * the certificate authority, because they concern every host.
 */
async function grantScope(
  { vault }: Basics,
  tx: Tx,
  { name, role }: Pick<OperatorRecord, 'name' | 'role'>,
  { pools, secrets }: OperatorScope,
): Promise<OperatorScope> {
  if (role === 'admin')
    throw new RollcallError('usage', {
      what: 'an admin cannot be limited to pools or secrets; use the role `operator` instead',
    });
  for (const pool of pools) await readPool(tx, vault, pool);
  const tokens = await listLimitableSecrets(tx);
  const secret = secrets.find((one) => !tokens.includes(one));
  if (secret !== undefined) throw new RollcallError('secret_unknown', { secret });
  const granted = new Set<string>(namesOf({ pools, secrets }).map((one) => limitGrant(one, name)));
  await recordGrants(tx, vault, [], (grant) => granted.has(grant));
  return { pools: [...new Set(pools)].sort(), secrets: [...new Set(secrets)].sort() };
}

/**
 * Replaces an operator's token, and returns the new one. The old token stops working immediately. Join tokens that the
 * operator issued stay valid, because machines may be booting with them, and the result lists the unused ones. Throws
 * `operator_unknown`.
 */
export async function rotateOperatorToken(hub: Caches, name: string, actor: Actor): Promise<OperatorToken> {
  return commitChange(hub, async (tx) => {
    const operator = await readOperator(hub, tx, name);
    const issued = await issueToken(hub, tx, operator, 'operator.token_rotated', actor);
    const unusedJoinTokens = await listHostsInvitedBy(tx, name, hub.clock.now());
    return unusedJoinTokens.length === 0 ? issued : { ...issued, unusedJoinTokens };
  });
}

/** Runs `revokeOperator` in its own transaction. */
export async function removeOperator(hub: Caches, name: string, actor: Actor): Promise<RemovedOperator> {
  return commitChange(hub, (tx) => revokeOperator(hub, tx, name, actor));
}

/**
 * Removes an operator, revokes the join tokens and pool tokens that they issued, and withdraws their approvals of host
 * keys that are not pinned yet. Returns what was revoked, and all verifiers for review. Throws `operator_unknown`.
 */
export async function revokeOperator(hub: Caches, tx: Tx, name: string, actor: Actor): Promise<RemovedOperator> {
  const operator = await readOperator(hub, tx, name);
  const revoked = await revokeTokensOfOperator(hub, tx, name, actor);
  const pools = await revokePoolTokensOf(hub, tx, name, actor);
  const hosts = await deleteApprovedKeys(tx, name);
  for (const host of hosts) await auditChange(hub, tx, actor, 'pin.rejected', host, { approvedBy: name });
  await auditChange(hub, tx, actor, 'operator.removed', operator.name, { role: operator.role });
  await deleteOperator(tx, name);
  const verifiers = await listAllVerifiers(hub, tx);
  return {
    ...toOperatorRow(operator),
    ...revoked,
    ...(pools.length === 0 ? {} : { revokedPoolTokens: pools }),
    ...(hosts.length === 0 ? {} : { withdrawnApprovals: hosts }),
    ...(verifiers.length === 0 ? {} : { verifiers }),
  };
}

function toOperatorRow({ name, role, scope, added_at }: Omit<OperatorRecord, 'token_digest'>): OperatorRow {
  return { name, role, ...(scope && { scope }), addedAt: toTime(added_at) };
}

async function readOperator(hub: Basics, tx: Tx, name: string): Promise<OperatorRecord> {
  const operator = await findOperator(tx, hub.vault, parseSecretName(name));
  if (operator === undefined) throw new RollcallError('operator_unknown', { name });
  return operator;
}

async function issueToken(
  hub: Basics,
  tx: Tx,
  operator: Omit<OperatorRecord, 'token_digest'>,
  action: string,
  actor: Actor,
): Promise<OperatorToken> {
  const value = hub.random(32);
  const { name, role, scope, added_at } = operator;
  await auditChange(hub, tx, actor, action, name, { role, ...scope });
  await writeOperator(tx, hub.vault, { name, role, scope, added_at, token_digest: hub.vault.digest(value) });
  return { name, role, ...(scope && { scope }), token: encodeToken('rco', value) };
}
