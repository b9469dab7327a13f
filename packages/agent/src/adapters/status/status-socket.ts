/**
 * The server and the client of the agent's control socket, a Unix socket in its state directory. Commands such as
 * `rollcall agent status` use the `ask…` functions to query or control the running agent. The control routes need no
 * credential, because only the agent's user and root can open the socket.
 *
 * `serveDaemon` opens an additional socket with only two routes, for other programs on the host.
 */

import { chmod, rename, unlink } from 'node:fs/promises';
import { createServer, type IncomingMessage, type RequestListener, request, type Server } from 'node:http';
import type { Server as NetServer } from 'node:net';
import { dirname } from 'node:path';
import { type ErrorCode, errorTable, isRollcallError, RollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import { type JsonValue, parseJson } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import type { Log } from '@rollcall/core/ports';
import { type Answer, exchange, readAnswer } from '@rollcall/platforms/internal/exchange';
import {
  type AgentProbeAnswer,
  type AgentReloadAnswer,
  type AgentStatusAnswer,
  type AnswerOf,
  agentRoutes,
  type Route,
  routes,
  type SocketConfig,
  shellWord,
} from '@rollcall/protocol';
import { keepSocketFile } from '@rollcall/protocol/adapters/file-info';
import type { AgentDiagnosis } from '@rollcall/protocol/internal/platform-checks';
import type { TurnAnswer, TurnRequest } from '@rollcall/protocol/internal/units';
import type { LeaseWatch } from '../../hub/lease.ts';
import { SOCKET_NAME, systemCode, unwritable } from '../../state/files-on-disk.ts';
import { harden, httpOptions, type ServerPorts } from '../listener/host-server.ts';
import { listenPrivately } from '../sockets/listen-privately.ts';
import { readBody } from '../sockets/read-body.ts';
import { assertSocketPath } from '../sockets/unix-socket-path.ts';
import { reportFailure } from '../system/failure-code.ts';

type SearchAnswer = AnswerOf<typeof routes.agentSearch>;

export interface StatusSocket {
  close(): Promise<void>;
}

/** Handlers for the requests on the socket. */
export interface StatusAgent {
  /** Returns the agent's status. */
  readonly describe: () => AgentStatusAnswer;
  /** The host's lease, which is its right to run work for the operator's control plane. */
  readonly lease: LeaseWatch;
  /** Reloads the configuration. Throws if it is invalid. */
  readonly reload: () => Promise<AgentReloadAnswer>;
  /** Removes this host from the hub. Throws if the hub does not let the host leave. */
  readonly leave?: () => Promise<{ host: string }>;
  /** Sets the capacity that the host reports. Throws if the inventory is invalid. */
  readonly setInventory: (value: JsonValue) => void;
  /** Sends test requests to the listener and all services, or to one service. Throws if there is nothing to probe. */
  readonly probe?: (service?: string) => Promise<AgentProbeAnswer>;
  /** Checks the agent's access to its secret stores and issuers. */
  readonly diagnose?: () => Promise<AgentDiagnosis>;
  /** Scans the host for copies of its secrets now. */
  readonly search?: () => Promise<SearchAnswer>;
  /** Handles a request for a restart slot (a "turn"), the hub's permission to restart. Throws if it is invalid. */
  readonly askTurn?: (request: JsonValue) => TurnAnswer;
  /** Serves the host's own routes, which require the same credentials as over TCP. */
  readonly handle?: RequestListener;
}

/**
 * Starts serving the control socket in the state directory. Throws `state_unwritable` or `disk_full` if the socket
 * cannot be created. The caller must hold the directory lock, because this replaces any existing socket.
 */
export async function serveStatus(directory: string, agent: StatusAgent, ports: ServerPorts): Promise<StatusSocket> {
  const path = `${directory}/${SOCKET_NAME}`;
  const temporary = `${directory}/.status`;
  assertSocketPath(path);
  const server = createLocalServer(agent, localRoutes, ports.log, agent.handle);
  harden(server, path, ports);
  const bind = async (listener: NetServer) => {
    await unlink(temporary).catch(() => undefined);
    await listen(listener, temporary);
    // Restrict access before the socket appears under its final name.
    await chmod(temporary, 0o600);
    await rename(temporary, path);
  };
  try {
    await bind(server);
    keepSocketFile(server, path, bind);
  } catch (error) {
    server.close();
    throw unwritable(path, error);
  }
  return { close: () => close(server, path) };
}

/**
 * Starts a socket that serves only the inventory and the lease, for a program that must not have access to the state
 * directory. Rejects if the socket cannot be created.
 */
export async function serveDaemon(config: SocketConfig, agent: StatusAgent, ports: ServerPorts): Promise<StatusSocket> {
  const server = createLocalServer(agent, daemonRoutes, ports.log).on('error', () => undefined);
  harden(server, config.socket, ports);
  await listenPrivately(server, config);
  return { close: () => close(server, config.socket) };
}

async function close(server: Server, path: string): Promise<void> {
  await unlink(path).catch(() => undefined);
  server.closeAllConnections();
  await new Promise<void>((resolve) => server.close(() => resolve()));
}

/**
 * Resolves to the status of the agent whose state is in `directory`. Throws `agent_not_running`, `agent_no_answer` if
 * the agent is running but does not answer in time, `file_unreadable` if this user may not open the socket, or
 * `malformed_json`.
 */
export async function askStatus(directory: string): Promise<AgentStatusAnswer> {
  const { json } = await ask(directory, routes.agentStatus);
  return decode.anyObject(json, 'status') as JsonValue & AgentStatusAnswer;
}

/** Makes the agent reload its configuration. Throws like `askStatus`, or throws the error that the agent returned. */
export async function askReload(directory: string): Promise<AgentReloadAnswer> {
  return (await callRoute(directory, routes.agentReload)) as JsonValue & AgentReloadAnswer;
}

/** Makes the agent remove its host from the hub, and resolves to the host's name. Throws like `askReload`. */
export async function askLeave(directory: string): Promise<{ host: string }> {
  return (await callRoute(directory, routes.agentLeave)) as { host: string };
}

/** Makes the agent check its access to its secret stores and issuers. Throws like `askReload`. */
export async function askDiagnosis(directory: string): Promise<AgentDiagnosis> {
  return (await callRoute(directory, routes.diagnoseAgent)) as JsonValue & AgentDiagnosis;
}

/** Makes the agent scan the host for copies of its secrets, and resolves to the result. Throws like `askReload`. */
export async function askSearch(directory: string): Promise<SearchAnswer> {
  return (await callRoute(directory, routes.agentSearch)) as JsonValue & SearchAnswer;
}

/** Sends the agent a request for a restart slot, and resolves to its answer. Throws like `askReload`. */
export async function askTurn(directory: string, turn: TurnRequest): Promise<TurnAnswer> {
  return (await callRoute(directory, routes.agentTurn, JSON.stringify(turn))) as JsonValue & TurnAnswer;
}

/** Makes the agent probe `service`, or else its listener and all services. Throws like `askReload`. */
export async function askProbe(directory: string, service?: string): Promise<AgentProbeAnswer> {
  const query = service === undefined ? '' : `?${new URLSearchParams({ service })}`;
  return (await callRoute(directory, {
    ...agentRoutes.probe,
    path: `${agentRoutes.probe.path}${query}`,
  })) as JsonValue & AgentProbeAnswer;
}

/**
 * Resolves to the JSON body of a 200 response. Throws the agent's error code for any other status, or
 * `hub_answer_unusable` if the response has no known code.
 */
async function callRoute(directory: string, route: Route, sent?: string): Promise<JsonValue> {
  const { status, json } = await ask(directory, route, sent);
  const { code, problems } = decode.anyObject(json, 'answer');
  if (status === 200) return json;
  // An older agent without this route returns a 404 with no error code.
  if (typeof code !== 'string' || !Object.hasOwn(errorTable, code))
    throw new RollcallError('hub_answer_unusable', { status });
  throw new RollcallError(code as ErrorCode, Array.isArray(problems) ? { problems: problems.map(String) } : {});
}

/** Creates a server for the routes in `served`. Other paths go to `handleOthers`, or receive a 404 without it. */
function createLocalServer(
  agent: StatusAgent,
  served: readonly Route[],
  log: Log,
  handleOthers?: RequestListener,
): Server {
  const server = createServer(httpOptions, (incoming, response) => {
    const path = incoming.url?.split('?', 1)[0];
    const route = served.find((each) => each.path === path);
    if (route === undefined && handleOthers !== undefined) {
      handleOthers(incoming, response);
      return;
    }
    respond(agent, incoming, route, log).then(
      ({ status, json }) => {
        const headers = { 'content-type': 'application/json', 'cache-control': 'no-store', connection: 'close' };
        response.writeHead(status, headers).end(JSON.stringify(json));
      },
      () => response.destroy(),
    );
  });
  return server;
}

const daemonRoutes: readonly Route[] = [agentRoutes.setInventory, agentRoutes.lease];

/** These routes need no credential beyond access to the socket. */
const localRoutes: readonly Route[] = [
  routes.agentStatus,
  routes.agentReload,
  routes.agentLeave,
  routes.diagnoseAgent,
  routes.agentSearch,
  routes.agentTurn,
  agentRoutes.probe,
  ...daemonRoutes,
];

interface Answered {
  readonly status: number;
  readonly json: unknown;
}

async function respond(
  { describe, reload, probe, setInventory, lease, leave, diagnose, search, askTurn: requestRestartSlot }: StatusAgent,
  incoming: IncomingMessage,
  route: Route | undefined,
  log: Log,
): Promise<Answered> {
  if (route === undefined) return { status: 404, json: { status: 404 } };
  if (incoming.method !== route.method) return { status: 405, json: { status: 405 } };
  if (route === routes.agentStatus) return { status: 200, json: describe() };
  if (route === agentRoutes.lease) return { status: 200, json: lease.read() };
  try {
    if (route === routes.agentReload) return { status: 200, json: await reload() };
    if (route === routes.agentLeave && leave !== undefined) return { status: 200, json: await leave() };
    if (route === routes.diagnoseAgent && diagnose !== undefined) return { status: 200, json: await diagnose() };
    if (route === routes.agentSearch && search !== undefined) return { status: 200, json: await search() };
    if (route === routes.agentTurn && requestRestartSlot !== undefined)
      return { status: 200, json: requestRestartSlot(parseJson(await readBody(incoming, limits.inventoryBytes))) };
    if (route === agentRoutes.setInventory) {
      setInventory(parseJson(await readBody(incoming, limits.inventoryBytes)));
      return { status: 200, json: {} };
    }
    // Only the probe route remains, unless the optional handler of another route is missing.
    if (probe === undefined) throw new RollcallError('listener_not_configured');
    const service = new URLSearchParams(incoming.url?.split('?')[1]).get('service') ?? undefined;
    return { status: 200, json: await probe(service) };
  } catch (error) {
    // A client that hangs up in mid-request is no fault of the agent.
    const code = error === incoming.errored ? 'malformed_request' : reportFailure(log, route.path, error);
    const problems = isRollcallError(error) ? (error.details['problems'] ?? []) : [];
    const { status, text: title, hint } = errorTable[code];
    return { status, json: { status, code, title, hint, problems } };
  }
}

function listen(server: NetServer, path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(path, () => resolve());
  });
}

async function ask(
  directory: string,
  route: Route,
  sent?: string,
): Promise<{ readonly status: number; readonly json: JsonValue }> {
  const socketPath = `${directory}/${SOCKET_NAME}`;
  assertSocketPath(socketPath);
  const { status, body } = await send(socketPath, route, sent);
  return { status, json: parseJson(body) };
}

/** Returns how long to wait for an answer. Even the status can take many seconds on a busy host. */
function timeoutMs(route: Route): number {
  if (route === routes.agentSearch) return limits.scanMs + limits.operatorCallMs;
  if (route.path.startsWith(agentRoutes.probe.path)) return PROBE_MS;
  return limits.operatorCallMs;
}

/** Allows for a check command that times out for each version, after a test that the agent is already running. */
const PROBE_MS = 300_000;

const ANSWER_MAX_BYTES = 67_108_864; // 64 MiB

async function send(socketPath: string, route: Route, body?: string): Promise<Answer> {
  const signal = AbortSignal.timeout(timeoutMs(route));
  try {
    const sent = request({ socketPath, path: route.path, method: route.method });
    return await exchange(sent, {
      signal,
      send: (unsent) => unsent.end(body),
      read: (response) => readAnswer(response, ANSWER_MAX_BYTES),
    });
  } catch (error) {
    const cause = signal.aborted ? 'ETIMEDOUT' : (systemCode(error) ?? 'unknown');
    throw explainFailure(socketPath, cause, error);
  }
}

/** Failures that do not show that the agent has stopped. `EAGAIN` means that its queue of connections is full. */
const UNANSWERED: readonly string[] = ['ETIMEDOUT', 'EAGAIN', 'unknown'];

/** Returns the error for a failed request. Callers treat only `agent_not_running` as a stopped agent. */
function explainFailure(file: string, cause: string, error: unknown): RollcallError {
  if (UNANSWERED.includes(cause)) return new RollcallError('agent_no_answer', { file, cause }, { cause: error });
  const isDenied = cause === 'EACCES' || cause === 'EPERM';
  const hint = isDenied
    ? 'Run the command as the agent’s user: `sudo -u USER rollcall …`.'
    : errorTable.agent_not_running.hint.replace('DIR', () => shellWord(dirname(file)));
  const code = isDenied ? 'file_unreadable' : 'agent_not_running';
  return new RollcallError(code, { file, cause, hint }, { cause: error });
}
