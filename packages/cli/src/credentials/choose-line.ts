/**
 * Selects the value to import from a configuration file, for `rollcall secret import`. The operator specifies a line
 * number or key with `--variable`, or chooses from a list. No listing or error here shows any part of a value.
 */
import { isPlainName } from '@rollcall/core/internal/credentials';
import { countOf } from '@rollcall/core/wording';
import { isPasswordHash } from '../proposal/password-hashes.ts';
import { askUntilValid, tell } from '../questions/ask.ts';
import { usageError } from '../usage-error.ts';
import type { Context } from '../verb.ts';
import { isSecretKey, type LineValue } from './line-values.ts';

export interface Choice extends LineValue {
  /** The text that selects this value in `--variable`: `LINE`, or `LINE:N` for one of several values in a line. */
  readonly selector: string;
}

const LISTED_CHOICES = 20;
const LISTED_COMMANDS = 3;

/**
 * Returns the values with their selectors. The line number alone selects a line's only value, or its only likely
 * secret.
 */
export function toChoices(values: readonly LineValue[]): Choice[] {
  return [...Map.groupBy(values, ({ reading }) => reading.line)].flatMap(([line, inLine]) => {
    const likely = inLine.filter(({ isLikely }) => isLikely);
    const [only, other] = likely.length > 0 ? likely : inLine;
    return inLine.map((value, at) => ({
      ...value,
      selector: value === only && other === undefined ? String(line) : `${line}:${at + 1}`,
    }));
  });
}

/**
 * Returns the choices that a line number or key selects, which may be none or several. If all matches of a key have the
 * same value, returns only the first.
 */
export function findChoices(choices: readonly Choice[], selector: string): Choice[] {
  const exact = choices.filter((choice) => choice.selector === selector);
  if (exact.length > 0) return exact;
  if (/^\d+$/.test(selector)) return choices.filter(({ reading }) => reading.line === Number(selector));
  const wanted = toVariable(selector);
  const named = choices.filter(({ key }) => key !== '' && toVariable(key) === wanted);
  const [first] = named;
  return first && named.every(({ reading }) => reading.value === first.reading.value) ? [first] : named;
}

/** Returns the choices that look like a secret, beginning with those that can be imported. */
export function listLikely(choices: readonly Choice[]): Choice[] {
  return choices.filter(({ isLikely }) => isLikely).toSorted((a, b) => Number(isUsable(b)) - Number(isUsable(a)));
}

/** Whether the choice can be imported: its value is unambiguous, and is not a password hash. */
export function isUsable({ reading: { value } }: Choice): boolean {
  return value !== null && !isPasswordHash(value);
}

/**
 * Returns the key as the name of an environment variable, or `undefined` unless it is a secret's key that is safe to
 * show.
 */
export function variableOf({ key, isKeyPrivate }: LineValue): string | undefined {
  const name = toVariable(key);
  return isSecretKey(key) && !isKeyPrivate && isPlainName(name) ? name : undefined;
}

/** Returns one line of a listing, with the value masked. */
export function describeChoice(choice: Choice): string {
  const { selector, reading } = choice;
  const start = `line ${selector}: ${variableOf(choice) === undefined ? '' : `${choice.key} `}********`;
  if (reading.value === null) return `${start} (ambiguous: ${reading.problem})`;
  return `${start} (${isPasswordHash(reading.value) ? 'a password hash' : countOf(reading.value.length, 'character')})`;
}

/** Returns a `usage` error that lists these choices. `commandWith` returns the user's command with a given selector. */
export function chooseOneError(
  reason: string,
  choices: readonly Choice[],
  commandWith: (selector: string) => string,
): Error {
  // Suggest several commands, because an operator would paste a single one even if another line is the right one.
  const commands = choices
    .filter(isUsable)
    .slice(0, LISTED_COMMANDS)
    .map(({ selector }) => `\`${commandWith(selector)}\``);
  const listed = choices.slice(0, LISTED_CHOICES).map(describeChoice).join('; ');
  const hint = commands.length > 0 ? `Choose the line: ${commands.join(' or ')}` : TYPE_IT;
  return usageError(listed === '' ? reason : `${reason}. Candidates: ${listed}`, hint);
}

const TYPE_IT = 'Use the configuration file of a client, or type the value: `rollcall secret import NAME --ask`.';

/**
 * Lists the likely lines, asks the operator for one, and returns that choice. It may also be a line that is not listed.
 */
export function askForLine(context: Context, choices: readonly Choice[]): Promise<Choice> {
  const likely = listLikely(choices).slice(0, LISTED_CHOICES);
  const heading = likely.length > 0 ? 'These lines may contain a secret:' : 'No line looks like a secret.';
  tell(context, [heading, ...likely.map((choice) => `  ${describeChoice(choice)}`)]);
  const help = 'Type the number of one value. For a line with several values, type it as LINE:N.';
  return askUntilValid(context, 'Which line contains the secret? ', help, (answer) => {
    const found = findChoices(choices, answer.replace(/^line /, ''));
    if (found.length > 1)
      tell(
        context,
        found.map((choice) => `  ${describeChoice(choice)}`),
      );
    return found.length === 1 ? found[0] : undefined;
  });
}

function toVariable(key: string): string {
  return key.replace(/^-+/, '').replaceAll(/\W/g, '_').toUpperCase();
}
