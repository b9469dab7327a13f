/** Limits that users rely on, or that several files share. Each name ends with its unit. Tuning is beside its user. */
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

  // Shared tokens: how many a host has, and what it reports about them in a heartbeat
  namedSecrets: 1_000,
  /** For an agent that sends values in headers. Leaves room for other headers, and for longer values after a rotation. */
  presentedTokenCharacters: 12_288,
  tokenBatch: 1,
  /** Two runs of a daily job, and two hours for a late one. */
  quietWindowMs: 180_000_000, // 50 h
  /** How long the value of a disabled version is kept. */
  disabledVersionKeptMs: 2_592_000_000, // 30 d
  /** The longest time for which `secret enable` accepts a disabled version. */
  enabledVersionMaxMs: 2_592_000_000, // 30 d
  /** How long `secret adopt` accepts the second version of a host. */
  adoptedVersionEnabledMs: 86_400_000, // 1 d
  /** The most version numbers that the hub skips for a host that claims to be ahead, or for an adopted version. */
  lostVersions: 1_000,
  /** How many refused callers the hub tracks per disabled version. */
  refusedCallers: 100,
  /** How long a refused caller counts for the alert. */
  refusedCallerAlertMs: 3_600_000, // 1 h
  /** After this time without the old version, any use of the right version ends the report of a reverted host. */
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
  /** How late a rehearsal may start, or end a phase, before it counts as overdue. */
  rehearsalOverdueMs: 3_600_000, // 1 h
  /** How many findings a report lists, and how many reports the history lists. */
  rehearsalFindings: 200,
  listedRehearsals: 50,
  tokenFilesPerHost: 1_000,
  issuersPerHost: 8,
  /** Daemons under `rollcall run` that share one token file. */
  programsPerTokenFile: 256,
  /** Services that a host reports, and those that it reported earlier in the running rotation. Grows with its reports. */
  servicesPerHost: 32,
  /** Names of services that the metrics of one secret have. Hosts choose them, so further ones share one label. */
  servicesInMetrics: 20,
  /** In one report: two accepted versions, the refused ones, and two that were accepted before. */
  countedVersions: 8,
  useSamplesPerToken: 8,
  userAgentCharacters: 128,
  routeCharacters: 128,

  // Service identities
  /** With the host's own certificates, all of them fit into `certificatesBurst`. */
  identitiesPerHost: 4,
  workloadSockets: 16,
  workloadConnections: 256,

  // Token files
  tokenFilePathCharacters: 1_000,
  /** Symbolic links in a path: as many as Linux follows. */
  tokenFilePathLinks: 40,
  /** The last part of the path. The agent appends to it for its own files, and names have at most 255 bytes. */
  tokenFileNameBytes: 200,
  /** How often an agent checks its token files for outside changes. */
  tokenFileCheckMs: 60_000,
  /** Bounds reads of a file that another user may have replaced. Fits the longest tokens in any format. */
  tokenFileMaxBytes: 262_144, // 256 KiB
  tokenFileReloadTimeoutMs: 10_000,
  tokenFileReloadTimeoutMaxMs: 300_000, // 5 min
  tokenFileCommandArguments: 32,
  tokenFileArgumentCharacters: 1_000,

  /** For all tokens of a host together, because the size of a heartbeat is limited. */
  useSamplesPerHeartbeat: 16,
  /** Token headers in one request, and so the secrets of an agent that sends no proofs. */
  presentedTokens: 16,
  /** For each request of a probe. */
  probeTimeoutMs: 5_000,
  /** The delay before retrying a failed probe. */
  probeAgainMs: 5_000,

  // Search for copies of shared tokens
  /** After this time, an agent stops searching and reports partial results. */
  scanMs: 600_000, // 10 min
  /** The pause after a long search, even if the hub requests another one. */
  scanPauseMs: 10_000,
  /** While the old version is observed, every host that has the token is searched again after this time. */
  scanAgainMs: 21_600_000, // 6 h
  /** Larger files are skipped and counted. */
  scanFileBytes: 67_108_864, // 64 MiB
  copiesPerHost: 64,
  readersPerCopy: 16,
  /** A larger file is not searched for hashes. */
  hashedFileBytes: 1_048_576, // 1 MiB
  /** For one search, at cost 10 or less. Each further step of the cost counts double. */
  bcryptComparisons: 100,
  /** How many skipped places a host lists. The rest are only counted. */
  skippedPerHost: 16,
  /** Gaps that an agent reports for one token file, service or scan. */
  gapsPerSource: 8,
  /** Paths and encodings that the report of a scan names. */
  coveredPerScan: 32,
  /** Longer paths are shortened in the middle. */
  placeCharacters: 300,
  /** How many warnings an issuer reports. */
  issuerWarnings: 8,
  /** The length of each. */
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

  // Deliveries
  envelopeMaxBytes: 65_536, // 64 KiB
  acceptedVersions: 2,
  refusedVersions: 4,
  /** Retired versions of one secret that agents recognize in a store. */
  retiredTokens: 100,
  /** Leaked versions of one secret whose fingerprints the hub keeps. */
  fingerprintsPerSecret: 8,
  /** Fingerprints of leaked versions that one search of a host looks for. */
  fingerprintsPerHost: 64,
  /** Secrets whose stores one heartbeat asks about. */
  storeQuestions: 8,
  purposesPerMaster: 32,
  ssoKeysPerMaster: 4,
  statementMaxBytes: 16_384, // 16 KiB
  challengeIdMaxBytes: 1_024,
  /** How long a challenge is valid. */
  challengeMs: 60_000,
  /** By default, the hub asks for a new host key at this age, or up to a day earlier. */
  hostKeyLifetimeMs: 7_776_000_000, // 90 d
  /** By default, a host erases its former keys when the pinned one has this age. */
  hostKeyOverlapMs: 5_184_000_000, // 60 d
  /** How long an operator's approval of a recovery is valid. */
  recoveryApprovalMs: 3_600_000, // 1 h
  resealMs: 60_000,

  // Pins
  pendingPinsPerHost: 4,
  observedKeysPerHost: 4,
  firstUseMinAgeMs: 86_400_000, // 1 d
  firstUseMaxMs: 2_592_000_000, // 30 d
  formerIncarnationMs: 86_400_000, // 1 d

  cloneAlertMs: 600_000, // 10 min

  // Rotation
  gracePeriodMs: 604_800_000, // 7 d
  oldUseSources: 100,
  /** The minimum number of callers of a shared token that the hub tracks during a rotation. */
  callersPerSecret: 1_000,
  /** How many callers of a shared token `secret show` lists, and how often a replica writes their last uses. */
  recentCallers: 100,
  rotationStepMs: 500,
  /** Up to this fleet size, each proof runs the rotation job at once. The job visits every host. */
  nudgingHosts: 500,
  canaryMs: 60_000,
  jobSilentMs: 60_000,
  jobRetryFirstMs: 500,
  jobRetryMaxMs: 5_000,
  /** This many consecutive job failures are all logged; after that, one in `jobFailuresPerLog`. */
  jobFailuresLogged: 4,
  jobFailuresPerLog: 12,
  /** A wall clock further than this ahead of the stored time plus elapsed time is unconfirmed. */
  clockJumpMs: 300_000, // 5 min
  /** The wall clock and elapsed time can differ by this much between two readings without a jump. */
  clockNoiseMs: 100,
  /** Fewer hosts cannot confirm the wall clock of the hub. */
  confirmingHosts: 3,
  /** A host whose clock is further from the hub's is unsynchronized. Below `certificateBackdateMs`. */
  unsynchronizedMs: 240_000, // 4 min

  // Liveness
  heartbeatMs: 10_000,
  heartbeatMinMs: 100,
  heartbeatMaxMs: 60_000,
  freshMinMs: 30_000,
  /** A host is fresh for this many heartbeat intervals. */
  freshIntervals: 3,
  /** The hub varies each interval by up to this fraction. */
  heartbeatJitterShare: 0.1,
  /** How often the hub measures the utilization of its event loop. */
  loadSampleMs: 1_000,
  /** Above this utilization the hub is busy. Below half of it, the hub could take twice the heartbeats. */
  busyUtilization: 0.85,
  /** How many earlier instances of an agent the hub remembers for each host. */
  supersededInstances: 8,
  /** How long cached data may accept requests after the database became unreadable. */
  cachedAcceptanceMs: 30_000,
  storePollMs: 5_000,
  /** How often a replica loads what other replicas have written. */
  replicaSyncMs: 500,
  replicaRenewMs: 3_000,
  /** A replica that has not renewed its row for this long is silent, and loses the job lease. */
  replicaCurrentMs: 10_000,
  /** Above `cachedAcceptanceMs` plus `replicaRenewMs`, so a replica without a database has stopped accepting requests. */
  replicaGoneMs: 35_000,
  /** How long PostgreSQL may take to connect, to answer, or to finish an earlier query. */
  databaseAnswerMs: 10_000,
  /** Rows in one SQL statement that reads or writes the whole registry. */
  storeBatchRows: 500,
  /** Certificate requests that share a transaction. Other requests wait while these are signed. */
  requestsPerTransaction: 64,
  /** Hosts in one page of a list. */
  hostsPerPage: 500,
  /** With at least this many hosts, whole-registry responses are cached for `sharedReadMs`. */
  sharedReadHosts: 1_000,
  sharedReadMs: 1_000,
  /** A replica stores that heartbeats have stopped this long before the host is stale. */
  witnessHandoverMs: 7_000,

  // Inventory and events
  inventoryBytes: 4_096,
  ceilingsPerHost: 64,
  eventStreamsPerOperator: 16,
  /** Simultaneous reads with a query, which can bypass the shared responses. */
  searchesPerOperator: 16,

  // Data for the dashboard
  /** In a large fleet, filters and totals may be this old. */
  fleetSurveyKeptMs: 10_000,
  /** A change stream names all topics this often. */
  changeRepeatMs: 10_000,
  /** After this time, the history keeps one sample for each `HISTORY_OLD_STEP_MS`. */
  historyDetailMs: 3_600_000,

  // Leases
  leaseTimeoutMs: 300_000,
  /** A lease lasts at least this many heartbeat intervals. */
  leaseIntervals: 3,
  /** A host uses this share of the timeout. The rest allows for clock drift, and for programs to stop. */
  hostLeaseShare: 0.9,

  // Backoff of an agent
  backoffFirstMs: 1_000,
  backoffMaxMs: 60_000,

  // Agent
  /** The longest wait of an agent before its first heartbeat. It spreads the heartbeats of a restarted fleet. */
  firstHeartbeatSpreadMs: 1_000,
  connectTimeoutMs: 5_000,
  /** Covers the whole response. After a timeout, the next heartbeat still arrives within `freshMinMs`. */
  answerTimeoutMs: 10_000,
  hubAddresses: 16,
  hubAddressCharacters: 300,
  /** All addresses together must fit into a join token. */
  hubAddressListCharacters: 2_000,
  /** The current key, and room for a new one beside three that may be pinned. */
  hostKeysPerHost: 5,
  /** In an agent's state, with the master key and dropped secrets. Has room to replace all `namedSecrets` at once. */
  secretsPerHost: 2_048,
  deliveriesPerAnswer: 64,
  statementsPerAnswer: 16,
  refusalsPerHeartbeat: 16,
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
  /** From a host with its own credential. Above `heartbeatBodyBytes`, `heartbeatBytesPerSecond` applies. */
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
  /** Connections that one host, or all callers with a shared token, can keep when connections run out. */
  connectionsPerHost: 2_500,
  operatorConnections: 1_000,
  operatorConnectionsPerNetwork: 250,
  handshakeTimeoutMs: 5_000,
  /** A connection without traffic is closed after this time. Longer than `keepAliveMs`. */
  socketSilentMs: 90_000,

  // Rates
  /** For one running agent. It sends one every ten seconds, and one after it has applied a delivery. */
  heartbeatsPerSecond: 20,
  heartbeatsBurst: 60,
  /** For the large heartbeats of one host. Less than small heartbeats can carry at `heartbeatsPerSecond`. */
  heartbeatBytesPerSecond: 1_048_576, // 1 MiB
  /** How many agent instances per host get separate rate limits. Also the burst for new instances. */
  heartbeatInstancesPerHost: 16,
  newInstanceEveryMs: 10_000,
  /** How long a host keeps its slot after its last heartbeat: three of the longest intervals. */
  heardKeptMs: 180_000,
  /** Unregistered hosts that send heartbeats with a shared token. One network can have half of the slots. */
  unlistedHosts: 20_000,
  joinsPerSecond: 200,
  joinsBurst: 2_000,
  joinsPerNetworkPerSecond: 100,
  joinsPerNetworkBurst: 1_000,
  joinsPerHostPerSecond: 1,
  joinsPerHostBurst: 20,
  /** How long a join, or a write of a heartbeat, may wait for earlier ones. Below `answerTimeoutMs`. */
  queueWaitMs: 5_000,
  /** For one claimed host from one network. High enough that a few unauthenticated requests a second do not use it up. */
  challengesPerHostPerSecond: 20,
  challengesPerHostBurst: 60,
  publicPerSecond: 1_000,
  publicBurst: 5_000,
  publicPerNetworkPerSecond: 200,
  publicPerNetworkBurst: 2_000,
  /** Networks and claimed host ids whose rates the hub remembers. */
  rateLimitedKeys: 10_000,

  // Certificates
  /** Two roots and an intermediate must fit into one statement. */
  authorityChainMaxBytes: 6_144,
  rootLifetimeMs: 315_360_000_000, // 10 y
  intermediateLifetimeMs: 31_536_000_000, // 1 y
  /** A new intermediate must outlast its own rotation. */
  intermediateMinLifetimeMs: 604_800_000, // 7 d
  /** How long before their expiry the hub asks for a replacement. */
  rootNoticeMs: 63_072_000_000, // 2 y
  intermediateNoticeMs: 7_776_000_000, // 90 d
  /** An authority rotation does not wait for a host without certificates that was silent for this long. */
  asleepAfterMs: 86_400_000, // 1 d
  serverCertificateLifetimeMs: 31_536_000_000, // 1 y
  /** Shorter if the issuer expires earlier. */
  hostCertificateLifetimeMs: 86_400_000, // 1 d
  /** The hub issues no certificate with a shorter lifetime, because the host would have to renew it at once. */
  hostCertificateMinLifetimeMs: 3_600_000, // 1 h
  hostCertificateMaxLifetimeMs: 604_800_000, // 7 d
  certificateRequestMaxBytes: 4_096,
  /** The rate of certificates for one host, which normally needs two a day. */
  certificateEveryMs: 60_000,
  certificatesBurst: 10,
  certificateMaxBytes: 16_384, // 16 KiB
  certificateChain: 5,
  trustBundleRoots: 32,
  certificateBackdateMs: 300_000, // 5 min
  /** For a host whose clock is behind. If it is further behind, the hub issues no certificate. */
  certificateBackdateMaxMs: 3_600_000, // 1 h
  certificateNames: 64,
  /** X.520 ub-common-name. */
  commonNameCharacters: 64,
  spiffeIdCharacters: 2_048,

  // Dashboard
  signInLinkMs: 600_000, // 10 min
  /** Activity does not extend a session. */
  sessionMs: 28_800_000, // 8 h
  /** For one name. */
  signInLinksPerSecond: 1,
  signInLinksBurst: 100,
  signInBodyBytes: 1_024,
  /** How long a person may take to sign in at the OpenID provider. */
  oidcAttemptMs: 600_000, // 10 min
  /** For one name, and for all requests without a session. One network can have half. */
  dashboardPerSecond: 200,
  dashboardBurst: 2_000,
  dashboardConnections: 500,
  /** Limits each signed-in person, so that one person cannot use all connections. */
  dashboardConnectionsPerName: 50,

  // Command line
  /** Longer than the 30 s that an eviction may wait for replicas. */
  operatorCallMs: 60_000,
  /** Enough for ten thousand hosts with all columns. */
  operatorAnswerMaxBytes: 67_108_864, // 64 MiB
  unixSocketPathBytes: 107,
  outputColumns: 80,
  outputListRows: 20,
  namesInSentence: 10,
  watchIntervalMs: 1_000,

  // Files
  /** Fits `namedSecrets` with all versions at their longest. */
  stateFileMaxBytes: 67_108_864, // 64 MiB
  secretFileMaxBytes: 65_536, // 64 KiB
  /** The hub's trust record needs about 60 bytes for each host that was ever banned or has rejoined. */
  trustRecordBytes: 67_108_864, // 64 MiB
  /** The trust record keeps this many rotated host keys, because every trust change rewrites the whole record. */
  recordedPins: 5_000,
  /** The trust record keeps this many removed verifier URLs and assignments, for the same reason. */
  recordedRemovals: 5_000,
  configFileMaxBytes: 1_048_576, // 1 MiB

  // Doctor
  hubDiskFreeBytes: 268_435_456, // 256 MiB
  agentDiskFreeBytes: 16_777_216, // 16 MiB
  /** Allows for the whole seconds of the Date header, and for the time that the response takes. */
  clockSkewMs: 60_000,

  // Audit checkpoints
  /** An agent raises the alarm after this time without a proof. */
  auditProofOverdueMs: 900_000,
  auditProofHashes: 64,
  auditNoteCharacters: 4_096,
  auditLineBytes: 67_108_864, // 64 MiB
  /** A record counts as hidden if the hub showed a host a log without it this much later. */
  auditHiddenMs: 3_600_000, // 1 h

  // Backups
  /** The shortest time between two checkpoints. */
  checkpointMs: 1_000,
  checkpointAuditRecords: 10_000,

  // Upgrades
  releaseMaxBytes: 536_870_912, // 512 MiB
  releaseManifestBytes: 4_096,
  /** One piece must arrive within `answerTimeoutMs`, so a host needs about 150 kbit/s. */
  releasePieceBytes: 131_072, // 128 KiB
  /** For each host. */
  releasePiecesPerSecond: 20,
} as const;

export const limits: typeof table & typeof auditListLimits & OldLimits = withOldLimits({
  ...table,
  ...auditListLimits,
});
