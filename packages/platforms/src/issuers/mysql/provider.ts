import { addressedLoginOf, type Login } from '@rollcall/core/internal/credentials';
import { container, logins, passwordFile, replicas } from '../../database-settings.ts';
import { ignoreReplicas } from '../../ignore-replicas.ts';
import type { CredentialFormat, IssuerProvider } from '../../issuer-provider.ts';
import { text } from '../../settings.ts';
import { parseServerUrl } from './server-url.ts';

/** A login of MySQL or MariaDB. Their clients have no variable for the user, so programs get the URL. */
const format: CredentialFormat<Login> = {
  read: (value) => addressedLoginOf(value, 'mysql'),
  fileNames: [],
  filesOf: () => ({}),
  urlVariable: 'DATABASE_URL',
  variablesOf: () => ({}),
};

const LONGEST_NAME = 32;

const settings = {
  mysql: {
    key: 'mysql',
    kind: text(
      'must be mysql://USER@HOST:PORT/DATABASE, with the password in password_file; docs/reference/mysql.md lists its parameters',
      (url) => parseServerUrl(url) !== undefined,
    ),
    about:
      'URL of the primary MySQL or MariaDB server, including the issuer’s own database user, which `rollcall agent issuer-setup` creates.',
    example: 'mysql://rollcall@db.example.com:3306/app',
    isAlternative: true,
  },
  container,
  passwordFile,
  logins,
  replicas,
  ignoreReplicas,
} as const;

export const mysql: IssuerProvider<typeof settings> = {
  settings,
  chosenBy: 'mysql',
  format,
  problemsOf({ mysql: url = '', logins: names }) {
    if (names === undefined) return [{ name: 'mysql', problem: 'requires logins' }];
    if (names.some((name) => [...name].length > LONGEST_NAME))
      return [{ name: 'logins', problem: `must have names of at most ${LONGEST_NAME} characters` }];
    return names.includes(parseServerUrl(url)?.user ?? '')
      ? [
          {
            name: 'logins',
            problem: 'must not include the user from the mysql URL, because the issuer would lock itself out',
          },
        ]
      : [];
  },
  conflictOf: (one, other) =>
    placeOf(one.mysql) === placeOf(other.mysql) &&
    one.container === other.container &&
    one.logins?.some((name) => other.logins?.includes(name))
      ? { name: 'logins', problem: 'includes a login that another issuer already manages' }
      : undefined,
  setupOf: async (given) => (await import('./setup.ts')).setupOf(given.mysql ?? '', given.logins?.length !== 1),
  prepare: async (request, context) => (await import('./prepare.ts')).prepare(request, context),
  tryLogin: async (target, timeoutMs) => (await import('./try-login.ts')).tryLogin(target, timeoutMs),
  open: async (given, context) => (await import('./driver.ts')).openMysqlIssuer(given, context),
};

function placeOf(url = ''): string {
  const server = parseServerUrl(url);
  return server?.socket ?? `${server?.host}:${server?.port}`;
}
