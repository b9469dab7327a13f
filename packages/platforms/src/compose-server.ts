/** Decisions about a database that is a Compose service on this host. */
import { basename, dirname } from 'node:path/posix';
import {
  type Container,
  composeFilesOf,
  composeUnitOf,
  isRunning,
  runsServerOfImage,
  settingsOf,
} from '@rollcall/core/internal/units';
import { SetupRefusal } from './issuer-setup.ts';

/** The fields of the engine's `GET /containers/json` that an issuer uses. */
export interface RunningContainer {
  readonly Id: string;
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
  /** For a login without a host. A backup job often has the image of the server, but another command. */
  readonly program: string;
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
 * have the login: in a file of its folder, or else in the settings of a container.
 */
export function chooseServer(all: readonly Container[], wanted: WantedServer): Container | undefined {
  const { host, password, file, program } = wanted;
  const services = all.filter((one) => composeUnitOf(one) !== undefined);
  const servers = services.filter((one) => (host === '' ? runs(one, program) : namesOf(one).includes(host)));
  const hasFile = (one: Container): boolean => {
    const { directory, envFiles } = composeFilesOf(one);
    return file !== undefined && (dirname(file) === directory || envFiles.includes(file));
  };
  const hasPassword = (one: Container): boolean =>
    [...settingsOf(one).values()].some((text) =>
      [password, encodeURIComponent(password)].some((form) => text === form || text.includes(`:${form}@`)),
    );
  const found =
    [hasFile, hasPassword]
      .map((test) => new Set(services.filter(test).map(projectOf)))
      .map((projects) => servers.filter((one) => projects.has(projectOf(one))))
      .find((some) => some.length > 0) ?? [];
  const units = [...new Set(found.map(composeUnitOf))];
  if (units.length > 1)
    throw new SetupRefusal(
      `the login fits ${units.join(' and ')}; give the file in the project’s own folder, and a login with its host`,
    );
  return found.find(isRunning) ?? found[0];
}

export function variableOf(container: Container, name: string): string | undefined {
  return settingsOf(container).get(`environment.${name}`) || undefined;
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

function runs({ Config: { Cmd, Entrypoint, Image } }: Container, program: string): boolean {
  const [[first = ''], [entrypoint = '']] = [Cmd ?? [], Entrypoint ?? []];
  return runsServerOfImage(entrypoint, first) ? Image.includes(program) : basename(first) === program;
}

function projectOf(container: Container): string | undefined {
  return composeUnitOf(container)?.split('/')[0];
}

function namesOf(container: Container): (string | undefined)[] {
  const aliases = Object.values(container.NetworkSettings.Networks ?? {}).flatMap(({ Aliases }) => Aliases ?? []);
  return [composeUnitOf(container)?.split('/')[1], container.Name.slice(1), ...aliases];
}
