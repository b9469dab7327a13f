/** A secret that a command reads: a file or a value in a store, whole or as one variable. No message repeats a part of it. */

import { utf8 } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { isEnvFile, parseMasterFile, parseTokenFile } from '@rollcall/core/keys';
import { decodeLossyText, decodeText } from '@rollcall/core/text';
import { type Entries, WHOLE_VALUE } from '@rollcall/platforms/secret-store';
import { parseStoreAddress, STORE_FORMS, shellWord } from '@rollcall/protocol';
import { readSecretFile } from '../input/input-file.ts';
import { usageError } from '../usage-error.ts';
import type { Context } from '../verb.ts';
import { type FileVariables, readEnvFile, readFileVariables } from './file-variables.ts';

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

/** A master key is raw bytes, and a shared token is text. */
export async function readImportedValue(context: Context, secret: string, source: ImportSource): Promise<Uint8Array> {
  const { file, envFile, variable, literal = false } = source;
  assertOneSource(source);
  if (source.store !== undefined) return readStoredValue(context, secret, source);
  if (file === undefined && literal) throw usageError('--literal requires --file');
  const path = (file ?? envFile) as string;
  const input: Input = {
    commandWith: (name) => `rollcall secret import ${secret} --env-file ${shellWord(path)} --variable ${name}`,
    flags: { value: '--file', variable: '--variable', envFile: '--env-file' },
    orLiteral: 'If all of the text is the secret, add --literal.',
    bytes: await readSecretFile(context, path),
    note: (text) => context.progress(`note: ${text}`),
  };
  if (file !== undefined && !literal) assertOnlyValue(input);
  const bytes =
    file === undefined ? readVariable(input, variable, await readFileVariables(path, input.bytes)) : input.bytes;
  return secret === 'master' ? readMaster({ ...input, bytes }) : utf8(parseTokenFile(bytes));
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

type Place = Omit<ImportSource, 'literal'>;

export function assertOneSource({ file, envFile, store, key, variable }: Place): void {
  if (store !== undefined && (file ?? envFile) !== undefined)
    throw usageError('--store cannot be combined with --file or --env-file');
  if (store !== undefined) return;
  if (key !== undefined) throw usageError('--key requires --store');
  if ((file === undefined) === (envFile === undefined))
    throw usageError('specify either --file or --env-file, or --store');
  if (file !== undefined && variable !== undefined) throw usageError('--variable requires --env-file');
}

export async function readEntries(context: Context, secret: string, source: Place): Promise<Entries> {
  const address = parseStoreAddress(source.store);
  if (address === undefined) throw usageError(`--store must be ${STORE_FORMS}`);
  const { readStore } = await import('../adapters/read-store.ts');
  return readStore(address, context.io.env).catch((error: unknown) => {
    throw context.io.env['ROLLCALL_HUB_POD'] ? withPipeHint(error, secret, source) : error;
  });
}

/** `key` is optional if the secret has at most one. */
export function chooseEntry(entries: Entries, key: string | undefined): Uint8Array {
  const keys = [...entries.keys()].filter((one) => one !== WHOLE_VALUE);
  const value = key === undefined && keys.length > 1 ? undefined : entries.get(key ?? keys[0] ?? WHOLE_VALUE);
  if (value !== undefined) return value;
  const listed = keys.filter((one) => /^[\w.-]{1,40}$/.test(one)).slice(0, LISTED_NAMES);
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

/** The token that a proxy sends to its service. */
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
    orLiteral: "If all of the text is the token, write it as TOKEN='…' and name that variable.",
    bytes: await readSecretFile(context, path),
    note: (text) => context.progress(`note: ${text}`),
  };
  if (variable === undefined) assertOnlyValue(input);
  return parseTokenFile(variable === undefined ? input.bytes : readVariable(input, variable));
}

interface Input {
  /** For hints, which differ between commands. */
  readonly commandWith: (variable: string) => string;
  readonly flags: { readonly value: string; readonly variable: string; readonly envFile: string };
  readonly orLiteral: string;
  readonly bytes: Uint8Array;
  readonly note: (text: string) => void;
}

/** What tools and people put around a value: its form, the reason for the refusal, and the fix. */
const wrappings: readonly (readonly [RegExp, string, string])[] = [
  [/^(["'`]).*\1[,;]?$/s, 'the value is in quotes', 'Remove them, for example with `jq -r`.'],
  [/^[{[]\s*["{].*[}\]]$/s, 'this looks like JSON', 'Extract the value, for example with `jq -r .token`.'],
  [/^#.*\n|\s#/, 'the file has a comment', 'Remove the comment.'],
];

const SECRET_WORD = /token|secret|key|pass|auth/i;

function assertOnlyValue(input: Input): void {
  const text = decodeText(input.bytes)?.trim() ?? '';
  if (isEnvFile(input.bytes)) {
    const [name = ''] = text.split('=', 1);
    if (/\s/.test(text) || SECRET_WORD.test(name) || name === name.toUpperCase() || /^[a-z_]{3,}$/.test(name)) {
      throw usageError('this looks like an environment file', `${input.orLiteral} Otherwise: ${commandFor(input)}`);
    }
    input.note(`the text before = is part of the secret; for NAME=value, use ${input.flags.envFile}`);
  }
  const wrapping = wrappings.find(([form]) => form.test(text));
  if (wrapping !== undefined) throw usageError(wrapping[1], `${wrapping[2]} ${input.orLiteral}`);
}

function readMaster({ bytes, note }: Input): Uint8Array {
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

export function readVariable(
  input: Omit<Input, 'orLiteral'>,
  name: string | undefined,
  file: FileVariables = readEnvFile(input.bytes),
): Uint8Array {
  const variables = file.named;
  if (variables.size === 0)
    throw usageError('the file has no variables', `If the file contains only the value, use ${input.flags.value}.`);
  const variable = variables.get(name ?? '');
  if (variable === undefined) {
    const missing = `the file has no variable ${PLAIN_NAME.test(name ?? '') ? name : 'of this name'}`;
    const reason = name === undefined ? `${input.flags.variable} is missing` : missing;
    const names = listNames(input.bytes, file).join(', ');
    throw usageError(
      names === '' ? reason : `${reason}; the file has ${names}`,
      `Choose one: ${commandFor(input, file)}`,
    );
  }
  if (variable.value === null) {
    throw usageError(
      `the value on line ${variable.line} is ambiguous: ${variable.problem}`,
      `${file.isConfig ? 'Pass' : 'Set the variable once, in single quotes. Or pass'} the value that your service uses to ${input.flags.value}.`,
    );
  }
  if (variable.note !== undefined) input.note(variable.note);
  return utf8(variable.value);
}

/** Short words of one case. Other text before `=` may be a secret, such as a line of base64. */
const PLAIN_NAME = /^(?:[A-Z]{1,12}\d?(?:_[A-Z0-9]{1,14})*|[a-z]{1,12}(?:_[a-z]{1,14})*)$/;
const LISTED_NAMES = 30;

/** A configuration has many settings, so those that look like secrets come first. */
function listNames(bytes: Uint8Array, file: FileVariables): string[] {
  const rank = (name: string): number => Number(file.isConfig && !SECRET_WORD.test(name));
  return printableNames(bytes, file)
    .toSorted((a, b) => rank(a) - rank(b))
    .slice(0, LISTED_NAMES);
}

function printableNames(bytes: Uint8Array, { listed, isConfig }: FileVariables): string[] {
  // A single word may be a token with an inner `=`.
  const isOneWord = !isConfig && !/\s/.test(decodeLossyText(bytes)?.trim() ?? '');
  return isOneWord ? [] : [...listed.keys()].filter((name) => PLAIN_NAME.test(name));
}

/** Names the variable that looks most like a secret. */
function commandFor(
  { commandWith, bytes }: Pick<Input, 'commandWith' | 'bytes'>,
  file: FileVariables = readEnvFile(bytes),
): string {
  const likely = printableNames(bytes, file).find((name) => SECRET_WORD.test(name)) ?? 'NAME';
  return commandWith(likely);
}
