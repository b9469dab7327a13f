/**
 * Schemas for `POST /v1/heartbeat`, the request that each agent sends to the hub regularly. In `heartbeatBody` the
 * agent reports the state of its host. In `heartbeatAnswer` the hub returns changes and instructions.
 *
 * An assignment lists the versions of a secret that a host should accept and send. A delivery is the encrypted message
 * that carries an assignment. It is encrypted to the host key, whose public half the hub has recorded (pinned). A
 * restart slot, called a "turn" in field names, is the hub's permission for one program to restart.
 */

import { LOST_TOKENS_PER_HEARTBEAT as maxItems } from '@rollcall/core/internal/lost-tokens';
import { limits } from '@rollcall/core/limits';
import { type Static, Type } from 'typebox';
import { membership, ticketStamp } from '../schema/membership.ts';
import {
  certificate,
  certificateUse,
  ciphertext,
  digest,
  fingerprint,
  hostId,
  instance,
  kemBytes,
  name,
  networkAddress,
  publicKey,
  sentence,
  serviceIdentity,
  signature,
  time,
  word,
} from '../schema/text-kinds.ts';
import { adoptionAnswers, adoptionQuestions } from './adoptions.ts';
import { askedTurn, turnHolder } from './asked-turns.ts';
import { servedCertificates, svidAnswerFields } from './certificates.ts';
import {
  agentClock,
  count,
  position,
  probeReport,
  scanReport,
  serviceReport,
  tokenFileReport,
  tokenReport,
} from './host-reports.ts';
import { inventoryReport } from './inventory.ts';
import { issuerOrders, issuerReports } from './issuer-messages.ts';
import { leakedVersions } from './leaked-versions.ts';
import { leaseGrant } from './leases.ts';
import { podsReport } from './pods.ts';
import { storeAnswers, storeQuestions } from './store-messages.ts';

export * from './host-reports.ts';

const listPosition = () =>
  Type.Optional(Type.Object({ epoch: count(), sequence: count(), hasFormerKey: Type.Optional(Type.Boolean()) }));
const signedJson = () => Type.Optional(sentence(limits.responseMaxBytes));

/**
 * Request fields for the signed lists and certificates that hosts store. Hosts send them back to a hub that has lost
 * them in a restore from backup.
 */
const signedListReportFields = {
  /** The epoch and sequence number of each list that the host can send back. Absent before 0.4. */
  lists: Type.Optional(Type.Object({ revocations: listPosition(), lockouts: listPosition() })),
  /** Answers `showLists` with the JSON that the hub originally sent. */
  shownLists: Type.Optional(Type.Object({ revocations: signedJson(), lockouts: signedJson() })),
  /** Answers `showCertificates` with the leaf certificates of the listener, the caller and each service identity. */
  shownCertificates: Type.Optional(
    Type.Array(Type.Object({ use: certificateUse(), certificate: certificate() }), {
      maxItems: limits.identitiesPerHost + 2,
    }),
  ),
};

const signedListAnswerFields = {
  /** The hosts and credentials that are locked out. Sent if the host's list differs. Signed like `revocations`. */
  lockouts: Type.Optional(Type.Object({ statement: Type.Unknown(), list: sentence(limits.responseMaxBytes) })),
  /** A restored hub asks the host for these lists, and sends no list of its own until it has received them. */
  showLists: Type.Optional(Type.Array(word())),
  /** A restored hub asks for the certificates of the host's programs, so that it can revoke them later. */
  showCertificates: Type.Optional(Type.Boolean()),
};

/**
 * Identifies an assignment that the host has. For a shared token, `issuedAtMs` distinguishes two assignments with the
 * same revision.
 */
const heldAssignment = Type.Object({ ...position.properties, issuedAtMs: Type.Optional(count()) });

/**
 * The hub's request for the tokens that it lost in a restore. `request` is signed and encrypted, and contains the key
 * to which the host encrypts its reply.
 */
const lostTokensRequest = Type.Object({ secrets: Type.Array(name(), { maxItems }), request: Type.Unknown() });

const lostTokensReplies = Type.Array(Type.Object({ secret: name(), reply: ciphertext() }), { maxItems });

export const heartbeatBody = Type.Object({
  /** A random id for this run of the agent. */
  instance: instance(),
  seq: count(),
  /** If present, the hub compares it with the authenticated host. It never uses this field as the identity. */
  host: Type.Optional(hostId()),
  /**
   * The host key's fingerprint, or the full key if the hub asked for it. The schema does not validate the key, because
   * the hub records an unusable key instead of rejecting the heartbeat.
   */
  hostKey: Type.Optional(
    Type.Union([fingerprint(), Type.Object({ suite: word(), public: sentence(limits.tokenTextMaxCharacters) })]),
  ),
  /**
   * The number of completed recoveries and key rotations; 0 if absent. If it is outdated, the hub asks for a new key.
   */
  counter: Type.Optional(count()),
  /** Requests a lease, which is the host's right to run work. The value identifies the machine until it reboots. */
  leaseHolder: Type.Optional(instance()),
  /** The assignment that the host currently has, by secret. */
  held: Type.Record(name(), heldAssignment),
  /**
   * The version of each secret that the host sends, with a keyed digest of its value. Absent if the agent sends the
   * values themselves, in headers.
   */
  proofs: Type.Optional(
    Type.Array(Type.Object({ secret: name(), version: count(1), digest: fingerprint() }), {
      maxItems: limits.secretsPerHost,
    }),
  ),
  /** The deliveries that the host has refused, and why. */
  refused: Type.Array(Type.Object({ secret: name(), reason: word() }), { maxItems: 16 }),
  /** The id of the host's signed trust bundle; empty if it has none. The hub sends the current one if it differs. */
  bundle: Type.Optional(word()),
  /** The host still has a certificate that was not signed by the issuing authority in that bundle. */
  reissuing: Type.Optional(Type.Boolean()),
  /** A program on the host has not loaded that bundle or its current certificate yet. */
  reloading: Type.Optional(Type.Boolean()),
  served: Type.Optional(servedCertificates),
  /** Requests the revocation list. The value is the sequence number of the list that the host has, or 0. */
  revocations: Type.Optional(count()),
  ...signedListReportFields,
  /** The `stamp` of the host's pool membership, or empty if it has none. Absent before 0.4. */
  ticketStamp: Type.Optional(ticketStamp()),
  agent: Type.Object({ version: word() }),
  startup: Type.Union([Type.Literal('fresh'), Type.Literal('restored')]),
  sentAt: time(),
  /** Present only if usage samples in this heartbeat have a `time`. */
  clock: Type.Optional(agentClock),
  /** The digest of the hub's next TLS key, if the host knows one. */
  nextSpki: Type.Optional(digest()),
  /** One of the host's certificates is past three quarters of its lifetime. */
  renewalOverdue: Type.Optional(Type.Boolean()),
  /** The agent's TCP listener, if configured. A closed listener is reported too, because it may open at any time. */
  listener: Type.Optional(Type.Object({ address: networkAddress(), open: Type.Boolean() })),
  tokens: Type.Optional(Type.Array(tokenReport, { maxItems: limits.namedSecrets })),
  probes: Type.Optional(Type.Array(probeReport, { maxItems: limits.namedSecrets })),
  tokenFiles: Type.Optional(Type.Array(tokenFileReport, { maxItems: limits.tokenFilesPerHost })),
  /** The ids of programs that are stopping, or have stopped, because their machine is shutting down cleanly. */
  shutDown: Type.Optional(Type.Array(name(), { maxItems: limits.tokenFilesPerHost })),
  /** The restart slots that were requested through the agent's route `/v1/turn`. */
  askedTurns: Type.Optional(Type.Array(askedTurn, { maxItems: limits.tokenFilesPerHost })),
  /** Asks for the environment variables that these secrets were imported from. */
  wantsVariables: Type.Optional(Type.Array(name(), { maxItems: limits.tokenFilesPerHost })),
  services: Type.Optional(Type.Array(serviceReport, { maxItems: limits.tokenFilesPerHost })),
  /** The host has systemd, and its scans report the running units that read a copy of a secret. */
  seesUnits: Type.Optional(Type.Boolean()),
  /**
   * How many systemd units are connected to the agent now. A scan that found copies while fewer units were connected is
   * repeated.
   */
  connectedUnits: Type.Optional(count(1)),
  stores: Type.Optional(storeQuestions),
  issuers: Type.Optional(issuerReports),
  /** The new database logins that the host tests. `result` is `pending`, `accepted`, `refused` or `untestable`. */
  logins: Type.Optional(
    Type.Array(
      Type.Object({
        secret: name(),
        version: count(1),
        result: word(),
        cause: Type.Optional(sentence(limits.placeCharacters)),
      }),
      { maxItems: limits.secretsPerHost },
    ),
  ),
  lostTokens: Type.Optional(lostTokensReplies),
  adoptions: Type.Optional(adoptionQuestions),
  scan: Type.Optional(scanReport),
  inventory: Type.Optional(inventoryReport),
  pods: Type.Optional(podsReport),
  /** Why the agent has not installed the release of this rollout. */
  upgrade: Type.Optional(Type.Object({ rollout: word(), problem: word() })),
});
export type HeartbeatBody = Static<typeof heartbeatBody>;

/**
 * The header that lets an agent omit an unchanged report. A heartbeat with a body carries `DIGEST`, and the hub repeats
 * it in the response if it has cached the report. A later heartbeat without a body carries `DIGEST SEQ SENT_AT`.
 */
export const REPORT_HEADER = 'x-rollcall-report';

/** The public key with which the hub signs messages, and the offline root key's signature over it. */
export const hubKeyRecord = Type.Object({
  kid: fingerprint(),
  public: publicKey(),
  serial: count(1),
  rootSig: signature(),
});

/**
 * The header with which a heartbeat requests an audit checkpoint (the hub's signature over the end of the audit log).
 * Its value is the number of records in the checkpoint that the host has, or 0.
 */
export const AUDIT_HEADER = 'x-rollcall-audit';

/** `note`: a C2SP checkpoint in a signed note. */
export const signedAuditCheckpoint = Type.Object({
  note: sentence(limits.auditNoteCharacters),
  // A copy, because the OpenAPI document of the agent cannot refer to a schema of the hub.
  hubKey: Type.Object(hubKeyRecord.properties),
});

/** A statement that allows hosts to accept a changed audit log: `SIZE.ROOT.TIME.SIGNATURE`, signed by the hub root. */
export const auditReset = sentence(200);

/** A delivery: an assignment that is encrypted to a host key and signed by the hub key. */
export const envelope = Type.Object({
  v: Type.Literal(1),
  host: hostId(),
  secret: name(),
  epoch: count(),
  revision: count(),
  send: count(),
  recipient: fingerprint(),
  enc: kemBytes(),
  ct: ciphertext(),
  hubKey: hubKeyRecord,
  sig: signature(),
});

export const pinState = Type.Union([
  Type.Literal('none'),
  Type.Literal('unknown'),
  Type.Literal('not_accepted'),
  Type.Literal('pinned'),
  Type.Literal('pending'),
  Type.Literal('unusable'),
]);
export type PinState = Static<typeof pinState>;

const upgradeOffer = Type.Object({ rollout: word(), version: word() });
export type UpgradeOffer = Static<typeof upgradeOffer>;

export const heartbeatAnswer = Type.Object({
  time: time(),
  /** Present while the hub's own clock is unconfirmed. Hosts must not check their clocks against `time` then. */
  timeUnconfirmed: Type.Optional(Type.Literal(true)),
  nextHeartbeatMs: count(1),
  /** The hub's record of this host's public key. */
  pin: Type.Object({
    state: pinState,
    fingerprint: Type.Optional(fingerprint()),
    /** The hub asks the host to rotate its key. */
    rotate: Type.Optional(Type.Boolean()),
    /** The pinned key is older than the overlap period, so the host may erase its other keys. */
    eraseFormer: Type.Optional(Type.Boolean()),
    /** `x-wing` while the pinned key is X25519. A host that supports this algorithm rotates its key to it. */
    nextSuite: Type.Optional(word()),
  }),
  /** Absent if this heartbeat did not renew the lease. */
  lease: Type.Optional(leaseGrant),
  deliveries: Type.Array(envelope),
  /** Confirms that the hub understands `proofs`. A hub that omits this field needs the values in headers. */
  readsProofs: Type.Optional(Type.Literal(true)),
  /**
   * The host's secrets that an issuer creates, such as database logins. The agent must not accept them from callers.
   */
  issued: Type.Optional(Type.Array(name())),
  stores: Type.Optional(storeAnswers),
  issuers: Type.Optional(issuerOrders),
  /** Which of its `logins` the host should test, starting at a random moment within `withinMs`. */
  testLogins: Type.Optional(Type.Object({ secrets: Type.Array(name()), withinMs: count() })),
  lostTokens: Type.Optional(lostTokensRequest),
  adoptions: Type.Optional(adoptionAnswers),
  /** Signed statements, passed through unchanged so that their signatures stay valid. */
  statements: Type.Array(Type.Unknown()),
  /**
   * Asks the host to search for copies of its shared tokens. The hub repeats the request until the host reports a
   * search with this number or a higher one. The hub cannot choose where the host searches.
   */
  scan: Type.Optional(count()),
  /** Only with `scan`: leaked versions of the host's tokens, for which the host also searches. */
  leaked: Type.Optional(leakedVersions),
  /**
   * The host's service identities; absent if it has none. `null` means that the hub cannot determine them, so the host
   * keeps its current ones.
   */
  identities: Type.Optional(Type.Union([Type.Array(serviceIdentity()), Type.Null()])),
  ...svidAnswerFields,
  ...signedListAnswerFields,
  /** The new pool membership of a host whose `ticketStamp` is outdated. */
  membership: Type.Optional(membership),
  /** The host is allowed to have a client certificate, but sent the heartbeat without a valid one. */
  certify: Type.Optional(Type.Boolean()),
  /** Asks for the full inventory, because the hub does not have the inventory with the id in the heartbeat. */
  sendInventory: Type.Optional(Type.Boolean()),
  /** Asks for the full `pods` report, for the same reason. */
  sendPods: Type.Optional(Type.Boolean()),
  /** Token files whose programs this host may restart now. */
  restart: Type.Optional(Type.Array(name())),
  /**
   * The token files and checks whose programs may still accept a revoked token. They restart even if their drain
   * command fails.
   */
  urgentRestart: Type.Optional(Type.Array(name())),
  /** The ids of the programs that have a restart slot, and so may restart now. Absent before 0.5. */
  turns: Type.Optional(Type.Array(name())),
  /** For each of `askedTurns` that must wait: a host on which an instance of the same service has a restart slot. */
  turnHolders: Type.Optional(Type.Array(turnHolder)),
  /**
   * The programs that must restart once when they get a restart slot, to show that they can still start. This precedes
   * a cutover, in which all hosts change to the new version at the same moment.
   */
  trials: Type.Optional(Type.Array(Type.Object({ program: name(), id: word() }))),
  /**
   * The secrets whose programs restart now for a cutover or its rollback. A program that has exited by itself is
   * started again.
   */
  cutovers: Type.Optional(Type.Array(name())),
  /** The programs that may now re-encrypt the data of a key. Their reports repeat the number in `order`. */
  reencrypt: Type.Optional(Type.Array(Type.Object({ secret: name(), program: name(), order: count(1) }))),
  /** Answers `wantsVariables`. `variable` is absent for a secret that was not imported from a variable. */
  variables: Type.Optional(Type.Array(Type.Object({ secret: name(), variable: Type.Optional(word()) }))),
  /** The release that the operator wants this host to run, if the host runs a different one. */
  upgrade: Type.Optional(upgradeOffer),
  /** Present only if the heartbeat requested a checkpoint. `proof` shows that the log extends the host's checkpoint. */
  audit: Type.Optional(
    Type.Object({
      checkpoint: signedAuditCheckpoint,
      proof: Type.Optional(Type.Array(digest(), { maxItems: limits.auditProofHashes })),
      reset: Type.Optional(auditReset),
    }),
  ),
});
export type HeartbeatAnswer = Static<typeof heartbeatAnswer>;
