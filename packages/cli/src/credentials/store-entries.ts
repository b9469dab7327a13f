/** Reads the entries of a secret in a store, and chooses one by its key. */

import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { type Entries, WHOLE_VALUE } from '@rollcall/platforms/secret-store';
import { parseStoreAddress, STORE_FORMS, shellWord } from '@rollcall/protocol';
import { usageError } from '../usage-error.ts';
import type { Context } from '../verb.ts';
import type { ImportSource, Place } from './import-source.ts';

const LISTED_KEYS = 30;

/** Resolves to the entries of the secret at `--store`. Throws `usage` for an invalid address, or the store's error. */
export async function readEntries(context: Context, secret: string, source: Place): Promise<Entries> {
  const address = parseStoreAddress(source.store);
  if (address === undefined) throw usageError(`--store must be ${STORE_FORMS}`);
  const { readStore } = await import('../adapters/read-store.ts');
  return readStore(address, context.io.env).catch((error: unknown) => {
    throw context.io.env['ROLLCALL_HUB_POD'] ? withPipeHint(error, secret, source) : error;
  });
}

/** Returns the entry with this key, which is optional if the secret has at most one. Throws `store_value_missing`. */
export function chooseEntry(entries: Entries, key: string | undefined): Uint8Array {
  const keys = [...entries.keys()].filter((one) => one !== WHOLE_VALUE);
  const value = key === undefined && keys.length > 1 ? undefined : entries.get(key ?? keys[0] ?? WHOLE_VALUE);
  if (value !== undefined) return value;
  const listed = keys.filter((one) => /^[\w.-]{1,40}$/.test(one)).slice(0, LISTED_KEYS);
  throw new RollcallError(
    'store_value_missing',
    listed.length === 0 ? {} : { hint: `Add --key with one of: ${listed.join(', ')}` },
  );
}

/** The hub's service account can read no Secret of an application, but the reader's own account may. */
function withPipeHint(error: unknown, secret: string, { store = '', key = 'KEY', variable }: ImportSource): unknown {
  const [, namespace, name] = /^kubernetes:\/\/([\w-]+)\/([\w.-]+)$/.exec(store) ?? [];
  if (name === undefined || !isRollcallError(error, 'store_denied')) return error;
  const path = shellWord(`{.data.${key.replaceAll('.', '\\.')}}`);
  const lines = key.split(',').map((one) => `${one}='{{index .data "${one}" | base64decode}}'{{"\\n"}}`);
  const [output, names] =
    lines.length === 1 ? [`jsonpath=${path} | base64 -d`, variable] : [`go-template=${shellWord(lines.join(''))}`, key];
  const from = names === undefined ? '--file' : `--variable ${shellWord(names)} --env-file`;
  const hint = `The hub’s pod may not read that Secret. Pipe the value in, with your other flags: \`kubectl get secret -n ${namespace} ${name} -o ${output} | rollcall secret import ${secret} ${from} -\``;
  return new RollcallError(error.code, { hint });
}
