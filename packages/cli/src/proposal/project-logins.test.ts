import { utf8 } from '@rollcall/core/bytes';
import { loginOf, systemOf } from '@rollcall/core/internal/credentials';
import type { Container } from '@rollcall/core/internal/units';
import { readEnvVariables } from '@rollcall/core/keys';
import { expect, it } from 'vitest';
import { valuesOf } from '../credentials/file-variables.ts';
import { readFirstText } from './first-value.ts';
import { completeLogins, type ProjectContainer } from './project-logins.ts';
import { propose } from './propose.ts';

const A = 'Qm7xW2pLr9Tz4Kd8Hn3Vb6Yc1Fs5Gj0A';
const B = 'Zk4pT8nBv2Xc6Lm1Hq9Wd3Rs7Fy5Jg0E';

function serviceOf(service: string, command: string, variables = ''): ProjectContainer {
  const labels = Object.entries({ project: 'blog', service, oneoff: 'False' });
  const Labels = Object.fromEntries(labels.map(([key, text]) => [`com.docker.compose.${key}`, text]));
  const Env = variables.split(' ').filter(Boolean);
  const container = {
    ...{ Name: `/blog-${service}-1`, Config: { Labels, Env, Cmd: command.split(' '), Image: service } },
    ...{ HostConfig: { LogConfig: {} }, NetworkSettings: {} },
  } as unknown as Container;
  return { container, variables: new Map(Env.map((line) => line.split(/=(.*)/, 2) as [string, string])) };
}

/** Each secret as the import would store it. */
function importFrom(lines: string, ...project: ProjectContainer[]): string[] {
  const completed = completeLogins(readEnvVariables(utf8(lines.replaceAll(' ', '\n'))), project);
  return propose({ name: 'blog', usedBy: ['all'], ...completed }).entries.map(({ name, secret, isLeftOut }) => {
    if (isLeftOut) return `${name} is left out`;
    const { text } = readFirstText(valuesOf(completed.variables), secret);
    const system = systemOf(text);
    const login = system && loginOf(text, system);
    if (!login) return `${name} ${secret.use} ${text}`;
    return `${name} ${system}://${login.user}:${login.password}@${login.host}:${login.port}/${login.dbname}`;
  });
}

const mariadb = (root = B): ProjectContainer =>
  serviceOf('db', 'mariadbd', `MARIADB_ROOT_PASSWORD=${root} MYSQL_USER=wp MYSQL_PASSWORD=${A} MYSQL_DATABASE=site`);
const client = (name: string, user: string, host = 'db'): ProjectContainer =>
  serviceOf(name, 'php', `APP_DB_HOST=${host} APP_DB_USER=${user} APP_DB_PASSWORD_FILE=${A}`);

it('completes a password with the login of its client, and leaves out that of root', () => {
  const lines = `ADMIN_PASSWORD=${B} DB_PASSWORD=${A}`;
  expect(importFrom(lines, mariadb(), client('web', 'editor', 'db:3307'))).toEqual([
    'blog-admin is left out',
    `blog-db mysql://editor:${A}@db:3307/site`,
  ]);
  expect(importFrom(lines)).toEqual([`blog-admin fixed ${B}`, `blog-db fixed ${A}`]);
});

it('leaves out a password that root shares, because a rotation would not end it', () => {
  expect(importFrom(`DB_PASSWORD=${A}`, mariadb(A), client('web', 'wp'))).toEqual(['blog-db is left out']);
});

it.each([
  [`PG_PASS=${A}`, `POSTGRES_PASSWORD=${A}`, `postgres:${A}@sql:5432/postgres`],
  [`PG_PASS=${A} PG_USER=`, `POSTGRES_PASSWORD=${A} POSTGRES_USER=app`, `app:${A}@sql:5432/app`],
  [`PG_PASS=${A} PG_HOST=pooler`, `POSTGRES_PASSWORD=${A} POSTGRES_USER=app`, `app:${A}@pooler:5432/app`],
  [
    `PG_PASS=${A}`,
    `POSTGRES_PASSWORD=${B} POSTGRES_DB=flows JOB_USER=job JOB_PASSWORD=${A}`,
    `job:${A}@sql:5432/flows`,
  ],
])('completes %s from a server with %s', (lines, variables, login) => {
  expect(importFrom(lines, serviceOf('sql', 'postgres', variables))).toEqual([`blog-pg postgres://${login}`]);
});

it('does not choose between two users with the same password', () => {
  const withUsers = (other: string): string[] =>
    importFrom(`DB_PASSWORD=${A}`, mariadb(), client('web', 'wp'), client('job', other));
  expect(withUsers('wp')).toEqual([`blog-db mysql://wp:${A}@db:3306/site`]);
  expect(withUsers('report')).toEqual([`blog-db fixed ${A}`]);
});

it('imports the argument of --requirepass as one token, and the password of another Redis as a login', () => {
  const redis = serviceOf('redis', `redis-server --requirepass ${A}`);
  expect(importFrom(`REDIS_PASSWORD=${A} REDIS_URL=redis://:${A}@redis`, redis)).toEqual([`blog-redis sent ${A}`]);
  expect(importFrom(`REDIS_URL=redis://:${A}@redis`, redis)).toEqual([`blog-redis sent ${A}`]);
  const web = serviceOf('web', 'php', `REDIS_HOST=redis REDIS_PASSWORD=${A}`);
  expect(importFrom(`CACHE_PASSWORD=${A}`, serviceOf('redis', 'redis-server --aclfile /data/users'), web)).toEqual([
    `blog-cache redis://default:${A}@redis:6379/`,
  ]);
});
