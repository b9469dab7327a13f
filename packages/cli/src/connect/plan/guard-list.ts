/** Keeps the wrapper's variable from hiding a list of keys that the program loads from a file. */

import { RollcallError } from '@rollcall/core/errors';
import { mayLoseKey, splitKeys } from '@rollcall/core/internal/uses';
import type { Unit } from '../find/read-unit.ts';
import type { KeyOptions, UnitKey } from './guard-keys.ts';

interface LoadedFile {
  readonly path: string;
  readonly text: string;
  readonly isConnected: boolean;
}

/** Throws `key_still_needed` if the file has keys that the wrapper would not pass on. */
export async function guardList(
  { variables }: Pick<Unit, 'variables'>,
  { path, text, isConnected }: LoadedFile,
  key: UnitKey,
  { dropOldKey }: KeyOptions,
): Promise<void> {
  const { list, mayEncrypt = true } = key.assignment;
  const name = list?.variable ?? key.variable;
  if (list === undefined || variables.has(name)) return;
  if (mayLoseKey(mayEncrypt ? 'likely' : 'none', { by: 'connect', isConfirmed: dropOldKey })) return;
  const { hasUnreadList, readDotenv } = await import('@rollcall/run/internal/launch');
  const refusal = (remedy: string): RollcallError =>
    new RollcallError('key_still_needed', {
      cause: `the variable ${name} that Rollcall sets would override the keys in ${path}`,
      hint: `${remedy} If no data needs them, add --drop-old-key.`,
    });
  if (hasUnreadList(text, name)) throw refusal(`Write the keys themselves in one line, as ${name}='KEYS'.`);
  const listed = splitKeys(list, readDotenv([text])[name] ?? '');
  if (!isConnected && listed.some((one) => key.versions.every(({ token }) => token !== one)))
    throw refusal('Add that file to the command.');
}
