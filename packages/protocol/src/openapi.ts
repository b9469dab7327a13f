/** Renders the route table as OpenAPI 3.1, for `/v1/openapi.json` and `docs/reference/openapi.json`. */
import { limits } from '@rollcall/core/limits';
import type { TSchema } from 'typebox';
import { operatorRoles } from './access/operators.ts';
import { agentRoutes } from './agent/agent-listener.ts';
import { addHostAnswer, hostChangeAnswer, hostRow } from './fleet/hosts.ts';
import { pendingPin, pinChangeAnswer } from './fleet/pins.ts';
import { envelope, hubKeyRecord } from './heartbeat/heartbeat.ts';
import { routes } from './routes.ts';
import { agentProblem, problem, unauthenticatedBody } from './schema/problem.ts';
import { type Listener, nothing, type Route, type RouteAuth } from './schema/route.ts';
import { rotationRow, rotationStatus } from './secrets/rotations.ts';
import { secretRow } from './secrets/secrets.ts';
import { version } from './version.ts';

export interface OpenApiDocument {
  readonly openapi: string;
  readonly [field: string]: unknown;
}

/**
 * Returns the OpenAPI document for the hub's routes in `table`. The agent's routes have their own document, because the
 * agent's `/v1/status` collides with the hub's.
 */
export function createOpenApi(table: Readonly<Record<string, Route>> = routes): OpenApiDocument {
  const described = Object.entries(table).filter(([, { listener }]) => listener !== 'agent');
  return {
    openapi: '3.1.0',
    info: {
      title: 'Rollcall hub',
      version,
      description:
        'Both sides ignore unknown fields. Bytes are unpadded base64url, fingerprints are lowercase hex, times are RFC 3339 in UTC, and numbers are integers below 2^53. Duplicate JSON keys are rejected. docs/reference/protocol.md describes what is signed and encrypted.',
      license,
    },
    tags: listeners.map(({ tag, description }) => ({ name: tag, description })),
    paths: describePaths(described),
    components: {
      schemas: Object.fromEntries(Object.entries(components).map(([name, schema]) => [name, bareSchema(schema, name)])),
      securitySchemes,
    },
  };
}

/** Returns the OpenAPI document for the routes that the agent serves to programs on its own host. */
export function createAgentOpenApi(): OpenApiDocument {
  const described = Object.entries<Route>({ ...routes, ...agentRoutes }).filter(([, { auth }]) => auth === 'local');
  return {
    openapi: '3.1.0',
    info: { title: 'Rollcall agent', version, license },
    tags: [
      {
        name: 'agent',
        description:
          'Plain HTTP on agent.sock in the state directory, for root and the agent’s user. The sockets in daemon_api serve only the inventory and the lease.',
      },
    ],
    paths: describePaths(described),
    components: { schemas: { Problem: bareSchema(agentProblem) } },
  };
}

function describePaths(described: readonly (readonly [name: string, route: Route])[]): object {
  const paths: Record<string, Record<string, unknown>> = {};
  for (const [name, route] of described) {
    const path = route.path.replace(PARAMETER, '{$1}');
    paths[path] = { ...paths[path], [route.method.toLowerCase()]: describeRoute(name, route) };
  }
  return paths;
}

const license = { name: 'Apache-2.0', identifier: 'Apache-2.0' } as const;

const listeners: readonly { readonly tag: Exclude<Listener, 'agent'>; readonly description: string }[] = [
  { tag: 'fleet', description: 'TLS 1.3, for agents.' },
  { tag: 'operator', description: 'A Unix socket protected by file permissions, or TCP with operator tokens.' },
  { tag: 'dashboard', description: 'For browsers. Also serves the operator routes to signed-in sessions.' },
  { tag: 'metrics', description: 'Plain HTTP, loopback by default.' },
];

/** Schemas that several routes share. The document defines each one once, and refers to it with `$ref`. */
const components: Readonly<Record<string, TSchema>> = {
  AddedHost: addHostAnswer,
  Envelope: envelope,
  HostChange: hostChangeAnswer,
  HostRow: hostRow,
  HubKey: hubKeyRecord,
  PendingPin: pendingPin,
  PinChange: pinChangeAnswer,
  Problem: problem,
  Rotation: rotationRow,
  RotationStatus: rotationStatus,
  Secret: secretRow,
};

const names: ReadonlyMap<unknown, string> = new Map(Object.entries(components).map(([name, schema]) => [schema, name]));

const securitySchemes = {
  hostBearer: {
    type: 'http',
    scheme: 'bearer',
    description:
      'Either a token derived from the master key (rcb_…), with the host id in X-Rollcall-Host, or a host token (rch_…), which needs no host id.',
  },
  hostId: { type: 'apiKey', in: 'header', name: 'X-Rollcall-Host' },
  operatorToken: {
    type: 'http',
    scheme: 'bearer',
    description: 'An operator token (rco_…), required over TCP. The Unix socket requires no token.',
  },
  csrfToken: {
    type: 'apiKey',
    in: 'header',
    name: 'X-CSRF-Token',
    description: 'Valid only together with the cookie from the same response of POST /v1/sign-in.',
  },
} as const;

function securityOf(auth: RouteAuth): readonly Readonly<Record<string, readonly string[]>>[] {
  switch (auth) {
    case 'host':
      return [{ hostBearer: [], hostId: [] }];
    case 'session':
      return [{ csrfToken: [] }];
    case 'viewer':
    case 'control-plane':
    case 'operator':
    case 'admin':
      return [{ operatorToken: [] }, {}];
    default:
      return [];
  }
}

const PARAMETER = /:([a-z]+)/g;

function describeRoute(name: string, route: Route): Readonly<Record<string, unknown>> {
  const { auth, listener, summary, body } = route;
  const isRole = operatorRoles.some((role) => role === auth);
  return {
    operationId: name,
    tags: [listener],
    summary,
    ...(isRole ? { description: `Requires the ${auth} role or higher.` } : {}),
    security: securityOf(auth),
    ...parametersOf(route),
    ...(body === nothing ? {} : { requestBody: { required: true, content: json(body) } }),
    responses: {
      ...(route.answer === nothing
        ? { 303: { description: 'A redirect.' } }
        : { 200: { description: 'Done.', content: contentOf(route) } }),
      ...(auth === 'open' || auth === 'public' || auth === 'local' ? {} : { 401: unauthenticated }),
      default: {
        description: 'An error. See docs/reference/errors.md for the codes.',
        content: {
          [listener === 'agent' ? 'application/json' : 'application/problem+json']: { schema: reference('Problem') },
        },
      },
    },
  };
}

const unauthenticated = {
  description: 'Authentication failed. The response is identical for every cause.',
  content: { 'application/json': { schema: { const: JSON.parse(unauthenticatedBody) as unknown } } },
} as const;

function parametersOf({ path, query }: Route): { readonly parameters?: readonly unknown[] } {
  const inPath = [...path.matchAll(PARAMETER)].map(([, name]) => ({
    name,
    in: 'path',
    required: true,
    schema: { type: 'string', maxLength: limits.hostIdCharacters },
  }));
  const { properties = {} } = query as { readonly properties?: Readonly<Record<string, TSchema>> };
  const fields = Object.entries(properties);
  const inQuery = fields.map(([name, schema]) => ({ name, in: 'query', required: false, schema: bareSchema(schema) }));
  const parameters = [...inPath, ...inQuery];
  return parameters.length === 0 ? {} : { parameters };
}

function contentOf({ listener, isStream, answer }: Route): Readonly<Record<string, unknown>> {
  if (listener === 'metrics') return { 'text/plain': {} };
  return isStream ? { 'text/event-stream': { schema: bareSchema(answer) } } : json(answer);
}

function json(schema: TSchema): Readonly<Record<string, unknown>> {
  return { 'application/json': { schema: bareSchema(schema) } };
}

function reference(name: string): { readonly $ref: string } {
  return { $ref: `#/components/schemas/${name}` };
}

/**
 * Returns a copy of a schema without Rollcall's `kind` annotations, and with references in place of shared schemas.
 * `own` is the name of the shared schema that is being defined, which must not become a reference to itself.
 */
function bareSchema(value: unknown, own?: string): unknown {
  if (Array.isArray(value)) return value.map((item) => bareSchema(item));
  if (typeof value !== 'object' || value === null) return value;
  const name = names.get(value);
  if (name !== undefined && name !== own) return reference(name);
  const fields = Object.entries(value).filter(([key, item]) => !(key === 'kind' && typeof item === 'string'));
  return Object.fromEntries(fields.map(([key, item]) => [key, bareSchema(item)]));
}
