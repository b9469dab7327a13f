/**
 * Routes and schemas for the data that the dashboard reads: a filtered page of the fleet's hosts with totals, a stream
 * of change notices, and recent history for charts. The routes are merged into the table in `routes.ts`.
 */
import { type Static, Type } from 'typebox';
import { authMethod } from '../fleet/auth-methods.ts';
import { hostRow, hostStatus } from '../fleet/hosts.ts';
import { count } from '../heartbeat/heartbeat.ts';
import { nullable } from '../schema/nullable.ts';
import { get } from '../schema/route.ts';
import { digits, name, rotated, sentence, time, word } from '../schema/text-kinds.ts';

const { id, status, liveness, lastSeenAt, certificateExpiresAt } = hostRow.properties;

/**
 * The reasons why a host needs an operator's attention, the most urgent first. Except for `pending_key`, each reason
 * also appears in the host's `flags`.
 */
export const attentionReasons = [
  'unreadable',
  'cloned',
  'copied_disk',
  'reverted',
  'auth_failing',
  'agent_too_old',
  'pending_key',
  'recovery_needs_approval',
  'refuses_delivery',
  'token_file_problem',
  'unusable_key',
  'renewal_overdue',
  'clock_unsynchronized',
  'stale',
] as const;
export type AttentionReason = (typeof attentionReasons)[number];

/** A host must match all filters. */
const fleetQuery = Type.Object({
  /** How many matching hosts to skip. */
  offset: Type.Optional(digits()),
  /**
   * How many hosts to return: 100 by default. A value above 500 is treated as 500. With 0, the response has only the
   * totals.
   */
  limit: Type.Optional(digits()),
  /** A part of the host id, matched case-insensitively. */
  search: Type.Optional(sentence(200)),
  pool: Type.Optional(name()),
  status: Type.Optional(hostStatus),
  /** This filter matches only active hosts. */
  liveness: Type.Optional(liveness),
  /** `none`: the hub has accepted no heartbeat from the host. */
  authMethod: Type.Optional(Type.Union([authMethod, Type.Literal('none')])),
  attention: Type.Optional(Type.Enum(['any', ...attentionReasons])),
});
export type FleetQuery = Static<typeof fleetQuery>;

const fleetRow = Type.Object({
  id,
  status,
  liveness,
  authMethod: nullable(word()),
  lastSeenAt,
  certificateExpiresAt,
  agentVersion: nullable(word()),
  attention: Type.Array(Type.Enum(attentionReasons)),
});
export type FleetRow = Static<typeof fleetRow>;

/** For each value of a filter, how many hosts it selects. A value that selects none is absent. */
const hostsByValue = Type.Record(word(), count());

/** Describes the whole fleet, regardless of the filters. */
const fleetTotals = Type.Object({
  hosts: count(),
  status: hostsByValue,
  liveness: hostsByValue,
  authMethod: hostsByValue,
  attention: hostsByValue,
  /**
   * The client certificates of active hosts. `expiring` is a histogram that divides the next `lifetimeMs` into equal
   * steps. Its last step includes the certificates that expire later.
   */
  certificates: Type.Object({ lifetimeMs: count(1), expired: count(), expiring: Type.Array(count()) }),
});
export type FleetTotals = Static<typeof fleetTotals>;

const fleetAnswer = Type.Object({
  /** The hub's time. */
  time: time(),
  /** Sorted by id. */
  hosts: Type.Array(fleetRow),
  matching: count(),
  totals: fleetTotals,
  /** The values for the filter `pool`. Absent if there are none. */
  pools: Type.Optional(Type.Array(name())),
});
export type FleetAnswer = Static<typeof fleetAnswer>;

/** The topics of change notices. `hosts` includes host keys. `rotations` includes secrets and their callers. */
export const changeTopics = ['hosts', 'rotations', 'audit'] as const;
export type ChangeTopic = (typeof changeTopics)[number];

/**
 * Lists the topics that the client must fetch again. The first event lists all topics. So does one event every 10
 * seconds, to refresh values that change with time.
 */
const changeEvent = Type.Object({ changed: Type.Array(Type.Enum(changeTopics)) });
export type ChangeEvent = Static<typeof changeEvent>;

const rate = Type.Number({ minimum: 0 });

/** Rates are averages per second since the previous point. */
const historyPoint = Type.Object({
  at: time(),
  /** The rates of accepted and refused heartbeats at the hub replica that responds. */
  accepted: rate,
  refused: rate,
  /** Active hosts, by the auth method of their last heartbeat. */
  authMethods: hostsByValue,
  /** Requests with the old version at all verifiers, for each secret or auth method whose use the hub records. */
  oldUses: Type.Record(rotated(), rate),
});
export type HistoryPoint = Static<typeof historyPoint>;

const historyAnswer = Type.Object({
  /** The hub's time. */
  time: time(),
  /** History is kept in memory, so it begins when the replica starts. */
  startedAt: time(),
  /** The name of the replica that responds; `null` if it is the only one. */
  replica: nullable(sentence()),
  /** Oldest first. */
  points: Type.Array(historyPoint),
});
export type HistoryAnswer = Static<typeof historyAnswer>;

export const overviewRoutes = {
  fleet: {
    ...get('operator', '/v1/fleet', 'viewer', 'Search hosts, and count them by state', fleetAnswer),
    query: fleetQuery,
  },
  changes: {
    ...get(
      'operator',
      '/v1/changes',
      'viewer',
      'Stream notices of which topics have changed and must be fetched again',
      changeEvent,
    ),
    isStream: true,
  },
  history: {
    ...get('operator', '/v1/history', 'viewer', 'Get recent rates and counts for charts', historyAnswer),
    /** `seconds`: how far to look back; one hour by default. */
    query: Type.Object({ seconds: Type.Optional(digits()) }),
  },
} as const;
