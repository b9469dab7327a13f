/**
 * Schemas for the operator routes that read the audit log, show the hub's status, and accept a changed clock or a
 * database that was restored from a backup.
 *
 * The audit records form a hash tree, and an audit checkpoint is the hub's signature over its current root. The trust
 * record is a file outside the database that keeps trust changes, such as evictions, so that a restore cannot undo
 * them.
 */
import { limits } from '@rollcall/core/limits';
import { type Static, Type } from 'typebox';
import { auditReset, count, signedAuditCheckpoint } from '../heartbeat/heartbeat.ts';
import {
  digest,
  digits,
  fingerprint,
  hostId,
  name,
  networkAddress,
  participant,
  publicKey,
  sentence,
  serviceIdentity,
  time,
  word,
} from '../schema/text-kinds.ts';
import { endingRow, verifierRow } from '../secrets/secrets.ts';

export const auditRecord = Type.Object({
  seq: count(1),
  at: time(),
  actor: Type.Object({ id: sentence(200), kind: word(), authMethod: word(), verified: Type.Boolean() }),
  action: word(),
  target: sentence(200),
  outcome: word(),
  details: Type.Record(word(), Type.Unknown()),
});
export type AuditRecord = Static<typeof auditRecord>;

export const auditQuery = Type.Object({
  /** Returns only records after this sequence number. */
  after: Type.Optional(digits()),
  /** Returns only records before this sequence number. */
  before: Type.Optional(digits()),
  /** Which records come first; by default, the oldest. */
  order: Type.Optional(Type.Enum(['oldest', 'newest'])),
  limit: Type.Optional(digits()),
  actor: Type.Optional(sentence(200)),
  /** An action such as `pin.set`, or a prefix such as `pin` for every action on pins. */
  action: Type.Optional(word()),
  /**
   * A host id selects the history of that host. A secret or `auth-method:shared-token` also selects the records of its
   * rotations.
   */
  target: Type.Optional(sentence(200)),
  since: Type.Optional(time()),
  outcome: Type.Optional(Type.Union([Type.Literal('done'), Type.Literal('refused')])),
});
export type AuditQuery = Static<typeof auditQuery>;

/** The sequence number of the last record that was moved to an archive, if any. */
const archived = Type.Optional(count(1));

export const listAuditAnswer = Type.Object({ records: Type.Array(auditRecord), archived });

export const auditCheckpointQuery = Type.Object({ after: Type.Optional(digits()) });

export const auditCheckpointAnswer = Type.Object({
  size: count(),
  root: digest(),
  checkpoint: signedAuditCheckpoint,
  /** The hashes of the perfect subtrees over the first `after` records. */
  subtrees: Type.Array(digest()),
  archived,
});
export type AuditCheckpointAnswer = Static<typeof auditCheckpointAnswer>;

/** A page covers the 500 sequence numbers after `after`, and none above `upTo`. */
export const auditLeavesQuery = Type.Object({ after: Type.Optional(digits()), upTo: Type.Optional(digits()) });

/** Each leaf is a record as one line of JSON. */
export const auditLeavesAnswer = Type.Object({ leaves: Type.Array(sentence(limits.auditLineBytes)) });

export const resetAuditBody = Type.Object({ reset: auditReset });
export const resetAuditAnswer = Type.Object({ size: count(1) });

/** The content of `hub-root.json`, which lets the hosts of an imported fleet verify the hub without a join token. */
export const hubRootFile = Type.Object({
  v: Type.Literal(1),
  trustDomain: networkAddress(),
  root: publicKey(),
  spki: Type.Array(digest()),
  hubs: Type.Array(networkAddress()),
  /** The lowest serial number of a hub key that hosts should accept. Absent before the first rotation of that key. */
  serial: Type.Optional(count(1)),
  /** The algorithm for new host keys. Absent in version 0.1.0. */
  suite: Type.Optional(word()),
});

export type HubRootFileJson = Static<typeof hubRootFile>;

/**
 * What expired when an operator confirmed the hub's clock. `masterVersion` is the version of the master key whose grace
 * period is now over. `hosts` lists the hosts whose token, first-use window or previous incarnation (earlier
 * credentials) expired.
 */
export const acceptTimeAnswer = Type.Object({
  before: time(),
  after: time(),
  masterVersion: Type.Union([count(1), Type.Null()]),
  hosts: Type.Array(hostId()),
});
export type AcceptTimeAnswer = Static<typeof acceptTimeAnswer>;

/**
 * A change that is in the trust record, but not in the restored database. `name` is the new key's fingerprint, the
 * revoked token's id, or the auth method. `host` is `null` if the change applies to the whole fleet.
 */
const lostChange = Type.Object({
  kind: Type.Enum(['host_key', 'host_token', 'auth_method']),
  host: Type.Union([hostId(), Type.Null()]),
  name: sentence(),
});
export type LostChange = Static<typeof lostChange>;

/**
 * Access that an operator removed. `of` is the secret, service identity or pool. `holder` is who had the access, such
 * as a verifier, a host or a caller.
 */
const removedGrant = Type.Object({
  kind: Type.Enum(['verifier', 'token', 'identity', 'name', 'pool', 'adoption', 'limit']),
  of: sentence(),
  holder: sentence(),
});
export type RemovedGrant = Static<typeof removedGrant>;

const holders = { holders: Type.Array(participant()), unlisted: count() };

const grants = Type.Object({
  verifiers: Type.Array(Type.Object({ secret: name(), ...verifierRow.properties })),
  tokens: Type.Array(Type.Object({ secret: name(), ...holders })),
  identities: Type.Array(Type.Object({ identity: serviceIdentity(), ...holders })),
  unlistedIdentities: count(),
});
export type Grants = Static<typeof grants>;

/**
 * The comparison of the database with the trust record.
 * - `problem`: why the hub needs an operator (`behind`, `missing` or `unreadable`), or `null`.
 * - `recorded`, `found`: the sequence number of the latest trust change in the trust record and in the database.
 * - `hosts`, `versions`: what the database accepts but the trust record rejects.
 */
export const restoreAnswer = Type.Object({
  problem: Type.Union([word(), Type.Null()]),
  recorded: count(),
  found: count(),
  hosts: Type.Array(
    Type.Object({ host: hostId(), status: word(), incarnation: count(1), lowestIncarnation: count(1), action: word() }),
  ),
  /** Operators whose token in the database was revoked later. */
  operators: Type.Array(name()),
  versions: Type.Array(
    Type.Object({
      secret: name(),
      version: count(1),
      /**
       * The hub performs `finish` and `roll_back` itself. The operator must perform `adopt`, `rotate` and `disable`.
       */
      action: Type.Optional(Type.Enum(['finish', 'roll_back', 'adopt', 'rotate', 'disable', 'none'])),
    }),
  ),
  /** Versions that expire earlier than the database says. */
  deadlines: Type.Optional(Type.Array(Type.Object({ secret: name(), version: count(1), until: time() }))),
  /** Only after the restore is accepted: secrets that need a rotation, or whose tokens must be adopted from hosts. */
  endings: Type.Optional(Type.Array(endingRow)),
  /** Changes that the hub applies again from the trust record. */
  lost: Type.Optional(Type.Array(lostChange)),
  /** Access that an operator had removed, and that the hub removes again. */
  removedGrants: Type.Optional(Type.Array(removedGrant)),
  /** All access that the database grants, including `removedGrants`. */
  grants: Type.Optional(grants),
  /**
   * The lost period, from the `backup` or `checkpoint` (an automatic copy of the database) to the restore. Absent if
   * the database does not come from `hub restore`.
   */
  period: Type.Optional(Type.Object({ source: word(), from: time(), until: time() })),
  /** What hosts have reported about that period so far. */
  shown: Type.Optional(
    Type.Object({
      /** Active hosts, and how many of them have reached the restored hub. */
      hosts: count(),
      reported: count(),
      /** `state` is `evicted`, `banned`, `suspended`, `removed`, or `returned` after an eviction or removal. */
      lockouts: Type.Array(Type.Object({ host: hostId(), state: word() })),
      /** Whose token or JWT rule the hub has revoked again: `pool NAME` or `operator NAME`. */
      credentials: Type.Array(sentence(200)),
      /** The number of revoked certificates. */
      certificates: count(),
      /** The number of intermediate certificate authorities that the database lacks. */
      authorities: count(),
      /** Secrets for which hosts have a newer assignment than the hub. */
      ahead: Type.Array(name()),
    }),
  ),
});
export type RestoreAnswer = Static<typeof restoreAnswer>;

const replicaRow = Type.Object({
  name: sentence(),
  version: sentence(),
  state: Type.Enum(['current', 'behind', 'silent']),
  /** The replica holds the job lease, and so advances rotations. */
  leader: Type.Boolean(),
  /** What the replica has not loaded yet. */
  lacks: Type.Array(sentence()),
});
export type ReplicaRow = Static<typeof replicaRow>;

export const hubStatusAnswer = Type.Object({
  version: word(),
  startedAt: time(),
  time: time(),
  hubRoot: hubRootFile,
  hubKey: Type.Object({ kid: fingerprint(), serial: count(1) }),
  fleetAddress: networkAddress(),
  metricsAddress: networkAddress(),
  /** The operator TCP listener; absent if only the Unix socket is available. */
  operatorsAddress: Type.Optional(networkAddress()),
  /** Absent if the dashboard is off. */
  dashboardUrl: Type.Optional(networkAddress()),
  /**
   * Present if unverified items (things that Rollcall cannot observe) only cause a warning instead of stopping a
   * rotation. `because` is `setting` if that applies to all secrets, or `upgrade` if it applies to the listed ones.
   */
  unverifiedWarns: Type.Optional(Type.Object({ because: word(), secrets: Type.Optional(Type.Array(sentence(200))) })),
  /**
   * The ways in which this hub is more lenient than a new one, each with how to change that. Absent if there are none,
   * and before 0.5.
   */
  lenient: Type.Optional(Type.Array(sentence())),
  /** What an operator has yet to do after installing or upgrading the Helm chart. */
  reminders: Type.Optional(Type.Array(sentence())),
  /** The hub's replicas, starting with the one that responds. Absent in version 0.1.0. */
  replicas: Type.Optional(Type.Array(replicaRow)),
  checks: Type.Array(Type.Object({ name: word(), ok: Type.Boolean(), detail: sentence() })),
});
export type HubStatusAnswer = Static<typeof hubStatusAnswer>;
