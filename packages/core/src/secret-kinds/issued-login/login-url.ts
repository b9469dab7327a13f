/**
 * Parses and rewrites connection URLs that contain a login, such as `postgres://USER:PASSWORD@HOST/DB` or a JDBC URL. A
 * database rotation uses this to replace the user and password while it leaves the rest of the URL unchanged. The
 * built-in `URL` class is unsuitable: it parses neither JDBC URLs nor an empty host, and it normalizes the text.
 */

export const systems = ['postgres', 'mysql', 'redis', 'other'] as const;
export type System = (typeof systems)[number];

/**
 * The parts of a login. A part that is not specified is the empty string. A `host` that starts with `/` is a Unix
 * socket. `parameters` is the query string of the remaining parameters, still escaped.
 */
export type Login = Readonly<Record<'user' | 'password' | 'host' | 'port' | 'dbname' | 'parameters', string>>;
export type Account = Pick<Login, 'user' | 'password'>;

export interface LoginUrl {
  readonly scheme: string;
  /** The kind of database. It is `undefined` for Ecto, whose scheme is the same for every database. */
  readonly system: System | undefined;
  readonly login: Login;
  /** Returns the URL with another user and password. A user or password that the URL lacks is not added. */
  withAccount(account: Account): string;
}

const SCHEME = /^((?:jdbc:|r2dbc:)[\w:+-]{1,40}|[a-z][\w+.-]{0,40}):\/\//i;
const AFTER_SCHEME = /^(?:([^/?]*)@)?([^/?@]*)(\/[^?]*)?(\?.*)?$/;
/** The JDBC URLs of SQL Server and DB2, whose properties follow semicolons instead of a question mark. */
const WITH_PROPERTIES = /^()([^/?@;]*)(\/[^?;]*)?(;.*)$/;
const ADDRESS = /^(?:\[([^\]]+)\]|([^:,()]*))(?::(\d{0,5}))?$/;

const PARAMETERS = {
  user: /^user(?:name)?=/i,
  password: /^(?:password|passwd|pwd)=/i,
  host: /^(?:host|(?:unix_|local)?socket(?:_dir|path)?)=/i,
  port: /^port=/,
  dbname: /^(?:dbname|db)=/,
} as const;

/**
 * Returns the database system that a URL scheme, an engine name or the prefix of a variable name refers to, or
 * `undefined` if it is not PostgreSQL, MySQL or Redis.
 */
export function systemNamedBy(text: string): System | undefined {
  if (/postg(?:res|is)|pgsql|^(?:pg|pgx|psql)$/i.test(text)) return 'postgres';
  if (/mysql|mariadb|^trilogy$/i.test(text)) return 'mysql';
  return /redis|valkey|^unix$/i.test(text) ? 'redis' : undefined;
}

/** Returns whether the text begins with the scheme of a database URL, even if the rest is malformed. */
export function isDatabaseUrl(text: string): boolean {
  return /^(?:jdbc|ecto):/i.test(text) || systemNamedBy(SCHEME.exec(text)?.[1] ?? '') !== undefined;
}

/**
 * Parses a URL, which need not contain a password. Returns `undefined` if the text is not a well-formed URL, or if
 * clients would interpret it in different ways, for example because it specifies the password twice.
 */
export function parseLoginUrl(text: string): LoginUrl | undefined {
  const [start, scheme = ''] = SCHEME.exec(text) ?? [];
  if (start === undefined || /[\s#]/.test(text)) return undefined;
  try {
    return parseAfterScheme(scheme, text.slice(start.length));
  } catch (error) {
    if (error instanceof URIError) return undefined;
    throw error;
  }
}

function parseAfterScheme(scheme: string, rest: string): LoginUrl | undefined {
  const system = systemOfScheme(scheme);
  const properties = system === 'other' && scheme.startsWith('jdbc:') ? WITH_PROPERTIES.exec(rest) : null;
  const [whole, info = '', address = '', path = '', query = ''] = properties ?? AFTER_SCHEME.exec(rest) ?? [];
  const hostAndPort = ADDRESS.exec(address.replace(/^tcp\((.*)\)$/, '$1'));
  const lacksRequiredAddress = hostAndPort === null && system !== 'other';
  if (whole === undefined || lacksRequiredAddress) return undefined;

  const separator = properties ? ';' : '&';
  const pairs = query.slice(1).split(separator);
  const isVerbatim = properties !== null || scheme.startsWith('jdbc:mariadb');
  const decode = (text: string): string =>
    isVerbatim ? text : decodeURIComponent(scheme.startsWith('jdbc:') ? text.replaceAll('+', ' ') : text);
  const valuesOf = (name: keyof typeof PARAMETERS): string[] =>
    pairs.filter((pair) => PARAMETERS[name].test(pair)).map((pair) => decode(pair.slice(pair.indexOf('=') + 1)));

  const [user, colon, password] = splitAccount(info, system === 'redis' && valuesOf('password').length === 0);
  const users = [decodeURIComponent(user), ...valuesOf('user')].filter(Boolean);
  const passwords = [decodeURIComponent(password), ...valuesOf('password')].filter(Boolean);
  if (users.length > 1 || passwords.length > 1 || valuesOf('host').length > 1) return undefined;

  const isSocket = system === 'redis' && /unix|socket/i.test(scheme);
  const explicitDbname = valuesOf('dbname')[0] ?? (isSocket ? '' : decodeURIComponent(path.slice(1)));
  const login: Login = {
    user: users[0] ?? '',
    password: passwords[0] ?? '',
    host:
      valuesOf('host')[0] ?? decodeURIComponent(isSocket ? path : (hostAndPort?.[1] ?? hostAndPort?.[2] ?? address)),
    port: valuesOf('port')[0] ?? hostAndPort?.[3] ?? '',
    dbname: explicitDbname || (system === 'postgres' ? (users[0] ?? '') : ''),
    parameters: pairs.filter((pair) => !Object.values(PARAMETERS).some((form) => form.test(pair))).join('&'),
  };
  if (!isUsable(login, system)) return undefined;

  const withAccount = (next: Account): string => {
    const spell = (name: keyof Account, old: string, encode: (text: string) => string = escapeForUrl): string =>
      old === '' || next[name] === login[name] ? old : encode(next[name]);
    const nextPairs = pairs.map((pair) => {
      const name = (['user', 'password'] as const).find((one) => PARAMETERS[one].test(pair));
      return name ? pair.replace(/(?<==).*/, (old) => spell(name, old, isVerbatim ? String : escapeForUrl)) : pair;
    });
    const nextInfo = info && `${spell('user', user)}${colon}${spell('password', password)}@`;
    // PostgreSQL's default database has the name of the user. Make it explicit, so that it does not change too.
    const nextPath =
      explicitDbname !== login.dbname && next.user !== login.user ? `/${escapeForUrl(login.dbname)}` : path;
    return `${scheme}://${nextInfo}${address}${nextPath}${query.slice(0, 1)}${nextPairs.join(separator)}`;
  };
  return { scheme, system, login, withAccount };
}

function isUsable(login: Login, system: System | undefined): boolean {
  return !/\p{Cc}/u.test(Object.values(login).join('')) && (system === 'other' || !login.host.includes(','));
}

function systemOfScheme(scheme: string): System | undefined {
  return /^ecto$/i.test(scheme) ? undefined : (systemNamedBy(scheme) ?? 'other');
}

/**
 * Splits the text before the `@`. Without a colon, it is the user, or the password if `isWordPassword` is set, which is
 * how redis-cli reads it.
 */
function splitAccount(info: string, isWordPassword: boolean): [user: string, colon: string, password: string] {
  const at = info.indexOf(':');
  if (at >= 0) return [info.slice(0, at), ':', info.slice(at + 1)];
  return isWordPassword ? ['', '', info] : [info, '', ''];
}

/** Builds a URL from a login. It escapes every part except `parameters`, and puts an IPv6 address in brackets. */
export function formatLoginUrl(scheme: string, { user, password, host, port, dbname, parameters }: Login): string {
  const address = `${/^[\da-f.]*:[\da-f:.]+$/i.test(host) ? `[${host}]` : escapeForUrl(host)}:${escapeForUrl(port)}`;
  const query = parameters === '' ? '' : `?${parameters}`;
  return `${scheme}://${escapeForUrl(user)}:${escapeForUrl(password)}@${address}/${escapeForUrl(dbname)}${query}`;
}

/**
 * Percent-encodes a value. Unlike `encodeURIComponent`, it also encodes `!'()*`, which could terminate a quoted URL.
 */
export function escapeForUrl(value: string): string {
  return encodeURIComponent(value).replaceAll(
    /[!'()*]/g,
    (left) => `%${left.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}
