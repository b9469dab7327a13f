/** A credential that came with names keeps them as the keys of a store. */
import { decodeUtf8, utf8 } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import { isSingle, namesFor, type Shaped, shapedOf } from '@rollcall/core/internal/credentials';
import { VALUE_FILE } from '@rollcall/platforms/internal/field-formats';
import type { TokenFileConfig } from '@rollcall/protocol';
import type { TokenFileContent } from '../token-files/project-assignment.ts';

/** Adds each field as if it were a file. */
export function withFields(files: TokenFileContent): TokenFileContent {
  const fields = Object.entries(shapeIn(files)?.members ?? {}).map(([name, text]) => [name, utf8(text)] as const);
  return fields.length === 0 ? files : new Map([...fields, ...files]);
}

/** The annotations of an adopted Secret can name only `send`, so each of its keys gets the variable of its own name. */
export function contentFor(
  { store }: TokenFileConfig,
  files: TokenFileContent,
): Readonly<Record<string, string>> | undefined {
  if (adoptedVariables(store, files) === undefined) return store?.content;
  return Object.fromEntries(Object.keys(store?.content ?? {}).map((key) => [key, key]));
}

/** A new password beside the old user would lock the pods out. Throws `store_misconfigured`. */
export function assertWholeLogin({ store }: TokenFileConfig, files: TokenFileContent): void {
  const shaped = adoptedVariables(store, files);
  if (shaped === undefined) return;
  const { members, secret } = shaped;
  const needed = [...namesFor('user', members, secret), ...namesFor('id', members, secret), secret];
  if (needed.some((name) => store?.content?.[name] === undefined))
    throw new RollcallError('store_misconfigured', {
      cause: `annotate the Secret with rollcall/send=${needed.join(',')}`,
    });
}

function adoptedVariables(store: TokenFileConfig['store'], files: TokenFileContent): Shaped | undefined {
  const shaped = store?.spelling && shapeIn(files);
  return shaped?.shape === 'variables' && !isSingle(shaped) ? shaped : undefined;
}

function shapeIn(files: TokenFileContent): Shaped | undefined {
  const value = files.get(VALUE_FILE);
  return value && shapedOf(decodeUtf8(value) ?? '');
}
