/**
 * The schemas of the responses to `GET /v1/status` and `POST /v1/reload` on the agent's local Unix socket. The status
 * covers the agent's connection to the hub, its token files (the directories, stores and managed files to which it
 * writes secrets), and its services (the programs on this host that verify a shared token).
 */
import { auditAlarms } from '@rollcall/core/audit';
import { limits } from '@rollcall/core/limits';
import { type Static, Type } from 'typebox';
import { count, pinState, position, signedAuditCheckpoint, tokenFileReport } from '../heartbeat/heartbeat.ts';
import { wrapperNotes } from '../heartbeat/host-reports.ts';
import { agentLease } from '../heartbeat/leases.ts';
import { nullable } from '../schema/nullable.ts';
import { fingerprint, hostId, name, networkAddress, sentence, time, word } from '../schema/text-kinds.ts';
import { heldToken, listenerStatus } from './agent-listener.ts';

const tokenFileStatus = Type.Object({
  name: name(),
  /** The name of a secret, or an identity, which starts with a slash. */
  secret: sentence(limits.secretNameCharacters),
  path: sentence(limits.tokenFilePathCharacters),
  version: tokenFileReport.properties.version,
  /** If `path` is the URI of a store: the store's own name for the version. */
  storeVersion: Type.Optional(sentence()),
  /** Whether `path` is a managed file: one of the operator's own files, in which the agent replaces only the secret. */
  inPlace: Type.Optional(Type.Boolean()),
  /** The connected units that read the file, which the agent restarts after it changes. */
  units: Type.Optional(Type.Array(sentence(255))),
  /** Those of `units` that have exited by themselves and are not running. */
  crashedUnits: Type.Optional(Type.Array(sentence(255))),
  state: tokenFileReport.properties.state,
  /** Whether the agent has reached the hub since it started, and the file contains what the hub has assigned. */
  current: Type.Optional(Type.Boolean()),
  problem: nullable(word()),
  /** What caused the problem, such as a system error code or an exit status. */
  cause: Type.Optional(sentence(3 * limits.tokenFilePathCharacters)),
});
export type TokenFileStatus = Static<typeof tokenFileStatus>;

/** A program on this host that checks a shared token. */
const serviceStatus = Type.Object({
  /** The name of the service's token file. */
  name: name(),
  secret: name(),
  url: sentence(limits.probeUrlCharacters),
  /** The unit for which a front (Rollcall's proxy) checks the token. `url` is then `rollcall run`, as for a wrapper. */
  frontOf: Type.Optional(sentence(255)),
  /** The loopback address at which the service can ask the agent to verify a token, if it has one. */
  listen: Type.Optional(networkAddress()),
  /**
   * Present if the service's inner token, the fixed token that its proxy sends to it, equals this version of the
   * secret, which the host no longer accepts.
   */
  retiredInnerVersion: Type.Optional(count(1)),
  /** Whether probes show that the service accepts and rejects the right tokens, or `null` if that is not known yet. */
  passed: nullable(Type.Boolean()),
  /** Whether the agent learns who calls the service, or `null` if that is not known yet. */
  reports: nullable(Type.Boolean()),
  /** Whether the service has reported every request of the latest probe that it accepted. */
  reportedLastProbe: Type.Optional(Type.Boolean()),
  wrapper: Type.Optional(wrapperNotes),
  /**
   * Present if a check command tests the service. `coverage` is the field `check` in the service's report to the hub.
   */
  check: Type.Optional(Type.Object({ unit: Type.Optional(sentence(limits.placeCharacters)), coverage: word() })),
  problem: nullable(word()),
  /** What a failed probe sent and received, without the token. */
  detail: Type.Optional(sentence(3 * limits.probeUrlCharacters)),
});
export type ServiceStatus = Static<typeof serviceStatus>;

/**
 * The newest audit checkpoint (the hub's signature over the end of its audit log) that this host has verified. If there
 * is an alarm, this checkpoint and the one in the alarm are the evidence.
 */
const auditStatus = Type.Object({
  size: count(),
  checkpoint: nullable(signedAuditCheckpoint),
  /** When the hub last proved its log to this host, or `null` if it has not done so since the agent started. */
  checkedAt: nullable(time()),
  alarm: nullable(
    Type.Object({ reason: Type.Enum(auditAlarms), at: time(), checkpoint: nullable(signedAuditCheckpoint) }),
  ),
});
export type AuditStatus = Static<typeof auditStatus>;

export const agentStatusAnswer = Type.Object({
  host: hostId(),
  incarnation: nullable(count(1)),
  fingerprint: fingerprint(),
  /** For each secret, the epoch and revision of the assignment that the agent has. */
  held: Type.Record(name(), position),
  hubReachable: Type.Boolean(),
  /** Whether the agent supports `rollcall service pause`. Absent before 0.7.0. */
  canPause: Type.Optional(Type.Boolean()),
  /** The agent's clock, which the ages in this response are relative to. */
  now: Type.Optional(time()),
  /** How far this host's clock is ahead of the hub's. Absent if unknown. */
  skewMs: Type.Optional(Type.Integer()),
  problems: Type.Array(Type.Object({ code: word(), hint: sentence() })),
  sends: nullable(Type.Object({ secret: name(), version: nullable(count(1)) })),
  pin: nullable(pinState),
  lastAnswerAt: nullable(time()),
  /** Heartbeats since the agent started, by result before any retry: `ok`, `unreachable` or an error code. */
  heartbeats: Type.Record(word(), count()),
  lease: Type.Optional(agentLease),
  audit: Type.Optional(auditStatus),
  tokens: Type.Optional(Type.Array(heldToken)),
  /** When the certificate for mTLS with the hub expires; absent if the host has none. */
  certificateExpiresAt: Type.Optional(time()),
  /** The TCP listener; absent if the agent has none. */
  listener: Type.Optional(listenerStatus),
  tokenFiles: Type.Optional(Type.Array(tokenFileStatus)),
  services: Type.Optional(Type.Array(serviceStatus)),
  /** Whether the agent writes only to the approved locations in a managed file. Absent up to 0.5.0. */
  honorsPlaces: Type.Optional(Type.Boolean()),
});
/** The response to `POST /v1/reload`. Both lists contain configuration keys. */
export const agentReloadAnswer = Type.Object({
  changed: Type.Array(word()),
  /** Changed keys that take effect at the next start. */
  needRestart: Type.Array(word()),
});
export type AgentReloadAnswer = Static<typeof agentReloadAnswer>;

export type AgentStatusAnswer = Static<typeof agentStatusAnswer>;
