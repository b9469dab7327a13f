import { expect, it } from 'vitest';
import { containerOf, processOf } from './containers.fixture.ts';
import { isDatabaseServer, isOnlyForFirstStart, listUsedSettings } from './first-start.ts';

const official = { 'environment.PG_MAJOR': '17', 'entrypoint.0': 'docker-entrypoint.sh' };
const server = { 'command.0': 'postgres' };

it.each<[Record<string, string>, string[], boolean]>([
  [server, [], true],
  [{ 'command.0': '/usr/sbin/mariadbd' }, [], true],
  [{ ...official, 'command.0': '-c' }, [], true],
  [{ 'command.0': 'sh' }, ['postgres'], true],
  [{ 'command.0': 'sh' }, ['docker-init', 'mysqld'], true],
  [{ ...official, 'command.0': 'pg_dump' }, [], false],
  [{ ...official, 'entrypoint.0': '/backup.sh', 'command.0': '-daily' }, [], false],
  [{ 'command.0': 'supervisord' }, ['supervisord', 'postgres'], false],
])('tells a server from its clients: %j with %j', (settings, programs, isServer) => {
  const members = programs.map((name, at) => processOf(name, { pid: 7 + at, parent: 6 + at }));
  expect(isDatabaseServer(containerOf(settings, { members }))).toBe(isServer);
});

it("leaves out a server's first password in its variables, but no other use and no other secret", () => {
  const settings = {
    'environment.POSTGRES_PASSWORD': 'FIRST',
    'environment.URL': 'postgres://app:FIRST@db',
    'environment.BACKUP_KEY': 'OTHER',
    'healthcheck.1': 'check -pFIRST',
  };
  const tokensIn = (text: string): Set<string> => new Set(text.match(/FIRST|OTHER/g));
  expect(listUsedSettings(containerOf({ ...settings, ...server }), tokensIn)).toEqual([
    'OTHER',
    'check -pFIRST',
    'postgres',
  ]);
  expect(listUsedSettings(containerOf(settings), tokensIn)).toEqual(Object.values(settings));
});

it.each<[string, string, Record<string, string>, boolean]>([
  ['POSTGRES_APP_PASSWORD', 'psql -c "CREATE USER app PASSWORD \'$POSTGRES_APP_PASSWORD\'"', {}, false],
  ['POSTGRES_APP_PASSWORD', 'echo $POSTGRES_APP_PASSWORD_HINT', {}, true],
  ['POSTGRES_APP_PASSWORD', 'echo $POSTGRES_APP_PASSWORD', { 'healthcheck.1': 'check $POSTGRES_APP_PASSWORD' }, true],
  ['PGPASSWORD', 'echo $PGPASSWORD', {}, true],
  ['BACKUP_KEY', 'restore $BACKUP_KEY', {}, true],
  ['MYSQL_PASSWORD', '', { 'healthcheck.1': 'mysqladmin ping' }, false],
  ['MYSQL_PASSWORD', '', { 'healthcheck.1': 'mysql -p"$MYSQL_PASSWORD"' }, true],
  ['POSTGRES_PASSWORD', '', { 'healthcheck.1': 'PGPASSWORD=$POSTGRES_PASSWORD psql' }, false],
])('decides whether a server still uses %s, with the first script %j and %j', (name, firstScripts, more, isUsed) => {
  const container = containerOf({ ...server, [`environment.${name}`]: 'FIRST', ...more }, { firstScripts });
  expect(listUsedSettings(container, (text) => new Set(text.match(/FIRST/g))).includes('FIRST')).toBe(isUsed);
});

it("leaves out a server's password file and first scripts", () => {
  const settings = { 'environment.MYSQL_ROOT_PASSWORD_FILE': '/run/secrets/db' };
  const paths = ['/run/secrets/db', '/docker-entrypoint-initdb.d/users.sql', '/run/secrets/other'];
  const judge = (own: Record<string, string>): boolean[] =>
    paths.map((path) => isOnlyForFirstStart(containerOf(own), path));
  expect(judge({ ...settings, 'command.0': 'mysqld' })).toEqual([true, true, false]);
  expect(judge(settings)).toEqual([false, false, false]);
});
