/**
 * A client for this host's Docker engine, through its Unix socket, which requires root. It lists and inspects
 * containers, reads their files and events, and runs commands in them. Nothing here starts or stops a container.
 */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { type IncomingMessage, request } from 'node:http';
import { type Container, labelsOf, parseComposeUnit } from '@rollcall/core/internal/units';
import type { ContainerEvent } from '../finished-jobs.ts';

const SOCKET = '/run/docker.sock';
/** The locations of the engine's PID file. The second is used when Docker is installed as a snap. */
const PID_FILES = ['/run/docker.pid', '/run/snap.docker/docker.pid'];
const ANSWER_MS = 30_000;
/**
 * The timeout for listing a container's changed files. It is long because the engine reads the whole image, and
 * continues to do so even if the client disconnects.
 */
const CHANGES_MS = 600_000;
const ANSWER_BYTES = 16 * 2 ** 20;
const TAR_BLOCK = 512;
/** The bits of Go's `fs.ModeType`. A regular file has none of them set. */
const NOT_REGULAR = 0x8f28_0000;

/** The containers for which a `listChanges` call of this process is in progress, by id. */
const locked = new Map<string, Container>();

/**
 * Returns whether Docker's PID file exists. It does not connect to the socket, because socket activation would make
 * systemd start an engine that an operator has stopped.
 */
export function hasEngine(): boolean {
  return PID_FILES.some((path) => existsSync(path));
}

/**
 * Sends a request to the engine, and returns the unread response, or `undefined` for status 404. Throws if the engine
 * is not running, if the request fails, or if the status is anything else but 200 or 201.
 */
export async function openEngine(
  path: string,
  signal: AbortSignal,
  method: 'GET' | 'HEAD' | 'POST' = 'GET',
  body?: object,
): Promise<IncomingMessage | undefined> {
  if (!hasEngine()) throw new Error('Docker is not running');
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const headers = body ? { 'content-type': 'application/json' } : {};
    request({ socketPath: SOCKET, method, path, headers, signal, agent: false }, resolve)
      .on('error', reject)
      .end(body && JSON.stringify(body));
  });
  if (response.statusCode === 200 || response.statusCode === 201) return response;
  response.destroy();
  if (response.statusCode === 404) return undefined;
  throw new Error(`Docker returned HTTP status ${response.statusCode}`);
}

/**
 * Returns the body of the engine's response, or `undefined` for status 404. Sends a GET, or a POST if `body` is given.
 * Throws as `openEngine` does, and also after the timeout or if the response exceeds 16 MiB.
 */
export async function readEngine(
  path: string,
  timeoutMs: number = ANSWER_MS,
  body?: object,
): Promise<Buffer | undefined> {
  const response = await openEngine(path, AbortSignal.timeout(timeoutMs), body ? 'POST' : 'GET', body);
  if (response === undefined) return undefined;
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > ANSWER_BYTES) throw new Error('the response from Docker is too long');
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/**
 * Sends a GET, and returns the parsed JSON response, or `undefined` for status 404. The response is not validated,
 * because the engine is controlled by root and is trusted.
 */
export async function askEngine<Answer>(path: string, timeoutMs?: number): Promise<Answer | undefined> {
  const bytes = await readEngine(path, timeoutMs);
  return bytes && (JSON.parse(bytes.toString()) as Answer);
}

/** Encodes filters as the `filters=` query parameter of the engine's API. */
export function filterQuery(filters: Readonly<Record<string, readonly string[]>>): string {
  return `filters=${encodeURIComponent(JSON.stringify(filters))}`;
}

/**
 * Returns the details of all containers, including stopped ones, newest first. `label` contains filters such as
 * `NAME=VALUE`, which must all match.
 */
export async function listContainers(label: readonly string[] = []): Promise<Container[]> {
  const listed = await askEngine<Pick<Container, 'Id'>[]>(`/containers/json?all=1&${filterQuery({ label })}`);
  if (listed === undefined) throw new Error('Docker did not return a list of containers');
  const containers: Container[] = [];
  for (const { Id } of listed) {
    const container = locked.get(Id) ?? (await askEngine<Container>(`/containers/${Id}/json`));
    if (container !== undefined) containers.push(container);
  }
  return containers;
}

/**
 * Returns the container's changed files, as `docker diff` lists them. The engine locks the container during the call,
 * and can neither modify nor inspect it. Meanwhile, `listContainers` returns the `container` object given here, so that
 * work on other Compose projects does not have to wait.
 */
export async function listChanges<Change>(container: Container): Promise<Change[]> {
  locked.set(container.Id, container);
  try {
    return (await askEngine<Change[] | null>(`/containers/${container.Id}/changes`, CHANGES_MS)) ?? [];
  } finally {
    locked.delete(container.Id);
  }
}

/**
 * Returns the container events with these actions in the given period. Older events may be missing, because the engine
 * keeps only the last 256 events of all kinds.
 */
export async function listEvents(
  actions: readonly string[],
  sinceMs: number,
  untilMs: number,
): Promise<ContainerEvent[]> {
  const query = filterQuery({ type: ['container'], event: actions });
  // The engine rejects a start time after the end time, which can happen when the clock was set back.
  const since = Math.min(sinceMs, untilMs) / 1_000;
  const lines = await readEngine(`/events?since=${since}&until=${untilMs / 1_000}&${query}`);
  return String(lines ?? '')
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line) as ContainerEvent);
}

/** Returns the containers of the service `compose:PROJECT/SERVICE`, or none if `unit` does not have that form. */
export async function listContainersOf(unit: string): Promise<Container[]> {
  const service = parseComposeUnit(unit);
  return service === undefined ? [] : listContainers(labelsOf(service));
}

/** Returns the container's cgroup path, in the form that systemd shows for a unit, or `''` if it is not running. */
export async function readControlGroup({ State }: Container): Promise<string> {
  const text = await readFile(`/proc/${State.Pid}/cgroup`, 'utf8').catch(() => '');
  return (/^\d+:name=systemd:(\/.+)/m.exec(text) ?? /^0::(\/.+)/m.exec(text))?.[1] ?? '';
}

/** Returns whether `path` in the container is a regular file that is not empty. */
export async function isContainerData({ Id }: Container, path: string): Promise<boolean> {
  const asked = `/containers/${Id}/archive?path=${encodeURIComponent(path)}`;
  const response = await openEngine(asked, AbortSignal.timeout(ANSWER_MS), 'HEAD');
  if (response === undefined) return false;
  const header = Buffer.from(String(response.resume().headers['x-docker-container-path-stat']), 'base64');
  const { size, mode } = JSON.parse(header.toString()) as Record<'size' | 'mode', number>;
  return size > 0 && (mode & NOT_REGULAR) === 0;
}

/**
 * Returns the content of a file as the container sees it, even if the container is stopped. Returns `undefined` if the
 * path does not exist or is not a regular file.
 */
export async function readContainerFile({ Id }: Container, path: string): Promise<Buffer | undefined> {
  const tar = await readEngine(`/containers/${Id}/archive?path=${encodeURIComponent(path)}`);
  for (let at = 0; tar !== undefined && at + TAR_BLOCK <= tar.length; ) {
    const size = Number.parseInt(tar.toString('latin1', at + 124, at + 136), 8);
    const type = tar[at + 156];
    at += TAR_BLOCK;
    if (type === '0'.charCodeAt(0)) return tar.subarray(at, at + size);
    // Only a PAX extended header (type `x`) may precede the file's own header in the tar archive.
    if (type !== 'x'.charCodeAt(0)) return undefined;
    at += Math.ceil(size / TAR_BLOCK) * TAR_BLOCK;
  }
  return undefined;
}

/** Runs a command in the container, like `docker exec`. Returns its exit status, or `undefined` if there is none. */
export async function runInContainer(id: string, Cmd: readonly string[]): Promise<number | undefined> {
  const created = await readEngine(`/containers/${id}/exec`, ANSWER_MS, {
    Cmd,
    AttachStdout: true,
    AttachStderr: true,
  });
  const exec = `/exec/${(JSON.parse(String(created ?? '{}')) as Partial<Container>).Id}`;
  await readEngine(`${exec}/start`, ANSWER_MS, {});
  return (await askEngine<{ ExitCode: number | null }>(`${exec}/json`))?.ExitCode ?? undefined;
}
