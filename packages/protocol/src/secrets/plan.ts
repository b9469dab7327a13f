/** What a rotation of a secret would depend on, and the unverified items that operators have accepted. */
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
/** The name of a caller's last call contains its address, its user agent and a time. */
const acceptedNames = () => Type.Array(sentence(500));

/** `batch`: how many hosts would switch at a time. Without it, batches grow. */
export const planQuery = Type.Object({ batch: Type.Optional(digits()) });

export const planAnswer = Type.Object({
  secret: rotated(),
  /** `shared_token`, `signing_key`, `encryption_key`, `fixed`, `issued`, `issued_by_hand`, `master_key`, `authority` or `auth_method`. */
  kind: Type.Optional(word()),
  likelyUse,
  formatRisk,
  /** The next value will not look like the present one. Without `canKeep`, the present format is guessable. */
  formatChange: Type.Optional(Type.Object({ to: sentence(200), canKeep: Type.Boolean() })),
  /** Each version needs an expiry date. */
  hasExpiry: Type.Optional(Type.Boolean()),
  /** The error with which a start without options would fail now. */
  refusal: Type.Optional(Type.Object({ code: word(), message: sentence(), hint: sentence(), hosts: names() })),
  /** The disabled versions that the issuer would destroy, to make room for the new one. */
  destroys: Type.Optional(Type.Array(count(1))),
  issuer: Type.Optional(issuerRow),
  /** `returns`: the rotation ends on this login. Each leg has its own switch and quiet window. */
  originalLogin: Type.Optional(Type.Object({ name: sentence(), returns: Type.Boolean(), legs: count(1) })),
  /** Probed programs that check the secret. */
  services: names(),
  /** Those of them that run behind `rollcall run --listen`. */
  wrapped: Type.Optional(Type.Array(Type.Object({ who: sentence(200), ...wrapperNotes.properties }))),
  /** For a signing key: the token files without a list that are assumed to only sign. */
  assumedSigners: Type.Optional(names()),
  /** The hub, and hosts whose agent has a listener. */
  listeners: names(),
  /** Hosts and declared callers. */
  senders: names(),
  /** Token files without a probe, which are assumed to only send. */
  assumedSenders: names(),
  managedFiles,
  /** Programs that services have reported, newest first. */
  callers: Type.Array(Type.Required(Type.Pick(blocker, ['address', 'userAgent', 'at']))),
  unconnectedCallers,
  /** Processes with the token and an open port, from each host's last scan. Absent before the first scan. */
  listeningProcesses: Type.Optional(
    Type.Array(
      Type.Object({ host: sentence(200), name: sentence(limits.placeCharacters), ports: Type.Array(count(1)) }),
    ),
  ),
  /** The copies in files, from each host's last scan, which would keep the old version from ending. For a key, they are blockers. */
  copies: Type.Optional(Type.Array(blocker)),
  /** A person would have to end the observe phase, also with `auto: all`, because agents run some of the probes. */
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
        /** How often each instance restarts, in each leg. */
        times: count(1),
        /** `closes`: requests are lost. `holds`: they wait. `overlaps`: the new process starts first. */
        handover: word(),
        /** With `closes`: new connections wait at each instance, but one that was already open can lose a request. */
        holdsOnDemand: Type.Optional(Type.Boolean()),
        /** `listen` or `hold`: the flag with which `rollcall run` keeps its port. */
        front: Type.Optional(word()),
        /** The longest of the instances' last restarts or starts. */
        restartMs: Type.Optional(count()),
        /** How long systemd lets an instance take to stop, if that is long. */
        stopMs: Type.Optional(count()),
        unhonored: Type.Optional(unhonoredSettings),
        /** The units that systemd restarts together with an instance. */
        tiedUnits: Type.Optional(Type.Array(programName())),
      }),
    ),
  ),
  /** Present with the policy `switch: together`. */
  cutover: Type.Optional(
    Type.Object({
      /** How long servers and callers are expected to disagree. */
      interruptionMs: count(),
      /** Every restart in that estimate has been measured. The others count as instant. */
      isTimed: Type.Boolean(),
      /** The services of which one instance first restarts with the old version. */
      trials: Type.Array(name()),
      /** The checks with a set command, as `HOST/NAME`. */
      setCommands: Type.Array(sentence(200)),
    }),
  ),
  /** What would keep a phase from ending. */
  blockers: Type.Array(blocker),
  unverified: Type.Array(unverifiedRow),
  /** Includes items that do not occur at the moment. */
  acceptances: Type.Array(
    Type.Object({
      code: word(),
      who: acceptedNames(),
      /** `who` is a scope, which also covers later hosts. */
      inAdvance: Type.Optional(Type.Boolean()),
      ...acceptance.properties,
    }),
  ),
  /** Estimates. `switchMs`: from the start until all hosts send the new version. */
  duration: Type.Object({
    batch: count(1),
    /** Batches double from `batch` up to this size. */
    largestBatch: Type.Optional(count(1)),
    switchMs: count(),
    observeMs: count(),
    /** For a key behind a wrapper: the quiet window, which may follow the lifetime in `observeMs`. */
    quietMs: Type.Optional(count()),
    totalMs: count(),
  }),
});
export type PlanAnswer = Static<typeof planAnswer>;

export const acceptBody = Type.Object({
  code: word(),
  /** By default, everyone who has such an item now. */
  who: Type.Optional(acceptedNames()),
  /** `who` has scopes such as `service:NAME` or `pool:NAME`, which also cover later hosts and items. */
  inAdvance: Type.Optional(Type.Boolean()),
  reason: sentence(200),
  /** Withdraws an earlier acceptance. */
  undo: Type.Optional(Type.Boolean()),
});
export type AcceptBody = Static<typeof acceptBody>;
