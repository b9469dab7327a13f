/**
 * Reads a credential that another system checks, such as a database login or an API key, from a file, an environment
 * file or a secret store. A credential can have several fields, for example a user and a password.
 *
 * Opening a source reads it once. Its `read` function then parses the credential, using `Answers`: the operator's
 * choices of which field is the secret, which kind of database it is for, or that the text is one literal value.
 */

import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import {
  type Answers,
  namesFor,
  parseCredential,
  parseJsonCredential,
  parseUnshaped,
  parseValue,
  parseVariables,
  shapedOf,
  unlessMalformed,
} from '@rollcall/core/internal/credentials';
import { parseTokenFile } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { decodeText } from '@rollcall/core/text';
import { WHOLE_VALUE } from '@rollcall/platforms/secret-store';
import { routes, shellWord } from '@rollcall/protocol';
import { readSecretFile } from '../input/input-file.ts';
import { readAsBefore } from '../legacy/earlier-import.ts';
import { assertNotBinary } from '../proposal/token-text.ts';
import { usageError } from '../usage-error.ts';
import type { Context } from '../verb.ts';
import { splitConnectionString } from './connection-string.ts';
import { type CommandWith, withAnswers } from './credential-questions.ts';
import { type FileVariables, readConfigFile, readEnvFile, readFileVariables, valuesOf } from './file-variables.ts';
import { assertOneSource, type ImportSource } from './import-source.ts';
import type { OpenedCredential } from './opened-credential.ts';
import { completeFromProject } from './running-project.ts';
import { readVariable } from './select-variable.ts';
import { chooseEntry, readEntries } from './store-entries.ts';

export type CredentialSource = Omit<ImportSource, 'literal'> & Answers;

export interface IssuedImport extends CredentialSource {
  readonly issuer?: string | undefined;
  readonly usedBy?: readonly string[] | undefined;
  readonly weak?: boolean;
}

/** Parses the source's content with these answers, and returns the credential as text for the hub. */
type Parse = (answers: Answers) => string;
/** A source that has been read. `asBefore` is how release 0.3.0 would have read it. */
type Opened = Pick<OpenedCredential, 'asBefore'> & { readonly parse: Parse };

/**
 * Opens the credential for `rollcall secret import --issuer`, like `openCredential`. Its `read` function also throws
 * `usage` if the hub is version 0.3 or older, and cannot store a credential of this shape.
 */
export async function openImportedCredential(
  context: Context,
  secret: string,
  options: IssuedImport,
): Promise<OpenedCredential> {
  const opened = await openCredential(context, secret, options, (flags) => {
    const { issuer = 'HOST', usedBy = [], weak } = options;
    const rest = [issuer, ...(usedBy.length > 0 ? ['--used-by', ...usedBy] : []), ...(weak ? ['--weak'] : [])];
    return `rollcall secret import ${secret} ${flags} --issuer ${rest.map(shellWord).join(' ')}`;
  });
  const read = async (assumed?: Answers): Promise<string> => {
    const value = await opened.read(assumed);
    if (shapedOf(value) !== undefined && /^0\.[0-3]\./.test((await context.hub().call(routes.hubStatus)).version))
      throw usageError('this hub is too old for a credential of this shape', 'Upgrade the hub, or add --literal.');
    return value;
  };
  return { ...opened, read };
}

/**
 * Reads the source, and returns an object whose `read` function parses the credential, asking the operator where it is
 * ambiguous. Throws `usage` unless there is exactly one source, or if the options conflict. `commandOf` returns the
 * user's command with the given source flags, for the hints in errors.
 */
export async function openCredential(
  context: Context,
  secret: string,
  source: CredentialSource,
  commandOf: (flags: string) => string,
): Promise<OpenedCredential> {
  assertOneSource(source);
  const { secretField, database, literal } = source;
  if (literal && (secretField ?? database) !== undefined)
    throw usageError('--literal cannot be combined with --secret-field or --database');
  const commandWith = (changes: CredentialSource): string => commandOf(flagsOf({ ...source, ...changes }));
  const { parse, asBefore } = await openSource(context, secret, source, commandWith);
  const read = (assumed?: Answers): Promise<string> =>
    withAnswers(context, { secretField, database, literal, ...assumed }, commandWith, (answers) =>
      parseOrSuggestLiteral(parse, answers, commandWith),
    );
  return { read, asBefore: (secretField ?? database) === undefined ? asBefore : undefined };
}

/**
 * Reads the next version of a secret from a file. Throws `credential_malformed` if the value is empty, quoted or too
 * long. The hub interprets the value in the shape of the current version. A value in a format that a hub of version 0.3
 * knows is sent in that format.
 */
export async function readCredentialFile(context: Context, file: string): Promise<string> {
  const text = textOf(await readSecretFile(context, file));
  const refuse = (cause: string): RollcallError => new RollcallError('credential_malformed', { cause });
  if (text === '') throw refuse('the file is empty');
  if (/^["'`]/.test(text)) throw refuse('the value is in quotes; remove them');
  const value = unlessMalformed(() => parseUnshaped(text)) ?? text;
  if (value.length > limits.importedTokenMaxCharacters) throw refuse('it is too long');
  return value;
}

/** Reads the file, environment file or store, and selects the parser for its content. */
async function openSource(
  context: Context,
  secret: string,
  source: CredentialSource,
  commandWith: (changes: CredentialSource) => string,
): Promise<Opened> {
  const { file, envFile, store, key, variable } = source;
  const open = (bytes: Uint8Array, variables = readEnvFile(bytes)): Opened =>
    openVariables(context, bytes, variables, variable, commandWith);
  if (envFile !== undefined) {
    const bytes = await readConfigFile(context, envFile);
    const read = await readFileVariables(envFile, bytes);
    if (variable === undefined || !needsProject(read, variable, source)) return open(bytes, read);
    const { variables: named, roles } = await completeFromProject(envFile, read.named);
    if (roles.get(variable)?.kind !== 'login') return open(bytes, { ...read, named });
    return { parse: (answers) => parseVariables(valuesOf(named), undefined, { ...answers, secretField: variable }) };
  }
  if (store === undefined) {
    const text = textOf(await readSecretFile(context, file as string));
    return { parse: (answers) => parseCredential(text, answers), asBefore: readAsBefore(text, 'file') };
  }
  const entries = await readEntries(context, secret, source);
  if (variable !== undefined) return open(chooseEntry(entries, key));
  const keys = [...entries.keys()].filter((one) => one !== WHOLE_VALUE);
  const whole = entries.get(WHOLE_VALUE);
  if (key === undefined && keys.length > 1 && whole !== undefined)
    return {
      parse: (answers) =>
        answers.literal ? parseUnshaped(textOf(whole)) : parseJsonCredential(textOf(whole), answers),
    };
  // The credential consists of several entries of the store: all of them, or those listed in --key A,B.
  if (key === undefined ? keys.length > 1 : key.includes(',') && !entries.has(key)) {
    const texts = new Map(keys.map((one) => [one, decodeText(chooseEntry(entries, one))?.trim() ?? '']));
    return { parse: (answers) => parseVariables(texts, key?.split(','), answers) };
  }
  const text = textOf(chooseEntry(entries, key));
  const parse: Parse = (answers) => {
    if (text.startsWith('{') && !answers.literal && !text.startsWith('{"rollcall'))
      return parseJsonCredential(text, answers);
    return parseCredential(text, answers, key ?? keys[0]);
  };
  return { parse, asBefore: readAsBefore(text, 'store') };
}

/**
 * Whether the environment file may have only some parts of the requested login, so that the rest must come from its
 * running project. That is so for one password with `--database`, or a list with a missing or empty variable.
 */
function needsProject({ named, isConfig }: FileVariables, variable: string, { database }: CredentialSource): boolean {
  if (isConfig) return false;
  return variable.includes(',') ? variable.split(',').some((name) => !named.get(name)?.value) : database !== undefined;
}

/** Selects the parser for all variables of a file, for a list of them, or for the one that `variable` specifies. */
function openVariables(
  context: Context,
  bytes: Uint8Array,
  file: FileVariables,
  variable: string | undefined,
  commandWith: (changes: CredentialSource) => string,
): Opened {
  const all = valuesOf(file.named);
  const read = (name: string | undefined): Uint8Array =>
    readVariable(
      {
        bytes,
        commandWith: (likely) => commandWith({ variable: likely }),
        flags: { value: '--file', variable: '--variable', envFile: '--env-file' },
        note: (text) => context.progress(`note: ${text}`),
      },
      name,
      file,
    );
  if (file.isConfig && variable === undefined) return { parse: (answers) => parseConfig(file, answers) };
  const selectsAllOrSeveral = variable === undefined || variable.includes(',');
  if (all.size > 0 && selectsAllOrSeveral)
    return { parse: (answers) => parseVariables(all, variable?.split(','), answers) };
  const text = textOf(read(variable));
  const login = new Map(
    splitConnectionString(file.named.has(variable ?? '') ? (variable ?? '') : 'DB', { line: 0, value: text }),
  );
  if (login.size > 0)
    return {
      parse: (answers) =>
        answers.literal ? parseValue(text, answers) : parseVariables(valuesOf(login), [...login.keys()], answers),
      asBefore: readAsBefore(text, 'variable'),
    };
  const [user] = namesFor('user', Object.fromEntries([...all.keys()].map((name) => [name, ''])), variable ?? '');
  if (user !== undefined)
    context.progress(
      `note: ${user} is not imported; to import both the user and the password, use --variable ${user},${variable}`,
    );
  return { parse: (answers) => parseValue(text, answers, variable), asBefore: readAsBefore(text, 'variable') };
}

/**
 * Parses a whole configuration file. If it is also valid as an environment file, as my.cnf can be, the fields keep the
 * names from that reading.
 */
function parseConfig({ asEnvironment, listed }: FileVariables, answers: Answers): string {
  try {
    return parseVariables(valuesOf(asEnvironment), undefined, answers);
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    return parseVariables(valuesOf(listed), undefined, answers);
  }
}

/** Parses the credential. If it is malformed but would be valid as a literal value, the error suggests `--literal`. */
function parseOrSuggestLiteral(parse: Parse, answers: Answers, commandWith: CommandWith): string {
  try {
    return parse(answers);
  } catch (error) {
    if (!isRollcallError(error, 'credential_malformed') || !isReadable(parse, { literal: true })) throw error;
    const command = commandWith({ literal: true, secretField: undefined, database: undefined });
    const hint = `Correct the value. Or, if all of the text is the secret: \`${command}\``;
    throw new RollcallError(error.code, { ...error.details, hint });
  }
}

function isReadable(parse: Parse, answers: Answers): boolean {
  try {
    return !parse(answers).startsWith('{');
  } catch {
    return false;
  }
}

function flagsOf({ file, envFile, store, key, variable, secretField, database, literal }: CredentialSource): string {
  const flags = { file, 'env-file': envFile, store, key, variable, 'secret-field': secretField, database };
  const given = Object.entries(flags).flatMap(([flag, text]) =>
    text === undefined ? [] : `--${flag} ${shellWord(text)}`,
  );
  return [...given, ...(literal ? ['--literal'] : [])].join(' ');
}

/** Decodes and trims the text. For bytes that are not text, calls `parseTokenFile`, whose error says why. */
function textOf(bytes: Uint8Array): string {
  assertNotBinary(bytes);
  return decodeText(bytes)?.trim() ?? parseTokenFile(bytes);
}
