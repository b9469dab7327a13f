/** What a replica says about its replication, and what the primary keeps from it. */
import { type Server, type Session, show } from './sql.ts';

/** Columns of SHOW REPLICA STATUS, with their names in lower case. */
export type Channel = Readonly<Record<string, string>>;

export interface BinaryLog {
  readonly serverId: string | undefined;
  readonly omitsAccounts: boolean;
  /** The statement without which the issuer cannot tell. */
  readonly missingGrant?: string;
}

const OMITTED = 'binlog_do_db at the primary omits changes to accounts; replace it with binlog_ignore_db';
const SKIPPED = 'its replication filters skip changes to accounts; replicate mysql.%, and do not use replicate-do-db';
const FILTERS = ['do_db', 'do_table', 'ignore_table', 'wild_do_table', 'wild_ignore_table'];
/** Leaves room for the rest of a report. */
const ERROR_CHARACTERS = 170;

/** `undefined` if the issuer may not read them. MariaDB shows its filters to everyone. */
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

/** Whether the filters let a statement about this table through. The issuer's statements have no default database. */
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

export function skipsAccounts({ isMariadb }: Session, channels: readonly Channel[] = []): boolean {
  return (
    channels.length > 0 && !channels.some((one) => passesFilters(one, isMariadb ? 'mysql.global_priv' : 'mysql.user'))
  );
}

/**
 * With any binlog_do_db, MariaDB logs no statement without a default database. MySQL logs it, binlog_ignore_db lets it
 * through, and Galera replicates accounts without that log.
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

/** A filter that certainly keeps the primary's changes to accounts from this replica, as a clause with its remedy. */
export async function findFilter(session: Session, log: BinaryLog): Promise<string | undefined> {
  if (log.omitsAccounts) return OMITTED;
  const channels = (await readChannels(session)) ?? [];
  // A member of a cluster can have filters for another source.
  const isDirect = channels.some((one) => `${one['source_server_id'] ?? one['master_server_id']}` === log.serverId);
  return isDirect && skipsAccounts(session, channels) ? SKIPPED : undefined;
}

/** Why changes to accounts do not arrive, as a clause with its remedy. */
export async function findBlockage(session: Session): Promise<string | undefined> {
  const channels = (await readChannels(session)) ?? [];
  if (skipsAccounts(session, channels)) return SKIPPED;
  const stopped = channels.find((one) =>
    Object.entries(one).some(([name, state]) => name.endsWith('_running') && state !== 'Yes'),
  );
  if (stopped === undefined) return undefined;
  // With several workers, MySQL's status only points to this table.
  const [worker] = await session
    .query<{ error: string }>(
      `select last_error_message as error from performance_schema.replication_applier_status_by_worker where last_error_number > 0`,
    )
    .catch(() => []);
  const error = worker?.error.replace(/^Worker .*?; /, '') || stopped['last_sql_error'] || stopped['last_io_error'];
  if (!error) return 'its replication is stopped; run START REPLICA there';
  // The statement can contain a password, and a duplicate entry is the application's data.
  const cause = error.replace(/(?: on query\.|Query:| near ').*/s, '').replace(/entry '.*' for key/s, 'entry for key');
  const code = stopped['last_sql_errno'] || stopped['last_io_errno'];
  return `its replication has failed (${code}: ${cause.slice(0, ERROR_CHARACTERS)}); repair it`;
}

/** Adds the cause and the next step to the statement that a replica is behind. `redo` makes up for a change that never arrives. */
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

function likeOf(pattern: string): RegExp {
  const literal = (part: string): string => part.slice(-1).replace(/\W/, '\\$&');
  return new RegExp(`^${pattern.replaceAll(/\\?./g, (part) => ({ '%': '.*', _: '.' })[part] ?? literal(part))}$`, 'i');
}
