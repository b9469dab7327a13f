/** Reaches a database that is a Compose service. Its container and address change at each `up`, so nothing is kept. */
import { loginOf } from '@rollcall/core/internal/credentials';
import {
  type Container,
  composeUnitOf,
  isRunning,
  labelsOf,
  parseComposeUnit,
  type ServerKind,
  variablesOf,
} from '@rollcall/core/internal/units';
import {
  addressOfContainer,
  type CallerMemory,
  chooseServer,
  nameCallers,
  nameUses,
  type RunningContainer,
  splitLog,
} from '../compose-server.ts';
import type { Issuer, UsageCursor, Use } from '../issuer.ts';
import { SetupRefusal, type SetupRequest } from '../issuer-setup.ts';
import { readInside } from './container-root.ts';
import { askEngine, filterQuery, listContainers, listContainersOf, readEngine } from './docker.ts';

/** The running container of a server that the setup of an issuer has found. */
export interface ComposeServer {
  readonly unit: string;
  /** The name of its service, which is also its host name. */
  readonly host: string;
  readonly container: Container;
  /** As `readVariables` returns them. */
  readonly variables: ReadonlyMap<string, string>;
}

type ServerRequest = SetupRequest<{ readonly container?: string }>;

/** Without a number of lines, the engine reads the whole log to find a time in it. */
const TAILS = [2_000, 20_000, 200_000];

/**
 * Returns the Compose service that the issuer's settings or the application's login stand for, or `undefined` if there
 * is none on this host. Throws `SetupRefusal` if it does not run.
 */
export async function findComposeServer(request: ServerRequest, kind: ServerKind): Promise<ComposeServer | undefined> {
  const container = await chooseContainer(request, kind);
  const unit = request.settings?.container ?? (container && composeUnitOf(container));
  if (unit === undefined) return undefined;
  if (container === undefined || !isRunning(container))
    throw new SetupRefusal(`${unit} is not running; start it with \`docker compose up -d\``);
  return { unit, host: unit.slice(unit.indexOf('/') + 1), container, variables: readVariables(container) };
}

async function chooseContainer(
  { settings, credential, file }: ServerRequest,
  kind: ServerKind,
): Promise<Container | undefined> {
  if (settings !== undefined) return (await listContainersOf(settings.container ?? '')).find(isRunning);
  const login = loginOf(credential, kind);
  // Most hosts have no engine, and only root may ask one.
  return login && chooseServer(await listContainers().catch(() => []), { ...login, file, kind });
}

/** Returns the container's variables. One such as `MYSQL_PASSWORD_FILE` gets the content of its file, or is left out. */
export function readVariables(container: Container): Map<string, string> {
  return new Map(
    [...variablesOf(container)].flatMap(([name, text]) => {
      const isFile = /_(?:PASS(?:WORD)?|USER(?:NAME)?|DATABASE|DB|NAME|HOST)_FILE$/.test(name);
      const value = isFile ? readInside(container.State.Pid, text)?.trim() : text;
      return value ? [[name, value]] : [];
    }),
  );
}

/** Returns `usage` with callers that are named after their Compose services, if the server is such a service. */
export function withServiceNames(usage: Issuer['usage'], container: string | undefined): Issuer['usage'] {
  if (container === undefined) return usage;
  return async (versions, cursor: UsageCursor & { containers?: CallerMemory }, note, situation) => {
    const uses: Use[] = [];
    try {
      return await usage(versions, cursor, (use) => uses.push(use), situation);
    } finally {
      // The cursor has moved, so no failure may lose a use.
      const running = await listRunning().catch(() => []);
      cursor.containers ??= { passes: [], clients: [] };
      for (const use of nameUses(uses, nameCallers(cursor.containers, running))) note(use);
    }
  };
}

/** Resolves to the running containers with these labels. Unlike an inspection, it never waits for a locked container. */
export async function listRunning(label: readonly string[] = []): Promise<RunningContainer[]> {
  return (await askEngine<RunningContainer[]>(`/containers/json?${filterQuery({ label })}`)) ?? [];
}

export async function findServerAddress(unit: string): Promise<string> {
  const address = addressOfContainer(await findRunning(unit));
  if (address === undefined) throw new Error(`${unit} has no IPv4 address of its own`);
  return address;
}

export async function readServerLog(unit: string, since: Date): Promise<string[]> {
  const path = `/containers/${(await findRunning(unit)).Id}/logs?stdout=1&stderr=1`;
  for (const tail of TAILS) {
    const bytes = await readEngine(`${path}&since=${Math.floor(since.getTime() / 1_000)}&tail=${tail}`);
    const lines = splitLog(bytes ?? Buffer.alloc(0));
    if (lines.length < tail) return lines;
  }
  throw new Error('the log has too many lines');
}

async function findRunning(unit: string): Promise<RunningContainer> {
  const service = parseComposeUnit(unit);
  const [newest] = service === undefined ? [] : await listRunning(labelsOf(service));
  if (newest === undefined) throw new Error(`${unit} is not running; start it with \`docker compose up -d\``);
  return newest;
}
