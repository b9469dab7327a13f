/** Decisions about a database that is a Compose service on this host. */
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
  /** Each begins with a slash. */
  readonly Names?: readonly string[];
  readonly Labels: Container['Config']['Labels'];
  readonly HostConfig: Pick<Container['HostConfig'], 'NetworkMode'>;
  readonly NetworkSettings: Pick<Container['NetworkSettings'], 'Networks'>;
}

export interface WantedServer {
  /** Empty if the login names none. */
  readonly host: string;
  readonly password: string;
  /** The absolute path of the file that has the login. */
  readonly file: string | undefined;
  /** Chooses the server for a login without a host. */
  readonly kind: ServerKind;
}

/** It is stored with the position in the log. */
export interface CallerMemory {
  /** The names by address, the newest pass first. */
  passes: readonly Readonly<Record<string, string>>[];
  /** The services that have logged in. */
  clients: readonly string[];
}

const FRAME_HEADER = 8;
/** A log can show a login a little later than the container ends. */
const REMEMBERED_PASSES = 2;
const REMEMBERED_CLIENTS = 200;

/**
 * The container that the application reaches under that host. Many projects have a service `db`, so the project must
 * have the login: in a file of its folder, in the settings of a container, or else in a mounted file below its folder.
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

/** Returns whether `file` is in the folder of the container's project, or is its `--env-file`. */
export function isFileOfProject(container: Container, file: string): boolean {
  const { directory, envFiles } = composeFilesOf(container);
  return dirname(file) === directory || envFiles.includes(file);
}

/** Returns whether the container mounts `file` from its project's folder. A monitor that mounts the whole host does not count. */
function isMountedFromProject(container: Container, file: string): boolean {
  const isBelow = (path: string, folder: string): boolean => `${path}/`.startsWith(`${folder}/`);
  const { directory } = composeFilesOf(container);
  return container.Mounts.some(({ Source }) => isBelow(file, Source) && isBelow(Source, directory));
}

/** Returns the value that the official image of MySQL or MariaDB takes for a variable such as `USER` or `ROOT_PASSWORD`. */
export function mysqlVariableOf(variables: ReadonlyMap<string, string>, name: string): string | undefined {
  const names = ['MARIADB', 'MYSQL'].flatMap((prefix) => [`${prefix}_${name}`, `${prefix}_${name}_FILE`]);
  return names.map((one) => variables.get(one)).find(Boolean);
}

/** Where this host reaches the container. */
export function addressOfContainer(container: RunningContainer): string | undefined {
  return container.HostConfig.NetworkMode === 'host' ? '127.0.0.1' : addressesOf(container)[0];
}

/**
 * Names the addresses of containers after their services, which outlive them. Call it in each pass; it updates `memory`.
 * A login may be from before its address went to another container, as at a reboot. So a known client goes first.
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

/** Returns the uses with the names of their callers. The open connections of one service's containers are added up. */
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

/** The engine puts a header before each piece of a log, unless the container has a terminal. */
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

/** Also for a container of `compose run`. */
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
