/**
 * The limits, timeouts and defaults that users rely on, or that several files share. A name ends with its unit, or is a
 * count. A constant that only tunes one module is defined in that module instead.
 * The "hub" is the Rollcall server, and a "replica" is one of its processes. An "agent" runs on each host and sends the
 * hub regular "heartbeats". A "token file" is where an agent writes a secret for a program. For rate limits,
 * `…PerSecond` is the sustained rate, and `…Burst` is how many requests may arrive at once.
 */
import { auditListLimits } from './audit-list-limits.ts';
import { type OldLimits, withOldLimits } from './legacy/limits.ts';

const table = {
  // Names
  hostIdCharacters: 128,
  secretNameCharacters: 64,

  importedHosts: 10_000,
  hostPatternCharacters: 1_000,

  // Tokens
  masterMinBytes: 32,
  masterMaxBytes: 4_096,
  /** A shorter imported token counts as weak. */
  importedTokenMinCharacters: 22,
  importedTokenMaxCharacters: 4_096,
  tokenTextMaxCharacters: 4_096,
  joinTokenDefaultMs: 3_600_000, // 1 h
  joinTokenMaxMs: 604_800_000, // 7 d
  /** How long the hub repeats its response to a join request, in case the first response was lost. */
  joinRepeatMs: 600_000, // 10 min

  // Auth methods
  hostTokensPerHost: 2,
  authMethodReasonCharacters: 200,

  // Shared tokens: how many a host can have, and what it reports about them in a heartbeat
  namedSecrets: 1_000,
  /**
   * The total length of the tokens that an agent sends in headers. It leaves room for other headers, and for longer
   * values after a rotation.
   */
  presentedTokenCharacters: 12_288,
  tokenBatch: 1,
  /**
   * By default, how long the old version must be unused before it can be disabled. It covers two runs of a daily job,
   * plus two hours for a late one.
   */
  quietWindowMs: 180_000_000, // 50 h
  /** How long the value of a disabled version is kept. */
  disabledVersionKeptMs: 2_592_000_000, // 30 d
  /** The longest time for which `secret enable` accepts a disabled version. */
  enabledVersionMaxMs: 2_592_000_000, // 30 d
  /** How long `secret adopt` accepts the second version of a host. */
  adoptedVersionEnabledMs: 86_400_000, // 1 d
  /**
   * The most version numbers that the hub skips for a host that claims to have a newer version, or for an adopted
   * version.
   */
  lostVersions: 1_000,
  /** How many refused callers the hub tracks per disabled version. */
  refusedCallers: 100,
  /** How long a refused caller counts for the alert. */
  refusedCallerAlertMs: 3_600_000, // 1 h
  /**
   * A host that went back to an old version is reported as reverted. After this time without the old version, any use
   * of the right version clears that report.
   */
  reversionQuietMs: 900_000, // 15 min
  ownersPerSecret: 20,
  ownerPlaceCharacters: 200,
  ownerHostPatterns: 100,
  deadlineMaxMs: 7_776_000_000, // 90 d
  /** The longest period or quiet window in the policy of a secret. */
  policyDurationMaxMs: 158_112_000_000, // 1830 d
  /** How long a phase of a rehearsal may stay blocked, by default. A search for copies can take 10 minutes. */
  rehearsalPhaseTimeoutMs: 900_000, // 15 min
  rehearsalPhaseMaxMs: 2_592_000_000, // 30 d
  /** How late a rehearsal may start, or finish a phase, before it counts as overdue. */
  rehearsalOverdueMs: 3_600_000, // 1 h
  /** How many findings the report of a rehearsal lists. */
  rehearsalFindings: 200,
  /** How many reports the history of rehearsals lists. */
  listedRehearsals: 50,
  tokenFilesPerHost: 1_000,
  issuersPerHost: 8,
  /** How many daemons under `rollcall run` can share one token file. */
  programsPerTokenFile: 256,
  /**
   * How many services the hub tracks for a host, including those reported earlier in the running rotation. This is a
   * minimum: the limit grows with the number that the host reports.
   */
  servicesPerHost: 32,
  /**
   * How many service names appear in the metrics of one secret. Hosts choose the names, so further ones share one
   * label.
   */
  servicesInMetrics: 20,
  /**
   * How many versions one usage report counts: two accepted versions, the refused ones, and two that were accepted
   * before.
   */
  countedVersions: 8,
  useSamplesPerToken: 8,
  userAgentCharacters: 128,
  routeCharacters: 128,

  // Service identities
  /** Chosen so that these certificates and the host's own together fit into `certificatesBurst`. */
  identitiesPerHost: 4,
  workloadSockets: 16,
  workloadConnections: 256,

  // Token files
  tokenFilePathCharacters: 1_000,
  /** How many symbolic links a path may contain, which is as many as Linux follows. */
  tokenFilePathLinks: 40,
  /**
   * The length of the last part of the path. The agent appends suffixes for its own files, and a file name has at most
   * 255 bytes.
   */
  tokenFileNameBytes: 200,
  /** How often an agent checks its token files for outside changes. */
  tokenFileCheckMs: 60_000,
  /** Limits reads of a file that another user may have replaced. The longest tokens fit in any format. */
  tokenFileMaxBytes: 262_144, // 256 KiB
  tokenFileReloadTimeoutMs: 10_000,
  tokenFileReloadTimeoutMaxMs: 300_000, // 5 min
  tokenFileCommandArguments: 32,
  tokenFileArgumentCharacters: 1_000,

  /** The usage samples for all tokens of a host together, because the size of a heartbeat is limited. */
  useSamplesPerHeartbeat: 16,
  /**
   * How many token headers one request may have. This also limits the secrets of an agent that sends values rather than
   * proofs.
   */
  presentedTokens: 16,
  /** The timeout for each request of a probe, which tests which versions a service accepts. */
  probeTimeoutMs: 5_000,
  /** The delay before retrying a failed probe. */
  probeAgainMs: 5_000,

  // Search for copies of shared tokens
  /** After this time, an agent stops searching and reports partial results. */
  scanMs: 600_000, // 10 min
  /** The pause after a long search, even if the hub requests another one. */
  scanPauseMs: 10_000,
  /** During the observe phase, every host that has the token is searched again after this time. */
  scanAgainMs: 21_600_000, // 6 h
  /** Larger files are skipped and counted. */
  scanFileBytes: 67_108_864, // 64 MiB
  copiesPerHost: 64,
  readersPerCopy: 16,
  /** A larger file is not searched for hashes. */
  hashedFileBytes: 1_048_576, // 1 MiB
  /**
   * How many bcrypt comparisons one search makes at cost 10 or less. Each higher cost level doubles what a comparison
   * counts for.
   */
  bcryptComparisons: 100,
  /** How many skipped locations a host lists. The rest are only counted. */
  skippedPerHost: 16,
  /** How many gaps in its coverage an agent reports for one token file, service or scan. */
  gapsPerSource: 8,
  /** How many paths and encodings the report of a scan lists. */
  coveredPerScan: 32,
  /** The length of a reported location. Longer paths are shortened in the middle. */
  placeCharacters: 300,
  /** How many warnings an issuer reports. */
  issuerWarnings: 8,
  /** The length of each issuer warning. */
  issuerWarningCharacters: 600,
  portsPerProcess: 8,

  // Services that check a shared token
  probeUrlCharacters: 1_000,
  trustedProxies: 64,
  /** If the agent's own probes are missing from a service's usage reports for this long, reporting is broken. */
  usageProofMs: 180_000,
  usesPerReport: 500,
  /** Enough for `usesPerReport` callers, even if JSON escapes every character of each user agent. */
  usageBodyBytes: 524_288, // 512 KiB
  /** How long the agent caches a verified host credential. Refusals are not cached. */
  verifiedHostMs: 30_000,
  accessLogLineBytes: 65_536, // 64 KiB

  // Listener of an agent
  listenerConnections: 1_000,
  /** A quarter of the total, so that an attacker in one network cannot lock out the hub. */
  listenerConnectionsPerNetwork: 250,
  /** How long a host stays ready after the hub last accepted it. An upgrade or a restore of the hub takes less time. */
  readyWithoutHubMs: 3_600_000, // 1 h

  // JSON
  jsonMaxDepth: 16,

  // Deliveries: the encrypted messages in which the hub sends secrets to a host
  envelopeMaxBytes: 65_536, // 64 KiB
  acceptedVersions: 2,
  refusedVersions: 4,
  /** How many retired versions of one secret agents recognize in a store. */
  retiredTokens: 100,
  /** For how many leaked versions of one secret the hub keeps fingerprints. */
  fingerprintsPerSecret: 8,
  /** How many fingerprints of leaked versions one search of a host looks for. */
  fingerprintsPerHost: 64,
  /** For how many secrets one heartbeat can ask about stores. */
  storeQuestions: 8,
  purposesPerMaster: 32,
  ssoKeysPerMaster: 4,
  statementMaxBytes: 16_384, // 16 KiB
  challengeIdMaxBytes: 1_024,
  /** How long a challenge is valid. */
  challengeMs: 60_000,
  /** By default, the hub asks for a new host key at this age, or up to a day earlier. */
  hostKeyLifetimeMs: 7_776_000_000, // 90 d
  /** By default, a host erases its former keys when its pinned key reaches this age. */
  hostKeyOverlapMs: 5_184_000_000, // 60 d
  /** How long an operator's approval of a recovery is valid. */
  recoveryApprovalMs: 3_600_000, // 1 h
  /** How long the hub reuses an unchanged encrypted or signed message before it creates a new one. */
  resealMs: 60_000,

  // Pins: the hub's records of hosts' public keys
  pendingPinsPerHost: 4,
  observedKeysPerHost: 4,
  /** By default, a host counts as exposed to trust on first use until the hub has known its key for this long. */
  firstUseMinAgeMs: 86_400_000, // 1 d
  /** The longest period for which an operator can enable trust on first use. */
  firstUseMaxMs: 2_592_000_000, // 30 d
  formerIncarnationMs: 86_400_000, // 1 d

  /** The shortest time between two alerts about the same cloned host or pool. */
  cloneAlertMs: 600_000, // 10 min

  // Rotation
  gracePeriodMs: 604_800_000, // 7 d
  /** How many sources that still use the old version the hub keeps. */
  oldUseSources: 100,
  /** The minimum number of callers of a shared token that the hub tracks during a rotation. */
  callersPerSecret: 1_000,
  /** How many callers of a shared token `secret show` lists. */
  recentCallers: 100,
  rotationStepMs: 500,
  /**
   * Up to this fleet size, each new piece of evidence runs the rotation job immediately. The job visits every host,
   * which is too costly for that in a larger fleet.
   */
  nudgingHosts: 500,
  /** The longest time for which a rotation waits for its canary, the host that switches first. */
  canaryMs: 60_000,
  jobSilentMs: 60_000,
  jobRetryFirstMs: 500,
  jobRetryMaxMs: 5_000,
  /** This many consecutive job failures are all logged; after that, one in `jobFailuresPerLog`. */
  jobFailuresLogged: 4,
  jobFailuresPerLog: 12,
  /**
   * If the hub's wall clock is further than this ahead of the stored time plus the elapsed time, it counts as
   * unconfirmed.
   */
  clockJumpMs: 300_000, // 5 min
  /** The wall clock and the elapsed time can differ by this much between two readings without counting as a jump. */
  clockNoiseMs: 100,
  /** How many hosts are needed to confirm the hub's wall clock. */
  confirmingHosts: 3,
  /**
   * A host whose clock differs from the hub's by more than this is unsynchronized. Less than `certificateBackdateMs`.
   */
  unsynchronizedMs: 240_000, // 4 min

  // Liveness
  heartbeatMs: 10_000,
  heartbeatMinMs: 100,
  heartbeatMaxMs: 60_000,
  /** A host counts as online ("fresh") for at least this long after a heartbeat. */
  freshMinMs: 30_000,
  /** A host counts as online for this many heartbeat intervals, if that is longer than `freshMinMs`. */
  freshIntervals: 3,
  /** The hub varies each interval by up to this fraction. */
  heartbeatJitterShare: 0.1,
  /** How often the hub measures the utilization of its event loop. */
  loadSampleMs: 1_000,
  /** Above this utilization the hub is busy. Below half of it, the hub could handle twice the heartbeats. */
  busyUtilization: 0.85,
  /** How many earlier instances of an agent the hub remembers for each host. */
  supersededInstances: 8,
  /** How long the hub may accept requests based on cached data after the database became unreadable. */
  cachedAcceptanceMs: 30_000,
  storePollMs: 5_000,
  /** How often a replica loads what other replicas have written. */
  replicaSyncMs: 500,
  replicaRenewMs: 3_000,
  /**
   * A replica that has not renewed its database row for this long counts as silent, and loses the lease to run jobs.
   */
  replicaCurrentMs: 10_000,
  /**
   * After this long, a silent replica counts as gone. It exceeds `cachedAcceptanceMs` plus `replicaRenewMs`, so a
   * replica without a database has stopped accepting requests by then.
   */
  replicaGoneMs: 35_000,
  /** How long PostgreSQL may take to connect, to answer, or to finish an earlier query. */
  databaseAnswerMs: 10_000,
  /** Rows in one SQL statement that reads or writes the whole registry. */
  storeBatchRows: 500,
  /** How many certificate requests share a transaction. Other requests wait while these are signed. */
  requestsPerTransaction: 64,
  /** Hosts in one page of a list. */
  hostsPerPage: 500,
  /** With at least this many hosts, whole-registry responses are cached for `sharedReadMs`. */
  sharedReadHosts: 1_000,
  sharedReadMs: 1_000,
  /** A replica records that a host's heartbeats have stopped this long before the host counts as offline. */
  witnessHandoverMs: 7_000,

  // Inventory and events
  inventoryBytes: 4_096,
  ceilingsPerHost: 64,
  eventStreamsPerOperator: 16,
  /** How many reads with a query one operator may run at once. Such reads can bypass the cached responses. */
  searchesPerOperator: 16,

  // Data for the dashboard
  /** In a large fleet, filters and totals may be this old. */
  fleetSurveyKeptMs: 10_000,
  /** A change stream reports all topics at least this often. */
  changeRepeatMs: 10_000,
  /** For data older than this, the history keeps only one sample for each `HISTORY_OLD_STEP_MS`. */
  historyDetailMs: 3_600_000,

  // Leases: a host's right to run work for a control plane
  leaseTimeoutMs: 300_000,
  /** A lease lasts at least this many heartbeat intervals. */
  leaseIntervals: 3,
  /**
   * A host treats its lease as valid for this share of the timeout. The rest allows for clock drift, and for programs
   * to stop.
   */
  hostLeaseShare: 0.9,

  // Backoff of an agent
  backoffFirstMs: 1_000,
  backoffMaxMs: 60_000,

  // Agent
  /** The longest wait of an agent before its first heartbeat. It spreads the heartbeats of a restarted fleet. */
  firstHeartbeatSpreadMs: 1_000,
  connectTimeoutMs: 5_000,
  /**
   * The timeout for the hub's whole response. After a timeout, the next heartbeat still arrives within `freshMinMs`.
   */
  answerTimeoutMs: 10_000,
  hubAddresses: 16,
  hubAddressCharacters: 300,
  /** All addresses together must fit into a join token. */
  hubAddressListCharacters: 2_000,
  /** How many keys an agent keeps: the current one, a new one, and three that the hub may have pinned. */
  hostKeysPerHost: 5,
  /**
   * How many secrets an agent's state can contain, including the master key and dropped secrets. It has room to replace
   * all `namedSecrets` at once.
   */
  secretsPerHost: 2_048,
  deliveriesPerAnswer: 64,
  statementsPerAnswer: 16,
  refusalsPerHeartbeat: 16,
  /** How many used join tokens an agent remembers. */
  redeemedTokensKept: 64,
  /** After this many refusals of the version that an agent should send, it tries the other accepted one. */
  refusedBearersBeforeOther: 2,
  /** How long the agent sends the other version before it tries the right one again. */
  otherBearerMs: 60_000,

  // The hub as the client of a host
  hostAnswerTimeoutMs: 10_000,

  // HTTP
  headerBytes: 16_384, // 16 KiB
  heartbeatBodyBytes: 65_536, // 64 KiB
  /**
   * The size of a heartbeat from a host that authenticates with its own credential. Above `heartbeatBodyBytes`,
   * `heartbeatBytesPerSecond` applies.
   */
  largeHeartbeatBytes: 4_194_304, // 4 MiB
  joinBodyBytes: 32_768, // 32 KiB
  operatorBodyBytes: 1_048_576, // 1 MiB
  responseMaxBytes: 1_048_576, // 1 MiB
  requestTimeoutMs: 10_000,
  headersTimeoutMs: 5_000,
  keepAliveMs: 75_000,
  connectionsCheckingMs: 1_000,
  connections: 20_000,
  metricsConnections: 100,
  /** Half of the total: all hosts may come through one load balancer, but an attacker must not take all connections. */
  connectionsPerNetwork: 10_000,
  /** How many connections one host, or all callers with a shared token together, can keep when connections run out. */
  connectionsPerHost: 2_500,
  operatorConnections: 1_000,
  operatorConnectionsPerNetwork: 250,
  handshakeTimeoutMs: 5_000,
  /** A connection without traffic is closed after this time. Longer than `keepAliveMs`. */
  socketSilentMs: 90_000,

  // Rates
  /**
   * The rate for one running agent. It normally sends one heartbeat every ten seconds, and one after it has applied a
   * delivery.
   */
  heartbeatsPerSecond: 20,
  heartbeatsBurst: 60,
  /**
   * The rate for the large heartbeats of one host. It is less than small heartbeats can carry at `heartbeatsPerSecond`.
   */
  heartbeatBytesPerSecond: 1_048_576, // 1 MiB
  /** How many agent instances per host get separate rate limits. Also the burst for new instances. */
  heartbeatInstancesPerHost: 16,
  newInstanceEveryMs: 10_000,
  /** How long a host keeps its slot in the rate limiter after its last heartbeat: three of the longest intervals. */
  heardKeptMs: 180_000,
  /** How many unregistered hosts may send heartbeats with a shared token. One network can use half of these slots. */
  unlistedHosts: 20_000,
  joinsPerSecond: 200,
  joinsBurst: 2_000,
  joinsPerNetworkPerSecond: 100,
  joinsPerNetworkBurst: 1_000,
  joinsPerHostPerSecond: 1,
  joinsPerHostBurst: 20,
  /** How long a join, or the database write for a heartbeat, may wait for earlier ones. Less than `answerTimeoutMs`. */
  queueWaitMs: 5_000,
  /**
   * The rate of challenges for one claimed host from one network. It is high enough that a few unauthenticated requests
   * a second do not use it up.
   */
  challengesPerHostPerSecond: 20,
  challengesPerHostBurst: 60,
  publicPerSecond: 1_000,
  publicBurst: 5_000,
  publicPerNetworkPerSecond: 200,
  publicPerNetworkBurst: 2_000,
  /** For how many networks and claimed host ids the hub tracks request rates. */
  rateLimitedKeys: 10_000,

  // Certificates
  /** Chosen so that two roots and an intermediate fit into one signed statement from the hub. */
  authorityChainMaxBytes: 6_144,
  rootLifetimeMs: 315_360_000_000, // 10 y
  intermediateLifetimeMs: 31_536_000_000, // 1 y
  /** A new intermediate must be valid at least this long, so that it outlasts the rotation that introduces it. */
  intermediateMinLifetimeMs: 604_800_000, // 7 d
  /** How long before a root or intermediate expires the hub asks for a replacement. */
  rootNoticeMs: 63_072_000_000, // 2 y
  intermediateNoticeMs: 7_776_000_000, // 90 d
  /** An authority rotation does not wait for a host without certificates that was silent for this long. */
  asleepAfterMs: 86_400_000, // 1 d
  serverCertificateLifetimeMs: 31_536_000_000, // 1 y
  /** The default lifetime. It is shorter if the issuing certificate expires earlier. */
  hostCertificateLifetimeMs: 86_400_000, // 1 d
  /** The hub issues no certificate with a shorter lifetime, because the host would have to renew it at once. */
  hostCertificateMinLifetimeMs: 3_600_000, // 1 h
  hostCertificateMaxLifetimeMs: 604_800_000, // 7 d
  certificateRequestMaxBytes: 4_096,
  /** One host can obtain a certificate this often, beyond `certificatesBurst`. It normally needs two a day. */
  certificateEveryMs: 60_000,
  certificatesBurst: 10,
  certificateMaxBytes: 16_384, // 16 KiB
  certificateChain: 5,
  trustBundleRoots: 32,
  certificateBackdateMs: 300_000, // 5 min
  /**
   * How far the hub backdates a certificate for a host whose clock is behind. If the clock is further behind, the hub
   * issues none.
   */
  certificateBackdateMaxMs: 3_600_000, // 1 h
  certificateNames: 64,
  /** X.520 ub-common-name. */
  commonNameCharacters: 64,
  spiffeIdCharacters: 2_048,

  // Dashboard
  signInLinkMs: 600_000, // 10 min
  /** The lifetime of a dashboard session. Activity does not extend it. */
  sessionMs: 28_800_000, // 8 h
  /** The rate of sign-in links for one user name. */
  signInLinksPerSecond: 1,
  signInLinksBurst: 100,
  signInBodyBytes: 1_024,
  /** How long a user may take to sign in at the OpenID provider. */
  oidcAttemptMs: 600_000, // 10 min
  /** The request rate for one user name, and for all requests without a session together. One network can use half. */
  dashboardPerSecond: 200,
  dashboardBurst: 2_000,
  dashboardConnections: 500,
  /** The limit for each signed-in user, so that one user cannot occupy all connections. */
  dashboardConnectionsPerName: 50,

  // Command line
  /**
   * The timeout for a command's request to the hub. It is longer than the 30 s that an eviction may wait for replicas.
   */
  operatorCallMs: 60_000,
  /** Enough for ten thousand hosts with all columns. */
  operatorAnswerMaxBytes: 67_108_864, // 64 MiB
  unixSocketPathBytes: 107,
  outputColumns: 80,
  outputListRows: 20,
  namesInSentence: 10,
  watchIntervalMs: 1_000,

  // Files
  /** Large enough for `namedSecrets` secrets with all versions at their longest. */
  stateFileMaxBytes: 67_108_864, // 64 MiB
  secretFileMaxBytes: 65_536, // 64 KiB
  /**
   * The trust record is a file outside the database that keeps a restore from undoing evictions. It needs about 60
   * bytes for each host that was ever banned or has rejoined.
   */
  trustRecordBytes: 67_108_864, // 64 MiB
  /** The trust record keeps this many rotated host keys, because every trust change rewrites the whole record. */
  recordedPins: 5_000,
  /** The trust record keeps this many removed verifier URLs and assignments, for the same reason. */
  recordedRemovals: 5_000,
  configFileMaxBytes: 1_048_576, // 1 MiB

  // Doctor
  hubDiskFreeBytes: 268_435_456, // 256 MiB
  agentDiskFreeBytes: 16_777_216, // 16 MiB
  /**
   * The clock difference that `rollcall doctor` tolerates. It allows for the whole seconds of the Date header, and for
   * the time that the response takes.
   */
  clockSkewMs: 60_000,

  // Audit checkpoints
  /** An agent raises an alert after this time without a proof that the audit log has only grown. */
  auditProofOverdueMs: 900_000,
  auditProofHashes: 64,
  auditNoteCharacters: 4_096,
  auditLineBytes: 67_108_864, // 64 MiB
  /** A record counts as hidden if the hub showed a host a log without it this much later. */
  auditHiddenMs: 3_600_000, // 1 h

  // Backups
  /** The shortest time between two checkpoints, which are the hub's automatic copies of its database. */
  checkpointMs: 1_000,
  checkpointAuditRecords: 10_000,

  // Upgrades
  releaseMaxBytes: 536_870_912, // 512 MiB
  releaseManifestBytes: 4_096,
  /** One piece must arrive within `answerTimeoutMs`, so a host needs about 150 kbit/s. */
  releasePieceBytes: 131_072, // 128 KiB
  /** The download rate for each host. */
  releasePiecesPerSecond: 20,
} as const;

/** All limits, including the former keys that earlier releases exported. */
export const limits: typeof table & typeof auditListLimits & OldLimits = withOldLimits({
  ...table,
  ...auditListLimits,
});
