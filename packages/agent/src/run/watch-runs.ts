/** Adds the processes of `rollcall run` to the state of their token files. A file is loaded once no process is behind it. */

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
  /** Creates or updates the run file. `undefined` keeps the variable that it has. */
  readonly prepare: (config: TokenFileConfig, variable: string | null | undefined) => Promise<void>;
  /** Tells wrappers about the managed files of the secret. */
  readonly shareFiles?: (config: TokenFileConfig, files: readonly SharedFile[]) => Promise<void>;
  /** Keeps further programs from starting with a token file that is no longer updated, and ends its grant. */
  readonly revoke: (config: TokenFileConfig) => Promise<void>;
  readonly readClaims: (path: string) => readonly Claim[];
  /**
   * The kernel reports no change of locks. The result says cheaply whether those of other processes are still as in `claims`,
   * as long as nobody replaces the run file.
   */
  readonly compareClaims?: (path: string, claims: readonly Claim[]) => (() => boolean) | undefined;
  readonly watchFile?: WatchFile;
  /** Replaces the agent's own claims. Does nothing before `prepare`. */
  readonly setClaims: (path: string, claims: readonly Claim[]) => void;
  /** The processes with one of these marks in their environment. The map gives the version of each mark. */
  readonly findMarked: (marks: ReadonlyMap<string, number>) => Promise<readonly Claim[]>;
}

export interface TokenFilesWithRuns extends TokenFiles {
  readonly holdVariables: (variables: ReadonlyMap<string, string | null> | undefined) => void;
  readonly mayReencrypt: (orders: AgentState['reencrypt']) => void;
}

interface Watched {
  readonly config: TokenFileConfig;
  readonly programs: WrappedPrograms;
  prepared?: string | undefined;
  shared?: string;
  /** The revision for which no process was behind, according to both claims and marks. */
  clearAt?: number | null | undefined;
  marked?: { readonly found: readonly Claim[]; readonly revision: number | null; readonly untilMs: number };
  /** The report of the programs that the last look has announced. */
  announced?: string;
  seen?: Pick<TokenFileState, 'revision'> & Partial<TokenFileState>;
  readonly watch: FileWatch | undefined;
  /** Set while another look would find the same. */
  rest?: Rest | undefined;
}

interface Rest {
  readonly hasSameClaims: () => boolean;
  readonly managed: readonly TokenFileState[];
  readonly untilMs: number;
}

const POLL_MS = 250;
const MARKS_MAX_AGE_MS = 2_000;
const IDLE_MS = 3_600_000;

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
  let held = initial;
  let watched: readonly Watched[] = [];
  let byName: ReadonlyMap<string, Watched> = new Map();
  let managed: ReadonlyMap<string, readonly TokenFileConfig[]> = new Map();
  /** The files for which the current heartbeat reports that a program has ended. */
  let reportingEnds: readonly Watched[] = [];

  const managedFor = (secret: string): TokenFileState[] =>
    managed.get(secret)?.flatMap(({ name }) => files.states(name)) ?? [];

  /** A wrapper stops its program for a switch only while the agent claims to manage its files. */
  function answer({ path, secret }: TokenFileConfig, programs: WrappedPrograms): void {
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
          watched.find((one) => JSON.stringify(one.config) === JSON.stringify(config)) ?? {
            config,
            programs: new WrappedPrograms(),
            watch: ports.watchFile?.(config.path + RUN_FILE_SUFFIX),
          },
      );
    for (const { config } of watched) removed.delete(config.path);
    byName = new Map(watched.map((one) => [one.config.name, one]));
    reconfigured.notify();
  }

  const acceptedOf = (secret: string): number[] => held.get(secret)?.accept.map(({ version }) => version) ?? [];

  /** What a new process would get. While the file is behind the assignment, its report counts for no phase. */
  function wantedOf({ secret, version }: TokenFileState): number | null {
    const other = held.get(secret)?.list && acceptedOf(secret).find((accepted) => accepted !== version);
    return version === null ? null : holdingOf(version, other);
  }

  /** Finds programs that have closed their inherited files, and names the children that a job has left behind. */
  async function findMarked(one: Watched, file: TokenFileState, mayBeOld: boolean): Promise<readonly Claim[]> {
    const { marked } = one;
    const { secret, path, version, revision } = file;
    if (marked?.revision === revision && clock.monotonic() < marked.untilMs && (mayBeOld || marked.found.length > 0))
      return marked.found;
    const assignment = held.get(secret);
    const known =
      assignment === undefined ? [] : readTokens(assignment, [...assignment.accept, ...(assignment.refuse ?? [])]);
    const hasList = assignment?.list !== undefined && known.length > 1;
    const marks = known
      .filter(([, token]) => hasList || token.version !== version)
      .map(([text, token]) => [markOf(path, secretOf(text)), token.version] as const);
    const each = marks.length === 0 ? [] : await ports.findMarked(new Map(marks));
    const found = hasList ? joinMarks(each).filter((claim) => claim.version !== wantedOf(file)) : each;
    one.marked = { found, revision, untilMs: clock.monotonic() + MARKS_MAX_AGE_MS };
    return found;
  }

  /** After a failure, such as a full disk, the next look tries again. */
  async function shareFiles(one: Watched): Promise<void> {
    const shared = managedFor(one.config.secret).flatMap((file) => (file.pausedAs === undefined ? [file.shared] : []));
    // After its start, the agent has not read each file yet.
    if (!shared.every((file) => file !== undefined)) return;
    const text = JSON.stringify(shared);
    if (text !== one.shared) await ports.shareFiles?.(one.config, shared);
    one.shared = text;
  }

  /** `file` is already on disk. A process claims a version before it reads the file again, so none can slip through. */
  async function poll(one: Watched, file: TokenFileState): Promise<Partial<TokenFileState>> {
    const variable = variables.get(file.secret);
    if (one.prepared !== JSON.stringify({ variable })) await ports.prepare(one.config, variable);
    one.prepared = JSON.stringify({ variable });
    const assignment = held.get(file.secret);
    const managedBefore = managedFor(file.secret);
    const isShared = await shareFiles(one).then(
      () => true,
      () => false,
    );
    const isIdle = assignment?.accept.length === 1 && assignment.revision === file.revision;
    const isWatched = isIdle && (await one.watch?.start()) === true;
    const claims = ports.readClaims(file.path);
    one.programs.read(claims);
    answer(one.config, one.programs);
    const accept = acceptedOf(file.secret);
    let verdict = evaluateProcesses(claims, wantedOf(file), accept);
    if (verdict.isBehind ? verdict.problem !== undefined : one.clearAt !== file.revision) {
      const marked = await findMarked(one, file, verdict.isBehind);
      const others = claims.filter(
        ({ kind, version }) => kind !== 'holds' || !marked.some((found) => found.version === version),
      );
      verdict = evaluateProcesses([...others, ...marked], wantedOf(file), accept);
    }
    const { isBehind, ...problem } = verdict;
    one.clearAt = isBehind ? undefined : file.revision;
    const isOutdated = assignment !== held.get(file.secret) || variable !== variables.get(file.secret);
    if (isWatched && isShared && !isBehind && !isOutdated) rest(one, claims, managedBefore);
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

  function rest(one: Watched, claims: readonly Claim[], states: readonly TokenFileState[]): void {
    // Heartbeats make the agent forget a program that has ended, and the gaps of a port include those of the file.
    if (one.programs.hasUnreportedEnd() || portGaps.some(([gap]) => claims.some(({ kind }) => kind === gap))) return;
    const hasSameClaims = ports.compareClaims?.(one.config.path, claims);
    one.rest = hasSameClaims && {
      hasSameClaims,
      managed: states,
      untilMs: clock.monotonic() + limits.tokenFileCheckMs,
    };
  }

  function isResting({ config: { secret }, watch, rest: resting }: Watched, nowMs: number): boolean {
    if (resting === undefined || nowMs >= resting.untilMs || !watch?.isWatching()) return false;
    if (managed.has(secret) && !areIdentical(resting.managed, managedFor(secret))) return false;
    try {
      return resting.hasSameClaims();
    } catch {
      // The look reports that.
      return false;
    }
  }

  async function pass(): Promise<void> {
    for (const [path, config] of removed) {
      removed.delete(path);
      await ports.revoke(config);
    }
    const nowMs = clock.monotonic();
    for (const one of watched) {
      if (isResting(one, nowMs)) continue;
      one.rest = undefined;
      const file = files.states(one.config.name).find(({ name }) => name === one.config.name);
      if (file === undefined || !isWritten(file)) continue;
      const found = await poll(one, file).catch((error: unknown): Partial<TokenFileState> => {
        one.prepared = undefined;
        return { state: 'unreloaded', problem: 'run_processes_unknown', cause: causeOf(error) };
      });
      one.seen = { ...found, revision: file.revision };
      const { state, revision, problem, restartsAtSwitch, programs, gaps } = withProcesses(file);
      const news = JSON.stringify([state, revision, problem, restartsAtSwitch, programs, gaps]);
      if (news !== one.announced) changed.notify();
      one.announced = news;
    }
  }

  async function watch(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', reconfigured.notify, { once: true });
    while (!signal.aborted) {
      await pass();
      await clock.sleep(watched.length === 0 ? IDLE_MS : POLL_MS, reconfigured.wait());
      reconfigured.wake();
    }
  }

  function withProcesses(file: TokenFileState): TokenFileState {
    const one = byName.get(file.name);
    if (one === undefined) return file;
    const known = {
      ...file,
      isRun: true as const,
      restartsAtSwitch: one.seen?.restartsAtSwitch ?? file.hasList !== true,
    };
    if (!isWritten(file)) return known;
    if (one.seen?.revision !== file.revision) return { ...known, state: 'unreloaded' };
    const { isWaiting, ...programs } = one.programs.report(wantedOf(file));
    return {
      ...known,
      ...(isWaiting && { problem: WAITING.problem }),
      ...one.seen,
      ...programs,
      // A wrapper from before 0.5 knows no lists.
      ...(file.hasList && programs.skipsTurns && { hasList: false }),
      ...(file.problem && { problem: file.problem }),
    };
  }

  /** Between a write and the next look, heartbeats name no programs. */
  const reportsEnd = ({ config, programs }: Watched): boolean =>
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
      if (next !== held)
        for (const one of watched)
          if (next.get(one.config.secret) !== held.get(one.config.secret)) one.rest = undefined;
      held = next;
      // The secret may return from another import.
      for (const secret of variables.keys()) if (!next.get(secret)?.accept.length) variables.delete(secret);
      files.hold(next);
    },
    mayRestart(names, urgent = [], turns) {
      // At once, so that no wrapper uses an ended turn for a version that came with the same response.
      for (const one of watched) {
        const { config, programs } = one;
        programs.grants = {
          turns: turns ?? [],
          onlyAccepts: urgent.includes(config.name) ? acceptedOf(config.secret) : undefined,
        };
        // Without programs, a resting file has nobody to answer.
        if (one.rest !== undefined && programs.isEmpty()) continue;
        one.rest = undefined;
        answer(config, programs);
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
        for (const one of watched) if (one.config.secret === secret) one.rest = undefined;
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

/** A process with a list of keys has a mark for each, beginning with the key that it signs or encrypts with. */
function joinMarks(marks: readonly Claim[]): Claim[] {
  return [...Map.groupBy(marks, ({ id }) => id)].map(([id, own]) => {
    const [version = 0, other] = new Set(own.map((mark) => mark.version));
    return { kind: 'holds', id, version: holdingOf(version, other) };
  });
}

function isWritten({ state, version }: TokenFileState): boolean {
  return state === 'reloaded' && version !== null;
}
