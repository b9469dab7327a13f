/**
 * The HTTP server that the agent runs for each registered service. On `/v1/check`, the service or its proxy asks
 * whether a caller's token is valid (a check call). On `POST /v1/usage`, the service reports which versions its callers
 * have sent. The service's Unix socket serves both routes, and its optional loopback address serves only check calls.
 */
import { once } from 'node:events';
import { unlink } from 'node:fs/promises';
import { createServer, type RequestListener, type Server, type ServerResponse } from 'node:http';
import { type ErrorCode, errorTable, isRollcallError, RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { Log } from '@rollcall/core/ports';
import { type ConnectionLimit, parseListenAddress } from '@rollcall/protocol';
import type { CheckAnswer } from '../../services/check-caller.ts';
import type { ServiceRequests, ServiceSockets, ServiceTokenFile } from '../../services/service-ports.ts';
import { causeOf } from '../../state/files-on-disk.ts';
import type { Accounts } from '../../token-files/ports.ts';
import { harden, httpOptions, type ServerPorts } from '../listener/host-server.ts';
import { listenPrivately } from '../sockets/listen-privately.ts';
import { readBody } from '../sockets/read-body.ts';
import { reportFailure } from '../system/failure-code.ts';

/**
 * The header limit of a check call, which carries all headers of the caller. By default, nginx accepts 32 KiB of
 * headers and Envoy 60 KiB, and many sites allow more.
 */
export const CHECK_HEADER_BYTES = 131_072;

/**
 * Opens the service's Unix socket and, if configured, its loopback address. If either fails, it closes both and rejects
 * with `check_port_not_held` for the address, with a specific error for a bad path or owner, and otherwise with
 * `service_socket_failed`.
 */
export async function openServiceSockets(
  ports: ServerPorts & { readonly accounts: Accounts },
  tokenFile: ServiceTokenFile,
  requests: ServiceRequests,
): Promise<ServiceSockets> {
  const { socket, listen } = tokenFile.service;
  const servers: Server[] = [];
  let hasSocketFile = false;
  const serve = async (name: string, answered: AnsweredRequests, bind: (server: Server) => Promise<unknown>) => {
    const server = createServer({ ...httpOptions, maxHeaderSize: CHECK_HEADER_BYTES }).on('error', () => undefined);
    server.on('request', createServiceHandler(answered, harden(server, name, ports), ports.log));
    servers.push(server);
    await bind(server);
  };
  const close = async () => {
    if (hasSocketFile) await unlink(socket).catch(() => undefined);
    hasSocketFile = false;
    await Promise.all(servers.map((server) => closeServer(server)));
  };
  try {
    await serve(socket, requests, (server) => listenPrivately(server, { ...tokenFile, socket }, ports.accounts));
    hasSocketFile = true;
    if (listen !== undefined) {
      const { host, port } = parseListenAddress(listen);
      // No usage reports over TCP: any local user could connect and invent callers that block a rotation.
      const bind = (server: Server) => once(server.listen({ host, port }), 'listening');
      await serve(listen, { check: requests.check }, bind).catch((error: unknown) => {
        throw new RollcallError('check_port_not_held', { cause: causeOf(error) }, { cause: error });
      });
    }
  } catch (error) {
    await close();
    if (isRollcallError(error)) throw error;
    throw new RollcallError('service_socket_failed', { socket, cause: causeOf(error) }, { cause: error });
  }
  return { close };
}

function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    server.closeAllConnections();
  });
}

/** Also matches subpaths, because some proxies append the path of the original request. */
const CHECK = /^\/v1\/check(?:[/?]|$)/;
const USAGE = '/v1/usage';

type AnsweredRequests = Pick<ServiceRequests, 'check'> & Partial<ServiceRequests>;

function createServiceHandler(
  { check, reportUsage, refuseUsage }: AnsweredRequests,
  limit: ConnectionLimit,
  log: Log,
): RequestListener {
  return (request, response) => {
    const { url = '', method, socket, rawHeaders } = request;
    const reply = (answer: CheckAnswer) => {
      if (answer.status < 300) limit.keep(socket);
      send(response, answer);
    };
    if (CHECK.test(url)) {
      const answer = check(rawHeaders, socket.remoteAddress ?? 'unix', url);
      if (!(answer instanceof Promise)) reply(answer);
      else answer.then(reply, () => response.destroy());
      return;
    }
    if (url !== USAGE || method !== 'POST' || reportUsage === undefined) {
      send(response, problem('not_found'));
      return;
    }
    readBody(request, limits.usageBodyBytes).then(
      (body) => reply(usageAnswer(reportUsage, body, log)),
      (error: unknown) => {
        if (isRollcallError(error, 'too_large')) refuseUsage?.();
        send(response, problem(isRollcallError(error) ? error.code : 'malformed_request'));
      },
    );
  };
}

function usageAnswer(reportUsage: ServiceRequests['reportUsage'], body: Uint8Array, log: Log): CheckAnswer {
  try {
    reportUsage(body);
    return { status: 204, headers: [], body: '' };
  } catch (error) {
    return problem(reportFailure(log, USAGE, error));
  }
}

/** Returns the `application/problem+json` response for an error code. */
function problem(code: ErrorCode): CheckAnswer {
  const { status, text, hint } = errorTable[code];
  const body = JSON.stringify({ type: 'about:blank', title: text, status, code, hint });
  return { status, headers: ['Content-Type', 'application/problem+json'], body };
}

function send(response: ServerResponse, { status, headers, body }: CheckAnswer): void {
  response.on('error', () => undefined);
  response.writeHead(status, headers as string[]);
  response.end(body);
}
