/**
 * The background loop that keeps token files current, so that writes and reloads never delay a heartbeat. A token file
 * is a directory or store to which the agent writes a secret or certificate for a program. An assignment lists the
 * versions of a secret that this host should accept and send.
 *
 * The loop runs a pass at startup, when an assignment or the configuration changes, when a retry is due, and at least
 * once a minute to detect outside changes. For each token file, a pass handles the outcome of the last reload, calls
 * the `Destination`, which decides what to write, and starts a reload if one is due.
 */
import { limits } from '@rollcall/core/limits';
import { backoffMs } from '@rollcall/core/liveness';
import type { Assignment } from '@rollcall/core/seal';
import { isIdentity, type ProgramReport, type TokenFileConfig } from '@rollcall/protocol';
import { type FindIdentity, identityFor, stampOf } from '../identities/svid.ts';
import type { PausedAs } from '../pauses/pause-markers.ts';
import { pausedState } from '../pauses/paused-state.ts';
import { memoize } from '../reports/memoize.ts';
import { problemLine } from '../reports/problem-line.ts';
import type { ReportsPort } from '../reports/reports.ts';
import { createWakeup, wakingReport } from '../reports/reports.ts';
import { causeOf } from '../state/files-on-disk.ts';
import type { TokenFileState } from '../state/token-file-state.ts';
import type { Destination } from './destination.ts';
import { createDirectoryDestination, type DirectoryPorts } from './directory-destination.ts';
import type { Processes } from './ports.ts';
import { createReloads, type Reloads } from './schedule-reloads.ts';
import {
  cacheAccounts,
  changedMemory,
  freshMemory,
  isReloading,
  isSettled,
  type Loop,
  type Memory,
  nextWakeMs,
  PERMANENT,
  WAITING,
  withNewsFirst,
} from './token-file-memory.ts';

export type TokenFilePorts = DirectoryPorts & { readonly processes: Processes; readonly pausedAs?: PausedAs };

/** The host's current assignments, by the name of the secret. */
export type HeldAssignments = ReadonlyMap<string, Assignment>;

export interface TokenFiles {
  /** Sets the host's assignments. Every accepted version must already be on disk. */
  readonly hold: (held: HeldAssignments) => void;
  /** Records that the hub has confirmed the assignments. Until then, a file with a newer version is not overwritten. */
  readonly confirm: () => void;
  /** Sets the lookup for the host's certificates, and updates the token files whose certificate has changed. */
  readonly holdIdentities: (find: FindIdentity) => void;
  /** Sets the restart slots that the hub has granted, which permit programs to restart. See `Reloads.grant`. */
  readonly mayRestart: Reloads['grant'];
  /** Replaces the configured token files, and checks all of them. Does not delete the files of a removed entry. */
  readonly configure: (tokenFiles: readonly TokenFileConfig[]) => void;
  /**
   * Waits for any write in progress to a directory that is no longer configured. Nothing recreates the directory
   * afterward, so the caller can delete it.
   */
  readonly finishRemoved: () => Promise<void>;
  /**
   * Returns the state of every token file in configuration order, or of those with the given name. The hub waits only
   * for the files that are listed here.
   */
  readonly states: (name?: string) => readonly TokenFileState[];
  /** Triggers an early heartbeat when the state of a token file changes, because a rotation may be waiting for it. */
  readonly reports: ReportsPort;
  /** Repeats failed reloads now, because an operator is testing a fix. Restarts keep their backoff. */
  readonly retryReloads: () => void;
  /** Prevents further reloads, and waits for restarts in progress, so that no program stays stopped or drained. */
  readonly finishReloads: () => Promise<void>;
  /** Runs the loop until `signal` aborts. A write in progress is finished, and an interrupted reload remains due. */
  readonly run: (signal: AbortSignal) => Promise<void>;
}

interface LoopOptions {
  /** Where the loop writes. The default is directories on this host. */
  readonly destination?: Destination;
  /** Runs an attempt, and delays it while too many other loops are busy. */
  readonly inTurn?: (attempt: () => Promise<void>) => Promise<void>;
  /** Is notified of changes that the hub should learn about. Several loops can share it. */
  readonly changed?: ReturnType<typeof createWakeup>;
  /** The reload scheduler. All loops of a host share it, because a program can read token files of several loops. */
  readonly reloads?: Reloads;
}

/** Creates the loop for the `configured` token files and the `initial` assignments. Nothing is written before `run`. */
export function createTokenFiles(
  ports: TokenFilePorts,
  configured: readonly TokenFileConfig[],
  initial: HeldAssignments,
  { destination: given, changed = createWakeup(), reloads = createReloads(ports), inTurn }: LoopOptions = {},
): TokenFiles {
  const { clock, log } = ports;
  let held = initial;
  let findIdentity: FindIdentity = () => undefined;
  let memories: readonly Memory[] = [];
  let paths: ReadonlySet<string> = new Set(configured.map(({ path }) => path));
  let lastAttempt: { readonly path: string; readonly ended: Promise<void> } | undefined;
  let wake: () => void = () => undefined;
  /** Another pass must start without a sleep. */
  let isDue = true;
  let isConfirmed = false;
  /** Someone has changed the destination, and a repair must not wait for a backoff. */
  let isChanged = false;
  /** The last attempt wrote to the destination, but did not read the same content back. */
  let wasWriteLost = false;
  const accounts = cacheAccounts(ports.accounts);

  /** The monotonic time of the next full check. Until then, passes skip token files that are up to date. */
  let checkAllAtMs = Number.NEGATIVE_INFINITY;

  const requestPass = (): void => {
    isDue = true;
    wake();
  };
  const checkAllNow = () => {
    checkAllAtMs = Number.NEGATIVE_INFINITY;
    requestPass();
  };

  const destination =
    given ?? createDirectoryDestination({ ...ports, accounts, uid: ports.processes.self.uid }, () => memories);
  destination.onChange?.(() => {
    isChanged = true;
    checkAllNow();
  });
  const loop: Loop = { destination, wake: checkAllNow };
  memories = configured.map((config) => freshMemory(config, loop));
  reloads.track(loop, memories);

  /** Updates the token files that need it, or all of them if a full check is due, and starts their reloads. */
  async function runPass(signal: AbortSignal): Promise<void> {
    const checksAll = clock.monotonic() >= checkAllAtMs;
    if (checksAll) checkAllAtMs = Number.POSITIVE_INFINITY;
    await destination.refresh();
    const assignments = held;
    for (const memory of withNewsFirst(memories)) {
      if (signal.aborted) return;
      if (!checksAll && isSettled(memory)) continue;
      memory.hasNews = false;
      memory.isUpdating = true;
      try {
        await reloads.settle(memory);
        await (inTurn?.(async () => (signal.aborted ? undefined : beginAttempt(memory))) ?? beginAttempt(memory));
      } finally {
        memory.isUpdating = false;
      }
      reloads.start(memory);
      const programState = reloads.report(memory)?.state;
      if (programState !== memory.programState) changed.notify();
      memory.programState = programState;
    }
    if (memories.length === 0) destination.rest?.();
    await destination.revokeFormer?.(assignments);
  }

  /** Starts an attempt, unless the token file is paused, or was removed from the configuration during this pass. */
  function beginAttempt(memory: Memory): Promise<void> | undefined {
    if (!paths.has(memory.config.path)) return undefined;
    const pausedAs = ports.pausedAs?.(memory.config.path);
    if (pausedAs !== undefined) return reportPaused(memory, pausedAs);
    lastAttempt = { path: memory.config.path, ended: attempt(memory) };
    return lastAttempt.ended;
  }

  /** Reports a paused token file without writing to it. A reload in progress wakes the loop again when it finishes. */
  async function reportPaused(memory: Memory, pausedAs: string): Promise<void> {
    await destination.recordPause?.();
    const { config } = memory;
    const revision = held.get(config.secret)?.revision ?? null;
    Object.assign(memory, { failures: 0, retryAtMs: 0, checkInMs: limits.tokenFileCheckMs });
    recordStatus(memory, pausedState(config, pausedAs, revision, isReloading(memory) ? 'finishing' : 'none'));
  }

  /** Asks the destination to bring one token file up to date, and records the resulting status and backoff. */
  async function attempt(memory: Memory): Promise<void> {
    const { config } = memory;
    const assignments = held;
    // An outside change skips the backoff, except after a lost write: a store that alters each write also announces
    // that as a change, which would cause an endless series of writes.
    const mayWrite = (isChanged && !wasWriteLost) || clock.monotonic() >= memory.retryAtMs;
    isChanged = false;
    const identity = identityFor(config, findIdentity);
    const stored = await destination.put(config, { assignments, identity, mayWrite, isConfirmed });
    if (stored === 'later') return;
    const status = typeof identity === 'object' ? { ...stored.status, stamp: identity.digest } : stored.status;
    const hasFailed = status.problem !== undefined && !PERMANENT.has(status.problem);
    wasWriteLost = stored.hasWritten && status.state === 'unwritten';
    memory.checkInMs = stored.checkInMs;
    memory.failures = hasFailed ? memory.failures + 1 : 0;
    // An assignment that arrived during the attempt may revoke a token, and must not wait for the backoff.
    memory.retryAtMs =
      hasFailed && held === assignments ? clock.monotonic() + backoffMs(memory.failures - 1, ports.random) : 0;
    if (stored.hasWritten) {
      log.info('a token file was written', { tokenFile: config.name, of: config.secret, version: status.version });
      memory.reload.retryAtMs = 0;
    }
    const shown = withReloadProblem(status, memory);
    recordStatus(memory, shown.problem === undefined && stored.warning ? { ...shown, ...stored.warning } : shown);
  }

  /** Adds the last reload failure, or the wait for a restart slot, to the status of a file that needs a reload. */
  function withReloadProblem(status: TokenFileState, memory: Memory): TokenFileState {
    const problem = reloads.hasTurn(memory) ? memory.reload.problem : WAITING;
    if (status.state === 'unreloaded') return { ...status, ...problem };
    return destination.isEmptied(memory.config) ? { ...problem, ...status } : status;
  }

  /** Stores the status, triggers a heartbeat if needed, and logs a problem when it appears, changes or is resolved. */
  function recordStatus(memory: Memory, status: TokenFileState): void {
    const before = memory.status;
    memory.status = status;
    const hasStatusChanged = (['state', 'revision', 'stamp', 'problem'] as const).some(
      (key) => before?.[key] !== status[key],
    );
    // A write or reload that is still in progress is not worth an early heartbeat.
    const isReloadedOrHasProblem = status.state === 'reloaded' || status.problem !== undefined;
    if (hasStatusChanged && isReloadedOrHasProblem) changed.notify();
    if (before?.problem === status.problem) return;
    const fields = { tokenFile: status.name, state: status.state };
    if (status.problem === undefined) log.info('a token file has recovered', fields);
    else log.warn(...problemLine(status.problem, { ...fields, cause: status.cause }));
  }

  return {
    hold: (next) => {
      if (next === held) return;
      const before = held;
      held = next;
      for (const memory of memories) {
        memory.retryAtMs = 0;
        memory.hasNews ||= next.get(memory.config.secret) !== before.get(memory.config.secret);
      }
      requestPass();
    },
    confirm: () => {
      if (isConfirmed) return;
      isConfirmed = true;
      checkAllNow();
    },
    holdIdentities: (find) => {
      findIdentity = find;
      for (const memory of listIdentities(memories)) {
        const stamp = stampOf(find(memory.config.secret));
        if (stamp === memory.stamp) continue;
        memory.stamp = stamp;
        memory.retryAtMs = 0;
        memory.hasNews = true;
        requestPass();
      }
    },
    mayRestart: reloads.grant,
    configure: (next) => {
      paths = new Set(next.map(({ path }) => path));
      for (const { config } of memories) {
        if (!paths.has(config.path)) {
          const left = config.store
            ? 'its store is left unchanged'
            : config.inPlace
              ? 'the file is left unchanged'
              : 'its files stay until their token is disabled';
          log.info(`a token file is no longer configured; ${left}`, {
            tokenFile: config.name,
            path: config.path,
          });
        }
      }
      accounts.clear();
      const unchanged = new Map(memories.map((memory) => [JSON.stringify(memory.config), memory]));
      memories = next.map((config) => unchanged.get(JSON.stringify(config)) ?? changedMemory(config, loop, memories));
      reloads.track(loop, memories);
      checkAllNow();
    },
    finishRemoved: async () => {
      // `run` logs the error of a failed attempt.
      if (lastAttempt && !paths.has(lastAttempt.path)) await lastAttempt.ended.catch(() => undefined);
    },
    states: (name) =>
      (name === undefined ? memories : (groupByName(memories).get(name) ?? [])).map((memory) => {
        const { config, status } = memory;
        // Report the pause even before the first attempt has noticed it, so that no check command runs meanwhile.
        const pausedAs = status === undefined ? ports.pausedAs?.(config.path) : undefined;
        return stateOf(
          config,
          pausedAs === undefined ? status : pausedState(config, pausedAs, null, 'finishing'),
          held.get(config.secret),
          destination.checksTokens(config),
          reloads.report(memory),
        );
      }),
    reports: wakingReport(changed),
    retryReloads: () => {
      for (const { config, reload } of memories) if (config.reload?.restart === undefined) reload.retryAtMs = 0;
      checkAllNow();
    },
    finishReloads: reloads.finish,
    run: async (signal) => {
      signal.addEventListener('abort', checkAllNow, { once: true });
      while (!signal.aborted) {
        isDue = false;
        // A bug here must not stop the heartbeats.
        await runPass(signal).catch((error: unknown) => {
          for (const memory of memories) memory.hasNews = true;
          log.error('the agent failed unexpectedly to update token files; report this bug', { cause: causeOf(error) });
        });
        const nowMs = clock.monotonic();
        checkAllAtMs = Math.min(checkAllAtMs, nowMs + nextWakeMs(memories, nowMs, reloads.isHeldBack));
        if (!isDue && !signal.aborted) await sleep(Math.max(0, checkAllAtMs - nowMs));
        // The sleep was not interrupted, so a full check is due even if the timer fired slightly early.
        if (!isDue) checkAllNow();
      }
      await reloads.finish();
      for (const memory of memories) await reloads.settle(memory);
    },
  };

  async function sleep(ms: number): Promise<void> {
    const woken = new AbortController();
    wake = () => woken.abort();
    await clock.sleep(ms, woken.signal);
    wake = () => undefined;
  }
}

const groupByName = memoize((memories: readonly Memory[]) => Map.groupBy(memories, ({ config }) => config.name));

const listIdentities = memoize((memories: readonly Memory[]) =>
  memories.filter(({ config }) => isIdentity(config.secret)),
);

/** Returns the reported state of a token file: its last status, and how its program uses the secret. */
const stateOf = memoize(
  (
    config: TokenFileConfig,
    status: TokenFileState | undefined,
    assignment: Assignment | undefined,
    checksTokens: boolean,
    program: ProgramReport | undefined,
  ): TokenFileState => ({
    ...(status ?? uncheckedState(config)),
    // A restarted program counts as a sender only with `send_only`, whatever its template lists.
    checksTokens: checksTokens || (program !== undefined && !config.sendOnly),
    ...(assignment?.isKey && { hasList: status?.hasList ?? givesList(config, assignment, checksTokens) }),
    ...(assignment?.isKey && config.sendOnly && config.store === undefined && { onlySigns: true }),
    ...(program && { programs: [program], ...(config.sendOnly && { restartsAtSwitch: true }) }),
  }),
);

/**
 * Returns whether the programs of this token file receive every accepted version of a signing or encryption key. The
 * agent cannot see the readers of a store, so it assumes that they do not.
 */
function givesList(config: TokenFileConfig, { list }: Assignment, checksTokens: boolean): boolean {
  if (config.service !== undefined && config.run === undefined) return true;
  if (config.sendOnly || config.store !== undefined) return false;
  return config.template === undefined ? list !== undefined : checksTokens;
}

/** Returns the state before the first attempt. It is `unwritten`, so that the hub waits for the token file. */
function uncheckedState({ name, path, secret }: TokenFileConfig): TokenFileState {
  return { name, path, secret, version: null, revision: null, state: 'unwritten', live: null };
}
