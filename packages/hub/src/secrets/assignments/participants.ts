/**
 * Stores and resolves the participants of a shared token, that is, who uses it. A stored participant is a host id, a
 * group of hosts (`pool:NAME`, or `*` for all hosts), or a declared caller without an agent (`caller:NAME`). Only this
 * file resolves groups to hosts. Functions that verify rows throw `store_unreadable` for a damaged one.
 */
import { RollcallError } from '@rollcall/core/errors';
import { ALL_HOSTS, CALLER_PREFIX, POOL_PREFIX, parseParticipant, poolNamedBy } from '@rollcall/core/keys';
import { inBatches } from '../../database/batches.ts';
import { compileOnce } from '../../database/compile-once.ts';
import { type KeyedReader, keyedReader } from '../../database/read-ahead.ts';
import type { Db, ParticipantsTable, Tx } from '../../database/schema.ts';
import { openRow, sealRow } from '../../database/trust-row.ts';
import type { Vault } from '../../database/vault.ts';
import { findHost, listRegistry } from '../../fleet/hosts/host-rows.ts';
import { findMember, listMembers, readPool } from '../../fleet/pools/pool-rows.ts';

/** Matches every registered host, including hosts added later. */
export const ANY_HOST = '*';

/** Which hosts and callers use a shared token. */
export interface Membership {
  /** Whether every host has the token, including hosts that are added later. */
  readonly hasEveryHost: boolean;
  has(host: string): boolean;
  /**
   * Returns the participant that includes this host: its own id, or else its pool. `undefined` if neither is listed.
   */
  nameOf(host: { readonly id: string; readonly pool: string | null }): string | undefined;
  /** The declared callers as `caller:NAME`, sorted. */
  readonly callers: readonly string[];
  /** Returns whether this participant still has the token. For `*`, it is enough that any host or pool is listed. */
  overlaps(participant: string): boolean;
}

const isCaller = (participant: string): boolean => participant.startsWith(CALLER_PREFIX);

/** Reads the participants of a secret, and resolves its pools to their current members. */
export async function readMembership(db: Db, vault: Vault, secret: string): Promise<Membership> {
  const participants = new Set(await listParticipants(db, vault, secret));
  const callers = [...participants].filter(isCaller);
  const hasEveryHost = participants.has(ANY_HOST);
  const hosts = new Set(hasEveryHost ? [] : await hostsOf(db, vault, [...participants]));
  const has = (host: string) => hasEveryHost || participants.has(host) || hosts.has(host);
  const overlaps = (one: string) => (one === ANY_HOST ? participants.size > callers.length : has(one));
  return { hasEveryHost, has, nameOf: namesIn(participants), callers, overlaps };
}

/**
 * Like `readMembership`, but only for a sample of hosts. Reads only the rows that can concern these hosts, and uses the
 * pools given in `hosts` instead of reading pool members.
 */
export async function readMembershipOf(
  db: Db,
  vault: Vault,
  secret: string,
  hosts: readonly { readonly id: string; readonly pool: string | null }[],
): Promise<Pick<Membership, 'has' | 'nameOf' | 'callers'>> {
  const pools = new Map(hosts.map(({ id, pool }) => [id, pool]));
  const participants = new Set<string>();
  for (const names of inBatches([ANY_HOST, ...pools.keys()])) {
    const rows = await db
      .selectFrom('participants')
      .selectAll()
      .where('secret', '=', secret)
      // Pools and declared callers have a prefix.
      .where((e) => e.or([e('participant', 'in', names), e('participant', 'like', '%:%')]))
      .execute();
    for (const row of rows) participants.add(openRow<ParticipantsTable>(vault, 'participants', row).participant);
  }
  const has = (host: string): boolean => includesHost(participants, host, pools.get(host) ?? null);
  return { has, nameOf: namesIn(participants), callers: [...participants].filter(isCaller).sort() };
}

function namesIn(participants: ReadonlySet<string>): Membership['nameOf'] {
  return ({ id, pool }) => [id, ...(pool === null ? [] : [POOL_PREFIX + pool])].find((one) => participants.has(one));
}

/** Whether a host in this pool would have a token with these stored participants. */
export function includesHost(participants: ReadonlySet<string>, host: string, pool: string | null): boolean {
  return (
    participants.has(ANY_HOST) || participants.has(host) || (pool !== null && participants.has(POOL_PREFIX + pool))
  );
}

/**
 * Returns a function that lists the tokens for which a host may lack an assignment: the tokens of its groups, and those
 * that list the host by id but have no assignment for it. Use it only for metrics, because it does not verify the rows.
 */
export async function readPossiblyUnassigned(db: Db): Promise<(host: string, pool: string | null) => Set<string>> {
  const rows = await db
    .selectFrom('participants as p')
    .leftJoin('assignments as a', (join) =>
      join.onRef('a.host', '=', 'p.participant').onRef('a.secret', '=', 'p.secret'),
    )
    .select(['p.secret', 'p.participant'])
    .where('a.host', 'is', null)
    .execute();
  const byName = Map.groupBy(rows, ({ participant }) => participant);
  const tokensOf = (name: string): string[] => byName.get(name)?.map(({ secret }) => secret) ?? [];
  return (host, pool) => new Set([ANY_HOST, host, ...(pool === null ? [] : [POOL_PREFIX + pool])].flatMap(tokensOf));
}

/** The hosts among the participants, and the members of their pools. */
async function hostsOf(db: Db, vault: Vault, participants: readonly string[]): Promise<string[]> {
  const groups: string[][] = [];
  for (const participant of participants.filter((one) => !isCaller(one))) {
    const pool = poolNamedBy(participant);
    groups.push(pool === undefined ? [participant] : await listMembers(db, vault, pool));
  }
  return [...new Set(groups.flat())];
}

/** Converts an operator's text to the stored form. */
export function toStoredParticipant(text: string): string {
  const participant = parseParticipant(text);
  return participant === ALL_HOSTS ? ANY_HOST : participant;
}

/** Converts a stored participant to the form that operators see, in which `*` is `all`. */
export function showParticipant(stored: string): string {
  return stored === ANY_HOST ? ALL_HOSTS : stored;
}

/** Returns the stored participants of a secret, sorted: host ids, `pool:NAME`, `caller:NAME` or `*`. */
export const listParticipants: KeyedReader<string[]> = keyedReader(
  compileOnce((db, secrets: readonly string[]) =>
    db.selectFrom('participants').selectAll().where('secret', 'in', secrets).orderBy('participant'),
  ),
  (row, secret) => row.secret === secret,
  (rows, vault) => rows.map((row) => openRow<ParticipantsTable>(vault, 'participants', row).participant),
);

/**
 * Returns the sorted names of the shared tokens of a host or `pool:NAME`. Without `host`, returns the tokens that are
 * assigned to all hosts.
 */
export async function listTokensOf(db: Db, vault: Vault, host = ANY_HOST): Promise<string[]> {
  const member = host === ANY_HOST ? undefined : await findMember(db, vault, host);
  const pool = member?.state === 'member' ? [POOL_PREFIX + member.pool] : [];
  const rows = await db
    .selectFrom('participants')
    .selectAll()
    .where('participant', 'in', [host, ANY_HOST, ...pool])
    .orderBy('secret')
    .execute();
  return [...new Set(rows.map((row) => openRow<ParticipantsTable>(vault, 'participants', row).secret))];
}

/**
 * Adds participants to a secret, ignoring those that it already has, and returns the ids of the hosts that they stand
 * for. Throws if a host (`host_unknown`) or a pool does not exist, and `malformed_participant` for `*` if a host has
 * the id `all`.
 */
export async function addMembers(tx: Tx, vault: Vault, secret: string, added: readonly string[]): Promise<string[]> {
  for (const participant of added) {
    await assertExists(tx, vault, participant);
    await tx
      .insertInto('participants')
      .values(sealRow<ParticipantsTable>(vault, 'participants', { secret, participant }))
      .onConflict((c) => c.columns(['secret', 'participant']).doNothing())
      .execute();
  }
  return added.includes(ANY_HOST)
    ? (await listRegistry(tx, vault)).map(({ id }) => id)
    : await hostsOf(tx, vault, added);
}

async function assertExists(tx: Tx, vault: Vault, participant: string): Promise<void> {
  const pool = poolNamedBy(participant);
  if (pool !== undefined) await readPool(tx, vault, pool);
  else if (participant === ANY_HOST) {
    // `all` means every host, but the operator may mean the host with this id.
    if (await isRegistered(tx, vault, ALL_HOSTS))
      throw new RollcallError('malformed_participant', { hint: ALL_IS_AMBIGUOUS });
  } else if (!isCaller(participant) && !(await isRegistered(tx, vault, participant))) {
    throw new RollcallError('host_unknown', { host: participant });
  }
}

const ALL_IS_AMBIGUOUS =
  'A host has the id `all`, so `all` is ambiguous. List the hosts by name, or give that host another id.';

async function isRegistered(tx: Tx, vault: Vault, id: string): Promise<boolean> {
  const host = await findHost(tx, vault, id);
  return host !== undefined && host.status !== 'removed';
}

/** Deletes a participant of a secret. Returns `false` if there was no such participant. */
export async function removeParticipant(tx: Tx, secret: string, participant: string): Promise<boolean> {
  const { numDeletedRows } = await tx
    .deleteFrom('participants')
    .where('secret', '=', secret)
    .where('participant', '=', participant)
    .executeTakeFirst();
  return numDeletedRows > 0n;
}
