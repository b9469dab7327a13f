/**
 * Schemas for the operator routes that add, list, show and change hosts. `host-routes.ts` defines the routes.
 *
 * A join token is a short-lived token with which a host registers once. A host token identifies one host.
 * The pin is the hub's record of a host's public key. The incarnation is a counter for each host, and increasing it
 * invalidates the host's earlier credentials.
 */

import { refusalReasons } from '@rollcall/core/auth-methods';
import { limits } from '@rollcall/core/limits';
import { type Static, Type } from 'typebox';
import { count, position } from '../heartbeat/heartbeat.ts';
import { ceilings, inventoryRow } from '../heartbeat/inventory.ts';
import { hostLease } from '../heartbeat/leases.ts';
import { nullable } from '../schema/nullable.ts';
import { openAccess } from '../schema/open-access.ts';
import { revocation } from '../schema/revocation.ts';
import {
  fingerprint,
  hostId,
  name,
  networkAddress,
  sentence,
  serviceIdentity,
  shownOnce,
  time,
  word,
} from '../schema/text-kinds.ts';
import { authMethod, authMethodRow } from './auth-methods.ts';
import { dependentRow } from './dependent-row.ts';
import { revertedRow } from './owners.ts';

export const hostStatus = Type.Union([
  Type.Literal('invited'),
  Type.Literal('active'),
  Type.Literal('suspended'),
  Type.Literal('evicted'),
  Type.Literal('removed'),
]);
export type HostStatus = Static<typeof hostStatus>;

/**
 * Why the hub trusts a pinned key: a join token vouched for it, it was the first key seen, or an operator approved it.
 */
export const trustSource = Type.Union([
  Type.Literal('join-token'),
  Type.Literal('first-use'),
  Type.Literal('operator'),
]);
export type TrustSource = Static<typeof trustSource>;

/** The algorithm of a host key: `x-wing` or `x25519`. A hub of release 0.1.0 omits it, and has only X25519 keys. */
export const hostKeySuite = Type.Optional(word());

export const addHostBody = Type.Object({
  host: hostId(),
  /** Where the host accepts connections. A host without an address is outbound-only. */
  address: Type.Optional(networkAddress()),
  /** A host of an imported fleet: active immediately, with no join token. */
  existing: Type.Optional(Type.Boolean()),
  /** A host without an agent: active immediately, with a host token instead of a join token. */
  token: Type.Optional(Type.Boolean()),
  /** Lifetime of the join token. */
  tokenLifetimeMs: Type.Optional(count(1)),
});
export type AddHostBody = Static<typeof addHostBody>;

/** Other hosts that need a new join token, because they shared one with this host. Absent if there are none. */
const revokedJoinTokens = Type.Optional(Type.Array(hostId()));

/** Contains a join token with its expiry, a host token (which never expires), or neither for an imported host. */
export const addHostAnswer = Type.Object({
  host: hostId(),
  incarnation: count(1),
  token: Type.Optional(shownOnce()),
  expiresAt: Type.Optional(time()),
  revokedJoinTokens,
});
export type AddHostAnswer = Static<typeof addHostAnswer>;

/** One join token for many hosts, each of which can use it once. */
export const joinTokenBody = Type.Object({
  /** A pattern such as `web-[1-40],db-1`. Hosts that are not in the registry are added. */
  hosts: sentence(limits.hostPatternCharacters),
  tokenLifetimeMs: Type.Optional(count(1)),
});
export type JoinTokenBody = Static<typeof joinTokenBody>;

export const joinTokenAnswer = Type.Object({
  token: shownOnce(),
  expiresAt: time(),
  /** The number of hosts that can join with the token. */
  invited: count(1),
  /** The hosts in the pattern that have already joined, and so cannot use the token. */
  joined: Type.Array(hostId()),
});
export type JoinTokenAnswer = Static<typeof joinTokenAnswer>;

export const hostTokenRow = Type.Object({
  /** Unique per host. Reveals nothing about the token. */
  id: word(),
  issuedAt: time(),
  seenAt: nullable(time()),
});
export type HostTokenRow = Static<typeof hostTokenRow>;

export const hostTokenAnswer = Type.Object({ host: hostId(), incarnation: count(1), id: word(), token: shownOnce() });
export type HostTokenAnswer = Static<typeof hostTokenAnswer>;

export const hostRow = Type.Object({
  id: hostId(),
  status: hostStatus,
  /** Absent if the host is in no pool. */
  pool: Type.Optional(name()),
  /** `null` if the host is outbound-only, or if its database row cannot be read. */
  address: nullable(networkAddress()),
  authMethod: nullable(word()),
  /** When the client certificate in the host's last heartbeat expires. */
  certificateExpiresAt: nullable(time()),
  fresh: Type.Boolean(),
  /**
   * `fresh`: the host sent a heartbeat recently. `stale`: it did not. `unconfirmed`: the hub has just started, and has
   * not heard from the host yet.
   */
  liveness: Type.Union([Type.Literal('fresh'), Type.Literal('unconfirmed'), Type.Literal('stale')]),
  /** The host is active, its heartbeats are missing, and the hub refuses heartbeats in its name. */
  authFailing: Type.Boolean(),
  inventory: nullable(inventoryRow),
  ceilings,
  lastSeenAt: nullable(time()),
  /** `null` if the host has never had a lease. */
  lease: nullable(hostLease),
  pin: nullable(Type.Object({ fingerprint: fingerprint(), trustSource, suite: hostKeySuite })),
  pending: Type.Boolean(),
  incarnation: count(1),
  /** For each secret, the highest version with which the host has authenticated in its current incarnation. */
  proven: Type.Record(name(), Type.Object({ epoch: count(), version: count(1) })),
  skewMs: nullable(Type.Integer()),
  flags: Type.Array(word()),
});
export type HostRow = Static<typeof hostRow>;

/** One page of a list of hosts, sorted by id. */
export const hostsQuery = Type.Object({
  /** The cursor: `next` from the previous page. */
  after: Type.Optional(hostId()),
});

export const listHostsQuery = Type.Object({
  ...hostsQuery.properties,
  pool: Type.Optional(name()),
  /** `true`: only hosts that are active and fresh. `false`: only the others. */
  fresh: Type.Optional(Type.Union([Type.Literal('true'), Type.Literal('false')])),
});

export const listHostsAnswer = Type.Object({
  hosts: Type.Array(hostRow),
  /** Absent on the last page. */
  next: Type.Optional(hostId()),
});
export type ListHostsAnswer = Static<typeof listHostsAnswer>;

/**
 * The versions of one secret that a host should accept and send. `wanted` identifies the hub's current assignment, and
 * `acked` the last one that the host confirmed.
 */
const assignmentRow = Type.Object({
  secret: name(),
  wanted: position,
  acked: nullable(position),
  /** The host has confirmed the wanted revision. */
  isApplied: Type.Optional(Type.Boolean()),
  accept: Type.Array(count(1)),
  send: count(1),
});

/**
 * A shared token that was unassigned from the host. The host may still use the token until it confirms that it has
 * deleted it.
 */
const releasedRow = Type.Object({ secret: name(), wanted: position, acked: nullable(position) });

/** Tables in which this host has a corrupt or forged row. `host rejoin` replaces such rows. */
export const unreadableRows = Type.Array(word());

/** Requests in a host's name that the hub refused for one reason. Anyone can send such a request. */
const refusedRequest = Type.Object({
  reason: Type.Enum(refusalReasons),
  count: count(1),
  /** This field and the next two describe the latest request. */
  at: time(),
  authMethod,
  address: networkAddress(),
});
export type RefusedRequest = Static<typeof refusedRequest>;

/**
 * A problem that a host last reported with one of its token files. The names and the code come from the host, and
 * `message` and `hint` from the hub.
 */
const tokenFileProblem = Type.Object({
  name: name(),
  /** The path, if this is a managed file: a user's own file in which the agent replaces only the secret. */
  path: Type.Optional(sentence()),
  secret: name(),
  code: word(),
  message: sentence(),
  hint: sentence(),
});
export type TokenFileProblem = Static<typeof tokenFileProblem>;

export const showHostAnswer = Type.Object({
  host: hostRow,
  seenFrom: nullable(networkAddress()),
  agentVersion: nullable(word()),
  /** `null` if the host's row is unreadable. */
  addedAt: nullable(time()),
  assignments: Type.Array(assignmentRow),
  /** Tokens that the host has yet to delete. Older hubs omit this field. */
  released: Type.Optional(Type.Array(releasedRow)),
  /** Whether an eviction must be followed by a rotation of the master key. Older hubs omit this field. */
  knowsMaster: Type.Optional(Type.Boolean()),
  identities: Type.Optional(Type.Array(serviceIdentity())),
  /** Valid host tokens. */
  tokens: Type.Array(hostTokenRow),
  /** A join token that is neither used nor expired. `issuedBy` is `null` if version 0.1.0 issued it. */
  joinToken: Type.Optional(Type.Object({ issuedBy: nullable(sentence(100)), expiresAt: time() })),
  /** The effective auth method rules for this host. */
  authMethods: Type.Array(authMethodRow),
  /** The deliveries of secrets that the host has refused, and why. */
  refused: Type.Array(Type.Object({ secret: name(), reason: word() })),
  /** The host's services, stores and issuers that rely on a secret. Older hubs omit this field. */
  dependents: Type.Optional(Type.Array(dependentRow)),
  /** The versions that each service accepted in its last probe. Absent if no service was probed. */
  probes: Type.Optional(Type.Array(Type.Object({ secret: name(), service: name(), accepts: Type.Array(count(1)) }))),
  tokenFileProblems: Type.Optional(Type.Array(tokenFileProblem)),
  /** The secrets for which the host has gone back to an older version. Absent if there are none. */
  reverted: Type.Optional(Type.Array(revertedRow)),
  /** Disabled versions of shared tokens that the host may still accept. Omitted if the list is empty. */
  unconfirmed: Type.Optional(Type.Array(Type.Object({ secret: name(), version: count(1) }))),
  /** The requests that the responding hub replica has refused since it started, newest first. Older hubs omit this. */
  refusedRequests: Type.Optional(Type.Array(refusedRequest)),
  unreadable: unreadableRows,
});
export type ShowHostAnswer = Static<typeof showHostAnswer>;

export const rejoinBody = Type.Object({ tokenLifetimeMs: Type.Optional(count(1)) });

export const evictBody = Type.Object({ ban: Type.Optional(Type.Boolean()) });

/** Deliberately loose, so that the hub can report errors per row. */
const importedHost = Type.Object({
  host: sentence(200),
  address: Type.Optional(sentence(300)),
  existing: Type.Optional(Type.Boolean()),
});

/** Adds all hosts or none. */
export const importHostsBody = Type.Object({
  hosts: Type.Array(importedHost, { minItems: 1, maxItems: limits.importedHosts }),
  /** Validate every row without changing anything. */
  dryRun: Type.Boolean(),
});
export type ImportHostsBody = Static<typeof importHostsBody>;

export const importHostsAnswer = Type.Object({
  /** In request order. Rejected rows have `code` and `hint`. */
  rows: Type.Array(
    Type.Object({
      host: sentence(200),
      outcome: Type.Union([Type.Literal('added'), Type.Literal('would_add'), Type.Literal('refused')]),
      code: Type.Optional(word()),
      hint: Type.Optional(sentence()),
    }),
  ),
  added: count(),
  refused: count(),
});
export type ImportHostsAnswer = Static<typeof importHostsAnswer>;

/** The result of changing a host's status. */
export const hostChangeAnswer = revocation(
  Type.Object({
    host: hostId(),
    status: hostStatus,
    incarnation: count(1),
    /** Shared secrets that the host knows. They stay valid until they are rotated. */
    heldSecrets: Type.Array(name()),
    /** The secrets in `heldSecrets` whose running rotation must finish before a rotation for a leak can start. */
    rotatingSecrets: Type.Optional(Type.Array(name())),
    /** Until when other programs accept a listener or service certificate of the host. */
    certificatesUntil: Type.Optional(time()),
    /** After a restore: until when the host may have certificates that the hub does not know, and cannot revoke. */
    lostCertificatesUntil: Type.Optional(time()),
    revokedJoinTokens,
    /** Only after an eviction: the ways in which someone with a copy of the host can still obtain new versions. */
    openAccess: Type.Optional(openAccess),
  }),
);
export type HostChangeAnswer = Static<typeof hostChangeAnswer>;
