/** `POST /v1/heartbeat`. */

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

/** The lists and certificates that hosts keep with the hub's signature, and show to a hub that has lost them. */
const signedListReportFields = {
  /** The lists that the host can show. Absent before 0.4. */
  lists: Type.Optional(Type.Object({ revocations: listPosition(), lockouts: listPosition() })),
  /** Answers `showLists` with the JSON that the hub once sent. */
  shownLists: Type.Optional(Type.Object({ revocations: signedJson(), lockouts: signedJson() })),
  /** Answers `showCertificates` with the leaves of the listener, the caller and each service identity. */
  shownCertificates: Type.Optional(
    Type.Array(Type.Object({ use: certificateUse(), certificate: certificate() }), {
      maxItems: limits.identitiesPerHost + 2,
    }),
  ),
};

const signedListAnswerFields = {
  /** The hosts and credentials that are locked out, if the host has another list. Signed like `revocations`. */
  lockouts: Type.Optional(Type.Object({ statement: Type.Unknown(), list: sentence(limits.responseMaxBytes) })),
  /** A restored hub asks for these lists, and sends none until it has them. */
  showLists: Type.Optional(Type.Array(word())),
  /** A restored hub asks for the certificates of the host's programs, so that it can revoke them later. */
  showCertificates: Type.Optional(Type.Boolean()),
};

/** For a shared token, `issuedAtMs` tells apart two assignments that got the same revision. */
const heldAssignment = Type.Object({ ...position.properties, issuedAtMs: Type.Optional(count()) });

/** Asks for the tokens that a restore has lost. `request` is signed and encrypted, and contains the reply key. */
const lostTokensRequest = Type.Object({ secrets: Type.Array(name(), { maxItems }), request: Type.Unknown() });

const lostTokensReplies = Type.Array(Type.Object({ secret: name(), reply: ciphertext() }), { maxItems });

export const heartbeatBody = Type.Object({
  instance: instance(),
  seq: count(),
  /** Compared with the verified host when sent; never used as identity. */
  host: Type.Optional(hostId()),
  /**
   * The host key's fingerprint, or the full key if the hub asked for it. The schema does not validate the key, because
   * the hub records an unusable key instead of rejecting the heartbeat.
   */
  hostKey: Type.Optional(
    Type.Union([fingerprint(), Type.Object({ suite: word(), public: sentence(limits.tokenTextMaxCharacters) })]),
  ),
  /** Completed recoveries and key rotations; 0 if absent. If it is outdated, the hub asks for a new key. */
  counter: Type.Optional(count()),
  /** Asks for a lease. The value identifies the machine until it reboots. */
  leaseHolder: Type.Optional(instance()),
  held: Type.Record(name(), heldAssignment),
  /** The version of each secret that the host sends, with a keyed digest of its value. Absent if the agent sends the values. */
  proofs: Type.Optional(
    Type.Array(Type.Object({ secret: name(), version: count(1), digest: fingerprint() }), {
      maxItems: limits.secretsPerHost,
    }),
  ),
  refused: Type.Array(Type.Object({ secret: name(), reason: word() }), { maxItems: 16 }),
  /** The id of the host's signed trust bundle; empty if it has none. The hub sends the current one if it differs. */
  bundle: Type.Optional(word()),
  /** The host still has a certificate that is not from the issuer in that bundle. */
  reissuing: Type.Optional(Type.Boolean()),
  /** A program on the host has not loaded that bundle or its current certificate yet. */
  reloading: Type.Optional(Type.Boolean()),
  served: Type.Optional(servedCertificates),
  /** Asks for the revocation list: the sequence number of the one that the host has, or 0. */
  revocations: Type.Optional(count()),
  ...signedListReportFields,
  /** The `stamp` of the host's membership, or empty if it has none. Absent before 0.4. */
  ticketStamp: Type.Optional(ticketStamp()),
  agent: Type.Object({ version: word() }),
  startup: Type.Union([Type.Literal('fresh'), Type.Literal('restored')]),
  sentAt: time(),
  /** Only with samples that have a `time`. */
  clock: Type.Optional(agentClock),
  /** The hub's next TLS key, while the host knows one. */
  nextSpki: Type.Optional(digest()),
  /** One of the host's certificates is past three quarters of its lifetime. */
  renewalOverdue: Type.Optional(Type.Boolean()),
  /** The agent's TCP listener, if configured. A closed listener is reported too, because it may open at any time. */
  listener: Type.Optional(Type.Object({ address: networkAddress(), open: Type.Boolean() })),
  tokens: Type.Optional(Type.Array(tokenReport, { maxItems: limits.namedSecrets })),
  probes: Type.Optional(Type.Array(probeReport, { maxItems: limits.namedSecrets })),
  tokenFiles: Type.Optional(Type.Array(tokenFileReport, { maxItems: limits.tokenFilesPerHost })),
  /** The ids of programs that end, or have ended, because their machine shuts down in order. */
  shutDown: Type.Optional(Type.Array(name(), { maxItems: limits.tokenFilesPerHost })),
  askedTurns: Type.Optional(Type.Array(askedTurn, { maxItems: limits.tokenFilesPerHost })),
  /** Asks for the environment variables that these secrets were imported from. */
  wantsVariables: Type.Optional(Type.Array(name(), { maxItems: limits.tokenFilesPerHost })),
  services: Type.Optional(Type.Array(serviceReport, { maxItems: limits.tokenFilesPerHost })),
  /** The host has systemd, and its searches name the running units that read a copy. */
  seesUnits: Type.Optional(Type.Boolean()),
  /** How many units are connected now. A search with findings that knew fewer is repeated. */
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

/** `DIGEST` on a heartbeat with a body and on its response. `DIGEST SEQ SENT_AT` on a heartbeat without a body. */
export const REPORT_HEADER = 'x-rollcall-report';

export const hubKeyRecord = Type.Object({
  kid: fingerprint(),
  public: publicKey(),
  serial: count(1),
  rootSig: signature(),
});

/** On a heartbeat that asks for an audit checkpoint: the number of records in the one that the host has, or 0. */
export const AUDIT_HEADER = 'x-rollcall-audit';

/** `note`: a C2SP checkpoint in a signed note. */
export const signedAuditCheckpoint = Type.Object({
  note: sentence(limits.auditNoteCharacters),
  // A copy, because the OpenAPI document of the agent cannot refer to a schema of the hub.
  hubKey: Type.Object(hubKeyRecord.properties),
});

/** `SIZE.ROOT.TIME.SIGNATURE`, signed by the hub root. */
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
  /** Present while the hub's own clock is unconfirmed. Hosts must not judge their clocks by `time` then. */
  timeUnconfirmed: Type.Optional(Type.Literal(true)),
  nextHeartbeatMs: count(1),
  pin: Type.Object({
    state: pinState,
    fingerprint: Type.Optional(fingerprint()),
    /** The hub asks the host to rotate its key. */
    rotate: Type.Optional(Type.Boolean()),
    /** The pinned key is older than the overlap, so the host may erase its other keys. */
    eraseFormer: Type.Optional(Type.Boolean()),
    /** `x-wing` while the pinned key is X25519. A host that knows the suite rotates to it. */
    nextSuite: Type.Optional(word()),
  }),
  /** Absent if this heartbeat did not renew the lease. */
  lease: Type.Optional(leaseGrant),
  deliveries: Type.Array(envelope),
  /** Answers `proofs`. A hub that omits it needs the values in headers. */
  readsProofs: Type.Optional(Type.Literal(true)),
  /** The host's secrets that have an issuer. They must not authenticate callers of the agent. */
  issued: Type.Optional(Type.Array(name())),
  stores: Type.Optional(storeAnswers),
  issuers: Type.Optional(issuerOrders),
  /** Which of its `logins` the host should test, starting at a random moment within this time. */
  testLogins: Type.Optional(Type.Object({ secrets: Type.Array(name()), withinMs: count() })),
  lostTokens: Type.Optional(lostTokensRequest),
  adoptions: Type.Optional(adoptionAnswers),
  /** Signed statements, passed through unchanged so that their signatures stay valid. */
  statements: Type.Array(Type.Unknown()),
  /**
   * The hub asks the host to search for copies of its shared tokens, until the host has reported a search with this number or a higher
   * one. The hub cannot choose where the host searches.
   */
  scan: Type.Optional(count()),
  /** Only with `scan`: leaked versions of the host's tokens, for which it also searches. */
  leaked: Type.Optional(leakedVersions),
  /** The host's service identities; absent if it has none. `null`: the hub is not sure, so the host keeps what it has. */
  identities: Type.Optional(Type.Union([Type.Array(serviceIdentity()), Type.Null()])),
  ...svidAnswerFields,
  ...signedListAnswerFields,
  /** For the host of a pool, if its `ticketStamp` is outdated. */
  membership: Type.Optional(membership),
  /** The host may have a client certificate, but the heartbeat came without a valid one. */
  certify: Type.Optional(Type.Boolean()),
  /** The hub does not have the inventory with the id in the heartbeat. */
  sendInventory: Type.Optional(Type.Boolean()),
  /** The same for `pods`. */
  sendPods: Type.Optional(Type.Boolean()),
  /** Token files whose programs this host may restart now. */
  restart: Type.Optional(Type.Array(name())),
  /** The token files and checks whose programs may accept a revoked token, so they restart even if their drain fails. */
  urgentRestart: Type.Optional(Type.Array(name())),
  /** The ids of the programs that may restart now. Absent before 0.5. */
  turns: Type.Optional(Type.Array(name())),
  /** For each of `askedTurns` that must wait: a host on which an instance of its service has a turn. */
  turnHolders: Type.Optional(Type.Array(turnHolder)),
  /** The programs that must restart once in their turn, to show before a cutover that they can still start. */
  trials: Type.Optional(Type.Array(Type.Object({ program: name(), id: word() }))),
  /** The secrets whose programs a cutover or its rollback restarts now. A program that has exited by itself starts again. */
  cutovers: Type.Optional(Type.Array(name())),
  /** The programs that may re-encrypt the data of a key now. Their reports repeat `order`. */
  reencrypt: Type.Optional(Type.Array(Type.Object({ secret: name(), program: name(), order: count(1) }))),
  /** Answers `wantsVariables`. A secret that was not imported from a variable has none. */
  variables: Type.Optional(Type.Array(Type.Object({ secret: name(), variable: Type.Optional(word()) }))),
  /** The version that the operator wants this host to run, if it runs another one. */
  upgrade: Type.Optional(upgradeOffer),
  /** Only if the heartbeat asked for it. `proof` shows that the log extends the one that the host has. */
  audit: Type.Optional(
    Type.Object({
      checkpoint: signedAuditCheckpoint,
      proof: Type.Optional(Type.Array(digest(), { maxItems: limits.auditProofHashes })),
      reset: Type.Optional(auditReset),
    }),
  ),
});
export type HeartbeatAnswer = Static<typeof heartbeatAnswer>;
