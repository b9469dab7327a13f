/** Refuses what Rollcall does not do for a user unit. */

import { RollcallError } from '@rollcall/core/errors';
import { citeCommand } from '@rollcall/core/internal/fixes';
import { isUserUnit } from '@rollcall/core/internal/units';
import type { Options } from '../find/find-unit.ts';
import type { ManagedFilePlan } from './managed-file.ts';

/** A front and the commands for keys are units of the system, which would take their settings from a unit that the user writes. */
const FLAGS = { listen: '--listen', hold: '--hold', reencrypt: '--reencrypt', verify: '--verify' } as const;

/** Throws `unit_unsupported` if a user unit has a flag for a front or for the commands of a key. */
export function assertUserUnitFlags(unit: string, paths: readonly string[], options: Options): void {
  const [, flag] = Object.entries(FLAGS).find(([key]) => options[key as keyof typeof FLAGS] !== undefined) ?? [];
  if (flag === undefined || !isUserUnit(unit)) return;
  const instead = citeCommand('service connect', unit, ...paths);
  const isForFront = flag === '--listen' || flag === '--hold';
  throw new RollcallError('unit_unsupported', {
    reason: `${flag} is not available for a user unit`,
    hint: isForFront
      ? `Run ${instead}. To test its server in each rotation, add --check.`
      : `Run the program in a system unit with User=, and connect that unit. To connect the user unit without ${flag}, run ${instead}.`,
  });
}

type Files = readonly Pick<ManagedFilePlan, 'path' | 'secrets'>[];

/**
 * Throws `unit_unsupported` if a later plan of a user unit has a file or a secret that the operator has not seen in the
 * first. The user can edit the unit while the command waits.
 */
export function assertNothingAdded(unit: string | undefined, first: Files, later: Files): void {
  const isSeen = (path: string, secret: string): boolean =>
    first.some((file) => file.path === path && file.secrets.includes(secret));
  if (!isUserUnit(unit ?? '') || later.every(({ path, secrets }) => secrets.every((one) => isSeen(path, one)))) return;
  throw new RollcallError('unit_unsupported', {
    reason: 'it has gained a file or a secret since its plan was made',
    hint: 'Repeat the command, and read the new plan.',
  });
}
