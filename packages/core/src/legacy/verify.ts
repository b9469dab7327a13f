/**
 * The exports that `@rollcall/core/verify` had in release e74c039, kept for compatibility. They are "guards" with which
 * a Node service checks the shared token in each request, for `node:http`, Fastify and Fetch-style servers. New
 * services should use `@rollcall/client/middleware`, which also reports which versions their callers send.
 */
import { utf8 } from '../bytes.ts';
import { isRollcallError } from '../errors.ts';
import {
  createTokenVerifier as create,
  type TokenRole,
  type TokenSet,
  type TokenVerifier,
  type VerifiedToken,
} from '../verify/token.ts';

export interface CountingVerifier extends TokenVerifier {
  /** Returns how many tokens of each role this verifier has accepted. */
  hits(): Readonly<Record<TokenRole, number>>;
}

/**
 * Creates a verifier for the token set that also counts accepted tokens. Throws `weak_secret` or `malformed_token` if
 * the set has a value that must never be accepted, such as an empty one.
 */
export function createTokenVerifier(set: TokenSet): CountingVerifier {
  const verifier = create(set);
  const hits = { current: 0, next: 0, retiring: 0 };
  return {
    verify(presented) {
      const verified = verifier.verify(presented);
      hits[verified.role] += 1;
      return verified;
    },
    hits: () => ({ ...hits }),
  };
}

export interface GuardOptions {
  /** The header with the token. Default: `x-node-token`. */
  readonly header?: string;
  /** Exact paths that need no token. Default: `/healthz`, `/readyz` and `/version`. */
  readonly open?: readonly string[];
}

/** A request on which a guard has stored the verified token. Requests for open paths have none. */
export interface Guarded {
  rollcall?: VerifiedToken | undefined;
}

export interface TokenRefusal {
  readonly status: number;
  readonly contentType: string;
  readonly body: string;
}

/** The response to every refused request. */
export const tokenRefusal: TokenRefusal = {
  status: 401,
  contentType: 'application/json',
  body: '{"error":"node token invalid"}',
};

export interface NodeRequest extends Guarded {
  readonly url?: string | undefined;
  readonly originalUrl?: string;
  readonly baseUrl?: string;
  readonly rawHeaders: readonly string[];
}

export interface NodeResponse {
  writeHead(status: number, headers: Record<string, string | number>): { end(body: string): unknown };
}

export type NodeMiddleware = (request: NodeRequest, response: NodeResponse, next: () => void) => void;

/**
 * Returns middleware for `node:http`, Connect and Express. It sets `request.rollcall` and continues if the token is
 * valid, continues without it for an open path, and otherwise responds with `tokenRefusal`. WebSocket upgrades bypass
 * middleware, so check those separately.
 */
export function nodeMiddleware(verifier: TokenVerifier, options: GuardOptions = {}): NodeMiddleware {
  const guard = createGuard(verifier, options);
  const { status, contentType, body } = tokenRefusal;
  return (request, response, next) => {
    // A handler that is mounted at /v1 sees /v1/healthz as /healthz, so both forms of the path must be open.
    const routed = `${request.baseUrl ?? ''}${request.url ?? ''}`;
    const result = guard([routed, request.originalUrl ?? routed], request.rawHeaders);
    request.rollcall = result === 'refused' ? undefined : result;
    if (result !== 'refused') next();
    else response.writeHead(status, { 'content-type': contentType, 'content-length': body.length }).end(body);
  };
}

export interface FastifyGuardedRequest extends Guarded {
  readonly raw: { readonly url?: string | undefined; readonly rawHeaders: readonly string[] };
}

export interface FastifyGuardedReply {
  code(status: number): unknown;
  header(name: string, value: string): unknown;
  send(body: Uint8Array): unknown;
}

export interface FastifyGuardedInstance {
  hasRequestDecorator(name: string): boolean;
  decorateRequest(name: 'rollcall', value: null): unknown;
  addHook(
    name: 'onRequest',
    hook: (request: FastifyGuardedRequest, reply: FastifyGuardedReply, done: () => void) => void,
  ): unknown;
}

export type FastifyGuardPlugin = (instance: FastifyGuardedInstance, options: unknown, done: () => void) => void;

/**
 * Returns a plugin that checks the token for the Fastify instance that registers it and all its children, before any
 * body is read. It sets `request.rollcall`, or responds with `tokenRefusal`.
 */
export function fastifyPlugin(verifier: TokenVerifier, options: GuardOptions = {}): FastifyGuardPlugin {
  const guard = createGuard(verifier, options);
  const plugin: FastifyGuardPlugin = (instance, _options, done) => {
    if (!instance.hasRequestDecorator('rollcall')) instance.decorateRequest('rollcall', null);
    instance.addHook('onRequest', (request, reply, proceed) => {
      const result = guard([request.raw.url ?? ''], request.raw.rawHeaders);
      if (result === 'refused') {
        reply.code(tokenRefusal.status);
        reply.header('content-type', tokenRefusal.contentType);
        // Fastify would add a charset to the content type of a string.
        reply.send(utf8(tokenRefusal.body));
        return;
      }
      if (result !== undefined) request.rollcall = result;
      proceed();
    });
    done();
  };
  // Without `skip-override`, Fastify gives the plugin its own scope, which has no routes to guard.
  return Object.assign(plugin, {
    [Symbol.for('skip-override')]: true,
    [Symbol.for('fastify.display-name')]: 'rollcall-token',
  });
}

export type GuardedHandler<More extends readonly unknown[]> = (
  request: Request,
  verified: VerifiedToken | undefined,
  ...more: More
) => Response | Promise<Response>;

/**
 * Wraps a handler that turns a `Request` into a `Response`. The handler receives the verified token, or `undefined` for
 * an open path. A request without a valid token is answered with `tokenRefusal` instead.
 */
export function fetchGuard<More extends readonly unknown[]>(
  verifier: TokenVerifier,
  handler: GuardedHandler<More>,
  options: GuardOptions = {},
): (request: Request, ...more: More) => Promise<Response> {
  const guard = createGuard(verifier, options);
  const { status, contentType, body } = tokenRefusal;
  return async (request, ...more) => {
    const result = guard([new URL(request.url).pathname], [...request.headers].flat());
    if (result === 'refused') return new Response(body, { status, headers: { 'content-type': contentType } });
    return handler(request, result, ...more);
  };
}

/**
 * Returns the verified token, `refused`, or `undefined` if all targets are open paths. `rawHeaders` alternates names
 * and values.
 */
type Guard = (targets: readonly string[], rawHeaders: readonly string[]) => VerifiedToken | 'refused' | undefined;

/** Creates the check that all guards share. Throws a `TypeError` for an invalid header name or open path. */
function createGuard(verifier: TokenVerifier, options: GuardOptions): Guard {
  const header = (options.header ?? 'x-node-token').toLowerCase();
  if (!/^[!#$%&'*+.^_`|~0-9a-z-]+$/.test(header)) throw new TypeError('token guard: invalid header name');
  const open = [...(options.open ?? ['/healthz', '/readyz', '/version'])];
  if (!open.every((path) => /^\/[^?#]*$/.test(path))) throw new TypeError('token guard: invalid open path');
  return (targets, rawHeaders) => {
    if (targets.every((target) => open.includes(target.split('?', 1)[0] ?? ''))) return undefined;
    const [value = '', second] = rawHeaders.filter(
      (_, at) => at % 2 === 1 && rawHeaders[at - 1]?.toLowerCase() === header,
    );
    try {
      // A request with two token headers is refused, because a proxy and the service may disagree on which one counts.
      return verifier.verify(second === undefined ? value : '');
    } catch (error) {
      if (isRollcallError(error, 'unauthenticated')) return 'refused';
      throw error;
    }
  };
}
