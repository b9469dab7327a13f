/**
 * Reads the secret value that an operator passes to a command such as `rollcall secret import`. The value comes from a
 * hidden prompt, a file or an external store (a secret manager or Kubernetes Secret), and is either the whole content
 * or one variable in it. Error messages never quote any part of the value.
 */

import { utf8 } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { parseMasterFile, parseTokenFile } from '@rollcall/core/keys';
import { decodeText } from '@rollcall/core/text';
import { shellWord } from '@rollcall/protocol';
import { readSecretFile } from '../input/input-file.ts';
import { isPasswordHash } from '../proposal/password-hashes.ts';
import { assertNotBinary, parseKeyText } from '../proposal/token-text.ts';
import { usageError } from '../usage-error.ts';
import type { Context } from '../verb.ts';
import { askForLine } from './choose-line.ts';
import { readConfigFile, readFileVariables } from './file-variables.ts';
import { assertOneSource, type ImportSource } from './import-source.ts';
import { assertOnlyValue } from './only-value.ts';
import { type Input, readVariable } from './select-variable.ts';
import { chooseEntry, readEntries } from './store-entries.ts';

interface ValueSource extends ImportSource {
  /** Whether to ask the operator which line of `envFile` to use or, without a file or store, for the value itself. */
  readonly ask?: boolean;
  /** The value of `--use`, which says what programs do with the secret. */
  readonly use?: string;
}

/**
 * Reads and validates the value to import as `secret`. Returns the raw key bytes for `master` (the fleet-wide master
 * key), and UTF-8 text for any other secret. Throws `usage` if the source is missing or ambiguous, or if the value
 * appears to be something other than the secret, and `malformed_file` if the value is not a valid token or key.
 */
export async function readImportedValue(context: Context, secret: string, source: ValueSource): Promise<Uint8Array> {
  const { file, envFile, store, literal = false } = source;
  if (source.ask && (file ?? envFile ?? store) === undefined)
    return toValue(context, secret, await askForValue(context), source);
  assertOneSource(source);
  if (store !== undefined) return readStoredValue(context, secret, source);
  const path = (file ?? envFile) as string;
  const input: Input = {
    commandWith: (name) => `rollcall secret import ${secret} --env-file ${shellWord(path)} --variable ${name}`,
    flags: { value: '--file', variable: '--variable', envFile: '--env-file' },
    orLiteral: 'If all of the text is the secret, add --literal.',
    bytes: await (file === undefined ? readConfigFile : readSecretFile)(context, path),
    note: (text) => context.progress(`note: ${text}`),
  };
  if (file === undefined) {
    const variables = await readFileVariables(path, input.bytes);
    const shouldAskForLine = source.ask && source.variable === undefined && variables.choices.length > 0;
    const selector = shouldAskForLine ? (await askForLine(context, variables.choices)).selector : source.variable;
    return toValue(context, secret, readVariable(input, selector, variables), source);
  }
  if (secret !== 'master') assertNotBinary(input.bytes);
  if (!literal) assertOnlyValue(input);
  return toValue(context, secret, input.bytes, source).catch((error: unknown) => {
    const hasSettings =
      path !== '-' && isRollcallError(error, 'malformed_file') && /\s/.test(decodeText(input.bytes)?.trim() ?? '');
    if (!hasSettings) throw error;
    const hint = `${error.details['hint']} For a configuration file: \`rollcall secret import ${secret} --env-file ${shellWord(path)}\``;
    throw new RollcallError(error.code, { ...error.details, hint });
  });
}

async function askForValue({ io }: Context): Promise<Uint8Array> {
  const value = await io.stdin.ask('Type or paste the value. It is not displayed: ', { isHidden: true });
  return utf8(value.trim());
}

/**
 * Validates bytes from a file or the prompt, and returns the secret's value. Rejects a password hash, unless
 * `--literal` or `--use fixed` is given. Allows spaces only if `--use` declares a key or a fixed value.
 */
async function toValue(
  context: Context,
  secret: string,
  bytes: Uint8Array,
  { use, literal }: ValueSource,
): Promise<Uint8Array> {
  if (secret === 'master') return readMaster({ bytes, note: (text) => context.progress(`note: ${text}`) });
  const text = decodeText(bytes)?.trim() ?? '';
  if (isPasswordHash(text) && !literal && use !== 'fixed')
    throw usageError(
      'the value is a password hash, which no client sends',
      `Import the password itself from the file of a client, or type it: \`rollcall secret import ${secret} --ask\`. If this text is the secret, add --literal.`,
    );
  if (!text.includes(' ')) return utf8(parseTokenFile(bytes));
  const key = parseKeyText(text);
  if (use !== undefined && use !== 'sent') return utf8(key);
  throw new RollcallError('malformed_file', {
    reason: 'the token contains a space, which a bearer token cannot have',
    hint: 'The file must contain one token on one line. If it is a key, add --use signs, --use encrypts or --use fixed.',
  });
}

async function readStoredValue(context: Context, secret: string, source: ImportSource): Promise<Uint8Array> {
  const { key, variable, literal = false } = source;
  const input: Input = {
    commandWith: (name) => `add --variable ${name}`,
    flags: { value: '--store alone', variable: '--variable', envFile: '--variable' },
    orLiteral: 'If all of the text is the secret, add --literal.',
    bytes: chooseEntry(await readEntries(context, secret, source), key),
    note: (text) => context.progress(`note: ${text}`),
  };
  if (variable === undefined && !literal) assertOnlyValue(input);
  const bytes = variable === undefined ? input.bytes : readVariable(input, variable);
  return secret === 'master' ? readMaster({ ...input, bytes }) : utf8(parseTokenFile(bytes));
}

/**
 * Reads the inner token, which is the fixed token that a proxy sends to the service behind it. The token is the whole
 * file at `path`, or its `variable`. Returns `undefined` without a path. Throws `usage` for a variable without a path
 * or an ambiguous file, and `malformed_file` for an invalid token.
 */
export async function readInnerToken(
  context: Context,
  path: string | undefined,
  variable: string | undefined,
): Promise<string | undefined> {
  if (path === undefined && variable !== undefined)
    throw usageError('--inner-token-variable requires --inner-token-file');
  if (path === undefined) return undefined;
  const input: Input = {
    commandWith: (name) => `add --inner-token-variable ${name}`,
    flags: { value: '--inner-token-file alone', variable: '--inner-token-variable', envFile: '--inner-token-variable' },
    orLiteral: "If all of the text is the token, write it as TOKEN='…' and pass the name of that variable.",
    bytes: await readSecretFile(context, path),
    note: (text) => context.progress(`note: ${text}`),
  };
  if (variable === undefined) assertOnlyValue(input);
  return parseTokenFile(variable === undefined ? input.bytes : readVariable(input, variable));
}

/** Parses the master key. Prints notes where hosts could derive their keys from different bytes of the same file. */
function readMaster({ bytes, note }: Pick<Input, 'bytes' | 'note'>): Uint8Array {
  const master = parseMasterFile(bytes).reveal();
  const text = decodeText(bytes)?.trimEnd();
  if (text === undefined && master.length < bytes.length) {
    note(`the file ends with whitespace, so the key is the first ${master.length} of its ${bytes.length} bytes`);
    note('a host that derives its keys from all bytes will be refused; give it a join token instead');
  }
  if (master.some((byte, at) => byte !== bytes[at])) {
    note('the key is the decoded text; a host that derives its keys from the raw file needs a join token instead');
  }
  if (/\s/.test(text ?? '')) note('spaces and line breaks before the end of the text are part of the key');
  return master;
}
