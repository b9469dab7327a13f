/**
 * Determines which of a user's two passwords each client uses, for the rotation method with a single MySQL user. The
 * new password is the account's first password, and the old one is its second. MySQL writes an entry to its error log
 * for each login with the second password. The entry has the session id but no client address, while the login counters
 * have addresses but no password, so `attribute` combines the two. When in doubt, it reports a use of the old password.
 * MariaDB has no such log.
 */
import { loginOf } from '@rollcall/core/internal/credentials';
import type { Tally } from '../../counters.ts';
import type { HeldVersion, Use } from '../../issuer.ts';
import { readAccounts } from './accounts.ts';
import { TABLE_DENIED } from './login-counters.ts';
import { matchesHash } from './password-hash.ts';
import { newestOf, type Thread } from './sessions.ts';
import { errnoOf, type OwnLogin, quoteList, quoteText, type Session, show } from './sql.ts';

/** The period that a reading of the log covers. Times are in microseconds on the server's clock. */
interface Extent {
  /** When the server started. */
  readonly startedUs: number;
  /** When one of the log settings was last changed. */
  readonly changedUs: number;
  /** The log is a ring buffer, and may have dropped entries before this time. It is 0 if none were dropped. */
  readonly keptFromUs: number;
  /** The time of the newest entry in the log. */
  readonly untilUs: number;
  /** The highest session id at the reading. A session with a higher id logged in after the issuer read the account. */
  readonly newestId: number;
}

export interface PasswordLog extends Extent {
  readonly user: string;
  /**
   * The versions that are the account's first and second password. 0 means that no known version is in that position.
   */
  readonly first: number;
  readonly second: number;
  /** The ids of the sessions that have logged in with the second password since the previous reading. */
  readonly sessions: readonly number[];
}

/** The number of logins by one user from one address since the previous reading. */
interface Gain {
  readonly user: string;
  readonly address: string;
  readonly gain: number;
}

interface Activity {
  /** The whole process list. */
  readonly all: readonly Thread[];
  /** The client sessions in the process list, without the issuer's own. */
  readonly clients: readonly Thread[];
  /** The issuer's own logins since the previous reading. */
  readonly own: readonly OwnLogin[];
  readonly grown: readonly Gain[];
}

type Caller = Pick<Use, 'version' | 'address'>;

interface Attribution {
  readonly uses: readonly Caller[];
  readonly open: readonly Caller[];
  /** The state for the next reading: the position in the log, and the version of each open session by its id. */
  readonly tally: Tally;
  readonly hasMissed: boolean;
}

/** The error log codes for a login with the second password, one for each authentication plugin. */
const CODES = ['MY-013300', 'MY-013301', 'MY-013302'];
const SETTINGS = ['log_error_verbosity', 'log_error_suppression_list', 'log_error_services'];
const LOG = 'performance_schema.error_log';

/**
 * Returns what an operator must do so that this MySQL server logs logins with the second password and the issuer can
 * read them, or `undefined` if nothing is missing.
 */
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
  // Other filters can drop any entry, and other sinks do not write to the `error_log` table.
  if (/log_filter_(?!internal)/i.test(services) || !/log_sink_(?:internal|json)/i.test(services))
    return 'use log_sink_internal in log_error_services, and no filter other than log_filter_internal';
  return verbosity === '3'
    ? undefined
    : 'raise log_error_verbosity in its configuration, or run SET PERSIST log_error_verbosity = 3';
}

/**
 * Reads the logins with the second password since the reading that `before` records. Returns `undefined` if the
 * passwords cannot be told apart: on MariaDB, if the log is not set up, or if the user's unlocked accounts have
 * different passwords.
 */
export async function readPasswordLog(
  session: Session,
  user: string,
  versions: readonly HeldVersion[],
  before: Tally | undefined,
): Promise<PasswordLog | undefined> {
  if (session.isMariadb) return undefined;
  const accounts = (await readAccounts(session, user)).filter(({ isLocked }) => !isLocked);
  // Without an unlocked account, as on a replica that lacks the login, there can be no uses.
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
  const versionsByAccount = accounts.map(({ plugin, hash, secondHash }) =>
    [hash, secondHash].map(
      (stored) =>
        versions.findLast(({ value }) => matchesHash(plugin, loginOf(value, 'mysql')?.password ?? '', stored))
          ?.version ?? 0,
    ),
  );
  if (new Set(versionsByAccount.map(String)).size > 1) return undefined;
  const [first = 0, second = 0] = versionsByAccount[0] ?? [];
  const micros = (time: string): string => `cast(coalesce(unix_timestamp(${time}), 0) * 1000000 as signed)`;
  const status = (name: string): string =>
    `(select variable_value from performance_schema.global_status where variable_name = '${name}')`;
  const [end] = await session.query<Extent>(`select ${micros('max(logged)')} as untilUs from ${LOG}`);
  const untilUs = end?.untilUs ?? 0;
  const rows = await session.query<{ id: number }>(`select thread_id as id from ${LOG}
    where error_code in ${quoteList(CODES)} and instr(cast(data as binary), ${quoteText(`'${user}'@'`)})
    and ${micros('logged')} between ${Number(before?.counts['untilUs'] ?? untilUs) + 1} and ${Number(untilUs)}`);
  // Read the extent last, so that it also reveals entries that were dropped during this reading.
  const [extent] = await session.query<Extent>(`select (unix_timestamp() - ${status('Uptime')}) * 1000000 as startedUs,
    (select max(id) from information_schema.processlist) as newestId,
    (select ${micros('max(set_time)')} from performance_schema.variables_info where variable_name in ${quoteList(SETTINGS)}) as changedUs,
    (select if(${status('Error_log_expired_events')} > 0, ${micros('min(logged)')}, 0) from ${LOG}) as keptFromUs`);
  return extent && { ...extent, untilUs, user, first, second, sessions: rows.map(({ id }) => id) };
}

/**
 * Assigns a version to the logins since the previous reading and to the open sessions. `before` is the `tally` that the
 * previous call returned. If the log may be incomplete, returns no `uses` and sets `hasMissed`, which restarts the
 * quiet window. A restart of the server also sets `hasMissed`.
 *
 * A log entry for a session that is still open identifies its address. The remaining entries could belong to any
 * address, so every address with an unexplained login is reported as using the old version. An address is also reported
 * as using the new version only if it has more logins than there are such entries.
 */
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
  const hasSamePositions = last['first'] === first || last['second'] === second;
  const earlier = isSameRun && last['second'] === second ? last : {};
  // A session whose login the issuer could not observe counts as using the older password.
  const unseenUpTo = isComplete && hasSamePositions ? (earlier['unseenUpTo'] ?? 0) : log.newestId;
  const sessions = log.sessions.filter((id) => !own.some((one) => one.id === id));
  const logged = new Set(sessions);
  // The second password may have been removed since the last reading.
  const older = second || last['second'] || first;
  // A hub that was restored from a backup can reuse a version number. Do not trust a session's recorded version if that
  // number has only just appeared as the first password.
  const isNew = (version: number | undefined): boolean =>
    version === first && last['first'] !== first && last['second'] !== first;
  const knownVersionOf = (id: number): number | undefined =>
    logged.has(id) ? older : isSameRun && !isNew(last[id]) ? last[id] : undefined;
  const userSessions = clients
    .filter((one) => one.user === user)
    .map(({ id, address }) => ({ id, address, version: knownVersionOf(id) || (id <= unseenUpTo ? older : first) }));
  const open = userSessions.map(({ address, version }) => ({ address, version }));

  // Each new session that is still open accounts for one of the counted logins from its address.
  const fresh = Map.groupBy(
    userSessions.filter(({ id }) => id > (last['newestId'] ?? 0)),
    ({ address }) => address,
  );
  const counted = grown.filter((one) => one.user === user);
  const explained = counted.flatMap(({ address }) => fresh.get(address) ?? []);
  const gains = counted.map((one) => ({ ...one, gain: one.gain - (fresh.get(one.address)?.length ?? 0) }));
  // The log is read after the counters, so these logins may appear in the counters only at the next reading.
  const newest = newestOf(all);
  const loggingIn = all.filter(({ id, command }) => command === 'Connect' && logged.has(id));
  const ahead = sessions.filter((id) => id > newest).length + loggingIn.length;
  const known = sessions.length - explained.filter(({ id }) => logged.has(id)).length + (last['ahead'] ?? 0);
  // Logins with the older password were not logged until it became the second password. If that happened since the
  // previous reading, any number of logins may have used it.
  const withOlder = hasSamePositions ? known : Number.POSITIVE_INFINITY;
  const ids = [...all.map(({ id }) => id).filter(knownVersionOf), ...sessions.filter((id) => id > newest)];
  const counts = {
    ...Object.fromEntries(ids.map((id) => [id, knownVersionOf(id) ?? 0])),
    ...Object.fromEntries(userSessions.map(({ id, version }) => [id, version])),
    first,
    second,
    changedUs,
    untilUs,
    unseenUpTo,
    ahead,
    newestId: log.newestId,
  };
  // Any address may have used the older password. Only an address with more logins than the log explains has certainly
  // used the newer one.
  const callers = [
    ...gains.filter(({ gain }) => gain > 0 && withOlder > 0).map(({ address }) => ({ address, version: older })),
    ...gains.filter(({ gain }) => gain > withOlder).map(({ address }) => ({ address, version: first })),
    ...explained.map(({ address, version }) => ({ address, version })),
  ];
  const uses = isComplete ? [...new Map(callers.map((one) => [`${one.version} ${one.address}`, one])).values()] : [];
  return { uses, open, tally: { epoch: String(startedUs), counts }, hasMissed: !(isComplete && isSameRun) };
}
