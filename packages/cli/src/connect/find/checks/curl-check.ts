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
  [/^--(?:header|user|cookie|form|json|data[\w-]*|oauth2-bearer|url)$/],
];
const OTHERS_WITH_VALUE =
  /^(?:-[AEXemoxw]|--(?:request|output|max-time|connect-timeout|cacert|capath|cert|key|resolve|connect-to|user-agent|referer|proxy|unix-socket|write-out))$/;
const MARK = /\$\{TOKEN\}|\$?\bTOKEN\b(?!:)/g;

/**
 * Returns a shell command that sends the request with the value in `$SECRET_FILE` in place of the word TOKEN, and fails
 * unless the server accepts it. The value reaches curl on standard input, so no other user sees it in its arguments.
 * `originOf` returns the scheme, host and port for an address that has no host. Returns `undefined` without a TOKEN.
 */
export function toCheckCommand(example: string, originOf: (port?: number) => string): string | undefined {
  const words = splitCurl(example);
  const options = ['-fsS'];
  const settings: string[] = [];
  const add = (name: string, value: string, plain: readonly string[]): void => {
    if (value.search(MARK) < 0) options.push(...plain);
    else settings.push(`${name} = "${value.replaceAll(/["\\]/g, '\\$&')}"`);
  };
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    const [option, name = word.slice(2)] = SETTINGS.find(([pattern]) => pattern.test(word)) ?? [];
    if (option !== undefined) {
      const value = words.shift() ?? '';
      add(name, value, [word, value]);
    } else if (OTHERS_WITH_VALUE.test(word)) options.push(word, words.shift() ?? '');
    else if (word.startsWith('-')) options.push(word);
    else {
      const { url, isOwnTls } = completeAddress(word, originOf);
      // The certificate of a server does not name the loopback address.
      if (isOwnTls && ![...options, ...words].includes('-k')) options.push('-k');
      add('url', url, [url]);
    }
  }
  if (settings.length === 0) return undefined;
  const literal = settings.map((line) => line.replaceAll(/[%\\]/g, '$&$&')).join('\\n');
  // A second line in a value from the hub would be another option for curl.
  const values = (literal.match(MARK) ?? []).map(() => '"$(head -1 "$SECRET_FILE")"').join(' ');
  const format = quote(literal.replaceAll(MARK, '%s'));
  return `printf ${format} ${values} | curl ${[...options, '-K', '-'].map(quote).join(' ')}`;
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
