/**
 * The types of the agent's main loop. The loop is a state machine: `tick` takes the `AgentState` and one `AgentEvent`,
 * and returns the next state and one `Effect`, such as a request, a disk write or a wait. The result of that effect is
 * the next event. Only `AgentState.durable` survives a restart.
 *
 * An assignment lists the versions of a secret that this host should accept and send. A delivery is the hub's encrypted
 * message that carries an assignment, and a statement is a signed message from the hub. A bearer is the token with
 * which the host authenticates its heartbeats.
 */

import type { Witness } from '@rollcall/core/audit';
import type { ErrorCode } from '@rollcall/core/errors';
import type { ListKind } from '@rollcall/core/internal/signed-lists';
import type { CsrUse, SecretBytes } from '@rollcall/core/keys';
import type { HostClock } from '@rollcall/core/liveness';
import type { LogFields, Random, TransportAnswer, TransportRequest } from '@rollcall/core/ports';
import type { Assignment, HostKeyPair } from '@rollcall/core/seal';
import type { HeartbeatBody, PinState, ScanReport, UpgradeOffer } from '@rollcall/protocol';
import type { PendingCertificate } from './certificates.ts';
import type { DurableState, PendingJoin, StatementTime } from './durable-state.ts';
import type { TokenFileState } from './token-file-state.ts';

export interface AgentState {
  /** The part of the state that is stored. Host keys and secrets enter it only after a successful write to disk. */
  readonly durable: DurableState;
  /**
   * Whether `durable` has been written to disk. The agent sends no request before that, so the hub never sees a key
   * that could be lost.
   */
  readonly onDisk: boolean;
  /** Whether this run created a new identity (`fresh`) or loaded one from disk (`restored`). */
  readonly startup: 'fresh' | 'restored';
  /** 16 random bytes that identify this run of the agent. */
  readonly instance: Uint8Array;
  /** The id under which the agent asks for a lease, the host's right to run work. Without it, it asks for none. */
  readonly leaseHolder?: string | undefined;
  /** Hub addresses from the configuration, which override the stored ones. */
  readonly hubs?: readonly string[];
  /** The bearer derived from an existing fleet's master key. The host sends it until it has an assignment. */
  readonly fleet?: FleetBearer;
  /** A join token given at startup that is not yet stored as `durable.joining`. */
  readonly toRedeem?: PendingJoin;
  /** The hub's keys as listed in the join token. Absent if the hub has never rotated them. */
  readonly tokenKeys?: Pick<DurableState, 'hubKeySerial' | 'knownSpki'>;
  /** The new host key for `toRedeem`, until both are stored. */
  readonly keyToJoin?: HostKeyPair;
  /**
   * Prepares a new join of the host's pool, or returns `undefined` if that join is already pending. Set only if the
   * options contain a pool token or a pool to join with a JWT.
   */
  readonly preparePoolJoin?: (
    durable: DurableState,
    random: Moment['random'],
  ) => Pick<AgentState, 'toRedeem' | 'keyToJoin'> | undefined;
  /** Whether the hub rejected the join token. A host with another credential does not retry until its next start. */
  readonly joiningRefused: boolean;
  /** Warnings from startup, shown in the status for as long as the agent runs. */
  readonly warnings: readonly ErrorCode[];

  /** The activity whose result the loop is waiting for. */
  readonly doing: Activity;
  /** Sequence number of the last heartbeat. Every attempt increments it. */
  readonly seq: number;
  /** Consecutive failures of any kind. */
  readonly failures: number;
  /** Selects the next hub address, modulo the number of addresses. */
  readonly hubIndex: number;
  readonly lastRoute?: AgentRoute;
  readonly bearer: BearerMemory;
  readonly keyProof?: KeyProofMemory;
  readonly hasListener: boolean;
  /** Whether a Workload API socket serves the identity `caller`. */
  readonly hasCallerSocket: boolean;
  /** Whether the hub's last response asked for a new client certificate. */
  readonly certify?: boolean;
  /** The progress of certificate requests, by the certificate's use. */
  readonly renewals: ReadonlyMap<CsrUse, CertificateMemory>;
  readonly clock: HostClock;
  /** The last times that the hub has stated, oldest first, and when each arrived on the monotonic clock. */
  readonly statedTimes?: readonly { readonly hubMs: number; readonly receivedMs: number }[];
  /** When the last request was sent. Absent if the agent must check the time before its next request. */
  readonly askedAt?: Pick<Moment, 'wallMs' | 'monotonicMs'> | undefined;
  /** Deliveries in the last response that were not applied, by secret. */
  readonly refused: ReadonlyMap<string, Refusal>;
  /**
   * Set while a delivered assignment is newer than the stored one because it could not be written. `unstored` contains
   * those assignments, and `assignments` what the host uses meanwhile. Read it with `assignmentsInUse`.
   */
  readonly narrowed?:
    | { readonly unstored: ReadonlyMap<string, Assignment>; readonly assignments: ReadonlyMap<string, Assignment> }
    | undefined;
  /** Time of the latest statement of each kind. May be newer than the times on disk. */
  readonly statements: ReadonlyMap<string, StatementTime>;
  readonly audit: AuditMemory;
  /** The hub's latest confirmation, since startup, of the master key versions it accepts. */
  readonly confirmation?: Confirmation;
  /** The last lease that the hub granted, and its end on the monotonic clock. */
  readonly lease?: { readonly fencingNumber: number; readonly endsAtMs: number } | undefined;
  /** The host's service identities; absent until the hub has listed them. */
  readonly identities?: readonly string[];
  /**
   * For each certificate use, the names that the hub grants, joined into one string. `sinceMs` is the monotonic time of
   * their last change.
   */
  readonly names?: { readonly byUse: ReadonlyMap<string, string>; readonly sinceMs: number } | undefined;
  /** Token files whose programs the hub currently allows this host to restart. */
  readonly restart?: readonly string[];
  /** The entries of `restart` that must restart even if draining the program fails. */
  readonly urgentRestart?: readonly string[];
  /** The programs that may now re-encrypt their data with the new version of an encryption key. */
  readonly reencrypt?:
    | readonly { readonly secret: string; readonly program: string; readonly order: number }[]
    | undefined;
  /**
   * The ids of the programs that have a restart slot, the hub's permission to restart now. `ungranted` means that the
   * hub is of an earlier release, which does not grant these slots.
   */
  readonly turns?: readonly string[] | 'ungranted';
  /** From the last response: the environment variable that each secret was imported from. */
  readonly variables?: ReadonlyMap<string, string | null> | undefined;
  /** The latest list of secrets that have an issuer. Overrides `durable.issued` at once, even if the disk is full. */
  readonly issued?: readonly string[] | undefined;
  /** Set if the last write failed. */
  readonly diskProblem?: 'disk_full' | 'state_unwritable';
  /**
   * Set until the first successful write. Meanwhile the agent writes after every response, even if nothing changed,
   * because only a write shows whether the disk is writable.
   */
  readonly checksDisk?: true;
  /** Set if the last request failed. */
  readonly problem?: ErrorCode;
  readonly hubReachable: boolean;
  /** When the hub last accepted a heartbeat, and what its response contained. */
  readonly lastAnswer?: {
    readonly wallMs: number;
    readonly monotonicMs: number;
    /** The state of the hub's record (pin) of this host's public key. */
    readonly pin: PinState;
    /** The fingerprint of the pinned key. */
    readonly pinned?: string | undefined;
    readonly rotateKey?: boolean | undefined;
    /** The algorithm that the hub requests for the next host key. */
    readonly nextSuite?: 'x-wing' | undefined;
    /**
     * Set if the hub is of release 0.3.0 or earlier, which needs the values of secrets and does not read proofs of
     * them.
     */
    readonly needsValues?: true;
    /** The hub's answers to the agent's questions about external secret stores, not yet parsed. */
    readonly stores?: unknown;
    /** The desired state for this host's issuers, which create database logins and API keys. Not yet verified. */
    readonly issuers?: unknown;
    /** The hub's request for the tokens that it lost when it was restored from a backup. Not yet verified. */
    readonly lostTokens?: unknown;
    readonly adoptions?: unknown;
    /** The kinds of stored signed lists that a restored hub asks the agent to send back. */
    readonly showLists?: readonly ListKind[] | undefined;
    /**
     * The host's certificates at the time that the hub asked for them. They are copied here because the same response
     * can make the agent delete or replace one.
     */
    readonly shownCertificates?: ShownCertificates;
    /** The hub asks for the full inventory. */
    readonly sendInventory?: boolean | undefined;
    readonly sendPods?: boolean | undefined;
    /** The id of the scan for token copies that the hub requests. */
    readonly scan?: number;
    /** Unverified fingerprints of leaked versions, for that scan. */
    readonly leaked?: unknown;
    readonly testLogins?: { readonly secrets: readonly string[]; readonly withinMs: number };
    readonly trials?: readonly { readonly program: string; readonly id: string }[];
    /** The secrets whose programs restart on all hosts at this moment. */
    readonly cutovers?: readonly string[];
    /**
     * For each restart slot that this host has requested and must wait for: a host that has a slot for that service.
     */
    readonly turnHolders?: readonly { readonly id: string; readonly host: string }[];
    readonly upgrade?: UpgradeOffer;
  };
  /** Set if the hub has refused this host since it last accepted a heartbeat. */
  readonly isRefused?: true;
  /** Set if the hub has rejected a heartbeat's body since it last accepted one. Heartbeats then omit the details. */
  readonly omitsDetails?: true;
  /** Whether the last heartbeat was sent early, to prove that a delivery was applied. */
  readonly sentEarly: boolean;
  /** Heartbeat counts since startup, by result. */
  readonly heartbeats: ReadonlyMap<string, number>;
}

/** In-memory state of the agent's check that the hub has not rewritten its audit log. */
export interface AuditMemory {
  /** What the agent has verified of the audit log. May be newer than the copy on disk. */
  readonly witness: Witness;
  /**
   * Set while the agent waits for the hub to prove its log. `forMs` is how long it had waited at `atMs`, the monotonic
   * time of the hub's last response.
   */
  readonly waiting?: { readonly forMs: number; readonly atMs: number } | undefined;
  /** When the hub last proved its log, on the wall clock. */
  readonly checkedAtMs?: number | undefined;
  /** When `witness` was last written to disk, on the monotonic clock. */
  readonly writtenAtMs?: number | undefined;
}

/**
 * In-memory state of an exchange in which the host proves that it has its host key, either to recover its credentials
 * (`recovery`) or to rotate the key (`continuity`).
 */
export interface KeyProofMemory {
  readonly purpose: 'recovery' | 'continuity';
  /** The sequence number of the last heartbeat before the latest attempt. */
  readonly seq: number;
  readonly failures: number;
  readonly successes: number;
  /** Earliest time for the next attempt, on the monotonic clock. */
  readonly nextAtMs: number;
  /** The state with the new request. The attempt continues once this state is on disk. */
  readonly written?: DurableState | undefined;
  readonly problem?: ErrorCode;
}

/** A bearer that the agent derived from the fleet's master key, and the incarnation that it was derived for. */
export interface FleetBearer {
  readonly incarnation: number;
  readonly key: SecretBytes<'host-key'>;
}

/** Why the agent did not apply the delivery of one secret. */
export interface Refusal {
  readonly reason: ErrorCode;
  /** Consecutive responses in which the agent refused a delivery of this secret. */
  readonly times: number;
}

/** The kinds of request that the loop sends to the hub. */
export type AgentRoute =
  | 'time'
  | 'join'
  | 'trustBundle'
  | 'challenge'
  | 'certificate'
  | 'heartbeat'
  | 'keyChallenge'
  | 'keyProof';

/** The agent does one thing at a time, and exactly one event ends each activity. */
export type Activity =
  | { readonly kind: 'waiting' }
  | {
      readonly kind: 'asking';
      readonly route: AgentRoute;
      readonly bearerVersion?: number;
      readonly use?: CsrUse;
      readonly nonce?: string;
    }
  | ({ readonly kind: 'persisting' } & Write);

/** A write of the durable state that is in progress, and how the loop continues after it. */
export interface Write {
  readonly next: DurableState;
  /** Secrets whose deliveries are in `next`. They count as refused if the write fails. */
  readonly secrets: readonly string[];
  /** Refusals before this response, so that a failed write continues their counts. */
  readonly refusedBefore: ReadonlyMap<string, Refusal>;
  /** Whether this write precedes the first request. If it fails, only the join is delayed. */
  readonly isStartupWrite: boolean;
  /** Whether to send the next request right after the write instead of waiting. */
  readonly continueImmediately: boolean;
  /** Whether the write stores a certificate or its key. The renewal then continues at once, even if the write fails. */
  readonly isRenewal?: boolean;
  /** When to continue if `continueImmediately` is false or the write fails. */
  readonly wakeAtMs: number;
}

/** The inputs of one `tick` from outside the loop: the time, randomness, and the latest reports. */
export interface Moment {
  readonly wallMs: number;
  readonly monotonicMs: number;
  readonly random: Random;
  /** Reports from this host's verifiers and token files for the next heartbeat. */
  readonly reports?: HeartbeatReports;
  /** State of the token files, which are updated outside the loop. */
  readonly tokenFiles?: readonly TokenFileState[];
  /** The latest scan of this host for token copies. */
  readonly scan?: ScanReport | undefined;
  /** Generates certificate requests. If it is absent, the agent requests no certificates. */
  readonly makeCertificateRequest?: MakeCertificateRequest;
}

/** Generates a key and a certificate request. This is a port because only adapters may generate keys. */
export type MakeCertificateRequest = (host: string) => PendingCertificate;

export type HeartbeatReports = Pick<
  HeartbeatBody,
  | 'listener'
  | 'tokens'
  | 'probes'
  | 'tokenFiles'
  | 'services'
  | 'seesUnits'
  | 'connectedUnits'
  | 'served'
  | 'logins'
  | 'upgrade'
  | 'inventory'
  | 'pods'
  | 'revocations'
  | 'issuers'
  | 'stores'
  | 'adoptions'
  | 'wantsVariables'
  | 'shutDown'
  | 'askedTurns'
>;

/** The input of `tick`: the start of the agent, or the result of the previous effect. */
export type AgentEvent =
  | { readonly type: 'started' }
  | { readonly type: 'woken'; readonly isEarly?: boolean }
  | { readonly type: 'answered'; readonly answer: TransportAnswer }
  | { readonly type: 'failed'; readonly code: ErrorCode; readonly cause: string }
  | { readonly type: 'persisted' }
  | { readonly type: 'persist_failed'; readonly code: 'disk_full' | 'state_unwritable'; readonly cause: string };

export interface LogAction {
  readonly type: 'log';
  readonly level: 'debug' | 'info' | 'warn' | 'error';
  readonly message: string;
  readonly fields?: LogFields;
}

/** An operation that the loop awaits. Its result is the next event for `tick`. */
export type Effect =
  | { readonly type: 'wake_at'; readonly monotonicMs: number }
  | { readonly type: 'persist'; readonly next: DurableState }
  | { readonly type: 'post_heartbeat'; readonly request: TransportRequest }
  | { readonly type: 'post_time'; readonly request: TransportRequest }
  | { readonly type: 'post_join'; readonly request: TransportRequest }
  | { readonly type: 'fetch_trust_bundle'; readonly request: TransportRequest }
  | { readonly type: 'post_key_proof'; readonly request: TransportRequest }
  | { readonly type: 'post_challenge'; readonly request: TransportRequest }
  | { readonly type: 'post_certificate'; readonly request: TransportRequest };

/** Any number of log lines followed by exactly one effect. */
export type Actions = readonly [...LogAction[], Effect];

export interface TickResult {
  readonly state: AgentState;
  readonly actions: Actions;
}

/** In-memory state of certificate requests. */
export interface CertificateMemory {
  /** Consecutive failures. */
  readonly failures: number;
  /** Whether the hub has accepted a heartbeat with the current certificate. */
  readonly wasAccepted?: boolean;
  /** The sequence number of the heartbeat after which the last request was sent. */
  readonly seq?: number;
  /** Earliest time for the next request, on the monotonic clock. */
  readonly nextAtMs: number;
  /** Set if the last request failed. */
  readonly problem?: ErrorCode;
  /**
   * When this process obtained the current certificate. It is on the monotonic clock, so that clock jumps do not affect
   * the certificate's age.
   */
  readonly obtainedAtMs?: number;
}

/** In-memory state for choosing which version of its bearer the host sends. */
export interface BearerMemory {
  /** Consecutive 401 responses. */
  readonly refusals: number;
  /**
   * Until when the host sends the other version of its bearer in place of the assigned one. Set after the hub rejected
   * the assigned version and accepted the other one.
   */
  readonly otherUntilMs?: number;
}

export type ShownCertificates = { use: string; certificate: string }[];

/** A signed list of the master key versions that the hub accepts, received since startup. */
export interface Confirmation {
  readonly masterVersions: readonly number[];
  /** How long the confirmation is valid. Defaults to `limits.gracePeriodMs`. */
  readonly windowMs?: number;
  /** The time of the statement, by the hub's clock. */
  readonly hubTimeMs: number;
  /** Time of receipt, on a monotonic clock that includes time spent suspended. */
  readonly monotonicMs: number;
}
