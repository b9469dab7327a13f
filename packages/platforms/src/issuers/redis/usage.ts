/**
 * Collects evidence of who uses which version of a Redis login, for the issuer's `usage`. Redis shows open connections
 * (CLIENT LIST) and rejected logins (ACL LOG). It only counts successful logins, without recording their user or
 * address, and `unseen-logins.ts` deals with those.
 */
import type { UsageGap } from '@rollcall/core/issuers';
import type { UsageCursor, Use } from '../../issuer.ts';
import { OWN_AUTH } from './connection.ts';
import { type Client, parseClient, parsePairs } from './replies.ts';
import { atEach, type MissedServer, type Server } from './servers.ts';
import { findUnlisted, type UnlistedServer } from './topology.ts';
import { type Account, hasAccount, readUsers } from './users.ts';

/** The user and password of one version of the secret. */
export interface HeldAccount extends Account {
  readonly version: number;
}

/** How many entries of ACL LOG to read. This is the default of `acllog-max-len`. */
const LOG_ENTRIES = 128;
const NAMED_SERVERS = 3;

/**
 * Counts the open connections by version, address and program. A connection belongs to the last entry in `held` with
 * its user. A connection that was just opened and has not logged in yet is skipped.
 */
export function listOpenConnections(clients: readonly Client[], held: readonly HeldAccount[]): Use[] {
  const uses = new Map<string, Use>();
  for (const { user, address, program, isSilent } of clients) {
    const version = held.findLast((one) => one.user === user)?.version;
    if (version === undefined || isSilent) continue;
    const key = [version, address, program].join(' ');
    uses.set(key, { version, address, userAgent: program, open: (uses.get(key)?.open ?? 0) + 1 });
  }
  return [...uses.values()];
}

/**
 * Returns the rejected logins since the previous call, and records in `cursor.listed` which log entries were read. The
 * first call only records the existing entries, and returns nothing. A rejection is attributed to the user's last
 * version that the server does not accept, or else to the user's last version.
 */
export async function readRefusals(
  servers: readonly Server[],
  logins: readonly string[],
  held: readonly HeldAccount[],
  cursor: UsageCursor,
): Promise<Use[]> {
  const before = cursor.listed;
  const logs = await atEach(servers, async (server) => ({
    entries: (await readLog(server)).filter(({ user }) => logins.includes(user)),
    users: await readUsers(server),
  }));
  const marks = logs.flatMap(({ entries }) => entries.map(({ mark }) => mark));
  const unread = before?.filter((mark) => !servers.some(({ name }) => mark.startsWith(`${name} `))) ?? [];
  cursor.listed = [...marks, ...unread];
  if (before === undefined) return [];
  return logs.flatMap(({ entries, users }) =>
    entries.toReversed().flatMap(({ mark, group, user, count, client }): Use[] => {
      const same = held.filter((one) => one.user === user);
      const version = (same.findLast((one) => !hasAccount(users, one)) ?? same.at(-1))?.version;
      if (version === undefined || before.includes(mark)) return [];
      // Redis merges a similar rejection into the newest entry of its group, which changes that entry's mark. Subtract
      // what the previous call already counted.
      const newest = before.find((other) => other.startsWith(group));
      const counted = newest === undefined || marks.includes(newest) ? 0 : Number(newest.split(' ').at(-1));
      return [
        {
          version,
          address: client.address,
          userAgent: client.program,
          refused: count > counted ? count - counted : count,
        },
      ];
    }),
  );
}

interface LogEntry {
  readonly user: string;
  readonly count: number;
  /** The most recent of the rejected clients. */
  readonly client: Client;
  /** Identifies the server, its run, the user and the command, which merged rejections have in common. */
  readonly group: string;
  /**
   * Identifies the entry in its current state, because entries have ids only since Redis 7.2. It begins with `group`
   * and ends with `count`.
   */
  readonly mark: string;
}

async function readLog({ send, name, info }: Server): Promise<LogEntry[]> {
  const entries = (await send<(string | number)[][]>('ACL', 'LOG', String(LOG_ENTRIES))).map(parsePairs);
  return entries
    .filter(({ reason, object }) => reason === 'auth' && object !== OWN_AUTH)
    .map(({ username: user = '', object, count, 'client-info': line = '' }) => {
      const client = parseClient(line);
      const group = `${name} ${info['run_id']?.slice(0, 8)} ${user} ${object} `;
      return { user, client, group, count: Number(count), mark: `${group}${client.id} ${count}` };
    });
}

/**
 * Returns the usage gaps for up to three servers that the issuer cannot observe, because it cannot log in there or they
 * are not in its settings.
 */
export async function findServerGaps(
  servers: readonly Server[],
  missed: readonly MissedServer[],
  isIgnored: (server: UnlistedServer) => boolean,
): Promise<UsageGap[]> {
  const unlisted = (await findUnlisted(servers)).filter(
    (one) => !missed.some(({ host, port }) => host === one.host && port === one.port),
  );
  const unseen = [
    ...missed.map(({ name }) => ({
      title: `the server ${name}`,
      why: 'is unreachable or rejects the login of the issuer',
    })),
    ...unlisted
      .filter((one) => !isIgnored(one))
      .map(({ title }) => ({ title, why: 'is not listed in the setting replicas' })),
    // No program uses the servers in `ignore_replicas`, but an attacker could have sessions there.
    ...unlisted.filter(isIgnored).map(({ title }) => ({ title, why: undefined })),
  ];
  return unseen.slice(0, NAMED_SERVERS).flatMap(({ title, why }): UsageGap[] => {
    // Sanitize the text, because a replica can announce any address.
    const place = title.replaceAll(/[^ -~]/g, '?').slice(0, 200);
    if (why === undefined) return [{ code: 'sessions_unseen', place }];
    return [
      { code: 'standby_unseen', place: `${place} ${why}` },
      { code: 'sessions_unseen', place },
    ];
  });
}
