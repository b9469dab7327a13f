/** The flags that say from where a command reads a secret. */

import { STORE_FORMS } from '@rollcall/protocol';
import { usageError } from '../usage-error.ts';

export interface ImportSource {
  readonly file?: string;
  readonly envFile?: string;
  readonly variable?: string;
  readonly store?: string;
  readonly key?: string;
  readonly literal?: boolean;
}

export const storeOptions = [
  { flags: '--store <uri>', description: `read from ${STORE_FORMS}` },
  { flags: '--key <name>', description: 'key to read from --store' },
] as const;

export type Place = Omit<ImportSource, 'literal'>;

/** Throws `usage` unless the flags select exactly one source. */
export function assertOneSource({ file, envFile, store, key, variable }: Place): void {
  if (store !== undefined && (file ?? envFile) !== undefined)
    throw usageError('--store cannot be combined with --file or --env-file');
  if (store !== undefined) return;
  if (key !== undefined) throw usageError('--key requires --store');
  if ((file === undefined) === (envFile === undefined))
    throw usageError('specify either --file or --env-file, or --store');
  if (file !== undefined && variable !== undefined) throw usageError('--variable requires --env-file');
}
