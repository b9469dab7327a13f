/**
 * Parses the example request that an operator types during `rollcall service connect`, to learn where a request carries
 * the secret. The example is a curl command, as API manuals show it, with a placeholder: TOKEN for the secret, JWT for
 * a JWT that it signs, or HMAC for a signature of the body.
 */

import { splitWords } from '@rollcall/core/internal/units';
import { joinPlaces, type Places } from '../target.ts';

export interface Example {
  readonly port: number | undefined;
  readonly method: string;
  /** The path and query, without any parameter that contains the secret. */
  readonly path: string;
  /** Where the request carries the secret. Empty if the example is only a path. */
  readonly places: Places;
  /** A GET request can test the example, because it has the secret itself only in headers, basic auth or cookies. */
  readonly isProvable: boolean;
}

type Kind = Exclude<keyof Places, 'jwt'>;
/** A part of the request that could carry the secret, such as one header, with its name and value. */
type RequestPart = readonly [kind: Kind, name: string, text: string];

/** Matches a placeholder at the end of a value. */
const MARK = /\$?\{?\b(TOKEN|JWT|HMAC)\b\}?["']?$/;
const ADDRESS = /^(?:(?:http:\/\/)?(?:[\w.-]*|\[[\da-f:]+\])(?::(\d+))?)(\/[!-~]*)?$/i;
const IGNORED = /^(?:-[XxoE]|--(?:request|output|max-time|cacert|capath|cert|key|resolve|connect-to))$/;
const BODY = /^(?:-[dF]|--(?:data[\w-]*|json|form))$/;

/**
 * Parses the example, or returns a description of the problem if it is not a usable plain HTTP request. That
 * description never quotes `text`, which may contain a real token.
 */
export function readExample(text: string): Example | string {
  const words = splitCurl(text);
  const parts: RequestPart[] = [];
  const addresses: string[] = [];
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    const read = READERS.find(([option]) => option.test(word))?.[1];
    if (read !== undefined) parts.push(...read(words.shift() ?? ''));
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
  const marked = [...parts, ...pairsOf('queryParameter', query, '&')].filter(([, , value]) => MARK.test(value));
  if (marked.length === 0 && parts.length > 0) return 'Write TOKEN, JWT or HMAC where the request contains the secret.';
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

/** Where a test request may carry the real secret. The query is excluded, because a program may log its URLs. */
const IN_HEAD: readonly Kind[] = ['header', 'basicUser', 'cookie'];

const READERS: readonly (readonly [option: RegExp, read: (value: string) => RequestPart[]])[] = [
  [/^(?:-H|--header)$/, readHeader],
  [/^(?:-u|--user)$/, (value) => [['basicUser', ...halves(value, ':')]]],
  [/^(?:-b|--cookie)$/, (value) => pairsOf('cookie', value, ';')],
  [/^--oauth2-bearer$/, (value) => [['header', 'Authorization', value]]],
  [BODY, readBody],
];

/** Splits combined short options, such as `-sHvalue`, into the switches, the option and its value. */
function splitOption(word: string): string[] {
  const [, switches, option, value] = /^-([fgikLsSv]*)([HubdFX])(.*)$/s.exec(word) ?? [];
  return option === undefined ? [word] : [switches && `-${switches}`, `-${option}`, value].flatMap((one) => one || []);
}

function readHeader(line: string): RequestPart[] {
  const [name, value] = halves(line, ':');
  if (/^cookie$/i.test(name)) return pairsOf('cookie', value, ';');
  return [[markOf(value) === 'HMAC' ? 'hmacHeader' : 'header', name, value]];
}

function readBody(body: string): RequestPart[] {
  const walk = (value: unknown, path: readonly string[]): RequestPart[] =>
    typeof value === 'object' && value !== null
      ? Object.entries(value).flatMap(([key, inner]) => walk(inner, [...path, key]))
      : [['bodyField', path.join('.'), String(value)]];
  try {
    const json: unknown = JSON.parse(body);
    // The front treats each element of a top-level array as a separate request.
    return (Array.isArray(json) ? json : [json]).flatMap((one) => walk(one, []));
  } catch {
    return pairsOf('bodyField', body, '&');
  }
}

function pairsOf(kind: Kind, text: string, separator: string): RequestPart[] {
  return text.split(separator).map((pair) => [kind, ...halves(pair, '=')]);
}

function halves(text: string, separator: string): [string, string] {
  const [name = '', ...rest] = text.split(separator);
  return [name.trim(), rest.join(separator).trim()];
}

function markOf(value: string): string | undefined {
  return MARK.exec(value)?.[1];
}
