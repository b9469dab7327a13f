/**
 * Extracts the database login (user, password, host and so on) from a stored credential, and builds the same credential
 * with another user and password. Issuers, which create the versions of a login, and the hosts that test and write
 * those versions both use it.
 *
 * A stored value is a plain token, a set of named fields (`fields.ts`), or a shaped value (`shaped.ts`), which keeps
 * the URL, variables or JSON in which it was imported.
 */
import { namesFor, prefixOf, type Role, rankOf } from './field-names.ts';
import { encodeCredential, fieldsOf } from './fields.ts';
import { type Account, type Login, type LoginUrl, parseLoginUrl, type System, systemNamedBy } from './login-url.ts';
import { type Members, malformed, type Shaped, secretIn, shapedOf, urlWithPassword, withMembers } from './shaped.ts';

export type Database = Exclude<System, 'other'>;
/** The fields of a credential, and the name of the field that contains the secret. */
type Named = Pick<Shaped, 'members' | 'secret'>;

export const LOGIN_NAMES = ['user', 'password', 'host', 'port', 'dbname', 'parameters'] as const;
const PORTS: Readonly<Record<Database, string>> = { postgres: '5432', mysql: '3306', redis: '6379' };
/** The shortest password that is looked for in other fields. A shorter one can appear there by chance. */
const DISTINCT_CHARACTERS = 12;

/**
 * Returns the login in a credential, with the system's default port and, for Redis, the user `default`. Returns
 * `undefined` for a plain token, a credential for another system, or one without a user. A credential that specifies no
 * system is assumed to be for `system`.
 */
export function loginOf(value: string, system: Database): Login | undefined {
  const named = namedOf(value);
  if (named === undefined || (declaredSystemOf(value) ?? system) !== system) return undefined;
  if (hasLoginFields(value)) return named.members as Login;
  const login = loginIn(named);
  const user = login.user || (system === 'redis' ? 'default' : '');
  return user === '' ? undefined : { ...login, user, port: login.port || PORTS[system] };
}

/**
 * Returns the login for which hosts write the client files of that database system, or `undefined` if they write none.
 * That is a shaped value for this system that includes a host, or the fields of a PostgreSQL URL. Other sets of fields,
 * which release 0.3 could already store, do not qualify, so that their files stay the same.
 */
export function addressedLoginOf(value: string, system: Database): Login | undefined {
  if (hasLoginFields(value))
    return /postgres|pgsql/i.test(fieldsOf(value)?.['scheme'] ?? 'postgres') ? loginOf(value, system) : undefined;
  const login = shapedOf(value)?.system === system ? loginOf(value, system) : undefined;
  return login?.host ? login : undefined;
}

/** Returns the database system that a credential is for, or `undefined` if it is unknown or not supported. */
export function systemOf(value: string): Database | undefined {
  const system = declaredSystemOf(value);
  return system === 'other' ? undefined : system;
}

/** Returns whether the credential asks for TLS, through a scheme such as `rediss` or a parameter such as `sslmode`. */
export function wantsTls(value: string): boolean {
  const named = namedOf(value);
  if (named === undefined) return false;
  const scheme = urlIn(named)?.scheme ?? textFor('engine', named);
  const { parameters } = hasLoginFields(value) ? (named.members as Login) : loginIn(named);
  return (
    /^(?:rediss|valkeys|tls)\b/i.test(scheme) ||
    /(?:^|&)(?:(?:use|require)?(?:ssl|tls)(?:[_-]?mode)?=(?:true|1|on|yes|require|verify|trust|skip-verify|\{|%7B)|ssl[_-]?ca=)/i.test(
      parameters,
    )
  );
}

/**
 * Returns the credential with another user and password, changed in every field that contains them. Throws
 * `credential_malformed` for a plain token, for a credential without a user unless the new user is `default`, and if an
 * unrecognized field would still contain the old password.
 */
export function withLogin(value: string, next: Account): string {
  const named = namedOf(value);
  if (named === undefined) throw malformed('it is a single value, not a user name and password');
  if (hasLoginFields(value)) return encodeCredential({ ...named.members, user: next.user, password: next.password });
  const { members, secret } = named;
  const before = loginIn(named);
  if (before.user === '' && next.user !== 'default')
    throw malformed('it has no user name, so programs cannot switch to another user; import it with its user name');
  const passwordFields = Object.keys(members).filter(
    (name) => name === secret || (secretIn(members[name]) === before.password && rankOf(name, members[name]) >= 0),
  );
  const partsOf = (role: Role): string[] =>
    passwordFields.flatMap((passwordField) => namesFor(role, members, passwordField));
  const change = (name: string, text: string): string => {
    if (passwordFields.includes(name)) return urlWithPassword(text)?.withAccount(next) ?? next.password;
    if (partsOf('user').includes(name) && text === before.user) return text && next.user;
    const url = partsOf('url').includes(name) ? parseLoginUrl(text) : undefined;
    if (url?.login.user === before.user && url.login.password === '') return url.withAccount(next);
    if (before.password.length >= DISTINCT_CHARACTERS && text.includes(before.password))
      throw malformed(`the field ${name} would keep the old password; import the login without that field`);
    return text;
  };
  const changed = Object.fromEntries(Object.entries(members).map(([name, text]) => [name, change(name, text)]));
  const shaped = shapedOf(value);
  return shaped === undefined ? encodeCredential(changed) : withMembers(shaped, changed);
}

/** Collects the login from the fields, without applying defaults. A part of a URL takes precedence over a field. */
export function loginIn(named: Named): Login {
  const url = urlIn(named)?.login;
  const given = textFor('host', named);
  const [, host = given, port = ''] = /^([^:/]+):(\d+)$/.exec(given) ?? [];
  const tls = (['sslmode', 'sslrootcert', 'ssl'] as const).map((role): [string, string] => [
    role,
    textFor(role, named),
  ]);
  return {
    user: url?.user || textFor('user', named),
    password: secretIn(named.members[named.secret]),
    host: url?.host || host,
    port: url?.port || port || textFor('port', named),
    dbname: url?.dbname || textFor('dbname', named),
    parameters: url?.parameters || new URLSearchParams(tls.filter(([, text]) => text !== '')).toString(),
  };
}

/**
 * Infers the database system from the URL scheme, the engine field, the name of the secret field, or the port, in that
 * order. Returns `other` for an unknown scheme or engine, and `undefined` if nothing indicates a system.
 */
export function inferSystem(named: Named): System | undefined {
  const engine = textFor('engine', named);
  const { port } = loginIn(named);
  return (
    urlIn(named)?.system ??
    systemNamedBy(engine) ??
    systemNamedBy(prefixOf(named.secret)) ??
    (Object.keys(PORTS) as Database[]).find((system) => PORTS[system] === port) ??
    (engine === '' ? undefined : 'other')
  );
}

function declaredSystemOf(value: string): System | undefined {
  const shaped = shapedOf(value);
  if (shaped !== undefined) return shaped.system;
  const named = namedOf(value);
  if (hasLoginFields(value)) return systemNamedBy(named?.members['scheme'] ?? 'postgres') ?? 'other';
  return named && inferSystem(named);
}

/** Returns whether the value is not shaped and has all the fields in which a PostgreSQL URL is stored. */
export function hasLoginFields(value: string): boolean {
  const fields = shapedOf(value) === undefined ? fieldsOf(value) : undefined;
  return fields !== undefined && LOGIN_NAMES.every((name) => name in fields);
}

/** Returns the fields of a value and the name of its secret field, or `undefined` for a plain token. */
export function namedOf(value: string): Named | undefined {
  const members = fieldsOf(value);
  if (members === undefined) return undefined;
  return shapedOf(value) ?? { members, secret: (JSON.parse(value) as Members)['rollcallSecretField'] ?? '' };
}

function urlIn(named: Named): LoginUrl | undefined {
  const { members, secret } = named;
  const urls = [members[secret], ...Object.values(members)].map((text) => urlWithPassword(text));
  return urls.find((url) => url?.login.password === secretIn(members[secret])) ?? parseLoginUrl(textFor('url', named));
}

/** Returns the first nonempty field that has this role, such as `host` or `user`, or the empty string. */
function textFor(role: Role, { members, secret }: Named): string {
  return (
    namesFor(role, members, secret)
      .map((name) => members[name])
      .find(Boolean) ?? ''
  );
}
