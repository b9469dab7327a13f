/** The rule for every restart that follows a change: if the unit does not come back, undo the change and restart it again. */

import { RollcallError } from '@rollcall/core/errors';
import { journalctlWords } from '@rollcall/core/internal/units';
import { shellWord } from '@rollcall/protocol';
import type { Context } from '../../verb.ts';

/**
 * Resolves to the error to throw: `unit_change_undone` if the unit works again, and `unit_down` if it does not.
 * `undoAndRestart` resolves to the problem of that restart, if there is one. `cause` is that of the first.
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

export function announceRestart(context: Context, unit: string): void {
  context.progress(`Restarting ${unit}, and checking that it stays up.`);
}

/** The command that shows why a unit has failed. */
export function logOf(unit: string): string {
  return journalctlWords(unit).map(shellWord).join(' ');
}
