/** Re-encrypts the data of a unit that has missed a rotation. Its old key is enabled only for a while, and no rotation will do that. */
import type { Context } from '../../verb.ts';
import type { LateKey } from '../find/late-keys.ts';
import type { UnitSurvey } from '../plan/plan-places.ts';

/** Call once the program has the current version. Resolves to a warning unless its data no longer needs the old one. */
export async function moveOldData(
  context: Context,
  { unit: { id: unit }, options }: UnitSurvey,
  { secret, version, variablesWith }: LateKey,
): Promise<string | undefined> {
  const danger = `Warning: data of ${unit} may still need version ${version} of ${secret}, and becomes unreadable when that version is disabled.`;
  if (options.verify === undefined)
    return `${danger} Re-encrypt the data before then, as the unit's user and with its variables.`;
  context.progress(`Re-encrypting the data of ${unit}, which has missed a rotation of ${secret}.`);
  const { reencrypt } = await import('@rollcall/run/internal/reencrypt');
  const state = await reencrypt(async ({ command, keys }) => {
    const status = await context.io.machine.runAs({
      unit,
      script: options[command] ?? '',
      variables: variablesWith(keys),
    });
    if (status === null) throw new Error('the command has not run to its end');
    return status === 0;
  }).catch(() => 'failed');
  if (state === 'passed') return undefined;
  const cause =
    state === 'failed'
      ? '--reencrypt has failed'
      : `--verify ${state === 'unproven' ? 'passes with either key' : 'fails without that version'}`;
  return `${danger} ${cause}. Re-encrypt the data yourself before then, as the unit's user and with its variables.`;
}
