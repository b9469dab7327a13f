/**
 * Schemas for the reports that an agent includes in its heartbeat, the regular request that it sends to the hub. The
 * hub uses these reports as evidence to decide whether a rotation may advance. They cover:
 * - probes, which are test requests that show which versions of a secret a service accepts;
 * - usage, which shows who called a service, and with which version;
 * - token files, to which the agent writes the current token for a program, and the programs that read them;
 * - scans, which are the agent's searches for other copies of a secret in files and processes.
 *
 * A managed file is a user's own file in which the agent replaces only the secret. The wrapper is `rollcall run`, and a
 * front is a small proxy that receives the connections for a server's port.
 */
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

/** Returns the schema for an integer of at least `minimum` that JSON represents exactly. */
export const count = (minimum = 0) => Type.Integer({ minimum, maximum: Number.MAX_SAFE_INTEGER });

/** Identifies an assignment (the versions that a host should accept and send). Compare by epoch, then by revision. */
export const position = Type.Object({ epoch: count(), revision: count() });

/** A time on the agent's monotonic clock. It is negative for a request that arrived before that clock started. */
const reading = () => Type.Integer({ minimum: Number.MIN_SAFE_INTEGER, maximum: Number.MAX_SAFE_INTEGER });

/** Clock readings that let the hub convert the `time` of usage samples to its own clock. */
export const agentClock = Type.Object({
  nowMs: reading(),
  /** A time that the hub stated before the sampled requests, and the time at which the agent received it. */
  answer: Type.Optional(Type.Object({ hubMs: reading(), receivedMs: reading() })),
});

/**
 * When a caller's requests arrived. Its latest request arrived between `earliestMs` and `latestMs`. Its first request
 * since the previous report had arrived by `firstMs`.
 */
const callTime = Type.Object({
  earliestMs: Type.Optional(reading()),
  latestMs: reading(),
  firstMs: reading(),
  /**
   * Orders requests without a clock: of two requests with the same `source`, the one with the higher `position` came
   * later. `first` is the position of the caller's first request.
   */
  order: Type.Optional(Type.Object({ source: word(), position: count(), first: Type.Optional(count()) })),
});

/**
 * The usage of a shared token at one verifier (a program that checks the token). `uses` contains the request counts
 * since `counter` was generated, and `samples` describes the callers that sent the old version.
 */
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
      /** Present only in the reports of services. Absent before 0.6. */
      time: Type.Optional(callTime),
      address: networkAddress(),
      userAgent: sentence(limits.userAgentCharacters),
      route: sentence(limits.routeCharacters),
      /** The host id that the caller claimed. It is not verified. */
      host: Type.Union([hostId(), Type.Null()]),
      /** The version that the caller sent. If that version is disabled, the caller was refused. */
      version: count(1),
      /** The number of such requests since the last report; 1 if absent. */
      count: Type.Optional(count(1)),
    }),
    { maxItems: limits.useSamplesPerToken },
  ),
});
export type TokenReport = Static<typeof tokenReport>;

/** The result of a probe: the versions that a verifier accepted and refused while the host was at `revision`. */
export const probeReport = Type.Object({
  secret: name(),
  revision: count(),
  accepts: Type.Array(count(1), { maxItems: limits.countedVersions }),
  refuses: Type.Array(count(1), { maxItems: limits.countedVersions }),
  /** Whether the verifier refused a random value. This control shows that it checks tokens at all. */
  randomRefused: Type.Boolean(),
  at: time(),
});
export type ProbeReport = Static<typeof probeReport>;

/** Something that a source of evidence could not observe. The hub also treats an unknown `code` as a gap. */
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

/** What an agent's scan covered: where it searched, and for what. */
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

/** The settings of a systemd unit that its wrapper does not apply when the wrapper restarts the program. */
export const unhonoredSettings = Type.Object({
  unit: unitName(),
  settings: Type.Array(word(), { maxItems: 16 }),
});

/**
 * A program that reads a token file, and that restarts only when the hub grants it a restart slot (permission for one
 * instance to restart). The program is reported under each of its token files.
 */
export const programReport = Type.Object({
  /** The program's id, which is unique on its host. */
  id: name(),
  /** Programs with the same service and secret share one restart budget. */
  service: name(),
  /** `starting`, `up`, `restarting`, `failed`, `stopped`, `crashed` or `lost`. */
  state: word(),
  /** The program must restart to load the current content of this token file. */
  isBehind: Type.Boolean(),
  /**
   * What a restart means for callers: `closes` (requests are lost), `holds` (requests wait) or `overlaps` (the new
   * process starts before the old one stops).
   */
  handover: word(),
  /**
   * With `closes`: new connections wait during the restart, but a connection that was already open can lose a request.
   */
  holdsOnDemand: Type.Optional(Type.Boolean()),
  budget: budget(),
  /** How long the program's last restart took. Before its first restart, how long its start took. */
  restartMs: Type.Optional(count()),
  /** How long systemd waits for the program to stop. Present only if that timeout is long. */
  stopMs: Type.Optional(count()),
  unhonored: Type.Optional(unhonoredSettings),
  /**
   * The running units that systemd restarts together with this program. If such a unit is also connected to the agent,
   * `program` is its id.
   */
  tiedUnits: Type.Optional(
    Type.Array(Type.Object({ unit: programName(), program: Type.Optional(name()) }), { maxItems: MAX_TIED_UNITS }),
  ),
  /**
   * Present if a file of the program's unit has changed, other than in its secrets, since the program started. A
   * restart would also apply that edit. `sinceMs` is a time on the host's clock.
   */
  pendingEdit: Type.Optional(
    Type.Object({
      unit: programName(),
      file: sentence(limits.placeCharacters),
      sinceMs: count(),
      onlyWarns: Type.Optional(Type.Boolean()),
    }),
  ),
  /**
   * The variables in which a database container of the program's Compose project has a different version than this
   * token file. They never block a rotation.
   */
  staleVariables: Type.Optional(
    Type.Array(Type.Object({ unit: programName(), variable: sentence(64) }), { maxItems: MAX_STALE_VARIABLES }),
  ),
  /** A drain command runs before each restart of the program. */
  drains: Type.Optional(Type.Boolean()),
  /**
   * The ids of the program's latest trial restarts that passed. A trial restart shows before a cutover that the program
   * can still start. Absent if the agent cannot run one for this program.
   */
  passedTrials: Type.Optional(Type.Array(word(), { maxItems: limits.tokenFilesPerHost })),
  /** What would prevent the program from restarting with another version. `problem` is an error code. */
  obstacle: Type.Optional(Type.Object({ problem: word(), cause: sentence(limits.placeCharacters) })),
  /** How the program failed or exited, such as `exited with status 1`. */
  cause: Type.Optional(sentence(limits.placeCharacters)),
  /**
   * Present if the program has commands to re-encrypt its data. `order` is the number of the hub's last instruction to
   * re-encrypt, and `state` is `idle`, `running`, `passed`, `unproven`, `failed` or `incomplete`.
   */
  reencryption: Type.Optional(Type.Object({ order: count(), state: word() })),
});
export type ProgramReport = Static<typeof programReport>;

/** The state of one token file on the host, and of the programs that read it. */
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
  /**
   * `reloaded`: written, and its program was notified. `unreloaded`: written, but its program was not notified or
   * restarted yet. `unwritten`: not written yet. `drifted`: modified by something other than the agent.
   */
  state: Type.Union([
    Type.Literal('reloaded'),
    Type.Literal('unreloaded'),
    Type.Literal('unwritten'),
    Type.Literal('drifted'),
  ]),
  problem: Type.Optional(word()),
  /** The configuration shows that a program checks tokens with this file. Older agents omit this field. */
  checksTokens: Type.Optional(Type.Boolean()),
  /** For a signing or encryption key: the file's programs receive a list of all accepted versions. */
  hasList: Type.Optional(Type.Boolean()),
  /** The token file is a managed file. */
  inPlace: Type.Optional(Type.Boolean()),
  /** The file's server also reads a second accepted token, from a location that the agent keeps up to date. */
  hasSecondary: Type.Optional(Type.Boolean()),
  /** The path of a managed file. Its `name` is generated, and means nothing to an operator. */
  path: Type.Optional(sentence(limits.placeCharacters)),
  /**
   * For a managed file without a unit or a reload: `unread` if no read is recorded since the agent changed the file, or
   * `unknown` if reads are not recorded. Absent once the file has been read.
   */
  reads: Type.Optional(word()),
  /** For a key without a list of versions: the token file is configured with `send_only`. */
  onlySigns: Type.Optional(Type.Boolean()),
  /** A program restarts in the switch phase, and in no other phase. Older agents omit this field. */
  restartsAtSwitch: Type.Optional(Type.Boolean()),
  /** The programs that need a restart slot to restart. Absent before 0.5, and if the file cannot have such programs. */
  programs: Type.Optional(Type.Array(programReport, { maxItems: limits.programsPerTokenFile })),
  /** A wrapper from before 0.5 also reads the file, and restarts its program without a restart slot. */
  skipsTurns: Type.Optional(Type.Literal(true)),
  /** For `rollcall run`: the processes that use another version, or why a program did not start. */
  cause: Type.Optional(sentence(limits.placeCharacters)),
  store: Type.Optional(storeReport),
  /** Programs that read the file, but may not see what the agent writes. */
  gaps: Type.Optional(coverageGaps),
});
export type TokenFileReport = Static<typeof tokenFileReport>;

/** Information about a service behind `rollcall run --listen`. None of these fields blocks a rotation. */
export const wrapperNotes = Type.Object({
  /** The wrapper has refused other credentials or CORS preflights, because it does not share its port. */
  refusesOthers: Type.Optional(Type.Boolean()),
  /** The program has accepted callers with credentials of its own. */
  hasOtherLogins: Type.Optional(Type.Boolean()),
  /**
   * The wrapper signs JWTs again, which changes their text. A program that revokes JWTs by their text therefore no
   * longer recognizes a revoked one.
   */
  signsJwts: Type.Optional(Type.Boolean()),
});

/** A program on the host that checks a shared token. The `probe_url` of its token file declares it. */
export const serviceReport = Type.Object({
  /** The name of the service's token file. */
  name: name(),
  secret: name(),
  /** Which tokens the service accepted at the current revision; `null`: not known yet. */
  probe: Type.Union([probeReport, Type.Null()]),
  /** The version that the proxy sends to the service as its inner token, a fixed token that replaces the caller's. */
  innerVersion: Type.Optional(count(1)),
  wrapper: Type.Optional(wrapperNotes),
  /**
   * Present if a check command tests the service. The value says what the command has shown:
   * - `two_versions`: the server accepts both versions at once.
   * - `one_version`: the server has not shown that it does.
   * - `front`: a front accepts both versions on behalf of the server.
   * - `health`: the command cannot verify a version.
   */
  check: Type.Optional(word()),
  /**
   * Present if the check has a set command, which changes the value in the running server. `state` is `live` once the
   * server accepts the version that hosts send under the assignment with this `revision`, `failed` if the agent could
   * not achieve that, and otherwise `pending`.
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

/**
 * A program that uses a copy of a secret. For a copy in a file, the agent infers this from the paths that the program
 * refers to.
 */
const copyReader = Type.Object({
  /**
   * `unit`, `cron`, `container` or `process`. A unit is reported as `wrapped` if `rollcall run` already starts it, and
   * as `unwrappable` if `rollcall run` cannot start it.
   */
  kind: word(),
  /**
   * The unit or `compose:PROJECT/SERVICE`, the cron line as `FILE:LINE`, `docker:NAME`, `podman:NAME`, or the name of
   * the process.
   */
  name: sentence(limits.placeCharacters),
  pid: Type.Optional(count(1)),
  /** Where the program reads the token: `environment`, `arguments`, or `file` if it opens the file itself. */
  source: word(),
  /**
   * Present if the program does not refer to the file directly. It says what suggests that the program reads the file:
   * `configuration`, `package`, `directory` or `user`.
   */
  clue: Type.Optional(word()),
  /**
   * The program keeps running with the value that it has read, and Rollcall does not give it a new version. Reported
   * only on hosts with systemd.
   */
  isUnconnected: Type.Optional(Type.Boolean()),
  /**
   * For a unit: whether a wrapper can move its port, so that `--listen` also works without a front. Absent before 0.6,
   * when `service connect` wraps every unit.
   */
  canMovePort: Type.Optional(Type.Boolean()),
  /** For a Compose service: it is already connected, with the files that `service connect` found. */
  hasFiles: Type.Optional(Type.Boolean()),
  /** For a Compose service: a `docker compose up` without `-d` runs its project, so `service connect` refuses it. */
  isAttached: Type.Optional(Type.Boolean()),
  /** The managed file that the program has read, if nothing makes the program read it again. */
  file: Type.Optional(sentence(limits.placeCharacters)),
  /** Where the program listens: `HOST:PORT`, or `:PORT` for all addresses. */
  addresses: Type.Optional(Type.Array(sentence(64), { maxItems: limits.portsPerProcess })),
  /** The secrets of which the program uses copies. Present only if there are several. */
  secrets: Type.Optional(Type.Array(name(), { maxItems: limits.namedSecrets })),
});

/**
 * A copy of a shared token outside the agent's token files. The report gives its location and version, but never a
 * value or a line of a file.
 */
export const tokenCopy = Type.Object({
  secret: name(),
  version: count(1),
  /**
   * The location of the copy: the path of a file, the name of a process, or the name of a container as in `readers`.
   * For a file that only the container sees, `:PATH` follows that name.
   */
  place: sentence(limits.placeCharacters),
  /**
   * Set for a process that has the token in its environment or arguments, or has read it from a managed file. Also set
   * for a running container.
   */
  pid: Type.Optional(count(1)),
  /** Only in `hashes`: `bcrypt`, `apr1` or `sha256`. */
  hash: Type.Optional(word()),
  /** Only in `hashes`: how many hashes of this version the file contains, if there are several. */
  times: Type.Optional(count(1)),
  /**
   * For a file that is not configuration: `database`, `map`, `log`, `cache`, `binary`, or `runtime` if a unit creates
   * the file when it starts.
   */
  fileKind: Type.Optional(word()),
  /** Programs open this text file themselves, and nothing shows that it contains settings. */
  mayBeData: Type.Optional(Type.Boolean()),
  /** The copy is the password of a credential with several fields. */
  isLogin: Type.Optional(Type.Boolean()),
  /** The agent recognized the copy by the fingerprint of a leaked version, whose value the agent does not have. */
  isLeaked: Type.Optional(Type.Boolean()),
  /** The programs that use the copy. Empty if the agent cannot tell. Older agents omit this field. */
  readers: Type.Optional(Type.Array(copyReader, { maxItems: limits.readersPerCopy })),
  /** The service whose inner token this is. */
  innerOf: Type.Optional(name()),
  /** The TCP ports on which this process listens. */
  ports: Type.Optional(Type.Array(Type.Integer({ minimum: 1, maximum: 65_535 }), { maxItems: limits.portsPerProcess })),
});

/** The result of the local search that `service connect` requests. `copies` includes hashes and suspects. */
export const agentSearchAnswer = Type.Object({ copies: Type.Array(tokenCopy), isComplete: Type.Boolean() });

/** A file, directory or process that the agent did not search. */
export const skippedPlace = Type.Object({
  place: sentence(limits.placeCharacters),
  reason: Type.Union([Type.Literal('unreadable'), Type.Literal('too_large'), Type.Literal('protected_process')]),
});

/** The result of a search for copies of the shared tokens of this host. */
export const scanReport = Type.Object({
  /** The value of `scan` in the heartbeat response that requested the search. */
  id: count(),
  copies: Type.Array(tokenCopy, { maxItems: limits.copiesPerHost }),
  /**
   * Files that contain a hash of a token. They never block a rotation, and are listed separately so that an older hub
   * does not mistake them for copies.
   */
  hashes: Type.Optional(Type.Array(tokenCopy, { maxItems: limits.copiesPerHost })),
  /**
   * Daemons that may read a managed file, based only on a `clue`. Listed separately for the same reason as `hashes`.
   */
  suspects: Type.Optional(Type.Array(tokenCopy, { maxItems: limits.copiesPerHost })),
  /** How many managed files the agent had when it searched. */
  managedFiles: Type.Optional(count(1)),
  /** How many connected units (systemd services that the agent restarts) read those files. */
  connectedUnits: Type.Optional(count()),
  /** How many fingerprints of leaked versions the agent searched for. Absent if none, and before 0.7.0. */
  fingerprints: Type.Optional(count(1)),
  /** How many copies the agent found but does not list. */
  more: count(),
  /** The versions of the unlisted copies. If absent, those copies can belong to any version of any token. */
  moreOf: Type.Optional(
    Type.Array(Type.Pick(tokenCopy, ['secret', 'version']), { maxItems: limits.namedSecrets * limits.countedVersions }),
  ),
  /** The number of files, directories and processes that the agent could not read, or that are too large. */
  unread: count(),
  /** Some of the items that `unread` counts, with unreadable paths first. */
  skipped: Type.Array(skippedPlace, { maxItems: limits.skippedPerHost }),
  /** Whether there was enough time to search everything. */
  isComplete: Type.Boolean(),
  /** What the search covered. Older agents omit this field. */
  covered: Type.Optional(scanCovered),
  /** What the search left out, besides `skipped`. */
  gaps: Type.Optional(coverageGaps),
});
export type ScanReport = Static<typeof scanReport>;
