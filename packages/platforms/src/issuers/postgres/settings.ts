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
    about:
      'URL of the PostgreSQL server itself, not of a connection pooler. The user in the URL is the issuer’s own, and needs CREATEROLE.',
    example: 'postgresql://rollcall@127.0.0.1:5432/postgres',
  },
  container,
  passwordFile,
  owner: {
    key: 'owner',
    kind: role,
    about: 'The database role that has the application’s privileges. The logins in `logins` act as this role.',
    example: 'app',
  },
  logins,
  log: {
    key: 'log',
    kind: absolutePath,
    about:
      'Path of the server’s log file, which shows logins if `log_connections` is on. Use * for a part of the file name that changes. Without a log, the issuer cannot see every login, so usage is unverified.',
    example: '/var/log/postgresql/postgresql-15-main.log',
  },
  logQuery: {
    key: 'log_query',
    kind: text(
      'must be a SELECT statement of at most 4,096 characters',
      (sql) => sql.length <= 4_096 && /\bselect\b/i.test(sql),
    ),
    about:
      'A SQL query that returns the server’s log lines since the time `$1`. Use it if the log is not on this host.',
    example: 'select rollcall.log_since($1)',
    isAlternative: true,
  },
  logCommand: {
    key: 'log_command',
    kind: command,
    about:
      'An alternative to `log_query`: a program that prints a server’s log. The environment variable `LOG_HOST` specifies the server, and `LOG_SINCE` the start time.',
    example: '[/usr/local/bin/postgres-log]',
    isAlternative: true,
  },
  replicas,
  ignoreReplicas,
  pgbouncer: {
    key: 'pgbouncer',
    kind: consoles,
    about:
      'URL of the admin console of each PgBouncer in front of the server. Without this setting, the issuer cannot see the clients of a PgBouncer, so they are unverified.',
    example: '["postgresql://rollcall@127.0.0.1:6432/pgbouncer"]',
  },
  pgbouncerPasswordFile: {
    key: 'pgbouncer_password_file',
    kind: absolutePath,
    about:
      'File that contains the password for the consoles in `pgbouncer`, if it differs from the password in `password_file`.',
    example: '/etc/rollcall/pgbouncer-password',
  },
} as const;

export type PostgresSettings = ItemOf<typeof settings>;
