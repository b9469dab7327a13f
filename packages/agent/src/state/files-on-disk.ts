/** File names in the state directory, and checks of their owner and mode. */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { FileStat } from '@rollcall/core/ports';
import { shellWord } from '@rollcall/protocol';

export const DIRECTORY_MODE = 0o700;
export const FILE_MODE = 0o600;

/** Writes alternate between the two slots. */
const slotNames = ['state-a', 'state-b'] as const;
/** The name is fixed, so that the next write replaces any leftover from a crash. */
export const TEMPORARY_NAME = 'state.tmp';
export const SOCKET_NAME = 'agent.sock';

export type SlotIndex = 0 | 1;

export function slotPath(directory: string, slot: SlotIndex): string {
  return `${directory}/${slotNames[slot]}`;
}

/** Throws `state_wrong_owner` or `state_loose_mode` with the command that fixes it. */
export function assertPrivate(path: string, stat: FileStat, uid: number): void {
  if (stat.uid !== uid) {
    throw refusal('state_wrong_owner', { file: path, owner: stat.uid, user: uid }, `chown ${uid} ${shellWord(path)}`);
  }
  if ((stat.mode & 0o077) !== 0) {
    const wanted = stat.kind === 'directory' ? '700' : '600';
    const mode = stat.mode.toString(8).padStart(4, '0');
    throw refusal('state_loose_mode', { file: path, mode }, `chmod ${wanted} ${shellWord(path)}`);
  }
}

/** Returns the `code` of a system error, or `undefined` if there is none. */
export function systemCode(error: unknown): string | undefined {
  const code = (error as { readonly code?: unknown } | null)?.code;
  return typeof code === 'string' ? code : undefined;
}

/** Returns an error's code or name for logging. Avoids the message, which may contain sensitive input. */
export function causeOf(error: unknown): string {
  return systemCode(error) ?? (error instanceof Error ? error.name : 'unknown');
}

/** Like `causeOf`, but prefers the cause that a `RollcallError` names. */
export function causeText(error: unknown): string {
  return isRollcallError(error) ? String(error.details['cause'] ?? error.code) : causeOf(error);
}

export function isDiskFull(code: string): boolean {
  return code === 'ENOSPC' || code === 'EDQUOT';
}

export function unwritable(file: string, error: unknown): RollcallError<'disk_full' | 'state_unwritable'> {
  const cause = systemCode(error) ?? (error instanceof Error ? error.message : 'unknown');
  return new RollcallError(isDiskFull(cause) ? 'disk_full' : 'state_unwritable', { file, cause }, { cause: error });
}

/** Wraps a read error as `state_unreadable` unless it is already a `RollcallError`. */
export function unreadable(file: string, error: unknown): RollcallError {
  if (isRollcallError(error)) return error;
  return new RollcallError('state_unreadable', { file, cause: systemCode(error) ?? 'unknown' }, { cause: error });
}

function refusal(
  code: 'state_wrong_owner' | 'state_loose_mode',
  details: Readonly<Record<string, string | number>>,
  fix: string,
): RollcallError {
  return new RollcallError(code, { ...details, fix, hint: `Nothing was read or changed. Run: ${fix}` });
}
