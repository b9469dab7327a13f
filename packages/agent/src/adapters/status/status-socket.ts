/** The agent's own Unix socket: users who can enter the state directory can ask for the status. */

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
  readonly describe: () => AgentStatusAnswer;
  readonly lease: LeaseWatch;
  /** Throws if the configuration is invalid. */
  readonly reload: () => Promise<AgentReloadAnswer>;
  /** Throws if the hub does not let the host leave. */
  readonly leave?: () => Promise<{ host: string }>;
  /** Throws if the inventory is invalid. */
  readonly setInventory: (value: JsonValue) => void;
  /** Throws if there is nothing to probe. With a name, probes only that service. */
  readonly probe?: (service?: string) => Promise<AgentProbeAnswer>;
  readonly diagnose?: () => Promise<AgentDiagnosis>;
  readonly search?: () => Promise<SearchAnswer>;
  /** Throws if the request is invalid. */
  readonly askTurn?: (request: JsonValue) => TurnAnswer;
  /** Serves the host's own routes, which require the same credentials as over TCP. */
  readonly handle?: RequestListener;
}

/** The caller must hold the directory lock, because this replaces any existing socket. */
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

/** Serves only the inventory and the lease, to a program that must not enter the state directory. */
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

/** Queries the running agent. Throws `agent_not_running`, `agent_no_answer`, `file_unreadable` or `malformed_json`. */
export async function askStatus(directory: string): Promise<AgentStatusAnswer> {
  const { json } = await ask(directory, routes.agentStatus);
  return decode.anyObject(json, 'status') as JsonValue & AgentStatusAnswer;
}

/** Throws the same errors as `askStatus`, or the error that the agent returned. */
export async function askReload(directory: string): Promise<AgentReloadAnswer> {
  return (await callRoute(directory, routes.agentReload)) as JsonValue & AgentReloadAnswer;
}

export async function askLeave(directory: string): Promise<{ host: string }> {
  return (await callRoute(directory, routes.agentLeave)) as { host: string };
}

export async function askDiagnosis(directory: string): Promise<AgentDiagnosis> {
  return (await callRoute(directory, routes.diagnoseAgent)) as JsonValue & AgentDiagnosis;
}

export async function askSearch(directory: string): Promise<SearchAnswer> {
  return (await callRoute(directory, routes.agentSearch)) as JsonValue & SearchAnswer;
}

export async function askTurn(directory: string, turn: TurnRequest): Promise<TurnAnswer> {
  return (await callRoute(directory, routes.agentTurn, JSON.stringify(turn))) as JsonValue & TurnAnswer;
}

export async function askProbe(directory: string, service?: string): Promise<AgentProbeAnswer> {
  const query = service === undefined ? '' : `?${new URLSearchParams({ service })}`;
  return (await callRoute(directory, {
    ...agentRoutes.probe,
    path: `${agentRoutes.probe.path}${query}`,
  })) as JsonValue & AgentProbeAnswer;
}

async function callRoute(directory: string, route: Route, sent?: string): Promise<JsonValue> {
  const { status, json } = await ask(directory, route, sent);
  const { code, problems } = decode.anyObject(json, 'answer');
  if (status === 200) return json;
  // An older agent without this route returns a 404 with no error code.
  if (typeof code !== 'string' || !Object.hasOwn(errorTable, code))
    throw new RollcallError('hub_answer_unusable', { status });
  throw new RollcallError(code as ErrorCode, Array.isArray(problems) ? { problems: problems.map(String) } : {});
}

function createLocalServer(
  agent: StatusAgent,
  served: readonly Route[],
  log: Log,
  handleOthers?: RequestListener,
): Server {
  const server = createServer(httpOptions, (asked, answer) => {
    const path = asked.url?.split('?', 1)[0];
    const route = served.find((each) => each.path === path);
    if (route === undefined && handleOthers !== undefined) {
      handleOthers(asked, answer);
      return;
    }
    respond(agent, asked, route, log).then(
      ({ status, json }) => {
        const headers = { 'content-type': 'application/json', 'cache-control': 'no-store', connection: 'close' };
        answer.writeHead(status, headers).end(JSON.stringify(json));
      },
      () => answer.destroy(),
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
  { describe, reload, probe, setInventory, lease, leave, diagnose, search, askTurn: holdTurn }: StatusAgent,
  asked: IncomingMessage,
  route: Route | undefined,
  log: Log,
): Promise<Answered> {
  if (route === undefined) return { status: 404, json: { status: 404 } };
  if (asked.method !== route.method) return { status: 405, json: { status: 405 } };
  if (route === routes.agentStatus) return { status: 200, json: describe() };
  if (route === agentRoutes.lease) return { status: 200, json: lease.read() };
  try {
    if (route === routes.agentReload) return { status: 200, json: await reload() };
    if (route === routes.agentLeave && leave !== undefined) return { status: 200, json: await leave() };
    if (route === routes.diagnoseAgent && diagnose !== undefined) return { status: 200, json: await diagnose() };
    if (route === routes.agentSearch && search !== undefined) return { status: 200, json: await search() };
    if (route === routes.agentTurn && holdTurn !== undefined)
      return { status: 200, json: holdTurn(parseJson(await readBody(asked, limits.inventoryBytes))) };
    if (route === agentRoutes.setInventory) {
      setInventory(parseJson(await readBody(asked, limits.inventoryBytes)));
      return { status: 200, json: {} };
    }
    if (probe === undefined) throw new RollcallError('listener_not_configured');
    const service = new URLSearchParams(asked.url?.split('?')[1]).get('service') ?? undefined;
    return { status: 200, json: await probe(service) };
  } catch (error) {
    // A client that hangs up in mid-request is no fault of the agent.
    const code = error === asked.errored ? 'malformed_request' : reportFailure(log, route.path, error);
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

/** The command of a check can time out with each version, and a test of the agent may still be running. */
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

/** The agent has the socket open in these cases. `EAGAIN` means that its queue of connections is full. */
const UNANSWERED: readonly string[] = ['ETIMEDOUT', 'EAGAIN', 'unknown'];

/** Returns the error for a failed request. Callers treat only `agent_not_running` as a stopped agent. */
function explainFailure(file: string, cause: string, error: unknown): RollcallError {
  if (UNANSWERED.includes(cause)) return new RollcallError('agent_no_answer', { file, cause }, { cause: error });
  const isForeign = cause === 'EACCES' || cause === 'EPERM';
  const hint = isForeign
    ? 'Run the command as the agent’s user: `sudo -u USER rollcall …`.'
    : errorTable.agent_not_running.hint.replace('DIR', () => shellWord(dirname(file)));
  const code = isForeign ? 'file_unreadable' : 'agent_not_running';
  return new RollcallError(code, { file, cause, hint }, { cause: error });
}
