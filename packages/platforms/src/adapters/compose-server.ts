/**
 * Lets a database issuer (the agent component that creates and disables logins) find and reach a database that runs as
 * a Docker Compose service on this host. The service is identified by a "unit" of the form `compose:PROJECT/SERVICE`.
 * Its container and address can change with each `docker compose up`, so they are looked up on every call and never
 * cached. The decisions that need no I/O are in `../compose-server.ts`.
 */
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

/** The running database container that the setup of an issuer has found. */
export interface ComposeServer {
  readonly unit: string;
  /** The name of the Compose service, which other containers also use as its host name. */
  readonly host: string;
  readonly container: Container;
  /** The container's environment variables, as `readVariables` returns them. */
  readonly variables: ReadonlyMap<string, string>;
}

type ServerRequest = SetupRequest<{ readonly container?: string }>;

/**
 * The line limits that `readServerLog` tries, in order. Without a limit, Docker reads the whole log to find the start
 * time.
 */
const TAILS = [2_000, 20_000, 200_000];

/**
 * Returns the Compose service that the issuer's `container` setting specifies or, if the issuer has no settings yet,
 * that the application's login points to. Returns `undefined` if there is no such service on this host. Throws
 * `SetupRefusal` if the service is not running, or if the login matches several services.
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
  // Ignore failures, because most hosts do not run Docker, and only root may query it.
  return login && chooseServer(await listContainers().catch(() => []), { ...login, file, kind });
}

/**
 * Returns the container's environment variables that are not empty. For a variable such as `MYSQL_PASSWORD_FILE`, the
 * value is the content of that file inside the container, and the variable is omitted if the file is unreadable.
 */
export function readVariables(container: Container): Map<string, string> {
  return new Map(
    [...variablesOf(container)].flatMap(([name, text]) => {
      const isFile = /_(?:PASS(?:WORD)?|USER(?:NAME)?|DATABASE|DB|NAME|HOST)_FILE$/.test(name);
      const value = isFile ? readInside(container.State.Pid, text)?.trim() : text;
      return value ? [[name, value]] : [];
    }),
  );
}

/**
 * Wraps an issuer's `usage` function so that it reports each caller by the name of its Compose service instead of its
 * IP address. Returns `usage` unchanged if `container` is undefined, which means that the database is not in Compose.
 */
export function withServiceNames(usage: Issuer['usage'], container: string | undefined): Issuer['usage'] {
  if (container === undefined) return usage;
  return async (versions, cursor: UsageCursor & { containers?: CallerMemory }, note, situation) => {
    const uses: Use[] = [];
    try {
      return await usage(versions, cursor, (use) => uses.push(use), situation);
    } finally {
      // Report the collected uses even after a failure, because the cursor has already moved past them.
      const running = await listRunning().catch(() => []);
      cursor.containers ??= { passes: [], clients: [] };
      for (const use of nameUses(uses, nameCallers(cursor.containers, running))) note(use);
    }
  };
}

/**
 * Returns the running containers that have all of these labels. Unlike `listContainers`, it does not inspect each
 * container, so it never waits for a container that Docker has locked.
 */
export async function listRunning(label: readonly string[] = []): Promise<RunningContainer[]> {
  return (await askEngine<RunningContainer[]>(`/containers/json?${filterQuery({ label })}`)) ?? [];
}

/** Returns the IPv4 address at which this host reaches the service. Throws if it is not running or has no address. */
export async function findServerAddress(unit: string): Promise<string> {
  const address = addressOfContainer(await findRunning(unit));
  if (address === undefined) throw new Error(`${unit} has no IPv4 address of its own`);
  return address;
}

/**
 * Returns the lines that the service's container has logged since the given time, rounded down to a whole second.
 * Throws if the service is not running, or if there are 200,000 lines or more.
 */
export async function readServerLog(unit: string, since: Date): Promise<string[]> {
  const path = `/containers/${(await findRunning(unit)).Id}/logs?stdout=1&stderr=1`;
  for (const tail of TAILS) {
    const bytes = await readEngine(`${path}&since=${Math.floor(since.getTime() / 1_000)}&tail=${tail}`);
    const lines = splitLog(bytes ?? Buffer.alloc(0));
    if (lines.length < tail) return lines;
  }
  throw new Error('the log has too many lines');
}

/** Returns the newest running container of the service. Throws if there is none. */
async function findRunning(unit: string): Promise<RunningContainer> {
  const service = parseComposeUnit(unit);
  const [newest] = service === undefined ? [] : await listRunning(labelsOf(service));
  if (newest === undefined) throw new Error(`${unit} is not running; start it with \`docker compose up -d\``);
  return newest;
}
