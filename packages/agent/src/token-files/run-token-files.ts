/**
 * Keeps the token files current without delaying the heartbeats. It runs at start, when an assignment or the configuration changes,
 * and once a minute to find changes by others. The destination decides what to do.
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

export type HeldAssignments = ReadonlyMap<string, Assignment>;

export interface TokenFiles {
  /** Sets the host's assignments. Every accepted version must already be on disk. */
  readonly hold: (held: HeldAssignments) => void;
  /** Notes that the hub has confirmed the assignments. Until then, a file with a newer version is not overwritten. */
  readonly confirm: () => void;
  /** Like `hold`, for certificates. */
  readonly holdIdentities: (find: FindIdentity) => void;
  readonly mayRestart: Reloads['grant'];
  readonly configure: (tokenFiles: readonly TokenFileConfig[]) => void;
  /** Waits for a write to a directory that is no longer configured. Nothing recreates it afterwards, so it can be deleted. */
  readonly finishRemoved: () => Promise<void>;
  /** The state of every token file in configuration order, or of the named one. The hub waits only for the files listed here. */
  readonly states: (name?: string) => readonly TokenFileState[];
  /** Hurries a heartbeat when the state of a token file has changed, because a rotation may wait for that. */
  readonly reports: ReportsPort;
  /** Repeats failed reloads now, because an operator is testing a fix. Restarts keep their backoff. */
  readonly retryReloads: () => void;
  /** Starts no more reloads, and waits for restarts in progress, so that no program stays stopped or drained. */
  readonly finishReloads: () => Promise<void>;
  /** Runs until `signal` aborts. Finishes a write in progress; an interrupted reload stays due. */
  readonly run: (signal: AbortSignal) => Promise<void>;
}

interface LoopOptions {
  /** By default, directories. */
  readonly destination?: Destination;
  /** Delays an attempt while too many other loops are busy. */
  readonly inTurn?: (attempt: () => Promise<void>) => Promise<void>;
  /** Several loops can share one. */
  readonly changed?: ReturnType<typeof createWakeup>;
  /** The loops of a host share one, because a program can read token files of several loops. */
  readonly reloads?: Reloads;
}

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
  let isDue = true;
  let isConfirmed = false;
  /** Someone has changed the destination, and a repair must not wait for a backoff. */
  let isChanged = false;
  let wasWriteLost = false;
  const accounts = cacheAccounts(ports.accounts);

  let checkAllAtMs = Number.NEGATIVE_INFINITY;

  const hurry = (): void => {
    isDue = true;
    wake();
  };
  const due = () => {
    checkAllAtMs = Number.NEGATIVE_INFINITY;
    hurry();
  };

  const destination =
    given ?? createDirectoryDestination({ ...ports, accounts, uid: ports.processes.self.uid }, () => memories);
  destination.onChange?.(() => {
    isChanged = true;
    due();
  });
  const loop: Loop = { destination, wake: due };
  memories = configured.map((config) => freshMemory(config, loop));
  reloads.track(loop, memories);

  async function pass(signal: AbortSignal): Promise<void> {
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
        await (inTurn?.(async () => (signal.aborted ? undefined : begin(memory))) ?? begin(memory));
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

  /** The configuration can change during a pass. */
  function begin(memory: Memory): Promise<void> | undefined {
    if (!paths.has(memory.config.path)) return undefined;
    const pausedAs = ports.pausedAs?.(memory.config.path);
    if (pausedAs !== undefined) return leaveAlone(memory, pausedAs);
    lastAttempt = { path: memory.config.path, ended: attempt(memory) };
    return lastAttempt.ended;
  }

  /** Takes the place of an attempt while the token file is paused. The end of a running reload wakes the loop again. */
  async function leaveAlone(memory: Memory, pausedAs: string): Promise<void> {
    await destination.recordPause?.();
    const { config } = memory;
    const revision = held.get(config.secret)?.revision ?? null;
    Object.assign(memory, { failures: 0, retryAtMs: 0, checkInMs: limits.tokenFileCheckMs });
    note(memory, pausedState(config, pausedAs, revision, isReloading(memory) ? 'finishing' : 'none'));
  }

  async function attempt(memory: Memory): Promise<void> {
    const { config } = memory;
    const assignments = held;
    // A store that alters each write also announces it, so that failure keeps its backoff.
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
    note(memory, shown.problem === undefined && stored.warning ? { ...shown, ...stored.warning } : shown);
  }

  function withReloadProblem(status: TokenFileState, memory: Memory): TokenFileState {
    const problem = reloads.hasTurn(memory) ? memory.reload.problem : WAITING;
    if (status.state === 'unreloaded') return { ...status, ...problem };
    return destination.isEmptied(memory.config) ? { ...problem, ...status } : status;
  }

  /** Logs a problem when it appears, changes or ends. */
  function note(memory: Memory, status: TokenFileState): void {
    const before = memory.status;
    memory.status = status;
    const isNews = (['state', 'revision', 'stamp', 'problem'] as const).some((key) => before?.[key] !== status[key]);
    // A write or reload that is still in progress tells the hub nothing.
    if (isNews && (status.state === 'reloaded' || status.problem !== undefined)) changed.notify();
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
      hurry();
    },
    confirm: () => {
      if (isConfirmed) return;
      isConfirmed = true;
      due();
    },
    holdIdentities: (find) => {
      findIdentity = find;
      for (const memory of listIdentities(memories)) {
        const stamp = stampOf(find(memory.config.secret));
        if (stamp === memory.stamp) continue;
        memory.stamp = stamp;
        memory.retryAtMs = 0;
        memory.hasNews = true;
        hurry();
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
      due();
    },
    finishRemoved: async () => {
      // `run` reports a failure.
      if (lastAttempt && !paths.has(lastAttempt.path)) await lastAttempt.ended.catch(() => undefined);
    },
    states: (name) =>
      (name === undefined ? memories : (groupByName(memories).get(name) ?? [])).map((memory) => {
        const { config, status } = memory;
        // A check must not run before the first attempt has noticed the pause.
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
      due();
    },
    finishReloads: reloads.finish,
    run: async (signal) => {
      signal.addEventListener('abort', due, { once: true });
      while (!signal.aborted) {
        isDue = false;
        // A bug here must not stop the heartbeats.
        await pass(signal).catch((error: unknown) => {
          for (const memory of memories) memory.hasNews = true;
          log.error('the agent failed unexpectedly to update token files; report this bug', { cause: causeOf(error) });
        });
        const nowMs = clock.monotonic();
        checkAllAtMs = Math.min(checkAllAtMs, nowMs + nextWakeMs(memories, nowMs, reloads.isHeldBack));
        if (!isDue && !signal.aborted) await sleep(Math.max(0, checkAllAtMs - nowMs));
        // A timer can end slightly early.
        if (!isDue) due();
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

/** Whether the programs of this token file get every accepted version of a key. The agent does not see the readers of a store. */
function givesList(config: TokenFileConfig, { list }: Assignment, checksTokens: boolean): boolean {
  if (config.service !== undefined && config.run === undefined) return true;
  if (config.sendOnly || config.store !== undefined) return false;
  return config.template === undefined ? list !== undefined : checksTokens;
}

function uncheckedState({ name, path, secret }: TokenFileConfig): TokenFileState {
  return { name, path, secret, version: null, revision: null, state: 'unwritten', live: null };
}
