/** Tells the two passwords of one user apart. MySQL logs each login with the second one, with its session but no address. */
import { loginOf } from '@rollcall/core/internal/credentials';
import type { Tally } from '../../counters.ts';
import type { HeldVersion, Use } from '../../issuer.ts';
import { readAccounts } from './accounts.ts';
import { TABLE_DENIED } from './login-counters.ts';
import { matchesHash } from './password-hash.ts';
import { newestOf, type Thread } from './sessions.ts';
import { errnoOf, type OwnLogin, quoteList, quoteText, type Session, show } from './sql.ts';

/** Times are the server's, in microseconds. */
interface Extent {
  readonly startedUs: number;
  /** The last change to a setting of the log. */
  readonly changedUs: number;
  /** The log is a ring buffer, and may have dropped entries before this time. */
  readonly keptFromUs: number;
  readonly untilUs: number;
  /** Sessions with a higher id have logged in after the issuer read the account. */
  readonly newestId: number;
}

export interface PasswordLog extends Extent {
  readonly user: string;
  /** The versions in the account's two places. 0 stands for none. */
  readonly first: number;
  readonly second: number;
  /** The sessions that have used the second password since the last reading. */
  readonly sessions: readonly number[];
}

interface Gain {
  readonly user: string;
  readonly address: string;
  readonly gain: number;
}

interface Activity {
  readonly all: readonly Thread[];
  readonly clients: readonly Thread[];
  readonly own: readonly OwnLogin[];
  readonly grown: readonly Gain[];
}

type Caller = Pick<Use, 'version' | 'address'>;

interface Attribution {
  readonly uses: readonly Caller[];
  readonly open: readonly Caller[];
  /** Has the position in the log, and the version of each open session by its id. */
  readonly tally: Tally;
  readonly hasMissed: boolean;
}

/** One for each plugin. */
const CODES = ['MY-013300', 'MY-013301', 'MY-013302'];
const SETTINGS = ['log_error_verbosity', 'log_error_suppression_list', 'log_error_services'];
const LOG = 'performance_schema.error_log';

/** What an operator must do before the log of this MySQL server is evidence. */
export async function findLogRemedy(session: Session): Promise<string | undefined> {
  const variables = await show(session, 'variables', SETTINGS);
  const [verbosity, suppressed = '', services = ''] = SETTINGS.map((name) => variables.get(name));
  if ((await show(session, 'status', ['Error_log_expired_events'])).size === 0)
    return 'upgrade it to MySQL 8.0.22 or later';
  try {
    await session.query(`select 1 from ${LOG} limit 1`);
  } catch (error) {
    if (errnoOf(error) !== TABLE_DENIED) throw error;
    return `run GRANT SELECT ON ${LOG} TO ${session.account}`;
  }
  if (/1330[012]|SECOND_PASSWORD/i.test(suppressed))
    return `remove ${CODES.join(', ')} from log_error_suppression_list`;
  // Other filters can drop any entry, and other sinks do not fill the table.
  if (/log_filter_(?!internal)/i.test(services) || !/log_sink_(?:internal|json)/i.test(services))
    return 'use log_sink_internal in log_error_services, and no filter other than log_filter_internal';
  return verbosity === '3'
    ? undefined
    : 'raise log_error_verbosity in its configuration, or run SET PERSIST log_error_verbosity = 3';
}

/** `undefined` if the server cannot tell the passwords apart. */
export async function readPasswordLog(
  session: Session,
  user: string,
  versions: readonly HeldVersion[],
  before: Tally | undefined,
): Promise<PasswordLog | undefined> {
  if (session.isMariadb) return undefined;
  const accounts = (await readAccounts(session, user)).filter(({ isLocked }) => !isLocked);
  // Nobody can use the login at a replica that lacks it.
  if (accounts.length === 0)
    return {
      user,
      first: 0,
      second: 0,
      sessions: [],
      startedUs: 0,
      changedUs: 0,
      keptFromUs: 0,
      untilUs: 0,
      newestId: 0,
    };
  if ((await findLogRemedy(session)) !== undefined) return undefined;
  const places = accounts.map(({ plugin, hash, secondHash }) =>
    [hash, secondHash].map(
      (stored) =>
        versions.findLast(({ value }) => matchesHash(plugin, loginOf(value, 'mysql')?.password ?? '', stored))
          ?.version ?? 0,
    ),
  );
  if (new Set(places.map(String)).size > 1) return undefined;
  const [first = 0, second = 0] = places[0] ?? [];
  const micros = (time: string): string => `cast(coalesce(unix_timestamp(${time}), 0) * 1000000 as signed)`;
  const status = (name: string): string =>
    `(select variable_value from performance_schema.global_status where variable_name = '${name}')`;
  const [end] = await session.query<Extent>(`select ${micros('max(logged)')} as untilUs from ${LOG}`);
  const untilUs = end?.untilUs ?? 0;
  const rows = await session.query<{ id: number }>(`select thread_id as id from ${LOG}
    where error_code in ${quoteList(CODES)} and instr(cast(data as binary), ${quoteText(`'${user}'@'`)})
    and ${micros('logged')} between ${Number(before?.counts['untilUs'] ?? untilUs) + 1} and ${Number(untilUs)}`);
  // Last, so that it shows a loss during this reading too.
  const [extent] = await session.query<Extent>(`select (unix_timestamp() - ${status('Uptime')}) * 1000000 as startedUs,
    (select max(id) from information_schema.processlist) as newestId,
    (select ${micros('max(set_time)')} from performance_schema.variables_info where variable_name in ${quoteList(SETTINGS)}) as changedUs,
    (select if(${status('Error_log_expired_events')} > 0, ${micros('min(logged)')}, 0) from ${LOG}) as keptFromUs`);
  return extent && { ...extent, untilUs, user, first, second, sessions: rows.map(({ id }) => id) };
}

export function attribute(
  before: Tally | undefined,
  log: PasswordLog,
  { all, clients, own, grown }: Activity,
): Attribution {
  const { user, first, second, startedUs, changedUs, untilUs } = log;
  const last = before?.counts ?? {};
  const isSameRun = before?.epoch === String(startedUs);
  const wasLogging = isSameRun ? last['changedUs'] === changedUs : changedUs < startedUs + 1_000_000;
  const isComplete = before !== undefined && wasLogging && log.keptFromUs <= (last['untilUs'] ?? 0);
  const hasSamePlaces = last['first'] === first || last['second'] === second;
  const earlier = isSameRun && last['second'] === second ? last : {};
  // A session whose login the issuer has not seen counts as one with the older password.
  const unseenUpTo = isComplete && hasSamePlaces ? (earlier['unseenUpTo'] ?? 0) : log.newestId;
  const sessions = log.sessions.filter((id) => !own.some((one) => one.id === id));
  const logged = new Set(sessions);
  // The second password may have been removed since the last reading.
  const older = second || last['second'] || first;
  // A restored hub gives the number of a lost version to a new one.
  const isNew = (version: number | undefined): boolean =>
    version === first && last['first'] !== first && last['second'] !== first;
  const knownVersionOf = (id: number): number | undefined =>
    logged.has(id) ? older : isSameRun && !isNew(last[id]) ? last[id] : undefined;
  const mine = clients
    .filter((one) => one.user === user)
    .map(({ id, address }) => ({ id, address, version: knownVersionOf(id) || (id <= unseenUpTo ? older : first) }));
  const open = mine.map(({ address, version }) => ({ address, version }));

  // A session that is new and still open explains one login of its address.
  const fresh = Map.groupBy(
    mine.filter(({ id }) => id > (last['newestId'] ?? 0)),
    ({ address }) => address,
  );
  const counted = grown.filter((one) => one.user === user);
  const explained = counted.flatMap(({ address }) => fresh.get(address) ?? []);
  const gains = counted.map((one) => ({ ...one, gain: one.gain - (fresh.get(one.address)?.length ?? 0) }));
  // The log is read after the counters, so these may show in them only next time.
  const newest = newestOf(all);
  const loggingIn = all.filter(({ id, command }) => command === 'Connect' && logged.has(id));
  const ahead = sessions.filter((id) => id > newest).length + loggingIn.length;
  const known = sessions.length - explained.filter(({ id }) => logged.has(id)).length + (last['ahead'] ?? 0);
  // Until the older password moved to the second place, its logins left no entry.
  const withOlder = hasSamePlaces ? known : Number.POSITIVE_INFINITY;
  const ids = [...all.map(({ id }) => id).filter(knownVersionOf), ...sessions.filter((id) => id > newest)];
  const counts = {
    ...Object.fromEntries(ids.map((id) => [id, knownVersionOf(id) ?? 0])),
    ...Object.fromEntries(mine.map(({ id, version }) => [id, version])),
    first,
    second,
    changedUs,
    untilUs,
    unseenUpTo,
    ahead,
    newestId: log.newestId,
  };
  // Any address may have used the older password. Only one with further logins has certainly used the newer one.
  const callers = [
    ...gains.filter(({ gain }) => gain > 0 && withOlder > 0).map(({ address }) => ({ address, version: older })),
    ...gains.filter(({ gain }) => gain > withOlder).map(({ address }) => ({ address, version: first })),
    ...explained.map(({ address, version }) => ({ address, version })),
  ];
  const uses = isComplete ? [...new Map(callers.map((one) => [`${one.version} ${one.address}`, one])).values()] : [];
  return { uses, open, tally: { epoch: String(startedUs), counts }, hasMissed: !(isComplete && isSameRun) };
}
