/**
 * A string in a JSON body, at a path such as `params.0`. It may follow a word and a colon. The body is scanned and not
 * parsed, because writing it again would change large numbers and the order of keys.
 */
import { MOST_SPOTS, type Place, type Spot } from './place.ts';

/** An open string matches to the end, so that the scan stays linear. */
const LEXEME = /"[^"\\]*(?:\\.[^"\\]*)*"?|[{}[\],]/gs;
const STRING = /^"(?:[^"\\\0-\x1f]|\\["\\/bfnrt]|\\u[\da-fA-F]{4})*"$/;
const LONGEST_STRING = 32_768;
const DEEPEST = 1_000;

/** An index, a key, or `undefined` before the next key. */
type Step = number | string | undefined;

/** Goes by the content, because `curl -d` calls everything a form. */
export function isJson(body: string): boolean {
  return /^(?:\xef\xbb\xbf)?\s*[[{]/.test(body);
}

export function inJsonBody(path: string): Place {
  const wanted = path.split('.');
  return { find: ({ body }) => (body !== undefined && isJson(body) ? scan(body, wanted) : []), present: () => [] };
}

function scan(body: string, wanted: readonly string[]): Spot[] {
  const [spots, path]: [Spot[], Step[]] = [[], []];
  for (const { 0: lexeme, index } of body.matchAll(LEXEME)) {
    const step = path.at(-1);
    if (lexeme === '{' || lexeme === '[') path.push(lexeme === '[' ? 0 : undefined);
    else if (lexeme === '}' || lexeme === ']') path.pop();
    else if (lexeme === ',') path[path.length - 1] = typeof step === 'number' ? step + 1 : undefined;
    else if (step === undefined) path[path.length - 1] = readString(lexeme);
    else if (isWanted(path, wanted)) spots.push(...spotsOf(lexeme, index));
    if (path.length > DEEPEST || spots.length >= MOST_SPOTS) break;
  }
  return spots;
}

/** An array at the top may be a batch of requests. */
function isWanted(path: readonly Step[], wanted: readonly string[]): boolean {
  const skipped = path.length - wanted.length;
  if (skipped !== 0 && !(skipped === 1 && typeof path[0] === 'number')) return false;
  return wanted.every((name, at) => name === '*' || name === String(path[at + skipped]));
}

function spotsOf(lexeme: string, index: number): Spot[] {
  const text = readString(lexeme);
  const after = (prefix: string): Spot => ({
    part: 'body',
    start: index + 1,
    end: index + lexeme.length - 1,
    text: text.slice(prefix.length),
    encode: (next) => JSON.stringify(prefix + next).slice(1, -1),
  });
  return ['', ...(/^\w+:/.exec(text) ?? [])].map(after);
}

/** Empty for a string that is malformed, or too long for a credential. */
function readString(lexeme: string): string {
  if (lexeme.length > LONGEST_STRING || !STRING.test(lexeme)) return '';
  return lexeme.includes('\\') ? (JSON.parse(lexeme) as string) : lexeme.slice(1, -1);
}
