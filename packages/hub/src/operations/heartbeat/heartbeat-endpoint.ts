/**
 * The HTTP layer for heartbeats, the requests in which each agent reports its state and fetches changes. It reads and
 * validates the body, applies rate limits and records metrics, while `receiveHeartbeat` does the rest. A report that is
 * unchanged is taken from a cache instead of being sent and parsed again.
 *
 * Heartbeats bypass Fastify and use the bare HTTP server. Every host sends one every few seconds, and a framework would
 * cost as much as the work itself (bench/heartbeat.ts).
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { RollcallError } from '@rollcall/core/errors';
import { parseJson } from '@rollcall/core/json';
import { type HeartbeatBody, REPORT_HEADER, routes } from '@rollcall/protocol';
import type { Sender } from '../../access/authentication/authenticate.ts';
import { tooMany } from '../../http/anonymous-limit.ts';
import { lingerOnClose, readBody } from '../../http/connections.ts';
import { type ErrorAnswer, toErrorAnswer } from '../../http/errors.ts';
import type { Hub } from '../../hub.ts';
import { refuseOldAgent } from '../../legacy/old-agents.ts';
import { receiveHeartbeat } from './heartbeat.ts';
import { createSenderLimit } from './heartbeat-limit.ts';
import { admitBody } from './large-heartbeats.ts';
import { ReportCache } from './report-cache.ts';

/** Checks a value against the schema, as compiled by Fastify. */
export interface BodyCheck {
  (value: unknown): unknown;
  readonly errors?: readonly { readonly instancePath?: string; readonly message?: string }[] | null;
}

type HeartbeatEndpoint = (request: IncomingMessage, response: ServerResponse) => void;

/** Returns whether the request is for the heartbeat route. */
export function isHeartbeat({ method, url }: IncomingMessage): boolean {
  return url === routes.heartbeat.path && method === routes.heartbeat.method;
}

/**
 * Returns the request handler for heartbeats. It turns errors into HTTP error responses. `compileCheck` is called at
 * the first heartbeat, because Fastify has no schema compiler before it is ready.
 */
export function createHeartbeatEndpoint(hub: Hub, compileCheck: () => BodyCheck): HeartbeatEndpoint {
  const { clock, counts, log, registry } = hub;
  const limit = createSenderLimit(registry);
  const reports = new ReportCache();
  let check: BodyCheck | undefined;
  let requests = 0;
  return (request, response) => {
    requests += 1;
    const requestId = `heartbeat-${requests}`;
    check ??= compileCheck();
    const parse = check;
    const startedAt = clock.monotonic();
    let waitedMs = 0;
    let digest: string | undefined;
    receiveHeartbeat(hub, request, async (sender) => {
      let body = reports.restore(request, sender);
      let nowMs = clock.monotonic();
      const maxBytes = admitBody(sender, Number(request.headers['content-length'] ?? 0), nowMs);
      if (body === undefined) {
        let bytes = readBody(request, maxBytes);
        if (bytes instanceof Promise) {
          bytes = await bytes;
          waitedMs = clock.monotonic() - nowMs;
          nowMs += waitedMs;
        }
        body = parseBody(parse, bytes, sender);
        digest = reports.store(request, sender, body, bytes.length);
      }
      const retryMs = limit(sender, body.instance, request.socket.remoteAddress ?? '', nowMs);
      if (retryMs > 0) throw tooMany(retryMs);
      return body;
    }).then(
      (text) => {
        counts.heartbeatSeconds.observe((clock.monotonic() - startedAt - waitedMs) / 1_000);
        counts.add('heartbeats', 'ok');
        // Set this header only on success. A refusal must not reveal that the sender passed authentication.
        if (digest !== undefined) response.setHeader(REPORT_HEADER, digest);
        sendText(response, text);
      },
      (error: unknown) => {
        counts.add('heartbeats', resultOf(error));
        sendError(response, toErrorAnswer(log, error, { requestId, route: routes.heartbeat.path }));
      },
    );
  };
}

function parseBody(check: BodyCheck, bytes: Buffer, sender: Sender): HeartbeatBody {
  const body = parseJson(bytes);
  refuseOldAgent(sender, body);
  if (check(body) !== true) {
    const { instancePath, message } = check.errors?.[0] ?? {};
    throw new RollcallError('malformed_request', { at: instancePath || '/', expected: message ?? '' });
  }
  return body as unknown as HeartbeatBody;
}

function sendText(response: ServerResponse, text: string): void {
  const bytes = Buffer.byteLength(text);
  response.writeHead(200, ['content-type', 'application/json; charset=utf-8', 'content-length', String(bytes)]);
  // For pure ASCII, latin1 gives the same bytes and skips UTF-8 encoding.
  response.end(text, bytes === text.length ? 'latin1' : 'utf8');
}

function sendError(response: ServerResponse, { status, headers, body }: ErrorAnswer): void {
  if (headers['connection'] === 'close' && response.socket !== null) lingerOnClose(response.socket);
  response.writeHead(status, { ...headers, 'content-length': Buffer.byteLength(body) });
  response.end(body);
}

/** Maps an error to its metric label. */
function resultOf(error: unknown): string {
  if (!(error instanceof RollcallError)) return 'internal';
  return error.code === 'unauthenticated' ? 'refused' : error.code;
}
