/** The operators in the database, by name or by the digest of their token. */

import { RollcallError } from '@rollcall/core/errors';
import { POOL_PREFIX } from '@rollcall/core/keys';
import { type OperatorRole, type OperatorScope, operatorRoles, type RouteAuth } from '@rollcall/protocol';
import type { Actor } from '../../audit/audit.ts';
import type { HubClock } from '../../continuity/clock/hub-clock.ts';
import type { TrustKeeper } from '../../continuity/trust-record/trust-record.ts';
import { upsertRows } from '../../database/batches.ts';
import type { Db, OperatorsTable, Tx } from '../../database/schema.ts';
import { openRow, readOrUnreadable, sealRow, type Tables } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';

export type OperatorRecord = Omit<OperatorsTable, 'mac'> & Pick<Operator, 'scope'>;

/** The sender of an operator request. */
export interface Operator extends Actor {
  readonly role: OperatorRole;
  /** Absent for an operator without limits. */
  readonly scope?: OperatorScope | undefined;
  /** Of the operator token in the request. */
  readonly tokenDigest?: Uint8Array;
}

export interface OperatorSource extends Tables {
  readonly clock: HubClock;
  readonly trust: TrustKeeper;
}

/** Throws `role_too_low`. */
export function assertRole(role: OperatorRole, needed: RouteAuth): void {
  const rank = (wanted: RouteAuth) => (operatorRoles as readonly RouteAuth[]).indexOf(wanted);
  if (rank(needed) === -1 || rank(role) < rank(needed)) throw new RollcallError('role_too_low', { role, needed });
}

export async function findOperator(db: Db, vault: Vault, name: string): Promise<OperatorRecord | undefined> {
  const row = await db.selectFrom('operators').selectAll().where('name', '=', name).executeTakeFirst();
  return row === undefined ? undefined : openOperator(vault, row);
}

/** Ignores a token that the trust record rejects. */
export async function findOperatorByToken(
  { vault, trust }: OperatorSource,
  db: Db,
  digest: Uint8Array,
): Promise<OperatorRecord | undefined> {
  const row = await db
    .selectFrom('operators')
    .selectAll()
    .where('token_digest', '=', Buffer.from(digest))
    .executeTakeFirst();
  return row === undefined || trust.refusesOperator(digest) ? undefined : openOperator(vault, row);
}

export async function listOperators(db: Db, vault: Vault): Promise<OperatorRecord[]> {
  const rows = await db.selectFrom('operators').selectAll().orderBy('name').execute();
  return rows.map((row) => openOperator(vault, row));
}

/** Omits damaged rows, which grant nothing. */
export async function listIntactOperators(db: Db, vault: Vault): Promise<OperatorRecord[]> {
  const rows = await db.selectFrom('operators').selectAll().orderBy('name').execute();
  return rows.map((row) => readOrUnreadable(() => openOperator(vault, row))).filter((one) => one !== 'unreadable');
}

/** The secrets, and the pools as `pool:NAME`. */
export function namesOf({ pools, secrets }: OperatorScope = { pools: [], secrets: [] }): string[] {
  return [...pools.map((pool) => POOL_PREFIX + pool), ...secrets];
}

/** A request may have begun before a name left the limits, and went to another team. Throws `out_of_scope`. */
export function assertLimitsKept(before: OperatorScope | undefined, now: OperatorScope | undefined): void {
  if (now !== undefined && !namesOf(before).every((name) => namesOf(now).includes(name)))
    throw new RollcallError('out_of_scope', {
      hint: 'The pools or secrets to which your operator token is limited changed during the request. Repeat the command.',
    });
}

/** The limits follow the role in its column. In a row of their own, deleting them would give access to everything. */
function openOperator(vault: Vault, stored: OperatorsTable): OperatorRecord {
  const row = openRow<OperatorsTable>(vault, 'operators', stored);
  const [role, scope] = row.role.split(' ');
  return scope === undefined ? row : { ...row, role: role as OperatorRole, scope: JSON.parse(scope) as OperatorScope };
}

/** Adds the operator, or replaces its role and token. */
export async function writeOperator(tx: Tx, vault: Vault, { scope, ...operator }: OperatorRecord): Promise<void> {
  const role = scope === undefined ? operator.role : (`${operator.role} ${JSON.stringify(scope)}` as OperatorRole);
  const row = sealRow<OperatorsTable>(vault, 'operators', { ...operator, role });
  await upsertRows(tx, 'operators', ['name'], [row]);
}

export async function deleteOperator(tx: Tx, name: string): Promise<void> {
  await tx.deleteFrom('operators').where('name', '=', name).execute();
}
