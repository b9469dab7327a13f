/**
 * The types of the `hub` object that all operations of the hub (the Rollcall server) receive. It contains the database,
 * the settings, the caches, and optional groups of components called *subjects*, such as `leases` or `keys`.
 * `server/assemble-hub.ts` builds it once. A function declares only the part that it needs: `Basics`, `Caches`, or
 * `Using<…>`.
 */

import type { HubRootFile } from '@rollcall/core/keys';
import type { ConnectionShares } from '@rollcall/core/liveness';
import type { RecoveryPolicy } from '@rollcall/core/pins';
import type { Log, Random } from '@rollcall/core/ports';
import type { HubKey } from '@rollcall/core/seal';
import type { KeyPairPort, VerifiedRequest } from '@rollcall/x509';
import type { OwnCluster } from './adapters/own-cluster.ts';
import type { WrappedKek } from './adapters/wrapped-kek.ts';
import type { AuditCheckpoints } from './audit/audit-checkpoints.ts';
import type { HubClock } from './continuity/clock/hub-clock.ts';
import type { Replicas } from './continuity/replicas/replicas.ts';
import type { Updates } from './continuity/replicas/updates.ts';
import type { TrustKeeper } from './continuity/trust-record/trust-record.ts';
import type { Db } from './database/schema.ts';
import type { Vault } from './database/vault.ts';
import type { Challenges } from './fleet/key-proofs/challenges.ts';
import type { Leases } from './fleet/leases/leases.ts';
import type { SharedLiveness } from './fleet/liveness/liveness.ts';
import type { Pools } from './fleet/pools/pools.ts';
import type { Registry } from './fleet/registry/registry.ts';
import type { SharedReads } from './fleet/registry/shared-reads.ts';
import type { Releases } from './fleet/releases/rollout.ts';
import type { RestartTurns } from './fleet/restarts/restart-turns.ts';
import type { Wakeups } from './fleet/wakeups/wakeups.ts';
import type { Counts } from './http/counts.ts';
import type { LiveAuthorities } from './keys/authority/live-authorities.ts';
import type { WithBundle } from './keys/authority/trust-bundle.ts';
import type { LiveHubKeys } from './keys/hub-keys/hub-keys.ts';
import type { Statements } from './keys/hub-keys/statements.ts';
import type { LiveNames } from './keys/names/live-names.ts';
import type { LiveRevocations } from './keys/revocations/live-revocations.ts';
import type { History } from './monitoring/metrics/history.ts';
import type { TestWebhook } from './monitoring/webhook/test-webhook.ts';
import type { Pacing } from './operations/heartbeat/pacing.ts';
import type { Callers } from './secrets/evidence/callers.ts';
import type { EvidenceRecorder } from './secrets/evidence/evidence.ts';
import type { HostReports } from './secrets/evidence/host-reports.ts';
import type { RefusedCallers } from './secrets/evidence/refused-callers.ts';
import type { AskVerifier, Probes } from './secrets/probes/probes.ts';
import type { Samples } from './secrets/rotation/samples.ts';
import type { WaitTimes } from './secrets/rotation/wait-times.ts';
import type { HostScans } from './secrets/scans/host-scans.ts';
import type { LiveSecrets } from './secrets/versions/live-secrets.ts';

/** The settings that can change while the hub runs. Read them at each use, because a reload changes them. */
export interface Settings {
  /** The interval between heartbeats, before jitter. */
  heartbeatMs: number;
  leaseTimeoutMs: number;
  /** The addresses that hosts should use. */
  advertiseUrls?: readonly string[] | undefined;
  /** How long the old master key version is accepted after a rotation starts. */
  gracePeriodMs: number;
  /** The hub disables an old token after it has been unused for this long. */
  quietWindowMs: number;
  certificateLifetimeMs: number;
  /** How long a host must have published a key before trust on first use can pin it. */
  firstUseMinAgeMs: number;
  hostKeyMaxAgeMs?: number | undefined;
  hostKeyOverlapMs?: number | undefined;
  recovery: RecoveryPolicy;
  /**
   * Whether something that Rollcall cannot verify stops a rotation, or only causes a warning. If unset, this depends on
   * the release that created each secret: see `secrets/shared-tokens/warn-only.ts`.
   */
  unverified?: 'stop' | 'warn' | undefined;
  /**
   * Whether callers in pods are identified by workload or by address. If unset, this depends on the release that
   * created the hub: see `legacy/pod-callers.ts`.
   */
  podCallers?: 'workload' | 'address' | undefined;
}

/**
 * The whole hub. It is one flat object, so that passing a part of it allocates nothing. Only the code that assembles
 * the hub should require all of it.
 */
export type Hub = Using<keyof Subjects>;

/** `Caches` plus the members of the listed subjects. For example, `Using<'leases'>` adds `leases`. */
export type Using<Name extends keyof Subjects> = Caches & AllOf<Subjects[Name]>;

/** Turns `A | B` into `A & B`. */
type AllOf<Union> = (Union extends unknown ? (part: Union) => void : never) extends (all: infer All) => void
  ? All
  : never;

/**
 * What every change needs: the database with its integrity protection, the settings, and the clock, randomness and log.
 */
export interface Basics {
  readonly db: Db;
  readonly vault: Vault;
  readonly clock: HubClock;
  /** Hosts and versions that the hub rejects even if the database accepts them. */
  readonly trust: TrustKeeper;
  /**
   * Increases when an operator sets the hub's time back or accepts a restore. Within an epoch, hosts accept assignments
   * and statements only in increasing order.
   */
  epoch: number;
  readonly settings: Settings;
  /** Whether `hostKeyOverlapMs` has a default: see `legacy/old-hub.ts`. */
  readonly erasesKeysByDefault?: boolean;
  readonly random: Random;
  readonly generateKeyPair: KeyPairPort;
  /** By default, certificate requests are verified on the event loop. */
  readonly verifyCsr?: ((csr: Uint8Array) => Promise<VerifiedRequest>) | undefined;
  readonly log: Log;
  readonly counts: Counts;
  /** Makes the job that advances rotations run soon. */
  readonly nudgeRotation: () => void;
}

/**
 * `Basics` plus the caches of the hosts, versions and certificate authorities that are accepted now. A change of trust
 * refreshes these caches together.
 */
export interface Caches extends Basics {
  readonly registry: Registry;
  readonly reads: SharedReads;
  readonly secrets: LiveSecrets;
  readonly authorities: LiveAuthorities;
  readonly names: LiveNames;
  readonly revocations: LiveRevocations;
}

/** The groups of components that `Using` can add, by name. */
interface Subjects {
  /** The observations that decide whether a rotation may advance. */
  evidence: {
    /** Uses of versions and auth methods that a rotation is about to disable. */
    readonly evidence: EvidenceRecorder;
    /** Callers that were refused because they still send a disabled version. */
    readonly refused: RefusedCallers;
    /** Which programs have sent which version of a shared token, and when. */
    readonly callers: Callers;
    /** The last reports of hosts about their listeners and token files. */
    readonly reports: HostReports;
    readonly restartTurns: RestartTurns;
    readonly pools: Pools;
    readonly scans: HostScans;
    readonly probes: Probes;
    readonly samples: Samples;
    readonly waitTimes: WaitTimes;
    readonly ask: AskVerifier;
  };
  keys: {
    readonly keys: LiveHubKeys;
    /** The current hub key. Read it at each use, because it is rotated while the hub runs. */
    readonly hubKey: HubKey;
    readonly identity: HubIdentity;
    readonly statements: Statements;
    readonly withBundle: WithBundle;
    readonly challenges: Challenges;
  };
  liveness: { readonly liveness: SharedLiveness; readonly pacing: Pacing; readonly samples: Samples };
  wakeups: { readonly wakeups: Wakeups };
  pools: { readonly pools: Pools };
  leases: { readonly leases: Leases };
  releases: { readonly releases: Releases };
  replicas: { readonly replicas: Replicas; readonly updates: Updates };
  audit: { readonly auditCheckpoints: AuditCheckpoints };
  metrics: { readonly history: History };
  /** Set if the hub has a webhook. */
  webhook: { testWebhook?: TestWebhook | undefined };
  /** Set if a KMS wraps the key-encryption key. */
  kms: { wrappedKek?: WrappedKek | undefined };
  /** Set if the Helm chart has installed the hub. */
  cluster: { cluster?: OwnCluster | undefined };
  /** `dashboardUrl` is set once that listener is open. */
  listeners: { readonly connections: ConnectionShares; dashboardUrl?: string };
}

/** How agents recognize this hub. */
export interface HubIdentity {
  readonly trustDomain: string;
  readonly hubTrust: HubRootFile;
}
