/** Rotations and readiness. */

import { limits } from '@rollcall/core/limits';
import { type Static, Type } from 'typebox';
import { revertedRow } from '../fleet/owners.ts';
import { count } from '../heartbeat/heartbeat.ts';
import { issuerRow } from '../heartbeat/issuer-messages.ts';
import { nullable } from '../schema/nullable.ts';
import { openAccess } from '../schema/open-access.ts';
import {
  digits,
  hostId,
  name,
  networkAddress,
  participant,
  rotated,
  secretIn,
  sentence,
  time,
  word,
} from '../schema/text-kinds.ts';
import { declaration, formatRisk, likelyUse } from './declaration.ts';
import { innerTokens, oldValues, refusedCaller, unconfirmedRow } from './secrets.ts';

export const phase = Type.Union([
  Type.Literal('planned'),
  Type.Literal('accept'),
  Type.Literal('switch'),
  Type.Literal('observe'),
  Type.Literal('disable'),
  Type.Literal('done'),
  Type.Literal('reverting'),
  Type.Literal('withdrawing'),
  Type.Literal('rolled_back'),
]);

/** Whether tests have shown that a finished rotation worked. */
export const verification = Type.Object({
  verified: Type.Boolean(),
  /** Empty if it is verified. docs/reference/evidence.md lists the codes, and a later release may add some. */
  reasons: Type.Array(Type.Object({ code: word(), text: sentence(), nextStep: Type.Optional(sentence()) })),
});

export const reason = Type.Union([Type.Literal('planned'), Type.Literal('leak')]);

/** How far the rotation advances automatically. */
export const auto = Type.Union([Type.Literal('off'), Type.Literal('to_disable'), Type.Literal('all')]);

/** An operator's reason, or the host that rejected its delivery and why. */
const pauseReason = Type.Union([
  Type.Object({
    reason: sentence(200),
    /** The hub has returned all hosts to the old version, until this verifier accepts the new one. */
    refusedBy: Type.Optional(sentence(200)),
    /** An operator has paused the rotation during the return for this verifier. */
    returnedFor: Type.Optional(sentence(200)),
  }),
  Type.Object({ host: hostId(), problem: word() }),
]);

export const rotationRow = Type.Object({
  id: word(),
  secret: rotated(),
  from: count(1),
  to: count(1),
  phase,
  reason: Type.Union([...reason.anyOf, Type.Literal('rehearsal')]),
  startedAt: time(),
  excluded: Type.Array(participant()),
  pausedBecause: nullable(pauseReason),
  /** Shared tokens only. */
  terms: Type.Optional(
    Type.Object({ auto, batch: count(1), grows: Type.Optional(Type.Boolean()), deadline: nullable(time()) }),
  ),
});
export type RotationRow = Static<typeof rotationRow>;

/** What keeps a phase from ending: `BlockerCode` in core has the codes, and `Reason` says what the other fields mean. */
export const blocker = Type.Object({
  /** A host, a caller, a replica of the hub or a network address. Otherwise the name of the secret, or `registry`. */
  who: sentence(200),
  code: word(),
  since: time(),
  version: Type.Optional(count(1)),
  at: Type.Optional(time()),
  until: Type.Optional(time()),
  address: Type.Optional(networkAddress()),
  userAgent: Type.Optional(sentence(limits.userAgentCharacters)),
  tokenFile: Type.Optional(name()),
  /** Of that token file, if it is a managed file. */
  path: Type.Optional(sentence(limits.placeCharacters)),
  waitsFor: Type.Optional(sentence(200)),
  place: Type.Optional(sentence(limits.placeCharacters)),
  pid: Type.Optional(count(1)),
  more: Type.Optional(count()),
  others: Type.Optional(
    Type.Array(Type.Object({ place: sentence(limits.placeCharacters), pid: Type.Optional(count(1)) })),
  ),
  problem: Type.Optional(word()),
  /** The version has leaked, so its caller or holder may be the intruder. */
  isLeaked: Type.Optional(Type.Boolean()),
  /** How many things the evidence has missed. */
  count: Type.Optional(count(1)),
  /** Whether it needs only time, or a fix. */
  verdict: Type.Optional(Type.Union([Type.Literal('waiting'), Type.Literal('blocked')])),
  /** Since when it has lasted, if it normally clears within minutes and has taken far longer. The verdict stays `waiting`. */
  stuckSince: Type.Optional(time()),
  /** How many further blockers of this kind the query has left out. */
  unlisted: Type.Optional(count(1)),
});
export type BlockerRow = Static<typeof blocker>;

/** The paths of the managed files, which other fields give by their generated names. Absent if there are none. */
export const managedFiles = Type.Optional(
  Type.Array(Type.Object({ name: name(), path: sentence(limits.placeCharacters) })),
);

export const acceptance = Type.Object({ reason: sentence(200), by: sentence(200), at: time() });

/** Something that a phase depends on, and that Rollcall cannot verify. */
export const unverifiedRow = Type.Object({
  ...Type.Pick(blocker, [
    'who',
    'code',
    'since',
    'version',
    'at',
    'address',
    'userAgent',
    'place',
    'count',
    'isLeaked',
    'unlisted',
  ]).properties,
  /** Until then, the hub waits for the next run of this caller, and no person is needed. */
  until: Type.Optional(time()),
  /** An operator has accepted the item for all rotations of the secret. */
  accepted: Type.Optional(acceptance),
  /** With `accepted`: the hub lets the item pass, because unverified items only warn for this secret. */
  isWarning: Type.Optional(Type.Boolean()),
});
export type UnverifiedRow = Static<typeof unverifiedRow>;

/** Rows with the same cause and place, the unusual group first. `Group` in core describes the fields. */
const groupList = Type.Object({
  groups: Type.Array(
    Type.Object({
      ...Type.Omit(blocker, ['who', 'others', 'unlisted']).properties,
      ...Type.Pick(unverifiedRow, ['accepted', 'isWarning']).properties,
      names: Type.Array(sentence(200)),
      size: count(1),
      isProcess: Type.Optional(Type.Boolean()),
      earliestAt: Type.Optional(time()),
    }),
  ),
  /** Includes the groups that are not listed. */
  total: count(),
});

export const showRotationQuery = Type.Object({
  /** Lists at most this many blockers with the same code, version and problem; by default, all. */
  perKind: Type.Optional(digits()),
});

export const rotationStatus = Type.Object({
  rotation: rotationRow,
  issuer: Type.Optional(issuerRow),
  /** Leg 1 moves to a second login, and leg 2 back to `login`. `other` is the id of the other leg, once it exists. */
  leg: Type.Optional(
    Type.Object({
      number: count(1),
      login: sentence(),
      other: Type.Optional(word()),
      followsLeak: Type.Optional(Type.Boolean()),
      /** The old version that gets `login` when this leg ends. The way back waits until it is disabled again. */
      enables: Type.Optional(count(1)),
    }),
  ),
  /** The phase can end when this list is empty. */
  blockers: Type.Array(blocker),
  /** Items that are not accepted stop automatic advancing. The route that advances ignores them. */
  unverified: Type.Optional(Type.Array(unverifiedRow)),
  /** Only with `perKind`, which also limits the groups and their names. Covers the rows that the two lists leave out. */
  grouped: Type.Optional(Type.Object({ blockers: groupList, unverified: groupList })),
  /** Of the phase as a whole. Absent once the rotation has ended. */
  verdict: Type.Optional(
    Type.Union([Type.Literal('proven'), Type.Literal('waiting'), Type.Literal('blocked'), Type.Literal('unverified')]),
  ),
  /**
   * What happens next. Absent once the rotation has ended. `held` waits for the allowed hours, `awaiting` for callers to settle,
   * and `publishing` for verifiers to fetch a JWT key. The hub ends an `automatic` phase, and an operator one that is `ready` or `unverified`.
   */
  outlook: Type.Optional(
    Type.Union([
      Type.Literal('paused'),
      Type.Literal('blocked'),
      Type.Literal('held'),
      Type.Literal('waiting'),
      Type.Literal('automatic'),
      Type.Literal('awaiting'),
      Type.Literal('unverified'),
      Type.Literal('publishing'),
      Type.Literal('ready'),
    ]),
  ),
  /** What the state of the rotation allows, whatever the operator's role. Absent once the rotation has ended, unless it can still be rolled back. */
  actions: Type.Optional(Type.Object({ advance: Type.Boolean(), pause: Type.Boolean(), rollBack: Type.Boolean() })),
  /** Shared tokens only: token files without a probe, which are assumed to only send. */
  assumedSenders: Type.Optional(Type.Array(sentence(200))),
  managedFiles,
  /** Nothing blocks the phase, and the hub is about to start the next one without an operator. */
  advancesAutomatically: Type.Optional(Type.Boolean()),
  /** How the policy of the secret applies to a running rotation. Absent if no field is set. */
  policy: Type.Optional(
    Type.Object({
      owner: Type.Optional(sentence(200)),
      unattended: Type.Optional(Type.Boolean()),
      isUnreadable: Type.Optional(Type.Boolean()),
      /** A schedule started the rotation. With `unattended`, it then finishes unless `auto` is `off`. */
      isScheduled: Type.Optional(Type.Boolean()),
      /** The next step waits only for the allowed hours, which begin then. */
      heldUntil: Type.Optional(time()),
    }),
  ),
  /** Present from the switch phase on, if the rotation is the newest cutover of its secret. */
  cutover: Type.Optional(
    Type.Object({
      /** docs/reference/cutovers.md lists the steps. */
      step: word(),
      /** The measured time from the first change until the slowest program was ready. */
      interruptionMs: Type.Optional(count()),
      /** Why the hub has rolled the cutover back. */
      failure: Type.Optional(sentence(200)),
    }),
  ),
  progress: Type.Object({ accepting: count(), switched: count(), proven: count(), total: count() }),
  /** Hosts that have newer tokens than the hub knows, as after a restore. Absent if there are none. */
  ahead: Type.Optional(Type.Array(hostId())),
  /** With `ahead`: whether these are more than half of the active hosts that have the secret. */
  isMajorityAhead: Type.Optional(Type.Boolean()),
  /** Hosts that have not reported since a restore. Absent if there are none. */
  unreported: Type.Optional(Type.Array(hostId())),
  oldUses: Type.Object({
    /** The hub has no data for a part of the rotation, for example because it crashed. */
    hasGap: Type.Optional(Type.Boolean()),
    lastAt: nullable(time()),
    /** Recorded requests (not distinct callers) since the rotation started. */
    count: count(),
    sources: Type.Array(
      Type.Object({
        /** Verified if `proven` is true, otherwise only claimed by the caller; `null` if unknown. */
        host: nullable(hostId()),
        proven: Type.Optional(Type.Boolean()),
        address: networkAddress(),
        at: time(),
        /** Shared tokens only: the verifier that accepted the request. */
        verifier: Type.Optional(sentence(200)),
        userAgent: Type.Optional(sentence(limits.userAgentCharacters)),
        route: Type.Optional(sentence(limits.routeCharacters)),
      }),
    ),
  }),
  /**
   * Shared tokens only: callers whose latest request used the old version, newest first. Disabling it would lock them
   * out.
   */
  callersBehind: Type.Array(
    Type.Object({
      /** Claimed by the caller, not verified. */
      host: nullable(hostId()),
      address: networkAddress(),
      userAgent: sentence(limits.userAgentCharacters),
      at: time(),
      verifier: sentence(200),
      /** The row of the table in docs/concepts/callers.md that applies. A later release may add rows. */
      rule: Type.Optional(word()),
    }),
  ),
  verifyUntil: nullable(time()),
  /** The trust record rejects the old version, whatever the phase and the deadline. */
  oldRevoked: Type.Optional(Type.Boolean()),
  /** Only in the phase `done`, and not from a hub before 0.7.0. */
  verification: Type.Optional(verification),
  /**
   * Managed files without a unit or a reload that contain the new version. `reads` is `unread` if no read is recorded since
   * the change, or `unknown` if the file system does not record reads. They block nothing. Absent if there are none.
   */
  unreadFiles: Type.Optional(
    Type.Array(Type.Object({ host: hostId(), path: sentence(limits.placeCharacters), reads: word() })),
  ),
  /**
   * The variables in which a database container has kept a replaced password, because only its first start reads them.
   * They block nothing. Absent if there are none.
   */
  staleVariables: Type.Optional(
    Type.Array(Type.Object({ host: hostId(), unit: sentence(limits.placeCharacters), variable: sentence(64) })),
  ),
  /** Of all rotations of the secret. */
  oldValues,
  /** Shared tokens only: callers rejected for sending the version that this rotation disabled, newest first. */
  refusedCallers: Type.Optional(Type.Array(refusedCaller)),
  /** Absent if no host has reverted. */
  reverted: Type.Optional(Type.Array(revertedRow)),
  /** Shared tokens only. Absent if no host may still accept a version that the hub rejects. */
  unconfirmed: Type.Optional(Type.Array(unconfirmedRow)),
  innerTokens,
  /** Shared tokens in observe only: active hosts that are not searched for copies because they do not have the token. */
  unassignedHosts: Type.Optional(count(1)),
  /** Authority only: long-silent hosts that the rotation does not wait for. */
  asleep: Type.Optional(Type.Array(hostId())),
  /** Hosts that the deadline has locked out. */
  cutOff: Type.Array(participant()),
  /** Hosts that the deadline will lock out unless they update. Empty until halfway to the deadline. */
  wouldCutOff: Type.Array(participant()),
  use: declaration.properties.use,
  likelyUse,
  formatRisk,
  expires: declaration.properties.expires,
});
export type RotationStatus = Static<typeof rotationStatus>;

export const startRotationAnswer = Type.Object({
  ...rotationStatus.properties,
  /** The id of the running rotation or rehearsal that this one replaced. */
  superseded: Type.Optional(word()),
  /** Only after a leak. */
  openAccess: Type.Optional(openAccess),
  /** Where the rotation will first stop despite `auto`. With `isSelfReported`, it waits in observe in any case. */
  willStop: Type.Optional(
    Type.Object({ phase, unverified: Type.Array(unverifiedRow), isSelfReported: Type.Boolean() }),
  ),
});
export type StartRotationAnswer = Static<typeof startRotationAnswer>;

export const listRotationsAnswer = Type.Object({
  rotations: Type.Array(
    Type.Object({
      ...rotationRow.properties,
      /** Only in the phase `done`. The status of the rotation has the reasons. */
      verified: Type.Optional(Type.Boolean()),
    }),
  ),
});

export const startRotationBody = Type.Object({
  secret: rotated(),
  reason: Type.Optional(reason),
  exclude: Type.Optional(Type.Array(participant())),
  /** After a leak: when the old version stops verifying. */
  deadline: Type.Optional(time()),
  /** Shared tokens only: how far to advance automatically, and how many callers switch at a time. */
  auto: Type.Optional(auto),
  batch: Type.Optional(count(1)),
  /** Shared tokens only: also start if hosts have newer tokens than the hub knows. */
  overwrite: Type.Optional(Type.Boolean()),
});
export type StartRotationBody = Static<typeof startRotationBody>;

export const addVersionBody = Type.Object({
  ...Type.Omit(startRotationBody, ['secret']).properties,
  value: secretIn(limits.importedTokenMaxCharacters),
  expires: declaration.properties.expires,
});

/** `from` is the phase that the operator saw. If two operators advance concurrently, one gets an error. */
export const advanceBody = Type.Object({ from: Type.Optional(phase) });

export const retireBody = Type.Object({ now: Type.Boolean(), exclude: Type.Array(participant()) });

/** The reason goes into the audit log. */
export const rollbackBody = Type.Object({ reason: sentence(200), overwrite: Type.Optional(Type.Boolean()) });

export const pauseBody = Type.Object({ reason: sentence(200) });

export const excludeBody = Type.Object({ exclude: Type.Array(participant(), { minItems: 1 }), reason: sentence(200) });

export const deadlineBody = Type.Object({ until: time(), exclude: Type.Array(participant()) });

/** `text`: what is wrong and what to do, if a check of the hub itself found the problem. */
const problemRow = Type.Object({
  code: word(),
  hosts: Type.Array(hostId()),
  text: Type.Optional(sentence()),
});

export const readinessAnswer = Type.Object({
  ready: Type.Boolean(),
  safeToRetire: Type.Record(name(), Type.Boolean()),
  retireNow: Type.Record(name(), Type.Boolean()),
  examined: count(),
  hostsNotProvenOnCurrent: count(),
  hostsUnattributed: count(),
  hostsWithoutUsablePin: count(),
  hostsUnusableKey: count(),
  hostsHoldingMaster: count(),
  pendingPins: count(),
  previousVerifiesUntil: nullable(time()),
  problems: Type.Array(problemRow),
});
export type ReadinessAnswer = Static<typeof readinessAnswer>;
