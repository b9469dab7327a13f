/** A secret that a command reads: a file or a value in a store, whole or as one variable. No message repeats a part of it. */

import { utf8 } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { rankOf } from '@rollcall/core/internal/credentials';
import { type EnvVariable, isEnvFile, parseMasterFile, parseTokenFile } from '@rollcall/core/keys';
import { decodeLossyText, decodeText } from '@rollcall/core/text';
import { type Entries, WHOLE_VALUE } from '@rollcall/platforms/secret-store';
import { parseStoreAddress, STORE_FORMS, shellWord } from '@rollcall/protocol';
import { readSecretFile } from '../input/input-file.ts';
import { isPasswordHash } from '../proposal/password-hashes.ts';
import { assertNoOuterSpace, assertNotBinary, parseKeyText } from '../proposal/token-text.ts';
import { usageError } from '../usage-error.ts';
import type { Context } from '../verb.ts';
import {
  askForLine,
  type Choice,
  chooseOneError,
  describeChoice,
  findChoices,
  isUsable,
  listLikely,
} from './choose-line.ts';
import { type FileVariables, readConfigFile, readEnvFile, readFileVariables } from './file-variables.ts';

export interface ImportSource {
  readonly file?: string;
  readonly envFile?: string;
  readonly variable?: string;
  readonly store?: string;
  readonly key?: string;
  readonly literal?: boolean;
}

interface ValueSource extends ImportSource {
  /** Ask for the line of `envFile`, or without any file for the value. */
  readonly ask?: boolean;
  readonly use?: string;
}

export const storeOptions = [
  { flags: '--store <uri>', description: `read from ${STORE_FORMS}` },
  { flags: '--key <name>', description: 'key to read from --store' },
] as const;

/** A master key is raw bytes, and a shared token is text. */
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
    const isOpen = source.ask && source.variable === undefined && variables.choices.length > 0;
    const selector = isOpen ? (await askForLine(context, variables.choices)).selector : source.variable;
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

export function readVariable(
  input: Omit<Input, 'orLiteral'>,
  name: string | undefined,
  file: FileVariables = readEnvFile(input.bytes),
): Uint8Array {
  const reading = file.named.get(name ?? '') ?? selectByLine(input, name, file);
  if (reading.value === null) {
    const reason = `the value on line ${reading.line} is ambiguous: ${reading.problem}`;
    const rivals = findChoices(file.choices, name ?? '');
    if (rivals.length > 1 && rivals.some(isUsable)) throw chooseOneError(reason, rivals, input.commandWith);
    const isShell = file.named.has(name ?? '') && !file.isConfig;
    throw usageError(
      reason,
      `${isShell ? 'Set the variable once, in single quotes. Or pass' : 'Pass'} the value that your service uses to ${input.flags.value}.`,
    );
  }
  assertNoOuterSpace(reading.value);
  if (reading.note !== undefined) input.note(reading.note);
  return utf8(reading.value);
}

/** Returns the value that a line number or a key selects. Throws an error that lists what the file has. */
function selectByLine(input: Omit<Input, 'orLiteral'>, name: string | undefined, file: FileVariables): EnvVariable {
  const found: readonly Choice[] = name === undefined ? [] : findChoices(file.choices, name);
  const [choice] = found;
  if (found.length > 1)
    throw chooseOneError(`${input.flags.variable} selects several values`, found, input.commandWith);
  if (choice !== undefined) {
    if (isUsable(choice)) input.note(`read ${describeChoice(choice)}`);
    return choice.reading;
  }
  const isLine = /^\d{1,7}(?::\d{1,3})?$/.test(name ?? '');
  const missing = isLine
    ? `line ${name} contains no value`
    : `the file has no variable ${PLAIN_NAME.test(name ?? '') ? name : 'of this name'}`;
  const reason = name === undefined ? `${input.flags.variable} is missing` : missing;
  const names = listNames(input.bytes, file);
  const likely = listLikely(file.choices);
  const hasNamedSecret = names.some((one) => rankOf(one, file.named.get(one)?.value ?? '') >= 0);
  if (hasNamedSecret && !isLine)
    throw usageError(`${reason}; the file has ${names.join(', ')}`, `Choose one: ${commandFor(input, file)}`);
  const listed = names.length === 0 || isLine ? reason : `${reason}; the file has ${names.join(', ')}`;
  if (likely.length > 0) throw chooseOneError(listed, likely, input.commandWith);
  if (file.named.size > 0) throw usageError(listed, `Choose one: ${commandFor(input, file)}`);
  throw usageError(
    isLine ? reason : 'the file has no variables',
    `If the file contains only the value, use ${input.flags.value}. Otherwise pass the number of its line to ${input.flags.variable}.`,
  );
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
  const names = printableNames(bytes, file).filter((name) => SECRET_WORD.test(name));
  const isImportable = (name: string): boolean => rankOf(name, file.named.get(name)?.value ?? '') >= 0;
  const likely = names.find(isImportable) ?? names[0] ?? 'NAME';
  return commandWith(likely);
}
