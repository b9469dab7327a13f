/**
 * Reads the accounts of a MySQL or MariaDB user, and checks passwords against their stored hashes, for the MySQL
 * issuer. An account is one `user@host`, so one user name can have several accounts. They are read from the system
 * tables, because MySQL does not escape all of the text that SHOW CREATE USER prints.
 */
import { encodeHex } from '@rollcall/core/bytes';
import type { Login } from '@rollcall/core/internal/credentials';
import type { Random } from '@rollcall/core/ports';
import { hashPassword, matchesHash, passwordPlugins, roundsOf, unknownFormatOf } from './password-hash.ts';
import { quoteAccount, quoteName, quoteText, type Session, show } from './sql.ts';

export interface Account {
  /** `user@host`, quoted. */
  readonly name: string;
  readonly host: string;
  /** The authentication plugin. If the account has several, their names are joined by `+`. */
  readonly plugin: string;
  readonly hash: string;
  /**
   * The hash of the account's second password, or `''`. In MySQL it comes from RETAIN CURRENT PASSWORD, and in MariaDB
   * from a second authentication method with the same plugin.
   */
  readonly secondHash: string;
  readonly isLocked: boolean;
  readonly locksAfterFailures: boolean;
  /** TLS requirements, limits and password rules, as clauses of ALTER USER. */
  readonly options: string;
  /** The default roles in the syntax of SET DEFAULT ROLE, or `NONE`. */
  readonly defaultRoles: string;
}

type Columns = Readonly<Record<string, string | number | boolean | Buffer | null>>;

interface Attributes {
  readonly additional_password?: string;
  readonly multi_factor_authentication?: readonly { readonly plugin: string }[];
  readonly Password_locking?: Columns;
}

/** Without IF EXISTS, the statement would fail on a replica that lacks the account, and stop its replication. */
export const ALTER_USER = 'ALTER USER IF EXISTS';

/** The default of MariaDB's `max_password_errors`, which means that there is no limit. */
const NO_ERROR_LIMIT = '4294967295';
const LIMITS = {
  max_questions: 'MAX_QUERIES_PER_HOUR',
  max_updates: 'MAX_UPDATES_PER_HOUR',
  max_connections: 'MAX_CONNECTIONS_PER_HOUR',
  max_user_connections: 'MAX_USER_CONNECTIONS',
};
const CERTIFICATE = { x509_subject: 'SUBJECT', x509_issuer: 'ISSUER', ssl_cipher: 'CIPHER' };
/** Maps `ssl_type` to the keyword for REQUIRE. MySQL stores a name, and MariaDB a number. */
const TLS_TYPES: Readonly<Record<string, string>> = {
  '': 'NONE',
  0: 'NONE',
  ANY: 'SSL',
  1: 'SSL',
  X509: 'X509',
  2: 'X509',
};

/** Returns all accounts with this user name, including locked ones, sorted by host. */
export async function readAccounts({ query, isMariadb }: Session, user: string): Promise<Account[]> {
  const where = `where user = ${quoteText(user)}`;
  if (isMariadb) {
    // A row without a host is a role.
    const rows = await query<Columns>(`select Host, Priv from mysql.global_priv ${where} and host <> '' order by 1`);
    return rows.map((row) => ofMariadb(user, textOf(row, 'Host'), JSON.parse(textOf(row, 'Priv'))));
  }
  const roles = await query<{ at: string; user: string; host: string }>(
    `select host as at, default_role_user as user, default_role_host as host from mysql.default_roles ${where} order by 2, 3`,
  );
  const rows = await query<Columns>(`select * from mysql.user ${where} order by host`);
  return rows.map((row) => ofMysql(user, row, roles.filter(({ at }) => at === row['Host']).map(quoteAccount)));
}

/** Returns whether `password` is the account's first or second password, even if the account is locked. */
export function hasPassword({ plugin, hash, secondHash }: Account, password: string): boolean {
  return [hash, secondHash].some((stored) => matchesHash(plugin, password, stored));
}

/**
 * Returns whether any unlocked account of the user has this password. If none has, and an unlocked account uses an
 * unsupported plugin or hash format, throws because the answer is unknown.
 *
 * It compares hashes instead of logging in: a login would test only the account for the issuer's own address, and a
 * wrong password can lock the user out.
 */
export async function accepts(
  session: Session,
  { user, password }: Pick<Login, 'user' | 'password'>,
): Promise<boolean> {
  const unlocked = (await readAccounts(session, user)).filter(({ isLocked }) => !isLocked);
  if (unlocked.some((account) => hasPassword(account, password))) return true;
  for (const account of unlocked) assertSupported(account);
  return false;
}

/** Returns whether the user has at least one unlocked account. */
export async function canLogIn(session: Session, user: string): Promise<boolean> {
  return (await readAccounts(session, user)).some(({ isLocked }) => !isLocked);
}

/** Returns whether repeated failed logins can lock the user out, by a setting of the server or of an account. */
export async function blocksAfterFailures(session: Session, user: string): Promise<boolean> {
  const [limit = NO_ERROR_LIMIT] = (await show(session, 'variables', ['max_password_errors'])).values();
  return limit !== NO_ERROR_LIMIT || (await readAccounts(session, user)).some((one) => one.locksAfterFailures);
}

/** Returns a newly salted hash of `password`, with the account's plugin and number of rounds. */
export function hashFor({ plugin, hash }: Account, password: string, random: Random): string {
  return hashPassword(plugin, password, encodeHex(random(10)), roundsOf(plugin, hash));
}

/** Returns whether the account authenticates only with a password plugin whose hashes the issuer can compute. */
export function isSupported({ plugin }: Account): boolean {
  return passwordPlugins.includes(plugin);
}

/** Throws if the account's plugin is unsupported, or if the account is unlocked and has an unknown hash format. */
export function assertSupported(account: Account): void {
  if (!isSupported(account))
    throw new Error(
      `${account.name} authenticates with ${account.plugin}, which the issuer does not support; switch the account to password-only authentication with ALTER USER, or rename it with RENAME USER`,
    );
  const format = unknownFormatOf(account.plugin, account.hash) ?? unknownFormatOf(account.plugin, account.secondHash);
  if (format !== undefined && !account.isLocked)
    throw new Error(
      `${account.name} has a password hash in the format ${format}, but the issuer supports only $A$; reset the server to its default hash format, and set the password again`,
    );
}

/** Returns the `ACCOUNT IDENTIFIED WITH plugin AS hash` clause for CREATE USER or ALTER USER. */
export function identified({ name, plugin }: Pick<Account, 'name' | 'plugin'>, hash: string): string {
  return `${name} IDENTIFIED WITH ${quoteName(plugin)} AS ${quoteText(hash)}`;
}

/**
 * Returns the statement that removes the account's second password, if it has one. MariaDB needs no such statement,
 * because its IDENTIFIED clause replaces all passwords.
 */
export function discardSecond({ isMariadb }: Session, { name, secondHash }: Account): string[] {
  return isMariadb || secondHash === '' ? [] : [`${ALTER_USER} ${name} DISCARD OLD PASSWORD`];
}

function ofMysql(user: string, row: Columns, roles: readonly string[]): Account {
  const host = textOf(row, 'Host');
  const attributes: Attributes = JSON.parse(textOf(row, 'User_attributes') || '{}');
  const { Password_locking: locking = {}, multi_factor_authentication: factors = [] } = attributes;
  const attempts = numberOf(locking, 'failed_login_attempts');
  const days = numberOf(locking, 'password_lock_time_days');
  const orDefault = (column: string, unit = ''): string =>
    row[column] === null ? 'DEFAULT' : `${numberOf(row, column)}${unit}`;
  const current = { Y: '', N: 'OPTIONAL' }[textOf(row, 'Password_require_current')] ?? 'DEFAULT';
  return {
    name: quoteAccount({ user, host }),
    host,
    plugin: [textOf(row, 'plugin'), ...factors.map(({ plugin }) => plugin)].join('+'),
    hash: textOf(row, 'authentication_string'),
    secondHash: attributes.additional_password ?? '',
    isLocked: row['account_locked'] === 'Y',
    locksAfterFailures: attempts !== 0 && days !== 0,
    options: [
      commonOptions(row, LIMITS),
      `PASSWORD HISTORY ${orDefault('Password_reuse_history')}`,
      `PASSWORD REUSE INTERVAL ${orDefault('Password_reuse_time', ' DAY')}`,
      `PASSWORD REQUIRE CURRENT ${current}`,
      `FAILED_LOGIN_ATTEMPTS ${attempts} PASSWORD_LOCK_TIME ${days < 0 ? 'UNBOUNDED' : days}`,
    ].join(' '),
    defaultRoles: roles.join() || 'NONE',
  };
}

function ofMariadb(user: string, host: string, row: Columns & { readonly auth_or?: readonly Columns[] }): Account {
  const plugin = textOf(row, 'plugin') || 'mysql_native_password';
  const role = textOf(row, 'default_role');
  // An empty entry in `auth_or` refers to the authentication method in the row itself.
  const methods = (row.auth_or?.length ? row.auth_or : [row]).map((one) => (one['plugin'] ? one : row));
  const plugins = methods.map((one) => textOf(one, 'plugin') || plugin);
  const [hash = '', secondHash = ''] = methods.map((one) => textOf(one, 'authentication_string'));
  const hasTwoPasswords = plugins.length === 2 && plugins[0] === plugins[1] && hash !== '' && secondHash !== '';
  return {
    name: quoteAccount({ user, host }),
    host,
    plugin: hasTwoPasswords ? plugin : plugins.join('+'),
    hash,
    secondHash,
    isLocked: row['account_locked'] === true,
    locksAfterFailures: false,
    options: commonOptions(row, { ...LIMITS, max_statement_time: 'MAX_STATEMENT_TIME' }),
    defaultRoles: role === '' ? 'NONE' : quoteName(role),
  };
}

/**
 * Returns the ALTER USER clauses for TLS, resource limits and password expiry. They include default values too, so that
 * applying them to another account also resets that account's earlier options.
 */
function commonOptions(row: Columns, limits: Readonly<Record<string, string>>): string {
  const certificate = Object.entries(CERTIFICATE).flatMap(([column, word]) =>
    textOf(row, column) === '' ? [] : `${word} ${quoteText(textOf(row, column))}`,
  );
  const days = Number(row['password_lifetime'] ?? -1);
  return [
    `REQUIRE ${TLS_TYPES[textOf(row, 'ssl_type')] ?? certificate.join(' AND ')} WITH`,
    ...Object.entries(limits).map(([column, word]) => `${word} ${numberOf(row, column)}`),
    `PASSWORD EXPIRE ${days < 0 ? 'DEFAULT' : days === 0 ? 'NEVER' : `INTERVAL ${days} DAY`}`,
  ].join(' ');
}

function textOf(row: Columns, column: string): string {
  return String(row[column] ?? '');
}

function numberOf(row: Columns, column: string): number {
  return Number(row[column] ?? 0);
}
