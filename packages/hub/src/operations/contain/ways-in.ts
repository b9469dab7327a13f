/**
 * For `rollcall host compromised`, finds the credentials with which a host could join (its "ways in": pool tokens, JWT
 * rules and join tokens shared with other hosts), and the other hosts that have joined with them. An intruder could
 * have used these credentials to add machines. Where the audit log no longer has the answer, a way counts as possible.
 */

import { isRollcallError } from '@rollcall/core/errors';
import type { Compromise, Join, WayIn } from '@rollcall/core/internal/compromise';
import * as decode from '@rollcall/core/internal/decode';
import { parseJson } from '@rollcall/core/json';
import { expandHostPattern, matchesPoolPattern } from '@rollcall/core/keys';
import { inBatches } from '../../database/batches.ts';
import type { Db, JoinTokensTable } from '../../database/schema.ts';
import { awaitOrUnreadable } from '../../database/trust-row.ts';
import { findHost, type HostRecord } from '../../fleet/hosts/host-rows.ts';
import { findMember, findMembers, listPools, readablePools } from '../../fleet/pools/pool-rows.ts';
import type { Basics } from '../../hub.ts';
import { findAssignments } from '../../secrets/assignments/assignments.ts';

interface Recorded {
  readonly target: string;
  readonly atMs: number;
  readonly method: string;
  readonly details: Readonly<Record<string, unknown>>;
}

const JOIN_METHODS: readonly string[] = ['join-token', 'pool-token', 'jwt'];

/**
 * Returns the audit records with this action, optionally only for `targets`. The records of each target are oldest
 * first. Unlike `listAudit`, it treats damaged details as empty, because they must not prevent locking out an intruder.
 */
export async function listRecorded(db: Db, action: string, targets?: readonly string[]): Promise<Recorded[]> {
  const all = db
    .selectFrom('audit')
    .select(['target', 'at', 'actor_auth_method', 'details'])
    .where('action', '=', action)
    .orderBy('seq');
  const found: Recorded[] = [];
  for (const query of targets === undefined ? [all] : inBatches(targets).map((ids) => all.where('target', 'in', ids))) {
    for (const { target, at, actor_auth_method: method, details } of await query.execute())
      found.push({
        target,
        atMs: at,
        method,
        details: orElse(() => decode.anyObject(parseJson(details), 'details'), {}),
      });
  }
  return found;
}

/**
 * Returns the host's ways in, and `sinceMs`, the time from which an intruder may have used them. That is the time of
 * the host's first join, because an intruder can make the host leave and join again. It is 0 if that time is unknown.
 */
export async function findWaysIn(hub: Basics, db: Db, host: string): Promise<Pick<Compromise, 'ways' | 'sinceMs'>> {
  const { vault, trust } = hub;
  const recorded = await listRecorded(db, 'host.joined', [host]);
  const joins = toJoins(recorded);
  const member = await awaitOrUnreadable(findMember(db, vault, host));
  const row = await awaitOrUnreadable(findHost(db, vault, host));
  const isUnpooled = member === undefined && typeof row === 'object' && (await wasAddedByOperator(hub, db, row));
  const isLockedOut = typeof row === 'object' && row.status !== 'active' && row.status !== 'invited';
  const replaced = isLockedOut ? await findReplacedTokens(db, host) : undefined;
  const ways = readablePools(await listPools(db, vault)).flatMap(({ name: pool, hosts, jwt }): WayIn[] => {
    const methods = jwt === undefined ? (['pool-token'] as const) : (['pool-token', 'jwt'] as const);
    return methods
      .filter((method) => {
        if (joins.length > 0) return joins.some((join) => join.pool === pool && join.method === method);
        if (typeof member === 'object') return member.pool === pool;
        if (isUnpooled) return trust.record.removedGrants?.includes(`pool ${pool} ${host}`) === true;
        return method === 'jwt' ? host.startsWith(`${pool}.`) : matchesPoolPattern(hosts, host);
      })
      .map((method) => ({ method, pool, closedAtMs: method === 'jwt' ? undefined : replaced?.get(pool) }));
  });
  const [first] = recorded;
  const sinceMs = first?.details['incarnation'] === 1 ? first.atMs : 0;
  return { ways: [...ways, ...(await findJoinTokens(db, host))], sinceMs };
}

/**
 * Returns whether a host that is in no pool was added by an operator. A missing membership does not prove that, because
 * a removal deletes the membership. So does a restore, which leaves a row that never received a secret.
 */
async function wasAddedByOperator({ vault }: Basics, db: Db, { id, status }: HostRecord): Promise<boolean> {
  if (status !== 'removed' && status !== 'evicted') return true;
  if ((await listRecorded(db, 'host.added', [id])).length > 0) return true;
  return status === 'evicted' && (await findAssignments(db, vault, id)).length > 0;
}

/**
 * Returns, by pool, when an operator issued a token that revoked all earlier ones, if the host was locked out by then.
 * A token that overlaps with its predecessor does not count: that is a routine rotation, so nobody will have kept the
 * new token away from the stolen machine.
 */
async function findReplacedTokens(db: Db, host: string): Promise<Map<string, number>> {
  const lockouts = ['host.evicted', 'host.removed', 'host.suspended'];
  const last = await db
    .selectFrom('audit')
    .select(['action', 'at'])
    .where('target', '=', host)
    .where('outcome', '=', 'done')
    .where('action', 'in', [...lockouts, 'host.joined', 'host.returned', 'host.resumed'])
    .orderBy('seq', 'desc')
    .limit(1)
    .executeTakeFirst();
  const replaced = new Map<string, number>();
  if (last === undefined || !lockouts.includes(last.action)) return replaced;
  // A restore may have lost a later join under this id.
  const outSinceMs = Math.max(last.at, (await listRecorded(db, 'hub.restore_accepted')).at(-1)?.atMs ?? 0);
  for (const { target, atMs, details } of await listRecorded(db, 'pool.token_issued')) {
    if (atMs > outSinceMs && details['previousExpiresAt'] === null) replaced.set(target, atMs);
    else replaced.delete(target);
  }
  return replaced;
}

/**
 * Returns the join tokens that the host shares with other hosts. The rows of one token are recognized by their common
 * expiry. Reads both the token rows and the audit log, because an eviction deletes the host's row, and archiving
 * deletes the audit record.
 */
async function findJoinTokens(db: Db, host: string): Promise<WayIn[]> {
  const rows = db.selectFrom('join_tokens');
  const own = rows.select('expires_at').where('host', '=', host);
  const sharing = await rows.select(['host', 'expires_at']).where('expires_at', 'in', own).execute();
  const byExpiry = new Map<number, readonly string[]>();
  for (const [expiresAtMs, ofToken] of Map.groupBy(sharing, (row) => row.expires_at))
    byExpiry.set(
      expiresAtMs,
      ofToken.map((row) => row.host),
    );
  for (const { target, details } of await listRecorded(db, 'host.join_token_issued')) {
    const hosts = orElse<readonly string[]>(() => expandHostPattern(target), []);
    const expiresAtMs = Date.parse(textOf(details['expiresAt']) ?? '');
    if (hosts.includes(host) && expiresAtMs > 0) byExpiry.set(expiresAtMs, hosts);
  }
  return [...byExpiry]
    .filter(([, hosts]) => hosts.length > 1)
    .map(([expiresAtMs, hosts]) => ({ method: 'join-token', hosts, expiresAtMs }));
}

/** Returns the hosts that can still join with one of the join tokens in `ways`. */
export async function listInvited({ clock }: Basics, db: Db, ways: readonly WayIn[]): Promise<string[]> {
  const rows = await listTokenRows(db, ways);
  return rows.filter((row) => row.state === 'live' && row.expires_at > clock.now()).map(({ host }) => host);
}

type TokenRow = Pick<JoinTokensTable, 'host' | 'state' | 'expires_at' | 'used_at'>;

async function listTokenRows(db: Db, ways: readonly WayIn[]): Promise<TokenRow[]> {
  const found: TokenRow[][] = [];
  for (const way of ways) {
    if (way.method !== 'join-token') continue;
    const hosts = new Set(way.hosts);
    const all = db.selectFrom('join_tokens').select(['host', 'state', 'expires_at', 'used_at']).orderBy('host');
    found.push((await all.where('expires_at', '=', way.expiresAtMs).execute()).filter(({ host }) => hosts.has(host)));
  }
  return found.flat();
}

/**
 * Returns the joins of the hosts that may have used the compromise's ways in, oldest first. Where the audit log lacks a
 * join, it is derived from the host's rows. Skips former members of a pool that cannot return.
 */
export async function listJoins({ vault }: Basics, db: Db, { ways, sinceMs }: Compromise): Promise<Join[]> {
  const newer = db.selectFrom('hosts').select(['id', 'status', 'added_at']).where('added_at', '>=', sinceMs);
  const rows = ways.some((way) => 'pool' in way) ? await newer.where('status', '<>', 'invited').execute() : [];
  const members = await findMembers(
    db,
    vault,
    rows.map(({ id }) => id),
  );
  const stored = [
    ...rows.flatMap(({ id: host, status, added_at: atMs }): Join[] => {
      const member = members.get(host);
      if (typeof member !== 'object') return status === 'removed' ? [] : [{ host, atMs }];
      return member.state === 'purged' ? [] : [{ host, atMs, pool: member.pool }];
    }),
    ...(await listTokenRows(db, ways)).flatMap(({ host, used_at: atMs }): Join[] =>
      atMs === null ? [] : [{ host, atMs, method: 'join-token' }],
    ),
  ];
  const ids = new Set([...stored.map(({ host }) => host), ...ways.flatMap((way) => ('hosts' in way ? way.hosts : []))]);
  const joins = toJoins(await listRecorded(db, 'host.joined', [...ids]));
  const lastMs = new Map(joins.map(({ host, atMs }) => [host, atMs]));
  const unrecorded = stored.filter(({ host, atMs }) => (lastMs.get(host) ?? -1) < atMs);
  return [...joins, ...unrecorded].sort((a, b) => a.atMs - b.atMs);
}

function toJoins(recorded: readonly Recorded[]): Join[] {
  return recorded
    .filter(({ method, details }) => JOIN_METHODS.includes(method) && 'incarnation' in details)
    .map(({ target: host, atMs, method, details }) => {
      return { host, atMs, method, pool: textOf(details['pool']), address: textOf(details['from']) };
    });
}

function textOf(value: unknown): string | undefined {
  return typeof value === 'string' ? value : undefined;
}

function orElse<T>(parse: () => T, fallback: T): T {
  try {
    return parse();
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    return fallback;
  }
}
