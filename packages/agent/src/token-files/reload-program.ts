/**
 * Makes a program load a changed token file (a directory, store or file to which the agent writes a secret). Depending
 * on the configuration, it sends a signal, runs `systemctl reload` or `systemctl restart`, runs a command, or uses
 * HAProxy's stats socket. `schedule-reloads.ts` decides when that happens.
 */

import { type ErrorCode, isRollcallError, RollcallError } from '@rollcall/core/errors';
import { isUserUnit } from '@rollcall/core/internal/units';
import { decodeText } from '@rollcall/core/text';
import type { TokenFileConfig, TokenFileReload } from '@rollcall/protocol';
import { systemCode } from '../state/files-on-disk.ts';
import type { Processes, RunOptions, RunOutcome, TokenFileStorage } from './ports.ts';
import { reloadHaproxy } from './reload-haproxy.ts';

/** Some programs write more lines after their pid. */
const PID_FILE_MAX_BYTES = 1_024;

export interface ReloadPorts {
  readonly files: TokenFileStorage;
  readonly processes: Processes;
}

/** A problem in a token file's status: the error code, and a short text about its cause. */
export interface Failure {
  readonly problem: ErrorCode;
  readonly cause: string;
}

/** Converts an error to a `Failure`. A `RollcallError` keeps its code; any other becomes `token_file_reload_failed`. */
export function failureOf(error: unknown): Failure {
  if (!isRollcallError(error)) return { problem: 'token_file_reload_failed', cause: 'unexpected error' };
  return { problem: error.code, cause: String(error.details['cause'] ?? error.code) };
}

export interface ReloadOptions {
  /** The user id of the token file's configured owner, if any. */
  readonly ownerId: number | undefined;
  /** Aborting it kills a reload. A restart by a command or of a system unit first gets `FINISH_MS` to complete. */
  readonly signal: AbortSignal;
  /** How many earlier attempts have timed out. Each doubles the timeout, up to 8 times the configured value. */
  readonly timeouts?: number;
}

type ReloadedFile = Pick<TokenFileConfig, 'name' | 'path' | 'inPlace'> & { readonly reload: TokenFileReload };

/**
 * Reloads or restarts the program of a token file. Resolves once the signal is sent or the command has succeeded, which
 * may be before the program has read the file.
 *
 * Rejects with a `RollcallError`: `token_file_reload_failed` or `token_file_reload_timeout` for a command or unit;
 * `token_file_pid_file_unusable`, `token_file_process_absent` or `token_file_process_foreign` for a signal; or an error
 * of `reloadHaproxy`.
 */
export async function reloadProgram(
  ports: ReloadPorts,
  tokenFile: ReloadedFile,
  { ownerId, signal, timeouts = 0 }: ReloadOptions,
): Promise<void> {
  const { reload } = tokenFile;
  if (reload.by === 'signal') return signalProgram(ports, reload, ownerId);
  if (reload.by === 'haproxy') {
    return reloadHaproxy(ports, tokenFile.path, reload.socket, { timeoutMs: reload.timeoutMs, signal });
  }
  const verb = reload.restart === undefined ? 'reload' : 'restart';
  const command = reload.by === 'unit' ? [...SYSTEMCTL, verb, '--', reload.unit] : reload.command;
  const options = {
    environment: environmentOf(tokenFile),
    timeoutMs: extendedTimeout(reload.timeoutMs, timeouts),
    signal,
  };
  if (reload.by === 'unit' && isUserUnit(reload.unit) && ports.processes.userUnits)
    return assertSuccess(await ports.processes.userUnits.run([verb], reload.unit, options), `${verb}_unit`, options);
  const finish = verb === 'restart' && { finishMs: FINISH_MS[reload.by] };
  // A command that builds a file from a managed file, such as postmap, needs more access than the agent's sandbox
  // allows. So it runs as a separate systemd unit where that is possible.
  const runsAsUnit = tokenFile.inPlace === true && reload.by === 'command' && verb === 'reload';
  return run(ports, `${verb}_${reload.by}`, command, { ...options, ...finish }, runsAsUnit);
}

/**
 * Runs the `drain_command` that precedes a restart, if there is one. Rejects with `token_file_reload_failed` or
 * `token_file_reload_timeout`.
 */
export async function drainProgram(
  ports: ReloadPorts,
  tokenFile: Pick<TokenFileConfig, 'name' | 'path' | 'reload'>,
  { signal, timeouts = 0 }: Omit<ReloadOptions, 'ownerId'>,
): Promise<void> {
  const { reload } = tokenFile;
  if (reload?.restart?.drain === undefined || reload.by === 'signal') return;
  const { drain, drainTimeoutMs = reload.timeoutMs } = reload.restart;
  const timeoutMs = extendedTimeout(drainTimeoutMs, timeouts);
  await run(ports, 'drain_command', drain, { environment: environmentOf(tokenFile), timeoutMs, signal });
}

function environmentOf({ name, path }: Pick<TokenFileConfig, 'name' | 'path'>): RunOptions['environment'] {
  return { PATH: SYSTEM_PATH, ROLLCALL_TOKEN_FILE_NAME: name, ROLLCALL_TOKEN_FILE_PATH: path };
}

/** Doubles the timeout for each earlier timeout. One that is too short would otherwise kill every attempt. */
function extendedTimeout(timeoutMs: number, timeouts: number): number {
  return timeoutMs * 2 ** Math.min(timeouts, MAX_DOUBLINGS);
}

const MAX_DOUBLINGS = 3;

/**
 * How long a stopping agent waits for a restart. systemd completes a restart by itself, and delays it until the agent
 * has stopped if the two units are ordered. A command may call `systemctl` too.
 */
const FINISH_MS = { unit: 5_000, command: 60_000 } as const;

async function run(
  { processes }: ReloadPorts,
  key: string,
  command: readonly string[],
  options: RunOptions,
  runsAsUnit = false,
): Promise<void> {
  const outcome = await ((runsAsUnit && processes.runAsUnit?.(command, options)) || processes.run(command, options));
  assertSuccess(outcome, key, options);
}

/**
 * Throws unless the command exited with status 0. Errors identify the command by its configuration `key`, because its
 * arguments may contain secrets.
 */
function assertSuccess(outcome: RunOutcome, key: string, options: RunOptions): void {
  if (outcome.kind === 'exited' && outcome.status === 0) return;
  if (outcome.kind === 'timed_out')
    throw new RollcallError('token_file_reload_timeout', { timeoutMs: options.timeoutMs, cause: key });
  const cause =
    outcome.kind === 'exited'
      ? `status ${outcome.status}`
      : outcome.kind === 'not_started'
        ? outcome.cause
        : outcome.kind;
  throw new RollcallError('token_file_reload_failed', { cause: `${key}: ${cause}` });
}

/**
 * Returns the pid in a pid file, or `undefined` unless the entire first line is a valid pid above 1. Further lines are
 * ignored, because some programs write more.
 */
export function parsePid(bytes: Uint8Array): number | undefined {
  const line = decodeText(bytes)?.split('\n', 1)[0]?.trim() ?? '';
  const pid = /^[1-9]\d{0,6}$/.test(line) ? Number(line) : 0;
  // Pids of 0 and below address process groups, and 1 is init.
  return pid > 1 && pid <= HIGHEST_PID ? pid : undefined;
}

/** The maximum on 64-bit Linux; see proc(5). */
const HIGHEST_PID = 4_194_304;
export const SYSTEMCTL = ['/usr/bin/systemctl', '--no-ask-password', '--no-pager'] as const;
export const SYSTEM_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/**
 * Sends the signal to the process in the pid file. The process must belong to the pid file's owner. If root or the
 * agent's user owns the pid file, the process may also belong to `ownerId`, the token file's owner.
 */
async function signalProgram(
  { files, processes }: ReloadPorts,
  { pidFile, signal }: Extract<TokenFileReload, { by: 'signal' }>,
  ownerId: number | undefined,
): Promise<void> {
  const { pid, fileOwner } = await readPidFile(files, pidFile);
  if (pid === processes.self.pid) throw new RollcallError('token_file_process_foreign', { cause: 'the agent itself' });
  const process = await processes.inspect(pid);
  if (process === undefined) throw new RollcallError('token_file_process_absent', { pid });
  // The pid may have been reused by another user's process, which must not be signaled.
  // An unprivileged user can write any pid into their pid file, so it may name only their own processes.
  const isTrusted = fileOwner === 0 || fileOwner === processes.self.uid;
  if (process.uid !== fileOwner && !(isTrusted && process.uid === ownerId)) {
    throw new RollcallError('token_file_process_foreign', { pid, user: process.uid });
  }
  try {
    processes.signal(pid, signal);
  } catch (error) {
    const isGone = systemCode(error) === 'ESRCH';
    throw new RollcallError(
      isGone ? 'token_file_process_absent' : 'token_file_process_foreign',
      { pid },
      { cause: error },
    );
  }
}

/** Returns the pid and the file's owner. Throws `token_file_pid_file_unusable`, also if other users can write to it. */
async function readPidFile(
  files: TokenFileStorage,
  path: string,
): Promise<{ readonly pid: number; readonly fileOwner: number }> {
  const refuse = (cause: string) => new RollcallError('token_file_pid_file_unusable', { file: path, cause });
  try {
    const found = await files.inspect(path);
    if (found.kind !== 'file') throw refuse(found.kind);
    // The owner of the directory can swap the file at any time, so only the opened file tells who chose the pid.
    const { bytes, mode, uid } = await files.readWithPermissions(path, PID_FILE_MAX_BYTES);
    if ((mode & 0o022) !== 0) throw refuse('writable by other users');
    const pid = parsePid(bytes);
    if (pid === undefined) throw refuse('invalid pid');
    return { pid, fileOwner: uid };
  } catch (error) {
    throw error instanceof RollcallError ? error : refuse(systemCode(error) ?? 'unknown');
  }
}
