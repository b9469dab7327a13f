/** Finds the token in a request, and replaces it without touching the rest. */

import { basicCredential } from '@rollcall/platforms/internal/field-formats';
import { basicPassword, queryValues, type TokenPlacement } from '@rollcall/protocol/internal/network';

export interface ReadRequest {
  url: string;
  /** Names and values in turn, without those that must not reach the program. */
  readonly headers: string[];
  /** `undefined` also if the request has two, because the program might read the other. */
  presented: string | undefined;
  /** The index of the value with the token. */
  tokenAt: number;
  userAgent: string;
  forwardedFor: string;
  hasBody: boolean;
  /** The request has neither `Expect`, nor chunks that could end with trailers. */
  isPlain: boolean;
}

/** `placement.header` is in lowercase. */
export function readRequest(
  { header, basicUser, queryParameter }: TokenPlacement,
  url: string,
  raw: readonly string[],
  isUpgrade: boolean,
): ReadRequest {
  const read: ReadRequest = {
    url,
    headers: [],
    presented: undefined,
    tokenAt: -1,
    userAgent: '',
    forwardedFor: '',
    hasBody: false,
    isPlain: !isUpgrade && url.startsWith('/'),
  };
  let count = 0;
  for (let at = 0; at < raw.length; at += 2) {
    const name = (raw[at] as string).toLowerCase();
    const value = raw[at + 1] as string;
    if (name === header) {
      count += 1;
      read.tokenAt = read.headers.length + 1;
    } else if (isForged(name, header) || (!isUpgrade && HOP_BY_HOP.has(name))) continue;
    else noteHeader(read, name, value);
    read.headers.push(raw[at] as string, value);
  }
  if (queryParameter !== undefined) {
    const values = queryValues(url, queryParameter);
    if (values.length === 1) read.presented = values[0];
  } else if (count === 1) {
    const value = read.headers[read.tokenAt] as string;
    if (basicUser !== undefined) read.presented = basicPassword(value, basicUser);
    else read.presented = header === 'authorization' ? value.replace(/^[\w-]+ +/, '') : value;
  }
  return read;
}

export function replaceToken({ basicUser, queryParameter }: TokenPlacement, read: ReadRequest, token: string): void {
  const { presented, url, headers, tokenAt } = read;
  if (presented === undefined || presented === token) return;
  read.presented = token;
  if (queryParameter !== undefined) {
    const start = url.indexOf('?') + 1;
    const replace = (pair: string): string =>
      queryValues(`?${pair}`, queryParameter).length === 0 ? pair : `${queryParameter}=${encodeURIComponent(token)}`;
    read.url = url.slice(0, start) + url.slice(start).split('&').map(replace).join('&');
    // `TokenEcho` cannot read a compressed response.
    for (let at = 0; at < headers.length; at += 2)
      if (headers[at]?.toLowerCase() === 'accept-encoding') headers[at + 1] = 'identity';
    return;
  }
  const encode = (text: string): string => (basicUser === undefined ? text : basicCredential(basicUser, text));
  headers[tokenAt] = (headers[tokenAt] as string).slice(0, -encode(presented).length) + encode(token);
}

const MAX_WORDS = 200;

/** Says where a refused request has an accepted token. The text has no value from the request. */
export function findMisplaced(
  url: string,
  raw: readonly string[],
  isToken: (text: string) => boolean,
): string | undefined {
  const words = [...new URLSearchParams(url.split('?')[1]?.replaceAll('+', '%2B')).values()].map(
    (value): [string, string] => ['the query', value],
  );
  for (let at = 0; at < raw.length; at += 2) {
    const [name, value] = [raw[at] as string, raw[at + 1] as string];
    const place = /^[a-z-]{1,24}$/i.test(name) && !isToken(name) ? `the header ${name}` : 'a header';
    if (/^basic /i.test(value))
      words.push(['a Basic password', Buffer.from(value.slice(6), 'base64').toString().replace(/^.*?:/, '')]);
    for (const word of value.split(/[ ,;"]|=(?=[^= ,;"])/, MAX_WORDS)) words.push([place, word]);
  }
  return words.slice(0, MAX_WORDS).find(([, word]) => isToken(word))?.[0];
}

/** CGI, WSGI and PSGI read `_` in a name as `-`. `name` is in lowercase. */
export function isForged(name: string, tokenHeader: string): boolean {
  const plain = name.includes('_') ? name.replaceAll('_', '-') : name;
  return plain === tokenHeader || plain.startsWith('x-rollcall-');
}

const HOP_BY_HOP: ReadonlySet<string> = new Set(['connection', 'keep-alive', 'upgrade', 'http2-settings']);

function noteHeader(read: ReadRequest, name: string, value: string): void {
  if (name === 'user-agent') read.userAgent = value;
  else if (name === 'x-forwarded-for') read.forwardedFor += read.forwardedFor === '' ? value : `, ${value}`;
  else if (name === 'content-length') {
    read.hasBody = value !== '0';
    read.isPlain &&= read.hasBody;
  } else if (name === 'transfer-encoding' || name === 'expect') [read.hasBody, read.isPlain] = [true, false];
}
