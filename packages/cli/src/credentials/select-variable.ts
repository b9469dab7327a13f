/**
 * Selects the variable of a file that the user specified by name, key or line number, for commands that read a secret
 * from a file. If the selection fails, the error lists what the file contains and suggests a command. Error messages
 * never quote any part of a value.
 */

import { utf8 } from '@rollcall/core/bytes';
import { rankOf } from '@rollcall/core/internal/credentials';
import type { EnvVariable } from '@rollcall/core/keys';
import { decodeLossyText } from '@rollcall/core/text';
import { assertNoOuterSpace } from '../proposal/token-text.ts';
import { usageError } from '../usage-error.ts';
import { type Choice, chooseOneError, describeChoice, findChoices, isUsable, listLikely } from './choose-line.ts';
import { type FileVariables, readEnvFile } from './file-variables.ts';

/** The bytes that a command has read, and how its messages refer to them. */
export interface Input {
  /** Builds the hint that tells the user how to select this variable. The wording differs between commands. */
  readonly commandWith: (variable: string) => string;
  /** The command's flags for passing a whole value, a variable's name and an environment file. */
  readonly flags: { readonly value: string; readonly variable: string; readonly envFile: string };
  /** The sentence that explains how to use all of the text as the secret. */
  readonly orLiteral: string;
  readonly bytes: Uint8Array;
  /** Prints a note for the user. */
  readonly note: (text: string) => void;
}

export const SECRET_WORD = /token|secret|key|pass|auth/i;

/** Returns the value that `name` selects in the file. Throws `usage` if that is missing or ambiguous. */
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

/**
 * Returns the reading that a line number or key selects. Throws `usage`, with the alternatives, unless exactly one
 * value matches.
 */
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

/**
 * Names that are safe to print: short words, all in one case. Any other text before `=` could be a secret, such as a
 * line of base64.
 */
const PLAIN_NAME = /^(?:[A-Z]{1,12}\d?(?:_[A-Z0-9]{1,14})*|[a-z]{1,12}(?:_[a-z]{1,14})*)$/;
const LISTED_NAMES = 30;

/**
 * Returns the names to list in an error. A configuration has many settings, so names that suggest a secret come first.
 */
function listNames(bytes: Uint8Array, file: FileVariables): string[] {
  const rank = (name: string): number => Number(file.isConfig && !SECRET_WORD.test(name));
  return printableNames(bytes, file)
    .toSorted((a, b) => rank(a) - rank(b))
    .slice(0, LISTED_NAMES);
}

function printableNames(bytes: Uint8Array, { listed, isConfig }: FileVariables): string[] {
  // A file with a single word may contain just a token with `=` in it, so its "name" must not be printed.
  const isOneWord = !isConfig && !/\s/.test(decodeLossyText(bytes)?.trim() ?? '');
  return isOneWord ? [] : [...listed.keys()].filter((name) => PLAIN_NAME.test(name));
}

/** Returns the command that selects the variable that looks most like a secret. */
export function commandFor(
  { commandWith, bytes }: Pick<Input, 'commandWith' | 'bytes'>,
  file: FileVariables = readEnvFile(bytes),
): string {
  const names = printableNames(bytes, file).filter((name) => SECRET_WORD.test(name));
  const isImportable = (name: string): boolean => rankOf(name, file.named.get(name)?.value ?? '') >= 0;
  const likely = names.find(isImportable) ?? names[0] ?? 'NAME';
  return commandWith(likely);
}
