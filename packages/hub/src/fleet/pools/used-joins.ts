/** The table `pool_joins`: digests of the machines that have joined, kept for as long as their request could be replayed. */

import { sql } from 'kysely';
import type { Tx } from '../../database/schema.ts';

export interface UsedJoin {
  /** A digest that identifies the machine. Each joins once. */
  readonly instance: string;
  /** The pool token that was proven. */
  readonly tokenId?: string;
  /** The JWT may still be valid when its host is purged. */
  readonly isLongLived?: boolean;
}

/** An id that the hub derived from a JWT ends with the start of its digest. */
const DIGEST_IN_ID = /-([0-9a-f]{10})$/;

/** Returns `false`, and writes nothing, if the instance has joined before. */
export async function useJoin(tx: Tx, { instance, tokenId, isLongLived }: UsedJoin): Promise<boolean> {
  const kept = `kept ${instance}`;
  const byJwt = isLongLived === true ? kept : instance;
  const own = tokenId === undefined ? byJwt : `token ${tokenId} ${instance}`;
  const used = await tx.selectFrom('pool_joins').selectAll().where('instance', 'in', [own, instance, kept]).execute();
  if (used.length === 0) await tx.insertInto('pool_joins').values({ instance: own }).execute();
  return used.length === 0;
}

/** Whether the instance of a removed host may join once more with a JWT. */
export async function setMayJoinAgain(tx: Tx, host: string, mayJoin: boolean): Promise<void> {
  const instance = `removed ${host}`;
  await tx.deleteFrom('pool_joins').where('instance', '=', instance).execute();
  if (mayJoin && DIGEST_IN_ID.test(host)) await tx.insertInto('pool_joins').values({ instance }).execute();
}

/** Forgets the earlier join of the instance, if `setMayJoinAgain` has allowed another. */
export async function forgetAllowedJoin(tx: Tx, host: string, { instance, tokenId }: UsedJoin): Promise<void> {
  if (tokenId !== undefined) return;
  const allowed = tx.deleteFrom('pool_joins').where('instance', '=', `removed ${host}`).returning('instance');
  if ((await allowed.executeTakeFirst()) === undefined) return;
  await tx
    .deleteFrom('pool_joins')
    .where('instance', 'in', [instance, `kept ${instance}`])
    .execute();
}

/** Call after the host's row is deleted. */
export async function deleteJoinOf(tx: Tx, pool: string, host: string): Promise<void> {
  const start = host.startsWith(`${pool}.`) ? DIGEST_IN_ID.exec(host)?.[1] : undefined;
  if (start === undefined) return;
  // With a pool token, a machine can choose a name that ends like that of another host.
  if (await tx.selectFrom('hosts').select('id').where('id', 'like', `%-${start}`).executeTakeFirst()) return;
  await tx.deleteFrom('pool_joins').where('instance', '>', start).where('instance', '<', `${start}g`).execute();
}

export async function deleteJoinsOfOtherTokens(tx: Tx, tokenIds: readonly string[]): Promise<void> {
  await tx
    .deleteFrom('pool_joins')
    .where('instance', 'like', 'token %')
    .where(sql<string>`substr(instance, 7, 32)`, 'not in', ['', ...tokenIds])
    .execute();
}
