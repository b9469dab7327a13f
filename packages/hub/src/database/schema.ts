/**
 * The row types of the hub's database tables, for the Kysely query builder. `migrate.ts` creates the tables. Times are
 * Unix milliseconds, and flags are 0 or 1. Tables with a `mac` column contain data that trust depends on: read and
 * write them only through `trust-row.ts`.
 *
 * Two counters appear in many tables. A host's *incarnation* increases to invalidate its earlier credentials. The hub's
 * *epoch* increases after a restore, or when the hub's time is set back.
 */

import type { CsrUse } from '@rollcall/core/keys';
import type { LeaseState } from '@rollcall/core/liveness';
import type { AuthorityState, Auto, Phase, RotationReason } from '@rollcall/core/rotation';
import type { OperatorRole } from '@rollcall/protocol';
import type { Kysely, Transaction } from 'kysely';
import type { AuditBlocksTable } from './audit-blocks.ts';
import type { PoolTables } from './pool-tables.ts';

/** One row for each host, including removed hosts. */
export interface HostsTable {
  id: string;
  /** The id in lowercase. Unique within the registry. */
  lowercase_id: string;
  status: 'invited' | 'active' | 'suspended' | 'evicted' | 'removed';
  /** The address at which others can connect to the host; `null` if the host is outbound-only. */
  address: string | null;
  incarnation: number;
  /**
   * Until this time, a heartbeat with the token of the former incarnation receives deliveries, but has no other effect.
   * For an invited host, 0 has another meaning: see `asSpareName`.
   */
  former_incarnation_until: number | null;
  /** The host's service identities, separated by spaces; `null` if it has none. */
  identities: string | null;
  banned: number;
  /** The highest master key version that the host has used in its current incarnation. */
  proven_version: number | null;
  added_at: number;
  /** The master key version that the host knew when it was added. With it, the host derives its own keys. */
  known_master_version: number | null;
  mac: Uint8Array;
}

/** The public keys of hosts. `fleet/pins/host-keys.ts` describes the states, and which columns each state uses. */
export interface HostKeysTable {
  host: string;
  fingerprint: string;
  state: 'pinned' | 'pending' | 'observed' | 'approved';
  since: number;
  public: Uint8Array | null;
  trust_source: 'join-token' | 'first-use' | 'operator' | null;
  challenges: string | null;
  address: string | null;
  startup: string | null;
  pinned_address: string | null;
  pinned_last_seen_at: number | null;
  first_use_until: number | null;
  proofs: string | null;
  mac: Uint8Array;
}

/** The short-lived tokens with which hosts register. A token for several hosts has one row for each host. */
export interface JoinTokensTable {
  /**
   * Random hex digits, the host's state when the token was issued, `/`, and who issued it (see `createJoinTokenId`).
   * Rows of version 0.1.0 contain only random digits.
   */
  id: string;
  host: string;
  /** The key derived from the token's secret, encrypted. */
  key_ciphertext: Uint8Array;
  expires_at: number;
  state: 'live' | 'used' | 'dead';
  used_at: number | null;
  /** SHA-256 of the join request (host key, CSR), used to recognize retries. */
  used_by: Uint8Array | null;
  mac: Uint8Array;
}

export interface SecretsTable {
  name: string;
  weak: number;
  created_at: number;
  mac: Uint8Array;
}

export interface SecretVersionsTable {
  secret: string;
  version: number;
  state: 'current' | 'next' | 'previous' | 'disabled' | 'destroyed';
  /** JSON of `MasterScheme`, for master key versions. */
  scheme: string | null;
  /** `null` once destroyed. */
  value_ciphertext: Uint8Array | null;
  digest: Uint8Array;
  created_at: number;
  /** When this version of a shared token was last disabled; `null` if it is not disabled. */
  disabled_at: number | null;
  /** A re-enabled version is accepted until this time; `null` if it has not been re-enabled. */
  enabled_until: number | null;
  mac: Uint8Array;
}

/** The users of each shared token. */
export interface ParticipantsTable {
  secret: string;
  /** A host id, `caller:NAME`, or `*` for every host. */
  participant: string;
  mac: Uint8Array;
}

/** For each host and secret, the versions that the host should accept and send. */
export interface AssignmentsTable {
  host: string;
  secret: string;
  epoch: number;
  revision: number;
  /** JSON array of versions. */
  accept: string;
  send: number;
  issued_at: number;
  /** The last revision that the host has proven to have applied, or 0 if there is none. */
  acked_revision: number;
  acked_at: number | null;
  /** JSON array of versions. */
  refuse: string;
  mac: Uint8Array;
}

export interface RotationsTable {
  id: string;
  secret: string;
  from_version: number;
  to_version: number;
  phase: Phase;
  phase_since: number;
  reason: RotationReason;
  started_at: number;
  /** JSON array of host ids. */
  excluded_hosts: string;
  paused_because: string | null;
  canary: string | null;
  auto: Auto;
  batch: number;
  /** When the hub rejects the old version even if it is still in use; `null`: no deadline. */
  deadline: number | null;
  mac: Uint8Array;
}

/** One verifier's record of how one version was used. A verifier is a program that checks the secret in requests. */
export interface EvidenceTable {
  secret: string;
  version: number;
  /** A host id, or a replica of the hub. */
  verifier: string;
  recorder: string;
  recorded_from: number;
  recorded_until: number;
  count: number;
  uses: number;
  last_use: number | null;
  /** JSON array of `UseSource`. */
  sources: string;
  forgotten_at: number | null;
  mac: Uint8Array;
}

/** The callers that were refused for sending a disabled version. */
export interface RefusedCallersTable {
  secret: string;
  version: number;
  /** JSON array of `RefusedCaller`. */
  callers: string;
  mac: Uint8Array;
}

/** What each host's agent last reported about its secrets. */
export interface HostReportsTable {
  host: string;
  incarnation: number;
  /** JSON of `HostReport`. */
  report: string;
  mac: Uint8Array;
}

/** Each host's last scan for copies of secrets. */
export interface HostScansTable {
  host: string;
  incarnation: number;
  /** JSON of `ScanReport`. */
  report: string;
  mac: Uint8Array;
}

export interface AuditTable {
  seq: number;
  at: number;
  actor_id: string;
  actor_kind: string;
  actor_auth_method: string;
  actor_verified: number;
  action: string;
  target: string;
  outcome: string;
  /** JSON. */
  details: string;
  /**
   * The hashes of the audit log's Merkle subtrees that end with this record, by level. Empty until the record is in the
   * tree.
   */
  hashes: Uint8Array | null;
}

/**
 * Challenges that were answered. The rows need no MAC: an attacker who deletes one can only replay their own answer
 * within a minute.
 */
export interface UsedChallengesTable {
  id: string;
  expires_at: number;
}

export interface OperatorsTable {
  name: string;
  role: OperatorRole;
  token_digest: Uint8Array;
  added_at: number;
  mac: Uint8Array;
}

/** The number of the last trust change for each host. Triggers write it: see `createChanges` in the first migration. */
export interface ChangesTable {
  host: string;
  version: number;
}

/** Each host's lease, which is its right to run work for a control plane. See `fleet/leases/leases.ts`. */
export interface LeasesTable {
  host: string;
  state: LeaseState;
  fencing_number: number;
  holder: string | null;
  timeout_ms: number;
  epoch: number;
  /** The ids of the replicas that may renew the lease, separated by spaces. */
  renewers: string | null;
  mac: Uint8Array;
}

/** The hub's key-value table. See `meta-keys.ts`. */
export interface MetaTable {
  key: string;
  value: string;
  mac: Uint8Array;
}

export interface Schema extends PoolTables, RolloutTables {
  hosts: HostsTable;
  host_keys: HostKeysTable;
  join_tokens: JoinTokensTable;
  secrets: SecretsTable;
  secret_versions: SecretVersionsTable;
  participants: ParticipantsTable;
  assignments: AssignmentsTable;
  rotations: RotationsTable;
  evidence: EvidenceTable;
  refused_callers: RefusedCallersTable;
  host_reports: HostReportsTable;
  host_scans: HostScansTable;
  inventories: InventoriesTable;
  ceilings: CeilingsTable;
  audit: AuditTable;
  audit_blocks: AuditBlocksTable;
  liveness: LivenessTable;
  updates: UpdatesTable;
  update_counter: UpdateCounterTable;
  hub_keys: HubKeysTable;
  authorities: AuthoritiesTable;
  certificates: CertificatesTable;
  granted_names: { holder: string; name: string; mac: Uint8Array };
  host_tokens: HostTokensTable;
  auth_policies: AuthPoliciesTable;
  used_challenges: UsedChallengesTable;
  leases: LeasesTable;
  replicas: ReplicasTable;
  operators: OperatorsTable;
  sessions: SessionsTable;
  changes: ChangesTable;
  meta: MetaTable;
}

/** A database handle or an open transaction. Query functions take it as their first argument. */
export type Db = Kysely<Schema>;

/** Functions that change trust take this type, so that they can only run in a transaction. */
export type Tx = Transaction<Schema>;

/** Tokens issued to hosts. Such a token is enough to identify and authenticate its host. */
export interface HostTokensTable {
  host: string;
  id: string;
  incarnation: number;
  digest: Uint8Array;
  issued_at: number;
  seen_at: number | null;
  live: number;
  mac: Uint8Array;
}

export interface AuthPoliciesTable {
  /** A host id, or the empty string for the fleet. */
  scope: string;
  auth_method: string;
  accepted: number;
  reason: string;
  since: number | null;
  mac: Uint8Array;
}

/** The last inventory (the reported capacity) of each host. The hub writes these rows in batches. */
export interface InventoriesTable {
  host: string;
  incarnation: number;
  /** Chosen by the agent, which sends only the id while the inventory is unchanged. */
  id: string;
  reported_at: number;
  /** JSON of `Inventory`, before ceilings are applied. */
  report: string;
  mac: Uint8Array;
}

/** The upper limits that operators have set on the capacity that hosts report. */
export interface CeilingsTable {
  host: string;
  /** JSON of `Amounts`. */
  amounts: string;
  mac: Uint8Array;
}

/** One row for each running hub process. See `continuity/replicas/replicas.ts`. */
export interface ReplicasTable {
  id: string;
  name: string;
  version: string;
  renewals: number;
  /** A `ReplicaReport`, as JSON. */
  report: string;
  mac: Uint8Array;
}

/**
 * The tables for agent releases and restart slots. They have no MAC, because agents verify the signature of a release,
 * and a restart slot grants no access.
 */
export interface RolloutTables {
  releases: {
    /** Different for each upload, so that an upload replaces a release only when it is complete. */
    id: string;
    version: string;
    platform: string;
    state: 'uploading' | 'complete';
    /** JSON. */
    manifest: string;
  };
  release_pieces: {
    release: string;
    /** The offset in the compressed executable. */
    start: number;
    data: Uint8Array;
  };
  restart_turns: {
    /** The key of the restart slot: `SECRET SERVICE HOST PROGRAM`. Before 0.5, it was `SECRET TOKEN_FILE`. */
    token_file: string;
    host: string;
  };
}

/** A one-time link to the dashboard, or the session that it was exchanged for. */
export interface SessionsTable {
  /** The keyed digest of a link's code, or of a session's cookie and CSRF token together, in hex. */
  digest: string;
  kind: 'link' | 'session';
  name: string;
  role: OperatorRole;
  /** How the operator authenticated to get the link: `unix-socket`, `operator-token` or `oidc`. */
  auth_method: string;
  /** The digest of the operator token that created the link. The row is valid only while that token is valid. */
  token_digest: Uint8Array | null;
  /** The row is valid only in this epoch, so a restore invalidates it. */
  epoch: number;
  expires_at: number;
  mac: Uint8Array;
}

/** The keys with which the hub signs its messages and serves TLS. */
export interface HubKeysTable {
  kid: string;
  serial: number;
  /** JSON of `HubKeyRecord`; `null` while the keys are pending. `serial` is then that of the keys to replace. */
  record: string | null;
  private_ciphertext: Uint8Array;
  server_key_ciphertext: Uint8Array;
  mac: Uint8Array;
}

/** A version of the certificate authority. */
export interface AuthoritiesTable {
  version: number;
  state: AuthorityState;
  /** The sequence number of the trust bundle when this row last changed. */
  sequence: number;
  /** The certificates of the root and the intermediate, in DER. */
  root: Uint8Array;
  certificate: Uint8Array;
  /** The key of the intermediate; `null` once it is destroyed. */
  key_ciphertext: Uint8Array | null;
  mac: Uint8Array;
}

/** Certificates issued to hosts. */
export interface CertificatesTable {
  /** Lower-case hex. */
  serial: string;
  host: string;
  /** The incarnation of the host when the certificate was issued. The certificate is not valid for another one. */
  incarnation: number;
  use: CsrUse;
  /** SHA-256 of the SubjectPublicKeyInfo, in hex. */
  key_sha256: string;
  proof: 'join-token' | 'pinned-key';
  /** SHA-256 of the SubjectPublicKeyInfo of the certificate authority, in hex. */
  authority: string;
  issued_at: number;
  not_after: number;
  certificate: Uint8Array;
  mac: Uint8Array;
}

/** When and how a host was last seen. */
export interface LivenessTable {
  host: string;
  last_seen_at: number;
  interval_ms: number;
  instance: string;
  seq: number;
  address: string;
  agent_version: string;
  bundle: string;
  /** 0 or 1. */
  reissuing: number;
  reloading: number;
  auth_method: string;
  version: number | null;
  skew_ms: number;
  certificate_expires_at: number | null;
  /** The replica that receives the host's heartbeats, and will record when they stop; `null` if they have stopped. */
  witness: string | null;
  /** JSON of `Details`. This and the MAC are `null` in rows of version 0.1.0. */
  details: string | null;
  mac: Uint8Array | null;
}

/** Announces one write that other replicas must read. It needs no MAC, because it only lists rows to read again. */
export interface UpdatesTable {
  version: number;
  replica: string;
  /** The table or kind of record that was written. */
  subject: string;
  /** The host ids or other keys of the written rows, separated by spaces. */
  hosts: string;
}

export interface UpdateCounterTable {
  /** Always 1. */
  id: number;
  version: number;
}
