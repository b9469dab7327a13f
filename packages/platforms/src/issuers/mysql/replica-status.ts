/** What a replica says about its replication. */
import { type Session, show } from './sql.ts';

/** Columns of SHOW REPLICA STATUS, with their names in lower case. */
export type Channel = Readonly<Record<string, string>>;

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

/** Why changes to accounts do not arrive, as a clause with its remedy. */
export async function findBlockage(session: Session): Promise<string | undefined> {
  const channels = (await readChannels(session)) ?? [];
  if (skipsAccounts(session, channels))
    return 'its filters skip changes to accounts; let mysql.% through, without replicate-do-db';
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

/** Adds the cause to the statement that a replica is behind. */
export async function explainLag(session: Session, lag: string): Promise<string> {
  const blockage = await findBlockage(session);
  if (blockage !== undefined) return `${lag}: ${blockage}`;
  if ((await readStatus(session)) !== undefined) return lag;
  return `${lag}; to see why, run GRANT ${session.isMariadb ? 'SLAVE MONITOR' : 'REPLICATION CLIENT'} ON *.* TO ${session.account} there`;
}

function readStatus({ query, isMariadb }: Session): Promise<Channel[] | undefined> {
  return query<Channel>(isMariadb ? 'show all slaves status' : 'show replica status').catch(() => undefined);
}

function likeOf(pattern: string): RegExp {
  const literal = (part: string): string => part.slice(-1).replace(/\W/, '\\$&');
  return new RegExp(`^${pattern.replaceAll(/\\?./g, (part) => ({ '%': '.*', _: '.' })[part] ?? literal(part))}$`, 'i');
}
