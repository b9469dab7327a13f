/** `GET /v1/status` on the agent's own socket. */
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
  /** If `path` is the URI of a store: its own name for the version. */
  storeVersion: Type.Optional(sentence()),
  /** `path` is a managed file. */
  inPlace: Type.Optional(Type.Boolean()),
  /** The connected units that read it. */
  units: Type.Optional(Type.Array(sentence(255))),
  /** Those of them that have ended by themselves, and do not run. */
  crashedUnits: Type.Optional(Type.Array(sentence(255))),
  state: tokenFileReport.properties.state,
  /** The agent has reached the hub since it started, and the file holds what the hub has assigned. */
  current: Type.Optional(Type.Boolean()),
  problem: nullable(word()),
  /** What caused the problem, such as a system error code or an exit status. */
  cause: Type.Optional(sentence(3 * limits.tokenFilePathCharacters)),
});
export type TokenFileStatus = Static<typeof tokenFileStatus>;

/** A program on this host that checks a shared token. */
const serviceStatus = Type.Object({
  /** The name of its token file. */
  name: name(),
  secret: name(),
  url: sentence(limits.probeUrlCharacters),
  /** The unit for which a front checks the token. `url` is then `rollcall run`, as for a wrapper. */
  frontOf: Type.Optional(sentence(255)),
  /** The address of its check port, if it has one. */
  listen: Type.Optional(networkAddress()),
  /** Present if its inner token equals this version, which the host no longer accepts. */
  retiredInnerVersion: Type.Optional(count(1)),
  /** Whether it accepts and refuses the right tokens; `null`: not known yet. */
  passed: nullable(Type.Boolean()),
  /** Whether the agent learns who calls it; `null`: not known yet. */
  reports: nullable(Type.Boolean()),
  /** Whether it has reported every accepted request of the latest probe. */
  reportedLastProbe: Type.Optional(Type.Boolean()),
  wrapper: Type.Optional(wrapperNotes),
  /** Present if a check command tests it. `coverage` is the `check` of its report. */
  check: Type.Optional(Type.Object({ unit: Type.Optional(sentence(limits.placeCharacters)), coverage: word() })),
  problem: nullable(word()),
  /** What a failed probe sent and got, without the token. */
  detail: Type.Optional(sentence(3 * limits.probeUrlCharacters)),
});
export type ServiceStatus = Static<typeof serviceStatus>;

/** The newest audit checkpoint that this host has verified. With an alarm, the two audit checkpoints are the evidence. */
const auditStatus = Type.Object({
  size: count(),
  checkpoint: nullable(signedAuditCheckpoint),
  /** When the hub last proved its log; `null`: not since the agent started. */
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
  held: Type.Record(name(), position),
  hubReachable: Type.Boolean(),
  /** The agent follows `rollcall service pause`. Absent before 0.7.0. */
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
  /** The agent writes only at the approved places of a managed file. Absent up to 0.5.0. */
  honorsPlaces: Type.Optional(Type.Boolean()),
});
/** `POST /v1/reload` on the agent's socket. Both lists contain configuration keys. */
export const agentReloadAnswer = Type.Object({
  changed: Type.Array(word()),
  /** Changed keys that take effect at the next start. */
  needRestart: Type.Array(word()),
});
export type AgentReloadAnswer = Static<typeof agentReloadAnswer>;

export type AgentStatusAnswer = Static<typeof agentStatusAnswer>;
