/**
 * Schemas for the plan of a rotation, which the hub computes without starting one: what the rotation would depend on,
 * what would block it, and how long it would take. Also contains the request with which an operator accepts unverified
 * items, which are things that a phase depends on but that Rollcall cannot observe.
 *
 * A rotation runs through the phases accept, switch, observe and disable. Observe lasts until the old version has been
 * unused for the quiet window. An issuer is the part of an agent that creates database logins or API keys.
 */
import { limits } from '@rollcall/core/limits';
import { type Static, Type } from 'typebox';
import { count } from '../heartbeat/heartbeat.ts';
import { unhonoredSettings, wrapperNotes } from '../heartbeat/host-reports.ts';
import { issuerRow } from '../heartbeat/issuer-messages.ts';
import { digits, name, programName, rotated, sentence, word } from '../schema/text-kinds.ts';
import { formatRisk, likelyUse } from './declaration.ts';
import { acceptance, blocker, managedFiles, unverifiedRow } from './rotations.ts';
import { unconnectedCallers } from './unconnected-callers.ts';

const names = () => Type.Array(sentence(200));
/** Allows longer names, because the name for a caller's last call contains its address, its user agent and a time. */
const acceptedNames = () => Type.Array(sentence(500));

/** `batch`: how many hosts would switch at a time. Without it, batches grow. */
export const planQuery = Type.Object({ batch: Type.Optional(digits()) });

export const planAnswer = Type.Object({
  secret: rotated(),
  /**
   * `shared_token`, `signing_key`, `encryption_key`, `fixed`, `issued`, `issued_by_hand`, `master_key`, `authority` or
   * `auth_method`.
   */
  kind: Type.Optional(word()),
  likelyUse,
  formatRisk,
  /**
   * Present if the next value will have a different format than the current one. `canKeep` is false if the current
   * format is guessable, and so cannot be kept.
   */
  formatChange: Type.Optional(Type.Object({ to: sentence(200), canKeep: Type.Boolean() })),
  /** Each version needs an expiry date. */
  hasExpiry: Type.Optional(Type.Boolean()),
  /** The error with which starting a rotation without options would fail now. */
  refusal: Type.Optional(Type.Object({ code: word(), message: sentence(), hint: sentence(), hosts: names() })),
  /** The disabled versions that the issuer would destroy, to make room for the new one. */
  destroys: Type.Optional(Type.Array(count(1))),
  issuer: Type.Optional(issuerRow),
  /**
   * For a database login. `returns` says whether programs use this login again when the rotation finishes. `legs` is
   * the number of passes through the phases, each with its own switch phase and quiet window.
   */
  originalLogin: Type.Optional(Type.Object({ name: sentence(), returns: Type.Boolean(), legs: count(1) })),
  /** The programs that check the secret and that Rollcall probes with test requests. */
  services: names(),
  /** The services that run behind `rollcall run --listen`. */
  wrapped: Type.Optional(Type.Array(Type.Object({ who: sentence(200), ...wrapperNotes.properties }))),
  /** For a signing key: the token files without a list of versions, whose programs are assumed to only sign. */
  assumedSigners: Type.Optional(names()),
  /** The hub, and hosts whose agent has a listener. */
  listeners: names(),
  /** The hosts and declared callers that send the secret. */
  senders: names(),
  /** Token files without a probe, which are assumed to only send. */
  assumedSenders: names(),
  managedFiles,
  /** Programs that services have reported, newest first. */
  callers: Type.Array(Type.Required(Type.Pick(blocker, ['address', 'userAgent', 'at']))),
  unconnectedCallers,
  /** Processes that have the token and an open port, from each host's last scan. Absent before the first scan. */
  listeningProcesses: Type.Optional(
    Type.Array(
      Type.Object({ host: sentence(200), name: sentence(limits.placeCharacters), ports: Type.Array(count(1)) }),
    ),
  ),
  /**
   * The copies in files that each host's last scan found. They would prevent the old version from being disabled. For a
   * key, they are blockers.
   */
  copies: Type.Optional(Type.Array(blocker)),
  /**
   * An operator would have to finish the observe phase, even with `auto: all`, because some of the probe results are
   * reported by agents.
   */
  isSelfReported: Type.Optional(Type.Boolean()),
  /** For an encryption key: the programs that re-encrypt their data, as `HOST/SERVICE`. */
  reencrypts: Type.Optional(Type.Array(sentence(400))),
  /** The services that Rollcall would restart. Absent if there are none. */
  restarts: Type.Optional(
    Type.Array(
      Type.Object({
        service: name(),
        instances: count(1),
        /** How many instances restart together. */
        atOnce: count(1),
        /** How often each instance restarts in each pass. */
        times: count(1),
        /** `closes`: requests are lost. `holds`: they wait. `overlaps`: the new process starts first. */
        handover: word(),
        /**
         * With `closes`: new connections wait at each instance, but a connection that was already open can lose a
         * request.
         */
        holdsOnDemand: Type.Optional(Type.Boolean()),
        /** `listen` or `hold`: the flag with which `rollcall run` keeps the service's port open. */
        front: Type.Optional(word()),
        /** The longest of the instances' last restarts or starts. */
        restartMs: Type.Optional(count()),
        /** How long systemd waits for an instance to stop. Present only if that timeout is long. */
        stopMs: Type.Optional(count()),
        unhonored: Type.Optional(unhonoredSettings),
        /** The units that systemd restarts together with an instance. */
        tiedUnits: Type.Optional(Type.Array(programName())),
      }),
    ),
  ),
  /** Present with the policy `switch: together`, under which all hosts change to the new version at the same moment. */
  cutover: Type.Optional(
    Type.Object({
      /** How long servers and callers are expected to use different versions. */
      interruptionMs: count(),
      /** Whether every restart in that estimate has been measured. Unmeasured restarts count as instant. */
      isTimed: Type.Boolean(),
      /** The services of which one instance first restarts with the old version, to show that it can still start. */
      trials: Type.Array(name()),
      /** The checks with a set command, as `HOST/NAME`. */
      setCommands: Type.Array(sentence(200)),
    }),
  ),
  /** What would block a phase. */
  blockers: Type.Array(blocker),
  unverified: Type.Array(unverifiedRow),
  /** The unverified items that operators have accepted, including items that do not occur at the moment. */
  acceptances: Type.Array(
    Type.Object({
      code: word(),
      who: acceptedNames(),
      /** `who` contains scopes, which also cover hosts that are added later. */
      inAdvance: Type.Optional(Type.Boolean()),
      ...acceptance.properties,
    }),
  ),
  /** Estimated durations. `switchMs` is the time from the start until all hosts send the new version. */
  duration: Type.Object({
    batch: count(1),
    /** Batches double from `batch` up to this size. */
    largestBatch: Type.Optional(count(1)),
    switchMs: count(),
    observeMs: count(),
    /**
     * For a key behind `rollcall run`: the quiet window, which may follow the lifetime of signatures in `observeMs`.
     */
    quietMs: Type.Optional(count()),
    totalMs: count(),
  }),
});
export type PlanAnswer = Static<typeof planAnswer>;

/** The request to accept the unverified items with this `code`, so that they do not stop rotations of the secret. */
export const acceptBody = Type.Object({
  code: word(),
  /** Whose items to accept. By default, everyone who has an item with this code now. */
  who: Type.Optional(acceptedNames()),
  /** `who` contains scopes such as `service:NAME` or `pool:NAME`, which also cover later hosts and items. */
  inAdvance: Type.Optional(Type.Boolean()),
  reason: sentence(200),
  /** Withdraws an earlier acceptance. */
  undo: Type.Optional(Type.Boolean()),
});
export type AcceptBody = Static<typeof acceptBody>;
