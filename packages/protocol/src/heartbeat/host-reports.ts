/** The evidence in a heartbeat: probes, usage, token files, services and scans. */
import { MAX_STALE_VARIABLES, MAX_TIED_UNITS } from '@rollcall/core/internal/run';
import { limits } from '@rollcall/core/limits';
import { type Static, Type } from 'typebox';
import {
  budget,
  fingerprint,
  hostId,
  instance,
  name,
  networkAddress,
  programName,
  sentence,
  time,
  unitName,
  word,
} from '../schema/text-kinds.ts';
import { storeReport } from './stores.ts';

/** An integer that JSON represents exactly. */
export const count = (minimum = 0) => Type.Integer({ minimum, maximum: Number.MAX_SAFE_INTEGER });

export const position = Type.Object({ epoch: count(), revision: count() });

/** A time on the agent's monotonic clock. It is negative for a call before that clock began. */
const reading = () => Type.Integer({ minimum: Number.MIN_SAFE_INTEGER, maximum: Number.MAX_SAFE_INTEGER });

/** Lets the hub convert the `time` of samples to its own clock. */
export const agentClock = Type.Object({
  nowMs: reading(),
  /** A time that the hub stated before the calls, and when the agent received it. */
  answer: Type.Optional(Type.Object({ hubMs: reading(), receivedMs: reading() })),
});

/** The bounds of a caller's last request. The first one since the previous report had happened by `firstMs`. */
const callTime = Type.Object({
  earliestMs: Type.Optional(reading()),
  latestMs: reading(),
  firstMs: reading(),
  /** Of two requests with the same `source`, the one with the higher `position` was later. `first` is that of the first request. */
  order: Type.Optional(Type.Object({ source: word(), position: count(), first: Type.Optional(count()) })),
});

/** Usage of a shared token at one verifier: counts since `counter` was created, and callers of the old version. */
export const tokenReport = Type.Object({
  secret: name(),
  /** 16 random bytes, regenerated after an unclean shutdown because earlier counts may be lost. */
  counter: instance(),
  /** 16 random bytes. They change when the counts continue, but uses may have been missed in between. */
  session: Type.Optional(instance()),
  uses: Type.Array(Type.Object({ version: count(1), count: count() }), { maxItems: limits.countedVersions }),
  samples: Type.Array(
    Type.Object({
      at: time(),
      /** Only from services. Absent before 0.6. */
      time: Type.Optional(callTime),
      address: networkAddress(),
      userAgent: sentence(limits.userAgentCharacters),
      route: sentence(limits.routeCharacters),
      /** Claimed by the caller, not verified. */
      host: Type.Union([hostId(), Type.Null()]),
      /** A disabled version means that the caller was refused. */
      version: count(1),
      /** How often since the last report; 1 if absent. */
      count: Type.Optional(count(1)),
    }),
    { maxItems: limits.useSamplesPerToken },
  ),
});
export type TokenReport = Static<typeof tokenReport>;

/** The result of an agent's probe at its current revision. */
export const probeReport = Type.Object({
  secret: name(),
  revision: count(),
  accepts: Type.Array(count(1), { maxItems: limits.countedVersions }),
  refuses: Type.Array(count(1), { maxItems: limits.countedVersions }),
  /** The control: a random value was refused. */
  randomRefused: Type.Boolean(),
  at: time(),
});
export type ProbeReport = Static<typeof probeReport>;

/** Something that a source of evidence did not cover. The hub treats a code that it does not know as a gap, too. */
export const coverageGap = Type.Object({
  code: word(),
  /** A path, a process or a network address. */
  place: Type.Optional(sentence(limits.placeCharacters)),
  /** How many things were missed. */
  count: Type.Optional(count(1)),
  /** The gap hides only uses of this version. */
  version: Type.Optional(count(1)),
});
export type CoverageGap = Static<typeof coverageGap>;

export const coverageGaps = Type.Array(coverageGap, { maxItems: limits.gapsPerSource });

/** Where and for what an agent has searched. */
export const scanCovered = Type.Object({
  paths: Type.Array(sentence(limits.placeCharacters), { maxItems: limits.coveredPerScan }),
  encodings: Type.Array(word(), { maxItems: limits.coveredPerScan }),
  /** The shared tokens that the agent had when it searched. */
  secrets: Type.Optional(Type.Array(name(), { maxItems: limits.namedSecrets })),
  files: count(),
  processes: count(),
  /** Present if `scan_processes` narrows the search: `none`, or `tree` for one process and its descendants. */
  processScope: Type.Optional(word()),
  /** The bcrypt hashes that were not compared with every token, because the budget ran out. */
  uncheckedHashes: Type.Optional(count(1)),
});

/** The settings of a wrapped unit that its wrapper leaves out when it restarts the program. */
export const unhonoredSettings = Type.Object({
  unit: unitName(),
  settings: Type.Array(word(), { maxItems: 16 }),
});

/** A program that reads a token file, and restarts only in its turn. It appears under each of its token files. */
export const programReport = Type.Object({
  /** Unique on its host. */
  id: name(),
  /** Programs with the same service and secret share one budget. */
  service: name(),
  /** `starting`, `up`, `restarting`, `failed`, `stopped`, `crashed` or `lost`. */
  state: word(),
  /** It needs a restart to get what this token file has. */
  isBehind: Type.Boolean(),
  /** What a restart means for callers: `closes`, `holds` or `overlaps`. */
  handover: word(),
  /** With `closes`: new connections wait meanwhile, but one that was already open can lose a request. */
  holdsOnDemand: Type.Optional(Type.Boolean()),
  budget: budget(),
  /** How long its last restart took, or before that its start. */
  restartMs: Type.Optional(count()),
  /** How long systemd waits for it to stop, if that is long. */
  stopMs: Type.Optional(count()),
  unhonored: Type.Optional(unhonoredSettings),
  /** The running units that systemd restarts together with it. `program` is the id of one that is connected too. */
  tiedUnits: Type.Optional(
    Type.Array(Type.Object({ unit: programName(), program: Type.Optional(name()) }), { maxItems: MAX_TIED_UNITS }),
  ),
  /** A file of its unit has changed since it started, apart from secrets. `sinceMs` is on the host's clock. */
  pendingEdit: Type.Optional(
    Type.Object({
      unit: programName(),
      file: sentence(limits.placeCharacters),
      sinceMs: count(),
      onlyWarns: Type.Optional(Type.Boolean()),
    }),
  ),
  /** The variables in which a database of its Compose project has another version than this file. They block nothing. */
  staleVariables: Type.Optional(
    Type.Array(Type.Object({ unit: programName(), variable: sentence(64) }), { maxItems: MAX_STALE_VARIABLES }),
  ),
  /** A drain command runs before each of its restarts. */
  drains: Type.Optional(Type.Boolean()),
  /** The ids of its latest trial restarts that have passed. Absent if the agent cannot give it one. */
  passedTrials: Type.Optional(Type.Array(word(), { maxItems: limits.tokenFilesPerHost })),
  /** What would keep it from restarting with another version. `problem` is an error code. */
  obstacle: Type.Optional(Type.Object({ problem: word(), cause: sentence(limits.placeCharacters) })),
  /** How it failed or ended, such as `exited with status 1`. */
  cause: Type.Optional(sentence(limits.placeCharacters)),
  /** Present if it has the commands to re-encrypt: its last order, and `idle`, `running`, `passed`, `unproven`, `failed` or `incomplete`. */
  reencryption: Type.Optional(Type.Object({ order: count(), state: word() })),
});
export type ProgramReport = Static<typeof programReport>;

export const tokenFileReport = Type.Object({
  name: name(),
  secret: name(),
  version: Type.Union([count(1), Type.Null()]),
  /** The host's revision at the time of this report. The report says nothing about later revisions. */
  revision: Type.Union([count(), Type.Null()]),
  /** Keyed digest of the live file's trimmed content; `null` if the file is unreadable. */
  digest: Type.Union([fingerprint(), Type.Null()]),
  /** The other version that the host accepts, with the same kind of digest. */
  alsoAccepts: Type.Optional(Type.Object({ version: count(1), digest: fingerprint() })),
  state: Type.Union([
    Type.Literal('reloaded'),
    Type.Literal('unreloaded'),
    Type.Literal('unwritten'),
    Type.Literal('drifted'),
  ]),
  problem: Type.Optional(word()),
  /** The configuration shows that a program checks tokens with this file. Older agents do not say. */
  checksTokens: Type.Optional(Type.Boolean()),
  /** For a key that signs or encrypts: its programs get every accepted version. */
  hasList: Type.Optional(Type.Boolean()),
  /** It is a managed file. */
  inPlace: Type.Optional(Type.Boolean()),
  /** Its server also reads a second accepted token, from a location that the agent keeps up to date. */
  hasSecondary: Type.Optional(Type.Boolean()),
  /** Of a managed file, whose name means nothing to people. */
  path: Type.Optional(sentence(limits.placeCharacters)),
  /** For a managed file without a unit or a reload, unless it was read since the agent changed it: `unread` or `unknown`. */
  reads: Type.Optional(word()),
  /** For a key without a list: the file has `send_only`. */
  onlySigns: Type.Optional(Type.Boolean()),
  /** A program restarts when the host switches, and in no other phase. Older agents do not say. */
  restartsAtSwitch: Type.Optional(Type.Boolean()),
  /** The programs that take turns to restart. Absent before 0.5, and if the file can have none. */
  programs: Type.Optional(Type.Array(programReport, { maxItems: limits.programsPerTokenFile })),
  /** A wrapper from before 0.5 also reads the file, and restarts its program without a turn. */
  skipsTurns: Type.Optional(Type.Literal(true)),
  /** For `rollcall run`: the processes that have another version, or why a program did not start. */
  cause: Type.Optional(sentence(limits.placeCharacters)),
  store: Type.Optional(storeReport),
  /** Readers that may not see what the agent writes. */
  gaps: Type.Optional(coverageGaps),
});
export type TokenFileReport = Static<typeof tokenFileReport>;

/** Present for a service behind `rollcall run --listen`. No field holds a rotation. */
export const wrapperNotes = Type.Object({
  /** The wrapper has refused other credentials or CORS preflights, because it does not share its port. */
  refusesOthers: Type.Optional(Type.Boolean()),
  /** The program has accepted callers with credentials of its own. */
  hasOtherLogins: Type.Optional(Type.Boolean()),
  /** The wrapper signs JWTs anew, so the program no longer recognizes one that it has revoked by its text. */
  signsJwts: Type.Optional(Type.Boolean()),
});

/** A program on the host that checks a shared token, declared with `probe_url` of its token file. */
export const serviceReport = Type.Object({
  /** The name of its token file. */
  name: name(),
  secret: name(),
  /** Which tokens the service accepted at the current revision; `null`: not known yet. */
  probe: Type.Union([probeReport, Type.Null()]),
  /** The version that the proxy sends to the service as its fixed inner token. */
  innerVersion: Type.Optional(count(1)),
  wrapper: Type.Optional(wrapperNotes),
  /**
   * Present if a check command tests the service: `two_versions` if the server accepts both versions at once, `one_version`
   * if it has not shown that, `front` if a front does so for it, or `health` if the command cannot verify a version.
   */
  check: Type.Optional(word()),
  /**
   * Present if the check has a set command. `state` is `live` once the server accepts the version that the assignment with
   * this `revision` sends, `failed` if the agent could not achieve that, and otherwise `pending`.
   */
  setCommand: Type.Optional(
    Type.Object({ revision: count(), state: word(), cause: Type.Optional(sentence(limits.placeCharacters)) }),
  ),
  /** Why the probe failed. */
  problem: Type.Optional(word()),
  /** Who called the service, and with which version; `null`: currently unknown. */
  usage: Type.Union([tokenReport, Type.Null()]),
  /** Uses that `usage` may be missing now. */
  gaps: Type.Optional(coverageGaps),
});
export type ServiceReport = Static<typeof serviceReport>;

/** A program that uses a copy. For a file, the agent infers that from what the program names. */
const copyReader = Type.Object({
  /** `unit`, `unwrappable` for a unit that `rollcall run` cannot start, `wrapped` if it already does, `cron`, `container` or `process`. */
  kind: word(),
  /** The unit or `compose:PROJECT/SERVICE`, the cron line as `FILE:LINE`, `docker:NAME`, `podman:NAME`, or the name of the process. */
  name: sentence(limits.placeCharacters),
  pid: Type.Optional(count(1)),
  /** Where the program gets the token: `environment`, `arguments`, or `file` if it opens the file itself. */
  source: word(),
  /** Present if the program does not name the file: `configuration`, `package`, `directory` or `user`. */
  clue: Type.Optional(word()),
  /** It keeps running with what it has read, and Rollcall does not give it a new version. Only on hosts with systemd. */
  isUnconnected: Type.Optional(Type.Boolean()),
  /** For a unit: whether a wrapper can move its port, so that `--listen` also works without a front. Absent before 0.6, whose connect wraps every unit. */
  canMovePort: Type.Optional(Type.Boolean()),
  /** For a Compose service: it is connected already, with the files that `service connect` has found. */
  hasFiles: Type.Optional(Type.Boolean()),
  /** For a Compose service: a `docker compose up` without `-d` runs its project, so `service connect` refuses it. */
  isAttached: Type.Optional(Type.Boolean()),
  /** The managed file that it has read, and that nothing makes it read again. */
  file: Type.Optional(sentence(limits.placeCharacters)),
  /** Where it listens: `HOST:PORT`, or `:PORT` for all addresses. */
  addresses: Type.Optional(Type.Array(sentence(64), { maxItems: limits.portsPerProcess })),
  /** Present if it has copies of several secrets. */
  secrets: Type.Optional(Type.Array(name(), { maxItems: limits.namedSecrets })),
});

/** A copy of a shared token outside the agent's token files: where it is and which version, never a value or a line of a file. */
export const tokenCopy = Type.Object({
  secret: name(),
  version: count(1),
  /** The path of a file, the name of a process, or a container as its reader is named, with `:PATH` for a file that only it sees. */
  place: sentence(limits.placeCharacters),
  /** Set for a process that has the token in its environment or arguments, or from a managed file, and for a running container. */
  pid: Type.Optional(count(1)),
  /** Only in `hashes`: `bcrypt`, `apr1` or `sha256`. */
  hash: Type.Optional(word()),
  /** Only in `hashes`: how many hashes of this version the file has, if several. */
  times: Type.Optional(count(1)),
  /** For a file that is no configuration: `database`, `map`, `log`, `cache`, `binary`, or `runtime` if a unit's start makes it. */
  fileKind: Type.Optional(word()),
  /** Programs open this text file themselves, and nothing shows that it contains settings. */
  mayBeData: Type.Optional(Type.Boolean()),
  /** The copy is the password of a credential with several fields. */
  isLogin: Type.Optional(Type.Boolean()),
  /** The agent has recognized the copy by the fingerprint of a leaked version, whose value it lacks. */
  isLeaked: Type.Optional(Type.Boolean()),
  /** Empty if the agent cannot tell. Older agents do not say. */
  readers: Type.Optional(Type.Array(copyReader, { maxItems: limits.readersPerCopy })),
  /** The service whose inner token this is. */
  innerOf: Type.Optional(name()),
  /** The TCP ports on which this process listens. */
  ports: Type.Optional(Type.Array(Type.Integer({ minimum: 1, maximum: 65_535 }), { maxItems: limits.portsPerProcess })),
});

/** What the agent finds for `service connect`, with hashes and suspects. */
export const agentSearchAnswer = Type.Object({ copies: Type.Array(tokenCopy), isComplete: Type.Boolean() });

/** A file, directory or process that the agent did not search. */
export const skippedPlace = Type.Object({
  place: sentence(limits.placeCharacters),
  reason: Type.Union([Type.Literal('unreadable'), Type.Literal('too_large'), Type.Literal('protected_process')]),
});

/** The result of a search for copies of the shared tokens of this host. */
export const scanReport = Type.Object({
  /** The number from the response that asked for the search. */
  id: count(),
  copies: Type.Array(tokenCopy, { maxItems: limits.copiesPerHost }),
  /** Files with a hash of a token. They block nothing, and are apart so that an older hub does not take them for copies. */
  hashes: Type.Optional(Type.Array(tokenCopy, { maxItems: limits.copiesPerHost })),
  /** Daemons that only a `clue` ties to a managed file. They are apart for the same reason. */
  suspects: Type.Optional(Type.Array(tokenCopy, { maxItems: limits.copiesPerHost })),
  /** How many managed files the agent had when it searched. */
  managedFiles: Type.Optional(count(1)),
  /** How many connected units read them. */
  connectedUnits: Type.Optional(count()),
  /** How many fingerprints of leaked versions it searched for. Absent if none, and before 0.7.0. */
  fingerprints: Type.Optional(count(1)),
  /** How many more copies there are. */
  more: count(),
  /** The versions that those copies belong to. If absent, they can belong to any version of any token. */
  moreOf: Type.Optional(
    Type.Array(Type.Pick(tokenCopy, ['secret', 'version']), { maxItems: limits.namedSecrets * limits.countedVersions }),
  ),
  /** Files, directories and processes that the agent could not read, or that are too large. */
  unread: count(),
  /** Some of those places, with unreadable paths first. */
  skipped: Type.Array(skippedPlace, { maxItems: limits.skippedPerHost }),
  /** Whether there was enough time to search everything. */
  isComplete: Type.Boolean(),
  /** Older agents do not say. */
  covered: Type.Optional(scanCovered),
  /** What the search left out, besides `skipped`. */
  gaps: Type.Optional(coverageGaps),
});
export type ScanReport = Static<typeof scanReport>;
