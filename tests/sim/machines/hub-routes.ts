/** Passes simulated requests to the hub's real handlers. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { utf8 } from '@rollcall/core/bytes';
import { errorTable, RollcallError } from '@rollcall/core/errors';
import type { TransportAnswer } from '@rollcall/core/ports';
import {
  certifyHost,
  challengeAnyHost,
  type createHeartbeatEndpoint,
  createSignedTime,
  type Hub,
  joinHost,
  leaveFleet,
  proveKey,
  toErrorAnswer,
  whoAmI,
} from '@rollcall/hub/parts';
import { type CertificateBody, type ChallengeBody, type KeyProofBody, REPORT_HEADER } from '@rollcall/protocol';
import { type Connection, connectionOf } from './connections.ts';
import { type Request, readJson } from './exchange.ts';

export async function handle(
  hub: Hub,
  endpoint: ReturnType<typeof createHeartbeatEndpoint>,
  request: Request,
  end: (answer: TransportAnswer) => void,
): Promise<void> {
  if (request.path === '/v1/heartbeat') return sendHeartbeat(endpoint, request, connectionOf(hub, request), end);
  const at = { requestId: 'r', route: request.path };
  try {
    end(json(await route(hub, request)));
  } catch (error) {
    const { status, headers, body } = toErrorAnswer(hub.log, error, at);
    end({ status, headers, body: utf8(body) });
  }
}

function route(hub: Hub, request: Request): Promise<unknown> {
  const { path, body, from } = request;
  const call = { authorization: request.headers['authorization'], from, checkRateLimit: () => undefined };
  switch (path) {
    case '/v1/join':
      return joinHost(hub, readJson(body) as Parameters<typeof joinHost>[1], from);
    case '/v1/leave':
      return leaveFleet(
        hub,
        requestOf(request, connectionOf(hub, request).socket),
        readJson(body) as Parameters<typeof leaveFleet>[2],
      );
    case '/v1/time':
      return Promise.resolve(createSignedTime(hub)(readJson(body) as { nonce: string }, from));
    case '/v1/challenge':
      return challengeAnyHost(hub, readJson(body) as ChallengeBody);
    case '/v1/certificates':
      return certifyHost(hub, { body: readJson(body) as CertificateBody, ...call });
    case '/v1/key-proof':
      return proveKey(hub, { body: readJson(body) as KeyProofBody, ...call });
    case '/v1/whoami':
      return whoAmI(hub, requestOf(request, connectionOf(hub, request).socket));
    case '/v1/trust-bundle':
      return Promise.resolve(hub.authorities.bundle);
    default:
      return Promise.reject(new RollcallError('not_found'));
  }
}

/** Leaves out an unchanged body, like the agent's `sendBody`. This happens after the network, so that checks see every body. */
async function sendHeartbeat(
  endpoint: ReturnType<typeof createHeartbeatEndpoint>,
  request: Request,
  connection: Connection,
  end: (answer: TransportAnswer) => void,
): Promise<void> {
  const { socket, confirmed } = connection;
  if (request.report === undefined) return throughEndpoint(endpoint, request, socket, end);
  const { digest, seq, sentAt } = request.report;
  // A real connection has one request at a time, so one that overlaps this one gets no confirmation to rely on.
  connection.confirmed = undefined;
  let needsBody = confirmed !== digest;
  if (!needsBody) {
    const headers = { ...request.headers, [REPORT_HEADER]: `${digest} ${seq} ${sentAt}`, 'content-length': '0' };
    await throughEndpoint(endpoint, { ...request, headers, body: new Uint8Array() }, socket, (answer) => {
      if (answer.status === 200) connection.confirmed = digest;
      needsBody = answer.status === errorTable.report_required.status;
      if (!needsBody) end(answer);
    });
  }
  if (!needsBody) return;
  const headers = { ...request.headers, [REPORT_HEADER]: digest };
  await throughEndpoint(endpoint, { ...request, headers }, socket, (answer) => {
    if (answer.status === 200) connection.confirmed = answer.headers[REPORT_HEADER];
    end(answer);
  });
}

/** Calls the real endpoint with minimal versions of Node's request and response. */
function throughEndpoint(
  endpoint: ReturnType<typeof createHeartbeatEndpoint>,
  from: Request,
  socket: object,
  end: (answer: TransportAnswer) => void,
): Promise<void> {
  return new Promise((resolve) => {
    const on = (event: string, heard: (part?: Uint8Array) => void) => {
      if (event === 'data') heard(from.body);
      if (event === 'end') heard();
    };
    let head: { status: number; headers: Record<string, string> } = { status: 0, headers: {} };
    const response = {
      setHeader: (name: string, value: string) => {
        head.headers[name] = value;
      },
      writeHead: (status: number, sent: Record<string, string>) => {
        const { 'content-length': _length, ...rest } = sent;
        head = { status, headers: { ...head.headers, ...rest } };
      },
      end: (text: string) => {
        end({ ...head, body: utf8(text) });
        resolve();
      },
    };
    endpoint(Object.assign(requestOf(from, socket), { on }), response as unknown as ServerResponse);
  });
}

/** Has only the fields that the hub reads. */
export function requestOf(
  { headers, tokens, from }: Pick<Request, 'headers' | 'tokens' | 'from'>,
  socket: object = { remoteAddress: from },
): IncomingMessage {
  const rawHeaders = [...Object.entries(headers), ...tokens.map((token) => ['x-node-token', token])].flat();
  const known = tokens.length === 0 ? headers : { ...headers, 'x-node-token': tokens.join(', ') };
  return { headers: known, rawHeaders, socket } as unknown as IncomingMessage;
}

function json(value: unknown): TransportAnswer {
  return {
    status: 200,
    headers: { 'content-type': 'application/json; charset=utf-8' },
    body: utf8(JSON.stringify(value)),
  };
}
