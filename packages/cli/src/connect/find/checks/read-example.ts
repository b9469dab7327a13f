/** Reads where a request has a secret from a curl command, which is how manuals show it. */

import { splitWords } from '@rollcall/core/internal/units';
import { joinPlaces, type Places } from '../target.ts';

export interface Example {
  readonly port: number | undefined;
  readonly method: string;
  /** Without a parameter that has the secret. */
  readonly path: string;
  /** Empty if the example is only a path. */
  readonly places: Places;
  /** A GET with the secret itself shows whether the server takes it. */
  readonly isProvable: boolean;
}

type Kind = Exclude<keyof Places, 'jwt'>;
type Spot = readonly [kind: Kind, name: string, text: string];

/** The words that stand for the secret, for a JWT that it signs, and for a signature of the body. */
const MARK = /\$?\{?\b(TOKEN|JWT|HMAC)\b\}?["']?$/;
const ADDRESS = /^(?:(?:http:\/\/)?(?:[\w.-]*|\[[\da-f:]+\])(?::(\d+))?)(\/[!-~]*)?$/i;
const IGNORED = /^(?:-[XxoE]|--(?:request|output|max-time|cacert|capath|cert|key|resolve|connect-to))$/;
const BODY = /^(?:-[dF]|--(?:data[\w-]*|json|form))$/;

/** Returns what is wrong with it, if it shows no request. That never repeats a part of `text`, which may have a real token. */
export function readExample(text: string): Example | string {
  const words = splitCurl(text);
  const [spots, addresses]: [Spot[], string[]] = [[], []];
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    const read = READERS.find(([option]) => option.test(word))?.[1];
    if (read !== undefined) spots.push(...read(words.shift() ?? ''));
    else if (IGNORED.test(word)) words.shift();
    else if (!word.startsWith('-')) addresses.push(word);
  }
  if (addresses.some((one) => /^https:/i.test(one)))
    return 'Use an address at which the program serves plain HTTP, without TLS.';
  const [found, port, target = '/'] = (addresses.length === 1 && ADDRESS.exec(addresses[0] ?? '')) || [];
  if (found === undefined || !/[/:]/.test(found))
    return 'The request needs exactly one path, such as /api/items. A command other than curl must contain "$SECRET_FILE".';
  const [path = '', query = ''] = target.split(/\?(.*)/);
  if (/\b(?:TOKEN|JWT|HMAC)\b/.test(path)) return 'Rollcall cannot replace a secret in the path itself.';
  const marked = [...spots, ...pairsOf('queryParameter', query, '&')].filter(([, , value]) => MARK.test(value));
  if (marked.length === 0 && spots.length > 0) return 'Write TOKEN, JWT or HMAC where the request contains the secret.';
  const rest = query.split('&').filter((pair) => pair !== '' && !MARK.test(pair));
  return {
    port: port === undefined ? undefined : Number(port),
    method: methodOf(splitCurl(text)),
    path: rest.length > 0 ? `${path}?${rest.join('&')}` : path,
    places: joinPlaces(
      marked.map(([kind, name, value]) => ({ [kind]: [name], ...(markOf(value) === 'JWT' && { jwt: true }) })),
    ),
    isProvable: marked.every(([kind, , value]) => IN_HEAD.includes(kind) && markOf(value) === 'TOKEN'),
  };
}

/** Returns the method that curl would use with these arguments. */
function methodOf(words: readonly string[]): string {
  const at = words.findLastIndex((word) => word === '-X' || word === '--request');
  const implied = words.some((word) => BODY.test(word)) ? 'POST' : 'GET';
  return (at < 0 ? undefined : words[at + 1]?.toUpperCase()) ?? implied;
}

/** Splits a curl command into its arguments, with each option apart from its value. */
export function splitCurl(text: string): string[] {
  return splitWords(text.replace(/^\s*(?:curl|GET)\s/, '')).flatMap(splitOption);
}

/** A program may log a URL, so the query is not among them. */
const IN_HEAD: readonly Kind[] = ['header', 'basicUser', 'cookie'];

const READERS: readonly (readonly [option: RegExp, read: (value: string) => Spot[]])[] = [
  [/^(?:-H|--header)$/, readHeader],
  [/^(?:-u|--user)$/, (value) => [['basicUser', ...halves(value, ':')]]],
  [/^(?:-b|--cookie)$/, (value) => pairsOf('cookie', value, ';')],
  [/^--oauth2-bearer$/, (value) => [['header', 'Authorization', value]]],
  [BODY, readBody],
];

function splitOption(word: string): string[] {
  const [, switches, option, value] = /^-([fgikLsSv]*)([HubdFX])(.*)$/s.exec(word) ?? [];
  return option === undefined ? [word] : [switches && `-${switches}`, `-${option}`, value].flatMap((one) => one || []);
}

function readHeader(line: string): Spot[] {
  const [name, value] = halves(line, ':');
  if (/^cookie$/i.test(name)) return pairsOf('cookie', value, ';');
  return [[markOf(value) === 'HMAC' ? 'hmacHeader' : 'header', name, value]];
}

function readBody(body: string): Spot[] {
  const walk = (value: unknown, path: readonly string[]): Spot[] =>
    typeof value === 'object' && value !== null
      ? Object.entries(value).flatMap(([key, inner]) => walk(inner, [...path, key]))
      : [['bodyField', path.join('.'), String(value)]];
  try {
    const json: unknown = JSON.parse(body);
    // The front takes each element of an array at the top for a request.
    return (Array.isArray(json) ? json : [json]).flatMap((one) => walk(one, []));
  } catch {
    return pairsOf('bodyField', body, '&');
  }
}

function pairsOf(kind: Kind, text: string, separator: string): Spot[] {
  return text.split(separator).map((pair) => [kind, ...halves(pair, '=')]);
}

function halves(text: string, separator: string): [string, string] {
  const [name = '', ...rest] = text.split(separator);
  return [name.trim(), rest.join(separator).trim()];
}

function markOf(value: string): string | undefined {
  return MARK.exec(value)?.[1];
}
