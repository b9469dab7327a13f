/**
 * Schemas for the operator routes that start, show and control rotations, and for the readiness check.
 *
 * A rotation replaces version `from` of a secret with version `to`, in four phases. In accept, verifiers (programs that
 * check the secret) start to accept the new version. In switch, callers start to send it. In observe, the hub waits
 * until the old version is unused. In disable, verifiers start to reject the old version. A rollback runs through
 * `reverting` and `withdrawing` to `rolled_back`.
 *
 * A blocker prevents a phase from finishing. An unverified item is something that a phase depends on, but that Rollcall
 * cannot observe. A managed file is a user's own file in which the agent replaces only the secret.
 */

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
  /**
   * Why the rotation is not verified; empty if it is. docs/reference/evidence.md lists the codes, and a later release
   * may add more.
   */
  reasons: Type.Array(Type.Object({ code: word(), text: sentence(), nextStep: Type.Optional(sentence()) })),
});

export const reason = Type.Union([Type.Literal('planned'), Type.Literal('leak')]);

/** How far the rotation advances without an operator: not at all, until just before `disable`, or to the end. */
export const auto = Type.Union([Type.Literal('off'), Type.Literal('to_disable'), Type.Literal('all')]);

/**
 * Why a rotation is paused: a stated reason, or a host that rejected the delivery of its secret, with the error code.
 */
const pauseReason = Type.Union([
  Type.Object({
    reason: sentence(200),
    /**
     * The verifier that refuses the new version. The hub has moved all hosts back to the old version until this
     * verifier accepts the new one.
     */
    refusedBy: Type.Optional(sentence(200)),
    /** The former value of `refusedBy`, if an operator's pause has replaced the hub's pause for that verifier. */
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
  /** The options of this rotation. Present only for shared tokens. */
  terms: Type.Optional(
    Type.Object({ auto, batch: count(1), grows: Type.Optional(Type.Boolean()), deadline: nullable(time()) }),
  ),
});
export type RotationRow = Static<typeof rotationRow>;

/**
 * Something that prevents a phase from finishing. `BlockerCode` in the core package lists the codes, and `Reason` there
 * explains the remaining fields.
 */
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
  /** The path of that token file, if it is a managed file. */
  path: Type.Optional(sentence(limits.placeCharacters)),
  /** The host that currently has the restart slot (permission to restart) that the token file's program waits for. */
  waitsFor: Type.Optional(sentence(200)),
  /**
   * The path or process name of a copy of the old version, a path that could not be searched, or an issuer's error.
   * With `tokenFile`: the cause of the problem.
   */
  place: Type.Optional(sentence(limits.placeCharacters)),
  pid: Type.Optional(count(1)),
  /** How many more copies are on the host. `others` lists those that the host has reported individually. */
  more: Type.Optional(count()),
  others: Type.Optional(
    Type.Array(Type.Object({ place: sentence(limits.placeCharacters), pid: Type.Optional(count(1)) })),
  ),
  problem: Type.Optional(word()),
  /** The version has leaked, so the caller that sends it or the host that has it may be the intruder. */
  isLeaked: Type.Optional(Type.Boolean()),
  /** How many items a source of evidence has missed. */
  count: Type.Optional(count(1)),
  /** `waiting` if the blocker clears with time, or `blocked` if it needs a fix. */
  verdict: Type.Optional(Type.Union([Type.Literal('waiting'), Type.Literal('blocked')])),
  /**
   * When the blocker began, if it normally clears within minutes but has lasted far longer. The verdict stays
   * `waiting`.
   */
  stuckSince: Type.Optional(time()),
  /** How many further blockers of this kind were omitted because of `perKind`. */
  unlisted: Type.Optional(count(1)),
});
export type BlockerRow = Static<typeof blocker>;

/** The paths of the managed files, which other fields refer to by generated names. Absent if there are none. */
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
  /** Until this time, the hub waits for the next run of this caller, and no operator action is needed. */
  until: Type.Optional(time()),
  /** An operator has accepted the item for all rotations of the secret. */
  accepted: Type.Optional(acceptance),
  /**
   * With `accepted`: the item does not stop the rotation, because unverified items are only warnings for this secret.
   */
  isWarning: Type.Optional(Type.Boolean()),
});
export type UnverifiedRow = Static<typeof unverifiedRow>;

/** Rows grouped by cause and location, the unusual group first. `Group` in the core package describes the fields. */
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
  /** The number of groups, including those that are not listed. */
  total: count(),
});

export const showRotationQuery = Type.Object({
  /** Lists at most this many blockers with the same code, version and problem; by default, all. */
  perKind: Type.Optional(digits()),
});

export const rotationStatus = Type.Object({
  rotation: rotationRow,
  /** The status of the issuer, the part of an agent that creates this secret's database logins or API keys. */
  issuer: Type.Optional(issuerRow),
  /**
   * Which pass of a database rotation this is. Pass 1 moves programs to a temporary login, and pass 2 moves them back
   * to `login`. `other` is the rotation id of the other pass, once that pass exists.
   */
  leg: Type.Optional(
    Type.Object({
      number: count(1),
      login: sentence(),
      other: Type.Optional(word()),
      followsLeak: Type.Optional(Type.Boolean()),
      /**
       * The old version that is enabled on `login` when this pass finishes. Moving programs back to `login` waits until
       * that version is disabled again.
       */
      enables: Type.Optional(count(1)),
    }),
  ),
  /** The phase can finish when this list is empty. */
  blockers: Type.Array(blocker),
  /** Items that are not accepted stop the hub from advancing automatically. The route that advances ignores them. */
  unverified: Type.Optional(Type.Array(unverifiedRow)),
  /**
   * Present only with `perKind`, which also limits the groups and their names. The groups also cover the rows that
   * `blockers` and `unverified` omit.
   */
  grouped: Type.Optional(Type.Object({ blockers: groupList, unverified: groupList })),
  /** The verdict for the phase as a whole. Absent once the rotation has finished. */
  verdict: Type.Optional(
    Type.Union([Type.Literal('proven'), Type.Literal('waiting'), Type.Literal('blocked'), Type.Literal('unverified')]),
  ),
  /**
   * What happens next. Absent once the rotation has finished.
   * - `held`: the rotation waits for the hours that the policy allows.
   * - `awaiting`: it waits for callers to settle, so that they are not expected to send the old version again.
   * - `publishing`: it waits for verifiers to fetch a JWT key.
   * - `automatic`: the hub advances to the next phase by itself.
   * - `ready` or `unverified`: an operator must advance it.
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
  /**
   * The actions that the state of the rotation allows, regardless of the operator's role. Absent once the rotation has
   * finished, unless it can still be rolled back.
   */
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
      /** A schedule started the rotation. With `unattended`, the rotation finishes by itself unless `auto` is `off`. */
      isScheduled: Type.Optional(Type.Boolean()),
      /** The start of the next allowed hours, if the next step waits for nothing else. */
      heldUntil: Type.Optional(time()),
    }),
  ),
  /**
   * Describes a cutover, in which all hosts switch at the same moment. Present from the switch phase on, if the
   * rotation is the newest cutover of its secret.
   */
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
  /** Hosts that have newer tokens than the hub knows, as after a restore from backup. Absent if there are none. */
  ahead: Type.Optional(Type.Array(hostId())),
  /** With `ahead`: whether these are more than half of the active hosts that have the secret. */
  isMajorityAhead: Type.Optional(Type.Boolean()),
  /** Hosts that have not reported since a restore. Absent if there are none. */
  unreported: Type.Optional(Type.Array(hostId())),
  /** The recorded uses of the old version. */
  oldUses: Type.Object({
    /** The hub has no data for a part of the rotation, for example because it crashed. */
    hasGap: Type.Optional(Type.Boolean()),
    lastAt: nullable(time()),
    /** Recorded requests (not distinct callers) since the rotation started. */
    count: count(),
    sources: Type.Array(
      Type.Object({
        /** The caller's host: verified if `proven` is true, otherwise only claimed by the caller; `null` if unknown. */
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
      /** The host id that the caller claimed. It is not verified. */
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
  /**
   * The old version is rejected regardless of the phase and the deadline, because it is revoked in the trust record
   * (the file that keeps revocations outside the hub's database).
   */
  oldRevoked: Type.Optional(Type.Boolean()),
  /** Only in the phase `done`, and not from a hub before 0.7.0. */
  verification: Type.Optional(verification),
  /**
   * Managed files that contain the new version, but have no unit to restart and no reload. `reads` is `unread` if no
   * read is recorded since the change, or `unknown` if the file system does not record reads. These files never block a
   * rotation. Absent if there are none.
   */
  unreadFiles: Type.Optional(
    Type.Array(Type.Object({ host: hostId(), path: sentence(limits.placeCharacters), reads: word() })),
  ),
  /**
   * The variables in which a database container still has a replaced password, because the container reads them only at
   * its first start. They never block a rotation. Absent if there are none.
   */
  staleVariables: Type.Optional(
    Type.Array(Type.Object({ host: hostId(), unit: sentence(limits.placeCharacters), variable: sentence(64) })),
  ),
  /** Covers all rotations of the secret, not only this one. */
  oldValues,
  /** Shared tokens only: callers rejected for sending the version that this rotation disabled, newest first. */
  refusedCallers: Type.Optional(Type.Array(refusedCaller)),
  /** Hosts that have gone back to an older version. Absent if there are none. */
  reverted: Type.Optional(Type.Array(revertedRow)),
  /** Shared tokens only: hosts that may still accept a version that the hub rejects. Absent if there are none. */
  unconfirmed: Type.Optional(Type.Array(unconfirmedRow)),
  innerTokens,
  /**
   * Shared tokens in observe only: the number of active hosts that do not have the token, and so cannot search for
   * copies of it.
   */
  unassignedHosts: Type.Optional(count(1)),
  /** Certificate authority only: hosts that have been silent for so long that the rotation does not wait for them. */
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
  /** The id of the running rotation or rehearsal (a trial rotation) that this rotation replaced. */
  superseded: Type.Optional(word()),
  /** Only after a leak: the ways in which someone with a copy of a host can still obtain new versions. */
  openAccess: Type.Optional(openAccess),
  /**
   * Where the rotation will first stop despite `auto`. With `isSelfReported`, it stops in observe even without
   * unverified items, because some of the probe results are reported by agents.
   */
  willStop: Type.Optional(
    Type.Object({ phase, unverified: Type.Array(unverifiedRow), isSelfReported: Type.Boolean() }),
  ),
});
export type StartRotationAnswer = Static<typeof startRotationAnswer>;

export const listRotationsAnswer = Type.Object({
  rotations: Type.Array(
    Type.Object({
      ...rotationRow.properties,
      /** Only in the phase `done`: whether tests showed that the rotation worked. Its status lists the reasons. */
      verified: Type.Optional(Type.Boolean()),
    }),
  ),
});

export const startRotationBody = Type.Object({
  secret: rotated(),
  reason: Type.Optional(reason),
  exclude: Type.Optional(Type.Array(participant())),
  /** After a leak: when the hub starts to reject the old version, regardless of blockers. */
  deadline: Type.Optional(time()),
  /** Shared tokens only: how far to advance automatically, and how many callers switch at a time. */
  auto: Type.Optional(auto),
  batch: Type.Optional(count(1)),
  /** Shared tokens only: also start if hosts have newer tokens than the hub knows. */
  overwrite: Type.Optional(Type.Boolean()),
});
export type StartRotationBody = Static<typeof startRotationBody>;

/** The request to start a rotation to a value that the operator supplies. */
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

/** Says whether the previous version of the master key can be retired without locking out hosts. */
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
