/**
 * Turns the bare passwords in a Docker Compose project's file into complete database logins, before they are imported.
 * Such a file often contains only `DB_PASSWORD`. The user, host and kind of database are found by looking for the same
 * password in the project's running containers: the database servers and their clients.
 */
import { type Members, namesFor, rankOf, urlWithPassword } from '@rollcall/core/internal/credentials';
import {
  type Container,
  composeUnitOf,
  requirepassOf,
  type ServerKind,
  serverKindOf,
} from '@rollcall/core/internal/units';
import { mysqlVariableOf, namesOf } from '@rollcall/platforms/internal/docker';
import type { Readings } from '../credentials/file-variables.ts';
import { findSecrets } from './find-secrets.ts';
import type { PasswordRole } from './propose.ts';

export interface ProjectContainer {
  readonly container: Container;
  /**
   * The container's variables. For a name such as `DB_PASSWORD_FILE`, the value is the file's content, not its path.
   */
  readonly variables: ReadonlyMap<string, string>;
}

export interface CompletedFile {
  /** The file's own variables, plus those added to complete its logins. */
  readonly variables: Readings;
  /** What each password is used for, by the name of its variable. */
  readonly roles: ReadonlyMap<string, PasswordRole>;
}

interface Server extends ProjectContainer {
  readonly kind: ServerKind;
  readonly unit: string;
}

/** A login at one of the project's servers. Unknown parts are empty strings. */
interface ProjectLogin extends Readonly<Record<'user' | 'host' | 'port' | 'dbname', string>> {
  readonly server: Server;
}

/** What a password is used for, and what the file lacks to describe that. */
interface Explanation {
  readonly role: PasswordRole;
  /** The variables to add. */
  readonly missing: readonly (readonly [name: string, value: string])[];
}

const PASSWORD_ENDING = /(?:password|passwd|pass|pwd?|auth|ur[il]|dsn)$/i;
/** The ending of the variable that is added for each part of a login. */
const ENDINGS = { user: 'USER', host: 'HOST', port: 'PORT', dbname: 'DATABASE', engine: 'ENGINE' } as const;

/**
 * Returns the file's variables together with the user, address and engine of each database password. A non-empty value
 * in the file is never replaced. Nothing is added for a password that matches no server of the project, or that matches
 * several different logins.
 */
export function completeLogins(file: Readings, project: readonly ProjectContainer[]): CompletedFile {
  const servers = project.flatMap((one): Server[] => {
    const kind = serverKindOf(one.container);
    const unit = composeUnitOf(one.container);
    return kind && unit ? [{ ...one, kind, unit }] : [];
  });
  const clients = project.filter(({ container }) => serverKindOf(container) === undefined);
  const variables = new Map(file);
  const roles = new Map<string, PasswordRole>();
  for (const [name, { line, value }] of file) {
    if (value === null || rankOf(name, value) !== 0) continue;
    const password = urlWithPassword(value)?.login.password ?? value;
    const logins = password === value ? listLogins(password, servers, clients) : [];
    const found = explainRequirepass(name, password, servers, variables) ?? explainLogin(name, logins, variables);
    if (found === undefined) continue;
    roles.set(name, found.role);
    if (found.role.kind === 'requirepass') roles.set(found.role.variable, found.role);
    for (const [added, text] of found.missing) variables.set(added, { line, value: text });
  }
  return { variables, roles };
}

/**
 * Recognizes the `--requirepass` password of a Redis server, or returns `undefined`. If the file contains the password
 * only inside a URL, a separate variable is added for it.
 */
function explainRequirepass(
  name: string,
  password: string,
  servers: readonly Server[],
  variables: Readings,
): Explanation | undefined {
  const server = servers.find(({ container }) => requirepassOf(container) === password);
  const [present] = findNames(variables, password);
  const variable = present ?? `${prefixOf(name)}PASSWORD`;
  const isVariableTaken = present === undefined && variables.get(variable)?.value;
  if (server === undefined || isVariableTaken) return undefined;
  return { role: { kind: 'requirepass', unit: server.unit, variable }, missing: present ? [] : [[variable, password]] };
}

/**
 * Recognizes the password of MySQL's root or of exactly one login. Returns `undefined` for no login, or for several.
 */
function explainLogin(name: string, logins: readonly ProjectLogin[], variables: Readings): Explanation | undefined {
  const root = logins.find(isRoot);
  if (root !== undefined) return { role: { kind: 'root', unit: root.server.unit }, missing: [] };
  const [login] = logins;
  if (login === undefined) return undefined;
  const { unit } = login.server;
  if (logins.some(({ server, user }) => server.unit !== unit || user !== login.user)) return undefined;
  return { role: { kind: 'login', unit, user: login.user || 'default' }, missing: listMissing(name, login, variables) };
}

function findNames(variables: Readings, password: string): string[] {
  return [...variables].flatMap(([name, { value }]) => (value === password && rankOf(name, value) === 0 ? name : []));
}

function prefixOf(name: string): string {
  return name.replace(PASSWORD_ENDING, '');
}

function isRoot({ server, user }: ProjectLogin): boolean {
  return server.kind === 'mysql' && user === 'root';
}

/**
 * Returns the logins that have this password. The clients' variables show which login is really in use, so they take
 * precedence. The logins that a server created at its first start count only if no client matches, except for MySQL's
 * root, which always counts.
 */
function listLogins(
  password: string,
  servers: readonly Server[],
  clients: readonly ProjectContainer[],
): ProjectLogin[] {
  const created = servers.flatMap((server) => listCreated(password, server));
  const used = clients
    .flatMap(({ variables }) => findSecrets(membersOf(variables)).flat())
    .flatMap(({ login }): ProjectLogin[] => {
      const server = servers.find(({ container }) => namesOf(container).includes(login.host));
      if (server === undefined || login.password !== password) return [];
      const first = created.find((one) => one.server === server && !isRoot(one));
      const user = login.user || (first?.user ?? '');
      const dbname = login.dbname || (first?.dbname ?? '');
      return user === '' && server.kind !== 'redis'
        ? []
        : [{ server, user, dbname, host: login.host, port: login.port }];
    });
  return used.length > 0 ? [...used, ...created.filter(isRoot)] : created;
}

/** Returns the logins with this password that the server's image, or a script at its first start, has created. */
function listCreated(password: string, server: Server): ProjectLogin[] {
  if (server.kind === 'redis') return [];
  const members = membersOf(server.variables);
  const defaultUser = server.kind === 'postgres' ? (members['POSTGRES_USER'] ?? 'postgres') : undefined;
  const dbname = defaultUser ? (members['POSTGRES_DB'] ?? defaultUser) : mysqlVariableOf(server.variables, 'DATABASE');
  const userOf = (name: string): string | undefined => {
    if (name === 'POSTGRES_PASSWORD') return defaultUser;
    if (/^(?:MYSQL|MARIADB)_ROOT_PASSWORD$/.test(name)) return 'root';
    if (/^(?:MYSQL|MARIADB)_PASSWORD$/.test(name)) return mysqlVariableOf(server.variables, 'USER');
    return members[namesFor('user', members, name)[0] ?? ''];
  };
  const host = server.unit.slice(server.unit.indexOf('/') + 1);
  return Object.keys(members).flatMap((name) => {
    const user = members[name] === password ? userOf(name) : undefined;
    return user === undefined ? [] : { server, user, host, port: '', dbname: dbname ?? '' };
  });
}

/** Returns the variables for the parts of the login that the file lacks, leaves empty, or computes. */
function listMissing(name: string, login: ProjectLogin, variables: Readings): [string, string][] {
  const members = Object.fromEntries([...variables].map(([one, { value }]) => [one, value ?? '']));
  const parts = { ...login, engine: login.server.kind };
  return (Object.keys(ENDINGS) as (keyof typeof ENDINGS)[]).flatMap((role): [string, string][] => {
    const present = namesFor(role, members, name);
    if (parts[role] === '' || present.some((one) => members[one] !== '')) return [];
    return [[present[0] ?? prefixOf(name) + ENDINGS[role], parts[role]]];
  });
}

/** Converts the variables to an object, removing `_FILE` from their names. */
function membersOf(variables: ReadonlyMap<string, string>): Members {
  return Object.fromEntries([...variables].map(([name, text]) => [name.replace(/_FILE$/, ''), text]));
}
