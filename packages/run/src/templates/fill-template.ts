/**
 * Renders a template with the versions of a secret, for a program that needs them in a custom format. It is used for
 * the token files that the agent writes, and for `rollcall run --template`.
 *
 * A placeholder is `{{NAME | FILTER | …}}`. `send` is the token that the program should send, `accept` is each token
 * that it should accept, and `version` is a token's version number. The program may have a template language of its
 * own, so other text in double braces is left unchanged, unless it looks like a mistyped placeholder.
 */

import { hash } from 'node:crypto';
import { RollcallError } from '@rollcall/core/errors';
import { sentTextOf } from '@rollcall/core/internal/credentials';
import { escapeForUrl, fieldsOf } from '@rollcall/core/issuers';
import type { Token } from '../plan.ts';
import { BCRYPT_MAX_BYTES, bcrypt, loadBcrypt } from './bcrypt.ts';

export interface TemplateOptions {
  /** Together with the version, determines the salt of a bcrypt hash. It must not depend on a token. */
  readonly saltSeed?: string;
}

interface Filter {
  readonly apply: (values: readonly string[], argument: string, saltSeeds: readonly string[]) => readonly string[];
  readonly takesArgument?: true;
  /** Set if the result is safe to write, whatever characters the token contains. */
  readonly escapes?: true;
  /** Set if the filter combines all tokens into one text, so that the line is not repeated. */
  readonly joins?: true;
  /** Set if the filter extracts a part of the token, so that only the characters of that part must be safe. */
  readonly selects?: true;
}

const filters: ReadonlyMap<string, Filter> = new Map<string, Filter>([
  ['base64', encoding((value) => Buffer.from(value).toString('base64'))],
  ['url', encoding(escapeForUrl)],
  ['json', encoding((value) => JSON.stringify(value))],
  ['sha256', encoding((value) => hash('sha256', value, 'hex'))],
  ['bcrypt', { apply: hashPasswords, escapes: true }],
  ['list', { apply: (values) => [JSON.stringify(values)], escapes: true, joins: true }],
  ['join', { apply: (values, separator) => [values.join(separator)], takesArgument: true, joins: true }],
  ['prefix', { apply: (values, prefix) => values.map((value) => prefix + value), takesArgument: true }],
  [
    'field',
    { apply: (values, name) => values.map((value) => readField(value, name)), takesArgument: true, selects: true },
  ],
]);

interface Placeholder {
  readonly name: string;
  readonly steps: readonly (Filter & { readonly argument: string })[];
}

type Line = readonly (string | Placeholder)[];

/**
 * Loads the libraries that the template's filters need, and no others, to save memory. Call it before `fillTemplate`.
 * `beforeLoad` runs only if a library is about to be loaded.
 */
export async function loadFilters(text: string, beforeLoad?: () => void): Promise<void> {
  if (/\|\s*bcrypt/.test(text)) await loadBcrypt(beforeLoad);
}

/**
 * Returns the template `text` with its placeholders filled in. `accept` lists the accepted tokens, beginning with the
 * token to send. A line with `{{accept}}` is repeated for each token, with `{{version}}` set to that token's version,
 * unless a filter joins the tokens. `{{accept | others}}` omits the token to send, unless it is the only one.
 *
 * Throws `token_file_template_unusable` if the template is invalid, or if any accepted token cannot be written. A token
 * with characters other than letters, digits and `_.+/=-` needs a filter that escapes it.
 */
export function fillTemplate(
  text: string,
  accept: readonly [Token, ...Token[]],
  options: TemplateOptions = {},
): string {
  // Never leave `others` empty: a program that splits an empty text obtains an empty key, with which anyone can sign.
  const others = accept.length > 1 ? accept.slice(1) : accept;
  const named = (name?: string): readonly Token[] =>
    name === 'accept' ? accept : name === 'others' ? others : [accept[0]];
  const tokens = accept.map(({ token }) => token);
  // Checks every token, so that a rotation stops before callers switch to one that cannot be written.
  const isPlain = ({ steps: [first] }: Placeholder) =>
    (first?.selects ? first.apply(tokens, first.argument, []) : tokens.map(sentTextOf)).every((text) =>
      /^[A-Za-z0-9_.+/=-]*$/.test(text),
    );
  const valuesOf = (part: Placeholder, listed: readonly Token[]): readonly string[] => {
    if (part.name === 'version') return listed.map(({ version }) => String(version));
    if (!isPlain(part) && !part.steps.some(({ escapes }) => escapes))
      throw unusable(
        'the token contains characters other than letters, digits and _.+/=-; add the filter json, url or base64',
      );
    return listed.map(({ token }) => (part.steps[0]?.selects ? token : sentTextOf(token)));
  };
  const filter = (part: Placeholder, listed: readonly Token[]): readonly string[] => {
    const seeds = listed.map(({ version }) => `${options.saltSeed ?? ''} ${version}`);
    return part.steps.reduce((values, { apply, argument }) => apply(values, argument, seeds), valuesOf(part, listed));
  };
  const fill = (part: Line[number], of: Token): readonly string[] => {
    if (typeof part === 'string') return [part];
    // Apply the filters to the other tokens too, so that a filter that rejects the next token fails before the switch.
    if (part.name === 'send') for (const next of accept.slice(1)) filter(part, [next]);
    return filter(part, part.name === 'version' || repeatsLine(part) ? [of] : named(part.name));
  };
  const fillLine = (line: Line): string => {
    const copies = named(placeholdersOf(line).find(repeatsLine)?.name).map((of) =>
      line.flatMap((part) => fill(part, of)).join(''),
    );
    // Many editors save the last line without a line break. A token at its end must not run into the next copy.
    const needsLineBreak = line.at(-1) === '' && !/^[\s,;|:]/.test(copies[0] ?? '');
    return copies.join(needsLineBreak ? '\n' : '');
  };
  return parse(text).map(fillLine).join('');
}

/**
 * Returns whether the template contains an `accept` placeholder. Throws `token_file_template_unusable` if it is
 * invalid.
 */
export function listsAcceptedTokens(text: string): boolean {
  return parse(text).flatMap(placeholdersOf).some(isList);
}

function placeholdersOf(line: Line): Placeholder[] {
  return line.filter((part) => typeof part !== 'string');
}

function isList({ name }: Placeholder): boolean {
  return name === 'accept' || name === 'others';
}

function repeatsLine(part: Placeholder): boolean {
  return isList(part) && !part.steps.some(({ joins }) => joins);
}

/**
 * Matches `{{literal "TEXT"}}`, or a word in double braces with up to 8 filters, even if the closing braces are
 * missing.
 */
const BRACED = /\{\{\s*(?:literal\s+"([^"]*)"\s*\}\}|(\w+)\s*(?=[|}]|$)((?:\|\s*\w+\s*(?:"[^"]*"\s*)?){0,8})(\}\})?)/g;

const STEP = /\|\s*(\w+)\s*(?:"([^"]*)")?/g;

function parse(text: string): readonly Line[] {
  // `{{ version }}` with spaces is common in other template languages. If the template writes its tokens only in the
  // compact style (`{{send}}`), then only `{{version}}` is a placeholder.
  const isCompact = /\{\{(?:send|accept)\}\}/.test(text) && !/\{\{(?!\w+\}\})\s*(?:send|accept)\s*[|}]/.test(text);
  const lines = text.split(/(?<=\n)/).map((line, index) => parseLine(line, index + 1, isCompact));
  if (/\{\{|\{\s*(?:send|accept)\s*\}/.test(text) && lines.flat().every((part) => typeof part === 'string'))
    throw unusable('the template has braces, but neither {{send}} nor {{accept}}');
  return lines;
}

/**
 * Splits a line into text and placeholders. Errors quote only misspelled names, because a template may contain other
 * secrets.
 */
function parseLine(line: string, number: number, isCompact: boolean): Line {
  const parts: Line[number][] = [];
  let end = 0;
  for (const match of line.matchAll(BRACED)) {
    const [whole, literal, name = '', pipeline = '', closing] = match;
    const meant = findIntendedName(name);
    if (literal === undefined) {
      const belongsToProgram = meant === undefined || (name === 'version' && isCompact && whole !== '{{version}}');
      if (belongsToProgram) continue;
      // In a compact template, a similar word in another style belongs to the program's own template language.
      if (meant !== name && isCompact && !/^\{\{(?!accepted)[a-z]+\}\}$/.test(whole)) continue;
      if (meant !== name)
        throw unusable(
          `line ${number}: {{${name}}} is unknown; write {{${meant}}}, or {{literal "{{${name}}}"}} for that text`,
        );
      if (closing === undefined)
        throw unusable(
          `line ${number}: write {{${name}}}, {{${name} | FILTER}} or {{${name} | FILTER "TEXT"}}, with at most 8 filters`,
        );
    }
    parts.push(line.slice(end, match.index), literal ?? parsePlaceholder(name, pipeline, number));
    end = match.index + whole.length;
  }
  const repeating = placeholdersOf(parts).filter(repeatsLine);
  if (repeating.some(({ name }) => name !== repeating[0]?.name))
    throw unusable(
      `line ${number}: {{accept}} and {{accept | others}} each repeat the line; put them on separate lines`,
    );
  return [...parts, line.slice(end)];
}

/** Parses a placeholder. `accept | others` becomes the name `others`, because that filter only selects tokens. */
function parsePlaceholder(name: string, pipeline: string, number: number): Placeholder {
  const rest = name === 'accept' ? pipeline.replace(/^\|\s*others\s*(?=\||$)/, '') : pipeline;
  return { name: rest === pipeline ? name : 'others', steps: parseSteps(rest, number) };
}

function parseSteps(pipeline: string, number: number): Placeholder['steps'] {
  return [...pipeline.matchAll(STEP)].map(([, name = '', argument]) => {
    const filter = filters.get(name);
    if (filter === undefined) throw unusable(`line ${number}: unknown filter; use ${[...filters.keys()].join(', ')}`);
    if ((filter.takesArgument === true) !== (argument !== undefined))
      throw unusable(`line ${number}: ${name} takes ${argument === undefined ? 'a text in double quotes' : 'no text'}`);
    return { ...filter, argument: argument ?? '' };
  });
}

/** Words that resemble a placeholder name, but are more likely a keyword or variable of another program. */
const OTHER_WORDS = /^(?:end|seed|sent|spend|accent|versions?)$/;

/** Returns the placeholder name that `word` equals or misspells, or `undefined` for an unrelated word. */
function findIntendedName(word: string): string | undefined {
  const lower = word.toLowerCase();
  if (lower === 'accepted') return 'accept';
  return ['send', 'accept', 'version'].find(
    (name) => word === name || (!OTHER_WORDS.test(lower) && isWithinOneTypo(lower, name)),
  );
}

/** Returns whether the words differ by at most one wrong, added or missing letter, or by two swapped neighbors. */
function isWithinOneTypo(word: string, name: string): boolean {
  let same = 0;
  while (same < name.length && word[same] === name[same]) same += 1;
  const a = word.slice(same);
  const b = name.slice(same);
  return a.slice(1) === b.slice(1) || a.slice(1) === b || a === b.slice(1) || a === b.replace(/^(.)(.)/, '$2$1');
}

function encoding(encode: (value: string) => string): Filter {
  return { apply: (values) => values.map(encode), escapes: true };
}

function hashPasswords(values: readonly string[], _argument: string, saltSeeds: readonly string[]): string[] {
  if (values.some((value) => Buffer.byteLength(value) > BCRYPT_MAX_BYTES))
    throw unusable(`bcrypt accepts at most ${BCRYPT_MAX_BYTES} bytes; use a shorter value`);
  return values.map((value, at) => bcrypt(value, saltSeeds[at] ?? ''));
}

function readField(token: string, name: string): string {
  const fields = fieldsOf(token) ?? {};
  if (Object.hasOwn(fields, name)) return fields[name] ?? '';
  throw unusable(
    `field must be the first filter, and must specify one of these fields: ${Object.keys(fields).join(', ') || 'none'}`,
  );
}

function unusable(cause: string): RollcallError {
  return new RollcallError('token_file_template_unusable', { cause });
}
