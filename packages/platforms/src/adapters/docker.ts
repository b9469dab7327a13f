/** Asks the Docker engine of this host, through its socket. That needs root. Nothing here starts or stops a container. */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { type IncomingMessage, request } from 'node:http';
import { type Container, labelsOf, parseComposeUnit } from '@rollcall/core/internal/units';
import type { ContainerEvent } from '../finished-jobs.ts';

const SOCKET = '/run/docker.sock';
/** The second is that of Docker's snap. */
const PID_FILES = ['/run/docker.pid', '/run/snap.docker/docker.pid'];
const ANSWER_MS = 30_000;
/** The engine reads the whole image to list a container's changes, and continues even if nobody waits for the answer. */
const CHANGES_MS = 600_000;
const ANSWER_BYTES = 16 * 2 ** 20;
const TAR_BLOCK = 512;
/** The bits of Go's `fs.ModeType`. */
const NOT_REGULAR = 0x8f28_0000;

/** By id: the containers whose changes this process is waiting for. */
const locked = new Map<string, Container>();

/** A connection alone would make systemd start an engine that someone has stopped. */
export function hasEngine(): boolean {
  return PID_FILES.some((path) => existsSync(path));
}

/** Resolves to `undefined` for what does not exist. Rejects if the engine does not run, or fails. */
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

/** With a `body`, it posts that. */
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

/** The engine is root's own, so its answers are not checked. */
export async function askEngine<Answer>(path: string, timeoutMs?: number): Promise<Answer | undefined> {
  const bytes = await readEngine(path, timeoutMs);
  return bytes && (JSON.parse(bytes.toString()) as Answer);
}

export function filterQuery(filters: Readonly<Record<string, readonly string[]>>): string {
  return `filters=${encodeURIComponent(JSON.stringify(filters))}`;
}

/** Stopped ones too, the newest first. `label` has texts like `NAME=VALUE`, which must all match. */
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
 * Resolves to what `docker diff` lists. The engine locks the container meanwhile, so it neither changes nor describes it.
 * `listContainers` therefore uses this description, instead of making every other project wait.
 */
export async function listChanges<Change>(container: Container): Promise<Change[]> {
  locked.set(container.Id, container);
  try {
    return (await askEngine<Change[] | null>(`/containers/${container.Id}/changes`, CHANGES_MS)) ?? [];
  } finally {
    locked.delete(container.Id);
  }
}

/** Resolves to the latest events of containers with these actions. The engine remembers only 256 events of all kinds. */
export async function listEvents(
  actions: readonly string[],
  sinceMs: number,
  untilMs: number,
): Promise<ContainerEvent[]> {
  const query = filterQuery({ type: ['container'], event: actions });
  // The engine refuses a start after the end, which a clock that was set back would cause.
  const since = Math.min(sinceMs, untilMs) / 1_000;
  const lines = await readEngine(`/events?since=${since}&until=${untilMs / 1_000}&${query}`);
  return String(lines ?? '')
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line) as ContainerEvent);
}

/** `unit` is `compose:PROJECT/SERVICE`. */
export async function listContainersOf(unit: string): Promise<Container[]> {
  const service = parseComposeUnit(unit);
  return service === undefined ? [] : listContainers(labelsOf(service));
}

/** As systemd shows that of a unit. Empty unless the container runs. */
export async function readControlGroup({ State }: Container): Promise<string> {
  const text = await readFile(`/proc/${State.Pid}/cgroup`, 'utf8').catch(() => '');
  return (/^\d+:name=systemd:(\/.+)/m.exec(text) ?? /^0::(\/.+)/m.exec(text))?.[1] ?? '';
}

/** Whether the container has a regular file there that is not empty. */
export async function isContainerData({ Id }: Container, path: string): Promise<boolean> {
  const asked = `/containers/${Id}/archive?path=${encodeURIComponent(path)}`;
  const response = await openEngine(asked, AbortSignal.timeout(ANSWER_MS), 'HEAD');
  if (response === undefined) return false;
  const header = Buffer.from(String(response.resume().headers['x-docker-container-path-stat']), 'base64');
  const { size, mode } = JSON.parse(header.toString()) as Record<'size' | 'mode', number>;
  return size > 0 && (mode & NOT_REGULAR) === 0;
}

/** A file as the container sees it, also while that is stopped. `undefined` unless it is a regular file. */
export async function readContainerFile({ Id }: Container, path: string): Promise<Buffer | undefined> {
  const tar = await readEngine(`/containers/${Id}/archive?path=${encodeURIComponent(path)}`);
  for (let at = 0; tar !== undefined && at + TAR_BLOCK <= tar.length; ) {
    const size = Number.parseInt(tar.toString('latin1', at + 124, at + 136), 8);
    const type = tar[at + 156];
    at += TAR_BLOCK;
    if (type === '0'.charCodeAt(0)) return tar.subarray(at, at + size);
    // Only a header with further attributes may come first.
    if (type !== 'x'.charCodeAt(0)) return undefined;
    at += Math.ceil(size / TAR_BLOCK) * TAR_BLOCK;
  }
  return undefined;
}

/** Resolves to its exit status, as `docker exec` would. */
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
