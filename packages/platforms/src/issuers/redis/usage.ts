/** A server shows open connections and refused logins. It only counts the logins that have succeeded. */
import type { UsageGap } from '@rollcall/core/issuers';
import type { UsageCursor, Use } from '../../issuer.ts';
import { OWN_AUTH } from './connection.ts';
import { type Client, parseClient, parsePairs } from './replies.ts';
import { atEach, type MissedServer, type Server } from './servers.ts';
import { findUnlisted, type UnlistedServer } from './topology.ts';
import { type Account, hasAccount, readUsers } from './users.ts';

export interface HeldAccount extends Account {
  readonly version: number;
}

/** The default of `acllog-max-len`. */
const LOG_ENTRIES = 128;
const NAMED_SERVERS = 3;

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

/** The refusals since the last call. The first call only learns what the logs already contain. */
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
      // The server adds a similar refusal to the newest entry of its group, which then has another mark.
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
  /** The latest of the callers. */
  readonly client: Client;
  readonly group: string;
  /** Begins with `group`, and ends with `count`. Entries have ids only since Redis 7.2. */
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
    // No program uses these, but an attacker can.
    ...unlisted.filter(isIgnored).map(({ title }) => ({ title, why: undefined })),
  ];
  return unseen.slice(0, NAMED_SERVERS).flatMap(({ title, why }): UsageGap[] => {
    // A replica chooses the address that it announces.
    const place = title.replaceAll(/[^ -~]/g, '?').slice(0, 200);
    if (why === undefined) return [{ code: 'sessions_unseen', place }];
    return [
      { code: 'standby_unseen', place: `${place} ${why}` },
      { code: 'sessions_unseen', place },
    ];
  });
}
