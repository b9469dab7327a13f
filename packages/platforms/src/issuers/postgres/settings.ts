import { container, logins, passwordFile, replicas } from '../../database-settings.ts';
import { ignoreReplicas } from '../../ignore-replicas.ts';
import { absolutePath, type ConfigKind, command, type ItemOf, text } from '../../settings.ts';

/** PostgreSQL would cut a longer name without an error. */
const role = text(
  'must be a role name of at most 63 bytes',
  (name) => /^\P{Cc}+$/u.test(name) && Buffer.byteLength(name) <= 63,
);

const serverUrl = text('must be postgresql://USER@HOST:PORT/DATABASE, with the password in password_file', (value) => {
  const url = /^postgres(?:ql)?:/.test(value) ? URL.parse(value) : null;
  return url !== null && url.username !== '' && url.password === '' && !url.searchParams.has('password');
});

const consoles: ConfigKind<readonly string[]> = {
  accepts:
    'must be a list of at most 16 different URLs, each as postgresql://USER@HOST:PORT/pgbouncer without a password',
  parse: (value) =>
    Array.isArray(value) &&
    value.length <= 16 &&
    new Set(value).size === value.length &&
    value.every((url) => serverUrl.parse(url) !== undefined && new URL(url).pathname === '/pgbouncer')
      ? value
      : undefined,
};

export const settings = {
  postgres: {
    key: 'postgres',
    kind: serverUrl,
    about: 'URL of the PostgreSQL server itself, not of a pooler, with a user that has CREATEROLE.',
    example: 'postgresql://rollcall@127.0.0.1:5432/postgres',
  },
  container,
  passwordFile,
  owner: {
    key: 'owner',
    kind: role,
    about: 'The role that has the privileges. Both logins act as this role.',
    example: 'app',
  },
  logins,
  log: {
    key: 'log',
    kind: absolutePath,
    about: 'The server log with `log_connections`; use * if its name changes. Without a log, usage is unverified.',
    example: '/var/log/postgresql/postgresql-15-main.log',
  },
  logQuery: {
    key: 'log_query',
    kind: text(
      'must be a SELECT statement of at most 4,096 characters',
      (sql) => sql.length <= 4_096 && /\bselect\b/i.test(sql),
    ),
    about: 'For servers whose log is not on this host: a query for its lines since the time `$1`.',
    example: 'select rollcall.log_since($1)',
    isAlternative: true,
  },
  logCommand: {
    key: 'log_command',
    kind: command,
    about: 'Instead of `log_query`: a program that prints the log of the server `LOG_HOST` since `LOG_SINCE`.',
    example: '[/usr/local/bin/postgres-log]',
    isAlternative: true,
  },
  replicas,
  ignoreReplicas,
  pgbouncer: {
    key: 'pgbouncer',
    kind: consoles,
    about: 'The admin console of each PgBouncer in front of the server. Without it, their clients are unverified.',
    example: '["postgresql://rollcall@127.0.0.1:6432/pgbouncer"]',
  },
  pgbouncerPasswordFile: {
    key: 'pgbouncer_password_file',
    kind: absolutePath,
    about: 'File with the password for these consoles, if it is not the one in `password_file`.',
    example: '/etc/rollcall/pgbouncer-password',
  },
} as const;

export type PostgresSettings = ItemOf<typeof settings>;
