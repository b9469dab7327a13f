/**
 * The operator API's routes for hosts, which are merged into the table in `routes.ts`. Each entry gives the listener,
 * the path, the lowest role that may call it, a summary and the schemas. Most of the schemas are in `hosts.ts`.
 */

import { type Static, type TString, Type } from 'typebox';
import { ceilingsAnswer, ceilingsBody } from '../heartbeat/inventory.ts';
import { reclaimAnswer } from '../heartbeat/leases.ts';
import { revocation } from '../schema/revocation.ts';
import { get, nothing, post, put } from '../schema/route.ts';
import { hostId, shownOnce, time, word } from '../schema/text-kinds.ts';
import { compromiseRoutes } from './compromises.ts';
import {
  addHostAnswer,
  addHostBody,
  evictBody,
  hostChangeAnswer,
  hostRow,
  hostTokenAnswer,
  hostTokenRow,
  importHostsAnswer,
  importHostsBody,
  joinTokenAnswer,
  joinTokenBody,
  listHostsAnswer,
  listHostsQuery,
  rejoinBody,
  showHostAnswer,
} from './hosts.ts';

/** The fields of a host whose changes cause an event. */
export const watchedFields = ['status', 'liveness', 'authFailing', 'inventory', 'ceilings', 'lease'] as const;

/** An event of `GET /v1/events`. The stream sends every host, then `synced`, and then each change. */
export const fleetEvent = Type.Union([
  Type.Object({
    type: Type.Literal('host'),
    /** The fields that have changed. Empty if this stream has not sent the host before. */
    changed: Type.Array(Type.Enum(watchedFields)),
    host: hostRow,
  }),
  Type.Object({ type: Type.Literal('removed'), id: hostId() }),
  Type.Object({ type: Type.Literal('synced') }),
]);
export type FleetEvent = Static<typeof fleetEvent>;

/** A text without control characters, because hosts and the audit log display it. */
const label = (): TString =>
  Type.String({ kind: 'sentence', minLength: 1, maxLength: 255, pattern: '^[^\\x00-\\x1f\\x7f-\\x9f]*$' });

const signOnBody = Type.Object({
  user: label(),
  /** What the user may use on the host. Only the host's program interprets it. */
  resource: Type.Optional(label()),
});

const signOnAnswer = Type.Object({ token: shownOnce(), id: word(), expiresAt: time() });

export const hostRoutes = {
  listHosts: {
    ...get('operator', '/v1/hosts', 'viewer', 'List hosts, one page at a time', listHostsAnswer),
    query: listHostsQuery,
  },
  addHost: post('operator', '/v1/hosts', 'operator', 'Add a host to the registry', addHostBody, addHostAnswer),
  showHost: get('operator', '/v1/hosts/:host', 'viewer', 'Show a host', showHostAnswer),
  events: {
    ...get('operator', '/v1/events', 'viewer', 'Stream all hosts, then their changes', fleetEvent),
    isStream: true,
  },
  setCeilings: put(
    'operator',
    '/v1/hosts/:host/ceilings',
    'operator',
    'Replace the capacity ceilings of a host',
    ceilingsBody,
    ceilingsAnswer,
  ),
  rejoinHost: post(
    'operator',
    '/v1/hosts/:host/rejoin',
    'operator',
    'Issue a new join token',
    rejoinBody,
    addHostAnswer,
  ),
  issueJoinToken: post(
    'operator',
    '/v1/join-tokens',
    'operator',
    'Issue one join token for many hosts',
    joinTokenBody,
    joinTokenAnswer,
  ),
  issueHostToken: post(
    'operator',
    '/v1/hosts/:host/tokens',
    'operator',
    'Issue an additional host token',
    nothing,
    hostTokenAnswer,
  ),
  revokeHostToken: post(
    'operator',
    '/v1/hosts/:host/tokens/:id/revoke',
    'operator',
    'Revoke a host token',
    nothing,
    revocation(hostTokenRow),
  ),
  evictHost: post(
    'operator',
    '/v1/hosts/:host/evict',
    'operator',
    'Evict a host and revoke all its credentials',
    evictBody,
    hostChangeAnswer,
  ),
  importHosts: post(
    'operator',
    '/v1/host-imports',
    'operator',
    'Add many hosts to the registry',
    importHostsBody,
    importHostsAnswer,
  ),
  suspendHost: post('operator', '/v1/hosts/:host/suspend', 'operator', 'Suspend a host', nothing, hostChangeAnswer),
  resumeHost: post(
    'operator',
    '/v1/hosts/:host/resume',
    'operator',
    'Resume a suspended host',
    nothing,
    hostChangeAnswer,
  ),
  reclaimHost: post(
    'operator',
    '/v1/hosts/:host/reclaim',
    'control-plane',
    'Reclaim an expired lease and raise its fencing number',
    nothing,
    reclaimAnswer,
  ),
  issueSignOn: post(
    'operator',
    '/v1/hosts/:host/sign-on',
    'control-plane',
    'Issue a token that lets a user sign in at a host',
    signOnBody,
    signOnAnswer,
  ),
  unbanHost: post(
    'operator',
    '/v1/hosts/:host/unban',
    'operator',
    'Allow an evicted host to rejoin',
    nothing,
    hostChangeAnswer,
  ),
  removeHost: post(
    'operator',
    '/v1/hosts/:host/remove',
    'operator',
    'Remove a host from the registry',
    nothing,
    hostChangeAnswer,
  ),
  ...compromiseRoutes,
} as const;
