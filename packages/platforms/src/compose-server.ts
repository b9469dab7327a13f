/**
 * Pure logic for a database that runs as a Docker Compose service on this host: which container a login points to,
 * which service a client's IP address belongs to, and how to decode a container's log. Database issuers (the agent
 * components that create and disable logins) use it through `adapters/compose-server.ts`, which queries Docker.
 */
import { dirname } from 'node:path/posix';
import {
  type Container,
  composeFilesOf,
  composeUnitOf,
  isRunning,
  type ServerKind,
  serverKindOf,
  settingsOf,
} from '@rollcall/core/internal/units';
import type { Use } from './issuer.ts';
import { SetupRefusal } from './issuer-setup.ts';

/** The fields of the engine's `GET /containers/json` that Rollcall uses. */
export interface RunningContainer {
  readonly Id: string;
  /** The container's names, each with a leading slash. */
  readonly Names?: readonly string[];
  readonly Labels: Container['Config']['Labels'];
  readonly HostConfig: Pick<Container['HostConfig'], 'NetworkMode'>;
  readonly NetworkSettings: Pick<Container['NetworkSettings'], 'Networks'>;
}

/** What is known about the application's login when searching for its database container. */
export interface WantedServer {
  /** The host name in the login, or `''` if the login has none. */
  readonly host: string;
  readonly password: string;
  /** The absolute path of the file that contains the login. */
  readonly file: string | undefined;
  /** The type of database, which selects the server if the login has no host. */
  readonly kind: ServerKind;
}

/** What `nameCallers` remembers between calls. It is stored in the usage cursor, with the position in the log. */
export interface CallerMemory {
  /** For each recent call, newest first: the service name for each container address. */
  passes: readonly Readonly<Record<string, string>>[];
  /** The services that have logged in to the database. */
  clients: readonly string[];
}

const FRAME_HEADER = 8;
/** How many earlier address maps to keep. A login can appear in the log shortly after its container has exited. */
const REMEMBERED_PASSES = 2;
const REMEMBERED_CLIENTS = 200;

/**
 * Returns the container that the application reaches with the wanted login, preferring a running one, or `undefined` if
 * none matches. Throws `SetupRefusal` if several services match.
 *
 * Many projects have a service called `db`, so the host name is not enough: the login must also belong to the
 * container's project. The first of these tests that finds a server decides:
 * 1. The login's file is in the project's directory, or is its `--env-file`.
 * 2. The settings of one of the project's containers contain the password.
 * 3. One of the project's containers mounts the file from below the project's directory.
 */
export function chooseServer(all: readonly Container[], wanted: WantedServer): Container | undefined {
  const { host, password, file, kind } = wanted;
  const services = all.filter((one) => composeUnitOf(one) !== undefined);
  const servers = services.filter((one) => (host === '' ? serverKindOf(one) === kind : namesOf(one).includes(host)));
  const hasFile = (one: Container): boolean => file !== undefined && isFileOfProject(one, file);
  const hasPassword = (one: Container): boolean =>
    [...settingsOf(one).values()].some((text) =>
      [password, encodeURIComponent(password)].some((form) => text === form || text.includes(`:${form}@`)),
    );
  const mountsFile = (one: Container): boolean => file !== undefined && isMountedFromProject(one, file);
  const found =
    [hasFile, hasPassword, mountsFile]
      .map((test) => new Set(services.filter(test).map(projectOf)))
      .map((projects) => servers.filter((one) => projects.has(projectOf(one))))
      .find((some) => some.length > 0) ?? [];
  const units = [...new Set(found.map(composeUnitOf))];
  if (units.length > 1)
    throw new SetupRefusal(
      `the login matches several servers, ${units.join(' and ')}; use the file in the directory of the intended Compose project, and a login that includes the server’s host name`,
    );
  return found.find(isRunning) ?? found[0];
}

/** Returns whether `file` is directly in the directory of the container's project, or is its `--env-file`. */
export function isFileOfProject(container: Container, file: string): boolean {
  const { directory, envFiles } = composeFilesOf(container);
  return dirname(file) === directory || envFiles.includes(file);
}

/**
 * Returns whether the container mounts `file` from within its project's directory. A wider mount, such as that of a
 * monitoring container that mounts the whole host, does not count.
 */
function isMountedFromProject(container: Container, file: string): boolean {
  const isBelow = (path: string, folder: string): boolean => `${path}/`.startsWith(`${folder}/`);
  const { directory } = composeFilesOf(container);
  return container.Mounts.some(({ Source }) => isBelow(file, Source) && isBelow(Source, directory));
}

/**
 * Returns the value that the official MySQL or MariaDB image uses for a setting such as `USER` or `ROOT_PASSWORD`.
 * `MARIADB_NAME` takes precedence over `MYSQL_NAME`, and each over its own `_FILE` variant.
 */
export function mysqlVariableOf(variables: ReadonlyMap<string, string>, name: string): string | undefined {
  const names = ['MARIADB', 'MYSQL'].flatMap((prefix) => [`${prefix}_${name}`, `${prefix}_${name}_FILE`]);
  return names.map((one) => variables.get(one)).find(Boolean);
}

/** Returns the IPv4 address at which this host reaches the container, or `undefined` if it has none. */
export function addressOfContainer(container: RunningContainer): string | undefined {
  return container.HostConfig.NetworkMode === 'host' ? '127.0.0.1' : addressesOf(container)[0];
}

/**
 * Returns a function that maps a client's IP address to the name of its Compose service, which stays the same when
 * containers are recreated. An unknown address maps to itself. Call this once per collection of usage, because it
 * records the current addresses in `memory`.
 *
 * A login may date from before its address was reassigned to another container, for example at a reboot. If an address
 * has recently belonged to several services, a service that is already known as a client is therefore preferred.
 */
export function nameCallers(memory: CallerMemory, running: readonly RunningContainer[]): (address: string) => string {
  const current = running.flatMap((one) => addressesOf(one).map((address) => [address, serviceOf(one) ?? address]));
  memory.passes = [Object.fromEntries(current), ...memory.passes.slice(0, REMEMBERED_PASSES)];
  return (address) => {
    const names = memory.passes.flatMap((pass) => (Object.hasOwn(pass, address) ? (pass[address] ?? []) : []));
    const name = names.find((one) => memory.clients.includes(one)) ?? names[0] ?? address;
    if (name !== address && !memory.clients.includes(name))
      memory.clients = [name, ...memory.clients].slice(0, REMEMBERED_CLIENTS);
    return name;
  };
}

/**
 * Returns the uses with each address replaced by its name. `open` becomes a running total for each version, name and
 * user agent, so that the last such use counts the open connections of all of a service's containers.
 */
export function nameUses(uses: readonly Use[], nameOf: (address: string) => string): Use[] {
  const open = new Map<string, number>();
  return uses.map((use) => {
    const named = { ...use, address: nameOf(use.address) };
    if (use.open === undefined) return named;
    const key = JSON.stringify([use.version, named.address, use.userAgent]);
    open.set(key, (open.get(key) ?? 0) + use.open);
    return { ...named, open: open.get(key) ?? 0 };
  });
}

/**
 * Splits a container's log, as the Docker API returns it, into complete lines. Docker puts an 8-byte header before each
 * chunk of the log, unless the container has a terminal.
 */
export function splitLog(bytes: Buffer): string[] {
  const isFramed = bytes.length >= FRAME_HEADER && bytes.readUInt32LE(0) <= 2;
  const pieces = isFramed ? [] : [bytes];
  for (let at = 0; isFramed && at + FRAME_HEADER <= bytes.length; ) {
    const end = at + FRAME_HEADER + bytes.readUInt32BE(at + 4);
    pieces.push(bytes.subarray(at + FRAME_HEADER, end));
    at = end;
  }
  return Buffer.concat(pieces).toString().split(/\r?\n/).slice(0, -1);
}

function addressesOf({ NetworkSettings }: RunningContainer): string[] {
  return Object.values(NetworkSettings.Networks ?? {}).flatMap(({ IPAddress }) => IPAddress || []);
}

/** Returns `compose:PROJECT/SERVICE`. Unlike `composeUnitOf`, it also does so for a container of `compose run`. */
function serviceOf({ Labels }: RunningContainer): string | undefined {
  const [project, service] = ['project', 'service'].map((name) => Labels?.[`com.docker.compose.${name}`]);
  return project && service && `compose:${project}/${service}`;
}

function projectOf(container: Container): string | undefined {
  return composeUnitOf(container)?.split('/')[0];
}

/** Returns the host names under which other containers reach this one. */
export function namesOf(container: Container): (string | undefined)[] {
  const aliases = Object.values(container.NetworkSettings.Networks ?? {}).flatMap(({ Aliases }) => Aliases ?? []);
  return [composeUnitOf(container)?.split('/')[1], container.Name.slice(1), ...aliases];
}
