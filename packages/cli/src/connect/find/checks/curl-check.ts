/** Turns an operator's example request into the command of a check. */

import { shellWord } from '@rollcall/core/internal/fixes';
import { splitCurl } from './read-example.ts';

/** The options that can contain the secret, with their names in a configuration file of curl. */
const SETTINGS: readonly (readonly [option: RegExp, name?: string])[] = [
  [/^-H$/, 'header'],
  [/^-u$/, 'user'],
  [/^-b$/, 'cookie'],
  [/^-d$/, 'data'],
  [/^-F$/, 'form'],
  [/^--(?:header|user|cookie|form|json|data[\w-]*|oauth2-bearer)$/],
];
const OTHERS_WITH_VALUE =
  /^(?:-[AEXemoxw]|--(?:request|output|max-time|connect-timeout|cacert|capath|cert|key|resolve|connect-to|user-agent|referer|proxy|unix-socket|write-out|stderr|retry))$/;
/** `--url` only introduces the address, and curl refuses `--fail-with-body` beside `-f`. */
const REDUNDANT = /^--(?:url|fail-with-body)$/;
const MARK = /\$\{TOKEN\}|\$?\bTOKEN\b/g;
/** Before a colon, the word is part of the header's name. */
const MARK_IN_HEADER = /\$\{TOKEN\}|\$?\bTOKEN\b(?!:)/g;
const PLACEHOLDER = '\0';

/** An option with its value. `setting` is its name in a configuration file, if it can contain the secret. */
interface Option {
  readonly words: readonly string[];
  readonly setting?: string;
}

/**
 * Returns a shell command that sends the request with the value in `$SECRET_FILE` in place of the word TOKEN, and fails
 * unless the server accepts it. The value reaches curl on standard input, so no other user sees it in its arguments.
 * `originOf` returns the scheme, host and port for an address that has no host. Returns `undefined` unless the example
 * has a TOKEN and exactly one address.
 */
export function toCheckCommand(example: string, originOf: (port?: number) => string): string | undefined {
  const { options, addresses } = readRequest(example);
  // curl would send the secret to every further word, such as `jq` after a pipe.
  if (addresses.length !== 1) return undefined;
  const { url, isOwnTls } = completeAddress(addresses[0] as string, originOf);
  // The certificate of a server does not name the loopback address.
  const skipsVerification = isOwnTls && options.every(({ words }) => words[0] !== '-k');
  const all = [...options, ...(skipsVerification ? [{ words: ['-k'] }] : []), { words: [url], setting: 'url' }];
  const settings = all.flatMap((option) => toSetting(option) ?? []);
  const plain = all.flatMap((option) => (toSetting(option) === undefined ? option.words : []));
  if (settings.length === 0) return undefined;
  const literal = settings.map((line) => line.replaceAll(/[%\\]/g, '$&$&')).join('\\n');
  // A second line in a value from the hub would be another option for curl.
  const values = literal
    .split(PLACEHOLDER)
    .slice(1)
    .map(() => '"$(head -1 "$SECRET_FILE")"')
    .join(' ');
  const format = quote(literal.replaceAll(PLACEHOLDER, '%s'));
  return `printf ${format} ${values} | curl ${['-fsS', ...plain, '-K', '-'].map(quote).join(' ')}`;
}

function readRequest(example: string): { options: Option[]; addresses: string[] } {
  const words = splitCurl(example);
  const options: Option[] = [];
  const addresses: string[] = [];
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    const [pattern, setting = word.slice(2)] = SETTINGS.find(([one]) => one.test(word)) ?? [];
    if (pattern !== undefined) options.push({ words: [word, words.shift() ?? ''], setting });
    else if (OTHERS_WITH_VALUE.test(word)) options.push({ words: [word, words.shift() ?? ''] });
    else if (!word.startsWith('-')) addresses.push(word);
    else if (!REDUNDANT.test(word)) options.push({ words: [word] });
  }
  return { options, addresses };
}

/** Returns the line of a configuration file for an option that contains the secret, with a placeholder for the secret. */
function toSetting({ words, setting }: Option): string | undefined {
  const value = words.at(-1) ?? '';
  const marked = value.replaceAll(setting === 'header' ? MARK_IN_HEADER : MARK, PLACEHOLDER);
  return setting === undefined || marked === value
    ? undefined
    : `${setting} = "${marked.replaceAll(/["\\]/g, '\\$&')}"`;
}

/** Quotes a word for the shell. It uses double quotes, because the whole command is printed inside single quotes. */
function quote(word: string): string {
  return shellWord(word) === word ? word : `"${word.replaceAll(/["\\$`]/g, '\\$&')}"`;
}

/** Completes an address such as `/items` or `:8443/items`. */
function completeAddress(word: string, originOf: (port?: number) => string): { url: string; isOwnTls: boolean } {
  const [, port, path] = /^(?::(\d+))?(\/.*)$/s.exec(word) ?? [];
  if (path === undefined) return { url: word, isOwnTls: false };
  const url = originOf(port === undefined ? undefined : Number(port)) + path;
  return { url, isOwnTls: url.startsWith('https:') };
}
