/** In-memory state of token files, and when to check them next. */
import type { ErrorCode } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import type { TokenFileConfig } from '@rollcall/protocol';
import type { TokenFileState } from '../state/token-file-state.ts';
import type { Destination } from './destination.ts';
import type { Accounts } from './ports.ts';
import type { Failure } from './reload-program.ts';

/** The same while a token file waits for an operator, whose fix may leave programs without a file. */
const TOKEN_FILE_BLOCKED_CHECK_MS = 2_000;

/** What keeps a token file current. The directories share one loop, and each store has its own. */
export interface Loop {
  readonly destination: Destination;
  /** Makes the loop check its token files now. */
  readonly wake: () => void;
}

export interface Memory {
  readonly config: TokenFileConfig;
  readonly loop: Loop;
  status?: TokenFileState;
  /** For an identity: the stamp of the latest SVID, which may not be written yet. */
  stamp?: string | undefined;
  /** Whether its assignment or identity has changed since the last attempt. */
  hasNews?: boolean;
  /** The agent is updating this token file, so `status` may be outdated. */
  isUpdating?: boolean;
  /** The state of its program that the hub was last told of. */
  programState?: string | undefined;
  checkInMs?: number | undefined;
  failures: number;
  retryAtMs: number;
  readonly reload: ReloadMemory;
}

interface ReloadMemory {
  /** The stored version for which a reload is in progress. */
  runningFor?: string;
  outcome?: { readonly version: string; readonly failure: Failure | undefined };
  /** Stays until a reload succeeds. */
  problem?: Failure;
  /** How long the last successful drain and restart took. */
  restartMs?: number;
  /** How often a command has timed out with this configuration. */
  timeouts: number;
  failures: number;
  retryAtMs: number;
}

/** Problems that no retry can fix. */
export const PERMANENT: ReadonlySet<ErrorCode> = new Set([
  'token_file_drifted',
  'store_modified',
  'store_reverted',
  'token_file_newer',
  'token_file_in_the_way',
  'token_file_dropped',
  'identity_not_assigned',
]);

export const WAITING: Failure = { problem: 'token_file_restart_waiting', cause: 'another host' };

export function freshMemory(config: TokenFileConfig, loop: Loop): Memory {
  return { config, loop, failures: 0, retryAtMs: 0, reload: { timeouts: 0, failures: 0, retryAtMs: 0 } };
}

/** A changed entry ends the backoff. A running reload and a failed restart carry over, because the program is the same. */
export function changedMemory(config: TokenFileConfig, loop: Loop, memories: readonly Memory[]): Memory {
  const fresh = freshMemory(config, loop);
  const reload = memories.find((memory) => memory.config.path === config.path)?.reload;
  const carriesOver = reload?.runningFor !== undefined || config.reload?.restart !== undefined;
  return reload !== undefined && carriesOver ? { ...fresh, reload: Object.assign(reload, fresh.reload) } : fresh;
}

/** Remembers the ids of users and groups that exist. */
export function cacheAccounts({ userId, groupId }: Accounts): Accounts & { readonly clear: () => void } {
  const ids = new Map<string, number>();
  const cached = (kind: string, find: Accounts['userId']) => async (name: string) => {
    const id = ids.get(`${kind} ${name}`) ?? (await find(name));
    if (id !== undefined) ids.set(`${kind} ${name}`, id);
    return id;
  };
  return { userId: cached('user', userId), groupId: cached('group', groupId), clear: () => ids.clear() };
}

/** Whether its program has yet to load what the token file has now. */
export function isReloadDue({ config, loop, status }: Memory): boolean {
  if (status?.pausedAs !== undefined) return false;
  return config.reload !== undefined && (status?.state === 'unreloaded' || loop.destination.isEmptied(config));
}

/** Whether a reload runs, or has ended and its outcome is not handled yet. */
export function isReloading({ reload }: Memory): boolean {
  return reload.runningFor !== undefined || reload.outcome !== undefined;
}

/** Whether its content or status is about to change. A reload that starts now might have to be repeated. */
export function isChanging(memory: Memory): boolean {
  return memory.status === undefined || memory.hasNews === true || memory.isUpdating === true || isReloading(memory);
}

/** Whether a token file can wait for its regular check while others are written. */
export function isSettled({ hasNews, status }: Memory): boolean {
  return hasNews !== true && status?.state === 'reloaded' && status.problem === undefined && status.gaps === undefined;
}

const CHECKS_BETWEEN_NEWS = 16;

/** Yields every token file. Checking hundreds takes seconds, so those with news go in between: one may have a revoked token. */
export function* withNewsFirst(memories: readonly Memory[]): Generator<Memory> {
  for (const [index, memory] of memories.entries()) {
    if (index > 0 && index % CHECKS_BETWEEN_NEWS === 0) yield* memories.filter(({ hasNews }) => hasNews === true);
    yield memory;
  }
}

/** The time until the next check or retry. `isHeldBack`: the reload waits for something other than its backoff. */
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
