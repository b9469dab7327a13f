/**
 * Diagnoses why account changes do not reach a MySQL or MariaDB replica, from the replica's status and filters and the
 * primary's binary log settings. The issuer puts the resulting text into its errors and warnings.
 */
import { type Server, type Session, show } from './sql.ts';

/** One replication source of a replica: a row of SHOW REPLICA STATUS, with the column names in lower case. */
export type Channel = Readonly<Record<string, string>>;

export interface BinaryLog {
  readonly serverId: string | undefined;
  /** Whether the primary leaves the issuer's account statements out of its binary log. */
  readonly omitsAccounts: boolean;
  /** The GRANT statement that the issuer needs in order to determine `omitsAccounts`, if it lacks the privilege. */
  readonly missingGrant?: string;
}

const OMITTED = 'binlog_do_db at the primary omits changes to accounts; replace it with binlog_ignore_db';
const SKIPPED = 'its replication filters skip changes to accounts; replicate mysql.%, and do not use replicate-do-db';
const FILTERS = ['do_db', 'do_table', 'ignore_table', 'wild_do_table', 'wild_ignore_table'];
/** How much of a replication error to quote, so that the rest of the message still fits into a report to the hub. */
const ERROR_CHARACTERS = 170;

/**
 * Returns the replica's channels, or `undefined` if the issuer may not read them on MySQL. On MariaDB, it then returns
 * one channel with only the filters, which every user can read.
 */
export async function readChannels(session: Session): Promise<Channel[] | undefined> {
  const rows = await readStatus(session);
  if (rows !== undefined || !session.isMariadb)
    return rows?.map((row) =>
      Object.fromEntries(Object.entries(row).map(([name, text]) => [name.toLowerCase(), text])),
    );
  return [
    Object.fromEntries(
      await show(
        session,
        'variables',
        FILTERS.map((name) => `replicate_${name}`),
      ),
    ),
  ];
}

/**
 * Returns whether the channel's filters let through a statement about `table` (`database.table`). Any `replicate-do-db`
 * filter blocks it, because the issuer's statements have no default database.
 */
export function passesFilters(channel: Channel, table: string): boolean {
  const [databases = [], ...lists] = FILTERS.map(
    (name): string[] => channel[`replicate_${name}`]?.match(/[^,]+/g) ?? [],
  );
  const [only = [], ignored = [], onlyLike = [], ignoredLike = []] = lists;
  if (databases.length > 0) return false;
  if (only.includes(table) || ignored.includes(table)) return only.includes(table);
  const matches = (pattern: string): boolean => likeOf(pattern).test(table);
  return onlyLike.some(matches) || (!ignoredLike.some(matches) && only.length + onlyLike.length === 0);
}

/** Returns whether the replica has channels, and all of them filter out changes to accounts. */
export function skipsAccounts({ isMariadb }: Session, channels: readonly Channel[] = []): boolean {
  return (
    channels.length > 0 && !channels.some((one) => passesFilters(one, isMariadb ? 'mysql.global_priv' : 'mysql.user'))
  );
}

/**
 * Returns the primary's server id, and whether its binary log omits account changes. That happens only on MariaDB with
 * any `binlog_do_db`, which then logs no statement without a default database. MySQL logs such statements,
 * `binlog_ignore_db` lets them through, and Galera replicates accounts without the binary log.
 */
export async function readBinaryLog(primary: Session): Promise<BinaryLog> {
  const variables = await show(primary, 'variables', ['server_id', 'wsrep_on']);
  const complete = { serverId: variables.get('server_id'), omitsAccounts: false };
  if (!primary.isMariadb || variables.get('wsrep_on') === 'ON') return complete;
  return primary.query<Readonly<Record<string, string>>>('show master status').then(
    ([status]) => ({ ...complete, omitsAccounts: Boolean(status?.['Binlog_Do_DB']) }),
    () => ({ ...complete, missingGrant: `GRANT REPLICATION CLIENT ON *.* TO ${primary.account}` }),
  );
}

/**
 * Returns a description, with its remedy, of a filter that certainly keeps the primary's account changes from this
 * replica. Returns `undefined` if no such filter is known.
 */
export async function findFilter(session: Session, log: BinaryLog): Promise<string | undefined> {
  if (log.omitsAccounts) return OMITTED;
  const channels = (await readChannels(session)) ?? [];
  // Count filters only if the replica is connected to the primary. A cluster member can have filters for another
  // source.
  const isDirect = channels.some((one) => `${one['source_server_id'] ?? one['master_server_id']}` === log.serverId);
  return isDirect && skipsAccounts(session, channels) ? SKIPPED : undefined;
}

/**
 * Returns why account changes do not reach the replica (filters, or stopped or failed replication), with the remedy.
 * Returns `undefined` if the replica shows no such problem.
 */
export async function findBlockage(session: Session): Promise<string | undefined> {
  const channels = (await readChannels(session)) ?? [];
  if (skipsAccounts(session, channels)) return SKIPPED;
  const stopped = channels.find((one) =>
    Object.entries(one).some(([name, state]) => name.endsWith('_running') && state !== 'Yes'),
  );
  if (stopped === undefined) return undefined;
  // With parallel replication, MySQL's status contains only a pointer to this table instead of the error.
  const [worker] = await session
    .query<{ error: string }>(
      `select last_error_message as error from performance_schema.replication_applier_status_by_worker where last_error_number > 0`,
    )
    .catch(() => []);
  const error = worker?.error.replace(/^Worker .*?; /, '') || stopped['last_sql_error'] || stopped['last_io_error'];
  if (!error) return 'its replication is stopped; run START REPLICA there';
  // Remove the quoted statement, which can contain a password, and any duplicate key value, which is application data.
  const cause = error.replace(/(?: on query\.|Query:| near ').*/s, '').replace(/entry '.*' for key/s, 'entry for key');
  const code = stopped['last_sql_errno'] || stopped['last_io_errno'];
  return `its replication has failed (${code}: ${cause.slice(0, ERROR_CHARACTERS)}); repair it`;
}

/**
 * Returns `lag`, a message that a replica is behind, extended with the cause and the next step. `redo` tells the
 * operator how to make up for a change that will never arrive.
 */
export async function explainLag(session: Session, primary: Server, lag: string, redo: string): Promise<string> {
  const log = await primary.connect(readBinaryLog).catch(() => undefined);
  const blockage = log?.omitsAccounts ? OMITTED : await findBlockage(session);
  if (blockage === OMITTED || blockage === SKIPPED) return `${lag}: ${blockage}, and ${redo}`;
  if (blockage !== undefined) return `${lag}: ${blockage}`;
  if ((await readStatus(session)) === undefined)
    return `${lag}; to see why, run GRANT ${session.isMariadb ? 'SLAVE MONITOR' : 'REPLICATION CLIENT'} ON *.* TO ${session.account} there`;
  const delay = describeDelay((await readChannels(session)) ?? []);
  if (delay !== undefined) return `${lag}: ${delay}, or add it to ignore_replicas if no program uses it`;
  if (log?.missingGrant !== undefined) return `${lag}; to see why, run ${log.missingGrant} at the primary`;
  return `${lag}: it reports no delay, so the change is in transit or was skipped; if this persists, check the filters of its sources, and ${redo}`;
}

function describeDelay(channels: readonly Channel[]): string | undefined {
  if (channels.length === 0) return 'it has no replication source; connect it to the primary or its cluster';
  const most = (...names: string[]): number =>
    Math.max(...channels.flatMap((one) => names.map((name) => Number(one[name] ?? 0))));
  if (most('sql_delay') > 0) return `it is configured to delay changes by ${most('sql_delay')} s; wait`;
  const seconds = most('seconds_behind_master', 'seconds_behind_source');
  return seconds > 0 ? `it is ${seconds} s behind; wait` : undefined;
}

function readStatus({ query, isMariadb }: Session): Promise<Channel[] | undefined> {
  return query<Channel>(isMariadb ? 'show all slaves status' : 'show replica status').catch(() => undefined);
}

/** Converts a SQL LIKE pattern to a case-insensitive regular expression. */
function likeOf(pattern: string): RegExp {
  const literal = (part: string): string => part.slice(-1).replace(/\W/, '\\$&');
  return new RegExp(`^${pattern.replaceAll(/\\?./g, (part) => ({ '%': '.*', _: '.' })[part] ?? literal(part))}$`, 'i');
}
