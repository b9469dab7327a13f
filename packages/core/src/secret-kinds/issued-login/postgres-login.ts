/** A PostgreSQL login as fields, and as a URL. The fields have the names of libpq. */
import { RollcallError } from '../../errors.ts';
import { loginOf, LOGIN_NAMES as NAMES } from './login.ts';
import { formatLoginUrl } from './login-url.ts';

export { escapeForUrl } from './login-url.ts';

/** `parameters` is the query of the URL, still escaped. */
export type PostgresLogin = Readonly<Record<(typeof NAMES)[number], string>>;

/** The login of another database can have the same fields, and names its own kind in `scheme`. */
export function postgresLoginOf(value: string): PostgresLogin | undefined {
  return loginOf(value, 'postgres');
}

/** Throws `credential_malformed`. */
export function parsePostgresLogin(text: string): PostgresLogin {
  const cause =
    'write postgresql://USER:PASSWORD@HOST:PORT/DATABASE, with one host and with %XX for special characters';
  const malformed = new RollcallError('credential_malformed', { cause });
  const url = /[\s#]/.test(text) ? null : URL.parse(text);
  if (!url?.username || !url.password || url.hostname.includes(',')) throw malformed;
  // Such a parameter would override the field that a rotation changes.
  if (NAMES.some((name) => url.searchParams.has(name))) throw malformed;
  try {
    return {
      user: decodeURIComponent(url.username),
      password: decodeURIComponent(url.password),
      host: decodeURIComponent(url.hostname.replace(/^\[(.*)\]$/, '$1')),
      port: url.port || '5432',
      // The default database is named like the user, and must not change with it.
      dbname: decodeURIComponent(url.pathname.slice(1) || url.username),
      parameters: url.search.slice(1),
    };
  } catch {
    throw malformed;
  }
}

export function formatPostgresUrl(login: PostgresLogin): string {
  return formatLoginUrl('postgresql', login);
}
