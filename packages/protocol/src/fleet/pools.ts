/**
 * Routes and schemas for pools, which are merged into the table in `routes.ts`. A pool is a named group of hosts that
 * join with the pool's token, or with a platform JWT that matches the pool's JWT rule. In an ephemeral pool, hosts that
 * stop sending heartbeats expire, and then count as vanished.
 */

import { limits } from '@rollcall/core/limits';
import { type Static, Type } from 'typebox';
import { count, heartbeatBody } from '../heartbeat/heartbeat.ts';
import { membership } from '../schema/membership.ts';
import { nullable } from '../schema/nullable.ts';
import { revocation } from '../schema/revocation.ts';
import { get, nothing, post } from '../schema/route.ts';
import {
  hostId,
  hostPattern,
  name,
  networkAddress,
  sentence,
  serviceIdentity,
  shownOnce,
  time,
} from '../schema/text-kinds.ts';
import { jwtRule } from './jwt-rule.ts';

/** Whether the services and callers of vanished hosts stop a rotation, or only cause a warning. */
const vanishedHosts = Type.Optional(Type.Union([Type.Literal('stop'), Type.Literal('warn')]));

/** Changes to a pool. An absent field keeps its value, and `null` turns the setting off. */
const poolSettings = Type.Object({
  /** The ids with which hosts may join, such as `web-*`. */
  hosts: Type.Optional(hostPattern()),
  maxHosts: Type.Optional(count(1)),
  /** Makes the pool ephemeral: hosts may leave, and the hub removes those that are silent for this long. */
  expireAfterMs: Type.Optional(nullable(count(1))),
  vanishedHosts,
  jwt: Type.Optional(nullable(jwtRule)),
  /** Registered hosts to add. A host is in at most one pool, so this removes it from its previous pool. */
  addHosts: Type.Optional(Type.Array(hostId(), { maxItems: limits.importedHosts })),
  removeHosts: Type.Optional(Type.Array(hostId(), { maxItems: limits.importedHosts })),
  revokeTokens: Type.Optional(Type.Boolean()),
});
export type PoolSettings = Static<typeof poolSettings>;

const poolRow = Type.Object({
  name: name(),
  hosts: hostPattern(),
  maxHosts: count(1),
  expireAfterMs: nullable(count(1)),
  /** Absent for a pool that release 0.3.0 created. In such a pool, vanished services only cause a warning. */
  vanishedHosts,
  jwt: nullable(jwtRule),
  members: count(),
  /** The number of active members that have missed heartbeats. */
  silent: count(),
  /** No member expires at the moment, because many members stopped sending heartbeats at the same time. */
  expiryPaused: Type.Boolean(),
  /** The secrets that members receive, including the shared tokens that are assigned to all hosts. */
  secrets: Type.Array(name()),
  identities: Type.Array(serviceIdentity()),
  /** The valid pool tokens, newest first. */
  tokens: Type.Array(Type.Object({ issuedBy: sentence(), expiresAt: time() })),
  /**
   * The joins that the responding hub replica has refused since it started: the latest for each cause, newest first.
   */
  refusedJoins: Type.Array(Type.Object({ cause: sentence(), count: count(1), at: time(), address: networkAddress() })),
});
export type PoolRow = Static<typeof poolRow>;

const poolTokenBody = Type.Object({
  tokenLifetimeMs: Type.Optional(count(1)),
  /** How long the previous token still works, at most. */
  overlapMs: Type.Optional(count()),
});
export type PoolTokenBody = Static<typeof poolTokenBody>;

const poolTokenAnswer = Type.Object({ token: shownOnce(), expiresAt: time(), previousExpiresAt: nullable(time()) });
export type PoolTokenAnswer = Static<typeof poolTokenAnswer>;

const listPoolsAnswer = Type.Object({
  pools: Type.Array(poolRow),
  /** Pools whose database row is damaged. */
  unreadable: Type.Array(name()),
});

const leaveAnswer = Type.Object({ host: hostId() });

export const poolRoutes = {
  listPools: get('operator', '/v1/pools', 'viewer', 'List pools', listPoolsAnswer),
  addPool: post(
    'operator',
    '/v1/pools',
    'operator',
    'Add a pool',
    Type.Object({ name: name(), ...poolSettings.properties }),
    poolRow,
  ),
  showPool: get('operator', '/v1/pools/:name', 'viewer', 'Show a pool', poolRow),
  setPool: post(
    'operator',
    '/v1/pools/:name',
    'operator',
    'Change a pool’s settings or members',
    poolSettings,
    revocation(poolRow),
  ),
  issuePoolToken: post(
    'operator',
    '/v1/pools/:name/token',
    'operator',
    'Issue or replace a pool token',
    poolTokenBody,
    revocation(poolTokenAnswer),
  ),
  expirePool: post(
    'operator',
    '/v1/pools/:name/expire',
    'operator',
    'Immediately remove the hosts of an ephemeral pool that have stopped sending heartbeats',
    nothing,
    Type.Object({
      expired: Type.Array(hostId()),
      /** Rotations were waiting for hosts that the hub lost in a restore from backup, and no longer wait for them. */
      endedWait: Type.Optional(Type.Boolean()),
    }),
  ),
  removePool: post(
    'operator',
    '/v1/pools/:name/remove',
    'operator',
    'Remove an empty pool',
    nothing,
    revocation(Type.Object({ name: name() })),
  ),
  leave: post(
    'fleet',
    '/v1/leave',
    'host',
    'Send a last heartbeat, and leave an ephemeral pool',
    Type.Object({
      ...heartbeatBody.properties,
      /** Only the agent stops, so the host may return with its key. */
      keepsKey: Type.Optional(Type.Boolean()),
      /** The token files whose services may keep running after the agent stops. */
      stillRunning: Type.Optional(Type.Array(name(), { maxItems: limits.secretsPerHost })),
    }),
    Type.Object({ ...leaveAnswer.properties, membership: Type.Optional(membership) }),
  ),
  agentLeave: post('agent', '/v1/leave', 'local', 'Leave the fleet', nothing, leaveAnswer),
} as const;
