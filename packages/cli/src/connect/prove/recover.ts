/**
 * The recovery that `rollcall service connect` and `service remove` use after a restart: if the unit does not become
 * healthy after a change, undo the change and restart the unit again.
 */

import { RollcallError } from '@rollcall/core/errors';
import { journalctlWords } from '@rollcall/core/internal/units';
import { shellWord } from '@rollcall/protocol';
import type { Context } from '../../verb.ts';

/**
 * Runs `undoAndRestart`, and returns the error for the caller to throw: `unit_change_undone` if the unit works again,
 * and `unit_down` if it does not. `cause` describes the failure of the first restart. `undoAndRestart` returns the
 * problem of the second restart, or `undefined` if there is none.
 */
export async function recover(
  context: Context,
  unit: string,
  cause: string,
  undoAndRestart: () => Promise<string | undefined>,
): Promise<RollcallError> {
  context.progress(`That failed. Restoring ${unit}.`);
  const now = await undoAndRestart();
  const log = logOf(unit);
  return now === undefined
    ? new RollcallError('unit_change_undone', { cause, log })
    : new RollcallError('unit_down', { cause, now, log });
}

/** Prints the progress line that precedes a restart. */
export function announceRestart(context: Context, unit: string): void {
  context.progress(`Restarting ${unit}, and checking that it stays up.`);
}

/** Returns the `journalctl` command that shows why the unit failed. */
export function logOf(unit: string): string {
  return journalctlWords(unit).map(shellWord).join(' ');
}
