/**
 * Tracks the programs that `rollcall run` (the wrapper) has started with a secret, and adds them to the state of their
 * token files. A token file counts as `reloaded` only when no process still uses another version.
 *
 * Wrappers and the agent communicate through claims: read locks on a run file beside the token file, whose offsets
 * encode a message, and which the kernel releases when their holder exits. Every 250 ms, the agent reads the wrappers'
 * claims, and answers with its own, such as a restart slot (the hub's permission to restart). It also searches `/proc`
 * for marks: environment entries that identify the version with which a process was started.
 */

import { fileIdOf, type SharedFile } from '@rollcall/core/internal/managed-files';
import { type Claim, evaluateProcesses, fromPlaceClaims, holdingOf, portGaps } from '@rollcall/core/internal/run';
import { secretOf } from '@rollcall/core/issuers';
import { limits } from '@rollcall/core/limits';
import type { Clock } from '@rollcall/core/ports';
import type { TokenFileConfig } from '@rollcall/protocol';
import { markOf, RUN_FILE_SUFFIX } from '@rollcall/run/internal/credentials';
import { readTokens } from '../listener/acceptance.ts';
import { areIdentical } from '../reports/memoize.ts';
import { createWakeup, joinReports, plainReport, wakingReport } from '../reports/reports.ts';
import type { AgentState } from '../state/agent-state.ts';
import { causeOf } from '../state/files-on-disk.ts';
import type { TokenFileState } from '../state/token-file-state.ts';
import type { FileWatch, WatchFile } from '../token-files/file-watch.ts';
import type { HeldAssignments, TokenFiles } from '../token-files/run-token-files.ts';
import { WAITING } from '../token-files/token-file-memory.ts';
import { WrappedPrograms } from './wrapped-programs.ts';

export interface RunPorts {
  readonly clock: Clock;
  /**
   * Creates or updates the run file. `variable` is the environment variable for the secret, and `undefined` keeps the
   * stored one.
   */
  readonly prepare: (config: TokenFileConfig, variable: string | null | undefined) => Promise<void>;
  /** Tells wrappers about the managed files of the secret. */
  readonly shareFiles?: (config: TokenFileConfig, files: readonly SharedFile[]) => Promise<void>;
  /**
   * Prevents further programs from starting with a token file that is no longer updated, and revokes the grant that
   * lets a Unix user run programs with it.
   */
  readonly revoke: (config: TokenFileConfig) => Promise<void>;
  readonly readClaims: (path: string) => readonly Claim[];
  /**
   * Returns a function that cheaply tests whether the locks of other processes still match `claims`, or `undefined` if
   * that is not possible. The test is valid only until the run file is replaced. It is needed because the kernel sends
   * no notification when locks change.
   */
  readonly compareClaims?: (path: string, claims: readonly Claim[]) => (() => boolean) | undefined;
  readonly watchFile?: WatchFile;
  /** Replaces the agent's own claims. Does nothing before `prepare`. */
  readonly setClaims: (path: string, claims: readonly Claim[]) => void;
  /** Finds the processes that have one of these marks in their environment. The map gives the version of each mark. */
  readonly findMarked: (marks: ReadonlyMap<string, number>) => Promise<readonly Claim[]>;
}

export interface TokenFilesWithRuns extends TokenFiles {
  /** Records, by secret, the environment variable from which the hub says that it was imported. */
  readonly holdVariables: (variables: ReadonlyMap<string, string | null> | undefined) => void;
  /** Sets the hub's instructions for which program may re-encrypt its data now. */
  readonly mayReencrypt: (orders: AgentState['reencrypt']) => void;
}

interface WatchedFile {
  readonly config: TokenFileConfig;
  readonly programs: WrappedPrograms;
  /** The variable with which the run file was last prepared, as JSON. */
  prepared?: string | undefined;
  /** The managed files that wrappers were last told about, as JSON. */
  shared?: string;
  /** The revision at which neither claims nor marks showed a process with an outdated version. */
  clearAt?: number | null | undefined;
  /** The cached result of the last search for marks. */
  marked?: { readonly found: readonly Claim[]; readonly revision: number | null; readonly untilMs: number };
  /** The state at the last poll, as JSON. A change triggers an early heartbeat. */
  announced?: string;
  /** What the last poll found, and for which revision. */
  seen?: Pick<TokenFileState, 'revision'> & Partial<TokenFileState>;
  readonly watch: FileWatch | undefined;
  /** Set while another poll would find the same result, so that polls can be skipped. */
  rest?: IdleSnapshot | undefined;
}

interface IdleSnapshot {
  readonly hasSameClaims: () => boolean;
  readonly managed: readonly TokenFileState[];
  readonly untilMs: number;
}

const POLL_MS = 250;
const MARKS_MAX_AGE_MS = 2_000;
const IDLE_MS = 3_600_000;

/**
 * Returns `files`, extended so that the state of each token file of `rollcall run` includes its processes. `initial`
 * contains the current assignments (the versions that the hub tells this host to accept and send). Polling starts when
 * `run` is called on the result.
 */
export function withRuns(
  ports: RunPorts,
  files: TokenFiles,
  configured: readonly TokenFileConfig[],
  initial: HeldAssignments,
): TokenFilesWithRuns {
  const { clock } = ports;
  const changed = createWakeup();
  const reconfigured = createWakeup();
  const variables = new Map<string, string | null>();
  const removed = new Map<string, TokenFileConfig>();
  let assignments = initial;
  let watched: readonly WatchedFile[] = [];
  let byName: ReadonlyMap<string, WatchedFile> = new Map();
  let managed: ReadonlyMap<string, readonly TokenFileConfig[]> = new Map();
  /** The files for which the current heartbeat reports that a program has exited. */
  let reportingEnds: readonly WatchedFile[] = [];

  const managedFor = (secret: string): TokenFileState[] =>
    managed.get(secret)?.flatMap(({ name }) => files.states(name)) ?? [];

  /**
   * Replaces the agent's claims on the run file: its answers to the programs, and the managed files that it can
   * currently update. A wrapper stops its program for a version change only while the agent claims to manage the
   * program's files.
   */
  function writeAgentClaims({ path, secret }: TokenFileConfig, programs: WrappedPrograms): void {
    const ids = managedFor(secret).flatMap((file) => (file.isStuck ? [] : fileIdOf(file.path)));
    ports.setClaims(path, [...programs.answer(), ...ids.map((id): Claim => ({ kind: 'manages', version: 0, id }))]);
  }

  function configure(configs: readonly TokenFileConfig[]): void {
    managed = Map.groupBy(
      configs.filter(({ inPlace }) => inPlace),
      ({ secret }) => secret,
    );
    for (const { config, watch } of watched) {
      removed.set(config.path, config);
      watch?.stop();
    }
    watched = configs
      .filter(({ run }) => run !== undefined)
      .map(
        (config) =>
          watched.find((entry) => JSON.stringify(entry.config) === JSON.stringify(config)) ?? {
            config,
            programs: new WrappedPrograms(),
            watch: ports.watchFile?.(config.path + RUN_FILE_SUFFIX),
          },
      );
    for (const { config } of watched) removed.delete(config.path);
    byName = new Map(watched.map((entry) => [entry.config.name, entry]));
    reconfigured.notify();
  }

  const acceptedOf = (secret: string): number[] => assignments.get(secret)?.accept.map(({ version }) => version) ?? [];

  /**
   * Returns the holding that a new process would receive, or `null` if the file has no version. A holding is one number
   * that encodes a version, or two for a list of keys. While the file lags behind the assignment, the hub does not
   * count its report for any phase.
   */
  function wantedOf({ secret, version }: TokenFileState): number | null {
    const other = assignments.get(secret)?.list && acceptedOf(secret).find((accepted) => accepted !== version);
    return version === null ? null : holdingOf(version, other);
  }

  /**
   * Finds processes with an outdated version by their marks. This detects programs that have closed their inherited
   * files and so lost their claims, and identifies children that a job has left behind. A result is cached for two
   * seconds, but an empty one is reused only if `mayBeOld` is true.
   */
  async function findMarked(entry: WatchedFile, file: TokenFileState, mayBeOld: boolean): Promise<readonly Claim[]> {
    const { marked } = entry;
    const { secret, path, version, revision } = file;
    const isCacheFresh = marked?.revision === revision && clock.monotonic() < marked.untilMs;
    if (isCacheFresh && (mayBeOld || marked.found.length > 0)) return marked.found;
    const assignment = assignments.get(secret);
    const known =
      assignment === undefined ? [] : readTokens(assignment, [...assignment.accept, ...(assignment.refuse ?? [])]);
    const hasList = assignment?.list !== undefined && known.length > 1;
    const marks = known
      .filter(([, token]) => hasList || token.version !== version)
      .map(([text, token]) => [markOf(path, secretOf(text)), token.version] as const);
    const each = marks.length === 0 ? [] : await ports.findMarked(new Map(marks));
    const found = hasList ? joinMarks(each).filter((claim) => claim.version !== wantedOf(file)) : each;
    entry.marked = { found, revision, untilMs: clock.monotonic() + MARKS_MAX_AGE_MS };
    return found;
  }

  /**
   * Tells wrappers about the secret's managed files, if they have changed. After a failure, such as a full disk, the
   * next poll tries again.
   */
  async function shareFiles(entry: WatchedFile): Promise<void> {
    const shared = managedFor(entry.config.secret).flatMap((file) =>
      file.pausedAs === undefined ? [file.shared] : [],
    );
    // Just after it starts, the agent has not read every file yet.
    if (!shared.every((file) => file !== undefined)) return;
    const text = JSON.stringify(shared);
    if (text !== entry.shared) await ports.shareFiles?.(entry.config, shared);
    entry.shared = text;
  }

  /**
   * Reads and answers the claims of one token file, and returns the state that its processes imply. `file` must already
   * be on disk. A process claims a version and then reads the file again, so no process with an old version can be
   * missed.
   */
  async function poll(entry: WatchedFile, file: TokenFileState): Promise<Partial<TokenFileState>> {
    const variable = variables.get(file.secret);
    if (entry.prepared !== JSON.stringify({ variable })) await ports.prepare(entry.config, variable);
    entry.prepared = JSON.stringify({ variable });
    const assignment = assignments.get(file.secret);
    const managedBefore = managedFor(file.secret);
    const isShared = await shareFiles(entry).then(
      () => true,
      () => false,
    );
    const isIdle = assignment?.accept.length === 1 && assignment.revision === file.revision;
    const isWatched = isIdle && (await entry.watch?.start()) === true;
    const claims = ports.readClaims(file.path);
    entry.programs.read(claims);
    writeAgentClaims(entry.config, entry.programs);
    const accept = acceptedOf(file.secret);
    let verdict = evaluateProcesses(claims, wantedOf(file), accept);
    if (verdict.isBehind ? verdict.problem !== undefined : entry.clearAt !== file.revision) {
      const marked = await findMarked(entry, file, verdict.isBehind);
      const others = claims.filter(
        ({ kind, version }) => kind !== 'holds' || !marked.some((found) => found.version === version),
      );
      verdict = evaluateProcesses([...others, ...marked], wantedOf(file), accept);
    }
    const { isBehind, ...problem } = verdict;
    entry.clearAt = isBehind ? undefined : file.revision;
    const isOutdated = assignment !== assignments.get(file.secret) || variable !== variables.get(file.secret);
    const isSettled = isWatched && isShared && !isBehind && !isOutdated;
    if (isSettled) markIdle(entry, claims, managedBefore);
    const gaps = portGaps.flatMap(([kind, code]) => {
      const claim = claims.find((found) => found.kind === kind);
      if (claim === undefined) return [];
      const where = kind === 'misplaced' ? fromPlaceClaims(claim.id, claims) : undefined;
      return [{ code, place: `port ${claim.id}${where === undefined ? '' : `, in ${where}`}` }];
    });
    const stuck = managedFor(file.secret).find(
      ({ isStuck, path }) => isStuck && claims.some(({ kind, id }) => kind === 'reads' && id === fileIdOf(path)),
    );
    return {
      state: isBehind ? 'unreloaded' : 'reloaded',
      restartsAtSwitch: file.hasList !== true && claims.some(({ kind }) => kind === 'restarts'),
      ...problem,
      ...(problem.problem === 'run_restart_failed' && stuck?.cause && { cause: stuck.cause }),
      ...(gaps.length > 0 && { gaps: [...gaps, ...(file.gaps ?? [])].slice(0, Math.max(2, gaps.length)) }),
    };
  }

  /**
   * Records a snapshot that lets `canSkipPoll` skip this file until something changes, for at most
   * `limits.tokenFileCheckMs`.
   */
  function markIdle(entry: WatchedFile, claims: readonly Claim[], states: readonly TokenFileState[]): void {
    // Keep polling if the state can change while the claims do not: heartbeats make the agent forget an exited program,
    // and the reported gaps of a port include those of the file.
    if (entry.programs.hasUnreportedEnd() || portGaps.some(([gap]) => claims.some(({ kind }) => kind === gap))) return;
    const hasSameClaims = ports.compareClaims?.(entry.config.path, claims);
    entry.rest = hasSameClaims && {
      hasSameClaims,
      managed: states,
      untilMs: clock.monotonic() + limits.tokenFileCheckMs,
    };
  }

  function canSkipPoll({ config: { secret }, watch, rest: snapshot }: WatchedFile, nowMs: number): boolean {
    if (snapshot === undefined || nowMs >= snapshot.untilMs || !watch?.isWatching()) return false;
    if (managed.has(secret) && !areIdentical(snapshot.managed, managedFor(secret))) return false;
    try {
      return snapshot.hasSameClaims();
    } catch {
      // The poll reports the error.
      return false;
    }
  }

  async function pollAll(): Promise<void> {
    for (const [path, config] of removed) {
      removed.delete(path);
      await ports.revoke(config);
    }
    const nowMs = clock.monotonic();
    for (const entry of watched) {
      if (canSkipPoll(entry, nowMs)) continue;
      entry.rest = undefined;
      const file = files.states(entry.config.name).find(({ name }) => name === entry.config.name);
      if (file === undefined || !isWritten(file)) continue;
      const found = await poll(entry, file).catch((error: unknown): Partial<TokenFileState> => {
        entry.prepared = undefined;
        return { state: 'unreloaded', problem: 'run_processes_unknown', cause: causeOf(error) };
      });
      entry.seen = { ...found, revision: file.revision };
      const { state, revision, problem, restartsAtSwitch, programs, gaps } = withProcesses(file);
      const news = JSON.stringify([state, revision, problem, restartsAtSwitch, programs, gaps]);
      if (news !== entry.announced) changed.notify();
      entry.announced = news;
    }
  }

  async function watch(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', reconfigured.notify, { once: true });
    while (!signal.aborted) {
      await pollAll();
      await clock.sleep(watched.length === 0 ? IDLE_MS : POLL_MS, reconfigured.wait());
      reconfigured.wake();
    }
  }

  /**
   * Returns the state of a token file with the results of the last poll. Files that are not for `rollcall run` are
   * unchanged.
   */
  function withProcesses(file: TokenFileState): TokenFileState {
    const entry = byName.get(file.name);
    if (entry === undefined) return file;
    const known = {
      ...file,
      isRun: true as const,
      restartsAtSwitch: entry.seen?.restartsAtSwitch ?? file.hasList !== true,
    };
    if (!isWritten(file)) return known;
    if (entry.seen?.revision !== file.revision) return { ...known, state: 'unreloaded' };
    const { isWaiting, ...programs } = entry.programs.report(wantedOf(file));
    return {
      ...known,
      ...(isWaiting && { problem: WAITING.problem }),
      ...entry.seen,
      ...programs,
      // Wrappers older than 0.5 do not support lists of keys.
      ...(file.hasList && programs.skipsTurns && { hasList: false }),
      ...(file.problem && { problem: file.problem }),
    };
  }

  /**
   * Returns whether a heartbeat sent now would report an exited program of this file. Between a write of the file and
   * the next poll, heartbeats list no programs.
   */
  const reportsEnd = ({ config, programs }: WatchedFile): boolean =>
    programs.hasUnreportedEnd() &&
    files.states(config.name).some((file) => file.name === config.name && withProcesses(file).programs !== undefined);

  const askForVariables = (): { wantsVariables?: string[] } => {
    const secrets = watched.map(({ config }) => config.secret).filter((secret) => !variables.has(secret));
    return secrets.length === 0 ? {} : { wantsVariables: secrets };
  };

  configure(configured);
  return {
    ...files,
    configure(next) {
      files.configure(next);
      configure(next);
    },
    hold(next) {
      if (next !== assignments)
        for (const entry of watched)
          if (next.get(entry.config.secret) !== assignments.get(entry.config.secret)) entry.rest = undefined;
      assignments = next;
      // Forget the variable of a removed secret, because the secret may be imported again from another variable.
      for (const secret of variables.keys()) if (!next.get(secret)?.accept.length) variables.delete(secret);
      files.hold(next);
    },
    mayRestart(names, urgent = [], turns) {
      // Update the claims immediately, so that no wrapper uses a withdrawn restart slot for a version that arrived in
      // the same response.
      for (const entry of watched) {
        const { config, programs } = entry;
        programs.grants = {
          turns: turns ?? [],
          onlyAccepts: urgent.includes(config.name) ? acceptedOf(config.secret) : undefined,
        };
        // An idle file without programs needs no answer.
        if (entry.rest !== undefined && programs.isEmpty()) continue;
        entry.rest = undefined;
        writeAgentClaims(config, programs);
      }
      files.mayRestart(names, urgent, turns);
    },
    mayReencrypt(orders) {
      for (const { config, programs } of watched)
        programs.ordered = orders?.find(({ secret }) => secret === config.secret);
    },
    holdVariables(next) {
      for (const [secret, variable] of next ?? []) {
        if (variables.get(secret) === variable) continue;
        variables.set(secret, variable);
        for (const entry of watched) if (entry.config.secret === secret) entry.rest = undefined;
      }
    },
    states: (name) => files.states(name).map(withProcesses),
    reports: joinReports(files.reports, wakingReport(changed), {
      ...plainReport(() => {
        reportingEnds = watched.filter(reportsEnd);
        return askForVariables();
      }),
      taken: () => {
        for (const { programs } of reportingEnds) programs.reported();
      },
    }),
    async run(signal) {
      await Promise.all([files.run(signal), watch(signal)]);
    },
  };
}

/**
 * Combines the marks of each process into one claim. A process with a list of keys has a mark for each key, beginning
 * with the one that it signs or encrypts with.
 */
function joinMarks(marks: readonly Claim[]): Claim[] {
  return [...Map.groupBy(marks, ({ id }) => id)].map(([id, own]) => {
    const [version = 0, other] = new Set(own.map((mark) => mark.version));
    return { kind: 'holds', id, version: holdingOf(version, other) };
  });
}

function isWritten({ state, version }: TokenFileState): boolean {
  return state === 'reloaded' && version !== null;
}
