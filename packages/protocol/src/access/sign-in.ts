/**
 * Defines the hub's HTTP routes for signing in to the dashboard, and which operator routes a dashboard session may
 * call. An operator creates a one-time sign-in link, and the browser exchanges the code in that link for a session.
 * Signing in through OpenID Connect finishes with a redirect to such a link.
 */
import { Type } from 'typebox';
import { count } from '../heartbeat/heartbeat.ts';
import { revocation } from '../schema/revocation.ts';
import { get, nothing, post, type Route } from '../schema/route.ts';
import { proof, sentence, shownOnce, time } from '../schema/text-kinds.ts';
import { operatorRole } from './operators.ts';

const session = { name: sentence(200), role: operatorRole, expiresAt: time() };
const ended = Type.Object({ ended: count() });

export const signInRoutes = {
  createSignInLink: post(
    'operator',
    '/v1/sign-in-links',
    'viewer',
    'Create a one-time link to the dashboard, with at most the caller’s role',
    Type.Object({ role: Type.Optional(operatorRole) }),
    Type.Object({ url: shownOnce(), expiresAt: time() }),
  ),
  endSessions: post(
    'operator',
    '/v1/sessions/end',
    'admin',
    'Revoke the dashboard sessions and sign-in links of one user, or of all users with `*`',
    Type.Object({ name: sentence(200) }),
    revocation(ended),
  ),
  signInMethods: get(
    'dashboard',
    '/v1/sign-in',
    'public',
    'List the available sign-in methods',
    Type.Object({ oidc: Type.Boolean() }),
  ),
  signIn: post(
    'dashboard',
    '/v1/sign-in',
    'self-proving',
    'Exchange the code in a sign-in link for a session',
    Type.Object({ code: proof() }),
    Type.Object({ ...session, csrfToken: shownOnce() }),
  ),
  showSession: get('dashboard', '/v1/session', 'session', 'Show the current session', Type.Object(session)),
  signOut: post('dashboard', '/v1/sign-out', 'session', 'Sign out of the current session', nothing, ended),
  startOidc: get('dashboard', '/v1/oidc/start', 'public', 'Redirect to the OpenID provider', nothing),
  finishOidc: get(
    'dashboard',
    '/v1/oidc/callback',
    'public',
    'Handle the callback from the OpenID provider, and redirect to a sign-in link',
    nothing,
  ),
} as const;

/** The paths of the write operations that the dashboard offers. The hub also restricts the request bodies of some. */
const pageChanges: ReadonlySet<string> = new Set([
  ...['suspend', 'resume', 'evict', 'recover'].map((verb) => `/v1/hosts/:host/${verb}`),
  ...['approve', 'reject'].map((verb) => `/v1/pins/:host/${verb}`),
  ...['advance', 'pause', 'resume', 'rollback', 'exclude'].map((verb) => `/v1/rotations/:id/${verb}`),
  ...['scan', 'dismiss', 'enable', 'disable', 'policy'].map((verb) => `/v1/secrets/:name/${verb}`),
  '/v1/rotations',
  '/v1/rehearsals',
]);

/**
 * Returns whether a dashboard session may call this operator route: any GET, and the writes in `pageChanges`. A session
 * is easier to steal than an operator token, so it is allowed less.
 */
export function isOpenToSessions({ method, path }: Route): boolean {
  return method === 'GET' || pageChanges.has(path);
}
