/**
 * The agent's in-memory state for each token file, which is a directory or store to which it writes a secret, and the
 * rules for when to check a token file next. `run-token-files.ts` and `schedule-reloads.ts` update this state.
 *
 * A token file "has news" if its certificate or its assignment, the versions that the hub wants this host to use, has
 * changed since the last attempt to write it. All times are monotonic.
 */
import type { ErrorCode } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { TokenFileConfig } from '@rollcall/protocol';
import type { TokenFileState } from '../state/token-file-state.ts';
import type { Destination } from './destination.ts';
import type { Accounts } from './ports.ts';
import type { Failure } from './reload-program.ts';

/**
 * The check interval while a token file waits for an operator. It is short, because the operator's fix, such as
 * deleting the path, may leave programs without a file.
 */
const TOKEN_FILE_BLOCKED_CHECK_MS = 2_000;

/** The background loop that keeps a token file current. All directories share one loop, and each store has its own. */
export interface Loop {
  readonly destination: Destination;
  /** Makes the loop check its token files now. */
  readonly wake: () => void;
}

/** The state of one configured token file. */
export interface Memory {
  readonly config: TokenFileConfig;
  readonly loop: Loop;
  /** The result of the last attempt. Absent before the first attempt. */
  status?: TokenFileState;
  /** For a service identity: a value that identifies the latest SVID, which may not be written yet. */
  stamp?: string | undefined;
  /** Whether its assignment or identity has changed since the last attempt. */
  hasNews?: boolean;
  /** The agent is updating this token file, so `status` may be outdated. */
  isUpdating?: boolean;
  /** The program's state at the last pass. A change triggers a heartbeat. */
  programState?: string | undefined;
  /** The delay that the destination has requested until the next check, in place of the usual interval. */
  checkInMs?: number | undefined;
  failures: number;
  retryAtMs: number;
  readonly reload: ReloadMemory;
}

interface ReloadMemory {
  /** The stored version for which a reload is in progress. */
  runningFor?: string;
  /** The result of a finished reload, until the loop has handled it. */
  outcome?: { readonly version: string; readonly failure: Failure | undefined };
  /** The failure of the last reload. It remains until a reload succeeds. */
  problem?: Failure;
  /** How long the last successful drain and restart took. */
  restartMs?: number;
  /** How often a command has timed out with this configuration. */
  timeouts: number;
  failures: number;
  retryAtMs: number;
}

/** Problems that no retry can fix, and that therefore cause no backoff. */
export const PERMANENT: ReadonlySet<ErrorCode> = new Set([
  'token_file_drifted',
  'store_modified',
  'store_reverted',
  'token_file_newer',
  'token_file_in_the_way',
  'token_file_dropped',
  'identity_not_assigned',
]);

/** The problem that is reported while a program waits for the hub's permission to restart. */
export const WAITING: Failure = { problem: 'token_file_restart_waiting', cause: 'another host' };

/** Returns the state of a token file that has not been checked yet. */
export function freshMemory(config: TokenFileConfig, loop: Loop): Memory {
  return { config, loop, failures: 0, retryAtMs: 0, reload: { timeouts: 0, failures: 0, retryAtMs: 0 } };
}

/**
 * Returns the state for a new or changed entry of the configuration, with all backoffs reset. If `memories` has an
 * entry with the same path, its running reload or failed restart carries over, because the program is the same.
 */
export function changedMemory(config: TokenFileConfig, loop: Loop, memories: readonly Memory[]): Memory {
  const fresh = freshMemory(config, loop);
  const reload = memories.find((memory) => memory.config.path === config.path)?.reload;
  const carriesOver = reload?.runningFor !== undefined || config.reload?.restart !== undefined;
  return reload !== undefined && carriesOver ? { ...fresh, reload: Object.assign(reload, fresh.reload) } : fresh;
}

/** Wraps the lookups of user and group IDs in a cache, which `clear` empties. Unknown names are not cached. */
export function cacheAccounts({ userId, groupId }: Accounts): Accounts & { readonly clear: () => void } {
  const ids = new Map<string, number>();
  const cached = (kind: string, find: Accounts['userId']) => async (name: string) => {
    const id = ids.get(`${kind} ${name}`) ?? (await find(name));
    if (id !== undefined) ids.set(`${kind} ${name}`, id);
    return id;
  };
  return { userId: cached('user', userId), groupId: cached('group', groupId), clear: () => ids.clear() };
}

/** Returns whether the program has yet to load the token file's content. `false` if paused or without a reload. */
export function isReloadDue({ config, loop, status }: Memory): boolean {
  if (status?.pausedAs !== undefined) return false;
  return config.reload !== undefined && (status?.state === 'unreloaded' || loop.destination.isEmptied(config));
}

/** Returns whether a reload is running, or has finished with an outcome that the loop has not handled yet. */
export function isReloading({ reload }: Memory): boolean {
  return reload.runningFor !== undefined || reload.outcome !== undefined;
}

/**
 * Returns whether the token file's content or status is about to change, so that a reload that started now might have
 * to be repeated.
 */
export function isChanging(memory: Memory): boolean {
  return memory.status === undefined || memory.hasNews === true || memory.isUpdating === true || isReloading(memory);
}

/** Returns whether the token file is up to date and has no problem, so that it can wait for the next full check. */
export function isSettled({ hasNews, status }: Memory): boolean {
  return hasNews !== true && status?.state === 'reloaded' && status.problem === undefined && status.gaps === undefined;
}

const CHECKS_BETWEEN_NEWS = 16;

/**
 * Yields every token file in order. After every 16 files, it also yields those that have news at that moment, so a file
 * can appear more than once. Checking hundreds of files takes seconds, and a revocation must not wait that long.
 */
export function* withNewsFirst(memories: readonly Memory[]): Generator<Memory> {
  for (const [index, memory] of memories.entries()) {
    if (index > 0 && index % CHECKS_BETWEEN_NEWS === 0) yield* memories.filter(({ hasNews }) => hasNews === true);
    yield memory;
  }
}

/**
 * Returns the milliseconds until the next check or retry of any token file, at most one minute. The retry of a reload
 * is ignored if `isHeldBack` says that the reload waits for something other than its backoff.
 */
export function nextWakeMs(memories: readonly Memory[], now: number, isHeldBack: (memory: Memory) => boolean): number {
  const retries = memories.flatMap((memory) => [
    ...(memory.failures > 0 ? [memory.retryAtMs] : []),
    ...(memory.status?.state === 'unreloaded' && !isHeldBack(memory) ? [memory.reload.retryAtMs] : []),
  ]);
  const checks = memories.map(({ status, checkInMs }) => {
    const isBlocked = status?.state === 'drifted' || status?.problem === 'token_file_in_the_way';
    return checkInMs ?? (isBlocked ? TOKEN_FILE_BLOCKED_CHECK_MS : limits.tokenFileCheckMs);
  });
  return Math.max(0, Math.min(limits.tokenFileCheckMs, ...checks, ...retries.map((at) => at - now)));
}
