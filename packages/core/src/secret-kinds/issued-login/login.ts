/** The login in a credential of any shape, and the same credential with another login. */
import { namesFor, prefixOf, type Role, rankOf } from './field-names.ts';
import { encodeCredential, fieldsOf } from './fields.ts';
import { type Account, type Login, type LoginUrl, parseLoginUrl, type System, systemNamedBy } from './login-url.ts';
import { type Members, malformed, type Shaped, secretIn, shapedOf, urlWithPassword, withMembers } from './shaped.ts';

export type Database = Exclude<System, 'other'>;
type Named = Pick<Shaped, 'members' | 'secret'>;

export const LOGIN_NAMES = ['user', 'password', 'host', 'port', 'dbname', 'parameters'] as const;
const PORTS: Readonly<Record<Database, string>> = { postgres: '5432', mysql: '3306', redis: '6379' };
/** A shorter password can be part of another field by chance. */
const DISTINCT_CHARACTERS = 12;

/** Also for a credential that names no system. */
export function loginOf(value: string, system: Database): Login | undefined {
  const named = namedOf(value);
  if (named === undefined || (declaredSystemOf(value) ?? system) !== system) return undefined;
  if (hasLoginFields(value)) return named.members as Login;
  const login = loginIn(named);
  const user = login.user || (system === 'redis' ? 'default' : '');
  return user === '' ? undefined : { ...login, user, port: login.port || PORTS[system] };
}

/** The login for which hosts get that system's own files. Other fields that 0.3 could store keep the files that they had. */
export function addressedLoginOf(value: string, system: Database): Login | undefined {
  if (hasLoginFields(value))
    return /postgres|pgsql/i.test(fieldsOf(value)?.['scheme'] ?? 'postgres') ? loginOf(value, system) : undefined;
  const login = shapedOf(value)?.system === system ? loginOf(value, system) : undefined;
  return login?.host ? login : undefined;
}

export function systemOf(value: string): Database | undefined {
  const system = declaredSystemOf(value);
  return system === 'other' ? undefined : system;
}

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

/** Changes every field that has the user or the password. Throws `credential_malformed`. */
export function withLogin(value: string, next: Account): string {
  const named = namedOf(value);
  if (named === undefined) throw malformed('it is a single value, not a user name and password');
  if (hasLoginFields(value)) return encodeCredential({ ...named.members, user: next.user, password: next.password });
  const { members, secret } = named;
  const before = loginIn(named);
  if (before.user === '' && next.user !== 'default')
    throw malformed('it has no user name, so programs cannot switch to another user; import it with its user name');
  const holders = Object.keys(members).filter(
    (name) => name === secret || (secretIn(members[name]) === before.password && rankOf(name, members[name]) >= 0),
  );
  const partsOf = (role: Role): string[] => holders.flatMap((holder) => namesFor(role, members, holder));
  const change = (name: string, text: string): string => {
    if (holders.includes(name)) return urlWithPassword(text)?.withAccount(next) ?? next.password;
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

/** Without any defaults. */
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

/** By the scheme, the engine, the names or the port. */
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

/** Whether the value has no shape, and the fields of a PostgreSQL URL. */
export function hasLoginFields(value: string): boolean {
  const fields = shapedOf(value) === undefined ? fieldsOf(value) : undefined;
  return fields !== undefined && LOGIN_NAMES.every((name) => name in fields);
}

/** `undefined` for one word. */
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

function textFor(role: Role, { members, secret }: Named): string {
  return (
    namesFor(role, members, secret)
      .map((name) => members[name])
      .find(Boolean) ?? ''
  );
}
