/** Reads how often each user has logged in at one server. */
import type { Counter, Reading } from '../../counters.ts';
import { canLogIn } from './accounts.ts';
import { errnoOf, type OwnLogin, quoteText, type Session, show } from './sql.ts';

type Caller = Omit<OwnLogin, 'id'>;

export interface LoginCounter extends Counter, Caller {}

export interface LoginReading extends Reading<LoginCounter> {
  /** The counter that a login increases. */
  keyOf(caller: Caller): string;
}

const UNKNOWN = 'unknown';
export const TABLE_DENIED = 1142;
/** Bounds the agent's journal. A user with more addresses is counted as a whole. */
const MOST_ADDRESSES = 2_000;
const LOSSES = ['Performance_schema_accounts_lost', 'Performance_schema_thread_instances_lost'];

/** Returns a reason if the server's counters cannot serve as evidence. Other users are included to reveal resets. */
export async function readLogins(session: Session, logins: readonly string[]): Promise<LoginReading | string> {
  const variables = await show(session, 'variables', ['performance_schema', 'userstat', 'hostname', 'server_id']);
  const detailed =
    variables.get('performance_schema') === 'ON'
      ? await readByAddress(session)
      : 'does not count logins; restart it with performance_schema=ON';
  const hasAddresses = typeof detailed !== 'string';
  if (!hasAddresses && variables.get('userstat') !== 'ON')
    return session.isMariadb ? `${detailed}, or run SET GLOBAL userstat = 1` : detailed;
  const found = hasAddresses
    ? detailed
    : await session.query<Caller & { count: number }>(
        `select user as user, '' as address, total_connections as count from information_schema.user_statistics`,
      );
  const named = logins.filter(
    (name) => hasAddresses && found.filter(({ user }) => user === name).length <= MOST_ADDRESSES,
  );
  const addressOf = ({ user, address }: Caller): string => (named.includes(user) ? address : UNKNOWN);
  const keyOf = (caller: Caller): string => `${caller.user}\n${addressOf(caller)}`;
  const rows = new Map<string, LoginCounter>();
  for (const row of found) {
    const key = keyOf(row);
    rows.set(key, { key, user: row.user, address: addressOf(row), count: row.count + (rows.get(key)?.count ?? 0) });
  }
  // Both terms use the start of the statement, so the difference is exact.
  const started = await session.query(`select unix_timestamp() - variable_value as started
    from ${session.isMariadb ? 'information' : 'performance'}_schema.global_status where variable_name = 'Uptime'`);
  const epoch = JSON.stringify([started, variables.get('hostname'), variables.get('server_id'), named]);
  return { epoch, rows: [...rows.values()], keyOf };
}

/**
 * Turns MariaDB's `userstat` on again, which each restart turns off. Returns whether that has worked.
 * The issuer's own login was not counted, so the quiet window starts again.
 */
export async function resumeCounting({ isMariadb, query }: Session): Promise<boolean> {
  if (!isMariadb) return false;
  return query('set global userstat = 1').then(
    () => true,
    () => false,
  );
}

async function readByAddress(session: Session): Promise<(Caller & { count: number })[] | string> {
  try {
    const rows = await session.query<Caller & { count: number }>(`select coalesce(user, '') as user,
      coalesce(host, '') as address, total_connections as count from performance_schema.accounts where user is not null`);
    const hasLost = [...(await show(session, 'status', LOSSES)).values()].some((count) => count !== '0');
    if (rows.length > 0 && !hasLost) return rows;
    return 'cannot count all logins within its performance_schema limits; restart it with performance_schema_accounts_size=-1 and performance_schema_max_thread_instances=-1';
  } catch (error) {
    if (errnoOf(error) !== TABLE_DENIED) throw error;
    return `denies access to its login counters; run GRANT SELECT ON performance_schema.accounts TO ${session.account}`;
  }
}

/** Only MariaDB counts refusals. It adds denied statements to them, so they mean logins only while a user is locked. */
export async function readRefusals(
  session: Session,
  logins: readonly string[],
): Promise<Reading<LoginCounter & { readonly isLocked: boolean }>> {
  const rows = [];
  for (const user of session.isMariadb ? logins : []) {
    const [row] = await session.query<{ count: number }>(
      `select denied_connections as count from information_schema.user_statistics where binary user = ${quoteText(user)}`,
    );
    const isLocked = !(await canLogIn(session, user));
    rows.push({ key: user, user, address: UNKNOWN, count: row?.count ?? 0, isLocked });
  }
  return { epoch: '', rows };
}
