/**
 * Decides which HTTP headers the front (the proxy that receives a program's requests) forwards, following RFC 9110,
 * section 7.6.1, and rewrites the headers that describe a request's origin. Header lists alternate names and values,
 * like Node's `rawHeaders`. `secretHeaders` are the lowercase names of the headers that may contain the secret.
 */
import { firstHeader, headerValues } from '../places/place.ts';

export interface RequestHead {
  /** The request's headers, without those that must not reach the program. */
  headers: string[];
  userAgent: string;
  forwardedFor: string;
}

export const FIELD_NAME: RegExp = /^[\w!#$%&'*+.^`|~-]+$/;
export const FIELD_VALUE: RegExp = /^[\t -~\x80-\xff]*$/;
const HOP_BY_HOP: ReadonlySet<string> = new Set([
  'connection',
  'http2-settings',
  'keep-alive',
  'proxy-connection',
  'te',
  'upgrade',
]);
/** Headers that `Connection` cannot remove. Without them, the program could mistake a body for the next request. */
const FRAMING: ReadonlySet<string> = new Set(['content-length', 'transfer-encoding', 'host']);
/** Matches the names of headers that state the caller's address. */
const ADDRESS =
  /^(?:forwarded(?:-for)?|x-(?:original-)?forwarded(?:-for)?|(?:x-real|(?:x-|x-cluster-|true-|fastly-)?client|cf-connecting)-ip)$/;

/** Returns the lowercase names of the hop-by-hop headers: the standard ones, and those that `Connection` lists. */
export function connectionHeaders(headers: readonly string[]): ReadonlySet<string> {
  const values = headerValues(headers, 'connection').filter(([value]) => value !== 'keep-alive' && value !== 'close');
  if (values.length === 0) return HOP_BY_HOP;
  const named = values.flatMap(([value]) => value.split(',').map((name) => name.trim().toLowerCase()));
  return new Set([...HOP_BY_HOP, ...named.filter((name) => !FRAMING.has(name))]);
}

/** Returns the headers without the hop-by-hop ones. */
export function endToEnd(raw: readonly string[]): string[] {
  const dropped = connectionHeaders(raw);
  return raw.filter((_, at) => !dropped.has((raw[at - (at % 2)] as string).toLowerCase()));
}

/**
 * Returns the request headers to forward, and the values of `User-Agent` and `X-Forwarded-For`. Drops hop-by-hop
 * headers, `X-Rollcall-*` headers, and variants of a secret header that are spelled with underscores.
 */
export function readHead(raw: readonly string[], secretHeaders: readonly string[]): RequestHead {
  const head: RequestHead = { headers: [], userAgent: '', forwardedFor: '' };
  const dropped = connectionHeaders(raw);
  for (let at = 0; at < raw.length; at += 2) {
    const name = (raw[at] as string).toLowerCase();
    const value = raw[at + 1] as string;
    if (dropped.has(name) || (!secretHeaders.includes(name) && isForged(name, secretHeaders))) continue;
    if (name === 'user-agent') head.userAgent = value;
    else if (name === 'x-forwarded-for') head.forwardedFor += head.forwardedFor === '' ? value : `, ${value}`;
    head.headers.push(raw[at] as string, value);
  }
  return head;
}

/**
 * Returns whether the program could read the lowercase `name` as a secret header or an `X-Rollcall-*` header. CGI, WSGI
 * and PSGI treat `_` in a name as `-`.
 */
function isForged(name: string, secretHeaders: readonly string[]): boolean {
  const plain = name.includes('_') ? name.replaceAll('_', '-') : name;
  return secretHeaders.includes(plain) || plain.startsWith('x-rollcall-');
}

/**
 * Returns the trailers of a request that may be forwarded, as pairs. Drops those that could carry a credential or state
 * the request's origin, because some programs merge trailers into the headers, which were checked earlier.
 */
export function requestTrailers(raw: readonly string[], secretHeaders: readonly string[]): [string, string][] {
  return pairsOf(endToEnd(raw)).filter(([name]) => {
    const plain = name.toLowerCase().replaceAll('_', '-');
    return (
      !isForged(plain, [...secretHeaders, 'authorization', 'cookie']) &&
      !ADDRESS.test(plain) &&
      !plain.startsWith('x-forwarded-')
    );
  });
}

/** The address that RFC 7600 reserves for a sender whose address is unknown. */
const NO_ADDRESS = '192.0.0.8';

export interface Origin {
  readonly address: string;
  readonly isEncrypted: boolean;
  /** Whether the request came through a trusted proxy, whose other `X-Forwarded-*` headers are then kept. */
  readonly isRelayed: boolean;
}

/**
 * Returns the headers with the request's own statements about its origin replaced by `X-Forwarded-For`, `X-Real-IP`,
 * `X-Forwarded-Proto` and `Forwarded` from the front. If a loopback caller states a different address, the request is
 * attributed to 192.0.0.8 (unknown).
 */
export function withOrigin(headers: readonly string[], { address: known, isEncrypted, isRelayed }: Origin): string[] {
  // The remote callers of a local proxy that is not configured as trusted must not appear to be local callers.
  const isFromUntrustedLocalProxy =
    /^(?:127\.|::1$)/.test(known) &&
    pairsOf(headers).some(([name, value]) => ADDRESS.test(name.toLowerCase()) && value !== known);
  const address = isFromUntrustedLocalProxy ? NO_ADDRESS : known;
  const kept = pairsOf(headers).filter(([name]) => {
    const plain = name.toLowerCase().replaceAll('_', '-');
    return !ADDRESS.test(plain) && (!plain.startsWith('x-forwarded-') || (isRelayed && !name.includes('_')));
  });
  const relayed = kept.find(([name]) => /^x-forwarded-proto$/i.test(name))?.[1];
  const reportedScheme = relayed ?? (isRelayed ? forwardedParameter(headers, 'proto') : undefined);
  const scheme = (reportedScheme?.startsWith('https') ?? isEncrypted) ? 'https' : 'http';
  if (relayed === undefined) kept.push(['X-Forwarded-Proto', scheme]);
  const node = address.includes(':') ? `"[${address}]"` : address;
  // Include the host: if Spring finds `Forwarded`, it ignores `X-Forwarded-Host`, `X-Forwarded-Port` and the port in
  // `Host`.
  const host = requestedHost(headers, isRelayed);
  const forwarded = `for=${node};proto=${scheme}${host && `;host=${host.includes(':') ? `"${host}"` : host}`}`;
  return [...kept.flat(), 'X-Forwarded-For', address, 'X-Real-IP', address, 'Forwarded', forwarded];
}

/**
 * Returns the host and port that the caller requested. Returns an empty string for anything but a plain host, which
 * could inject parameters into `Forwarded`.
 */
function requestedHost(headers: readonly string[], isRelayed: boolean): string {
  const relayed = (name: string): string | undefined =>
    isRelayed ? firstHeader(headers, name)?.split(',')[0]?.trim() : undefined;
  // A proxy that sets only `X-Forwarded-*` passes on the caller's own `Forwarded`, so that header comes second.
  const host =
    relayed('x-forwarded-host') ??
    (isRelayed ? forwardedParameter(headers, 'host') : undefined) ??
    firstHeader(headers, ':authority') ??
    firstHeader(headers, 'host');
  const [, name = '', own] = /^([\w.-]+|\[[\da-f:.]+\])(?::(\d{1,5}))?$/i.exec(host ?? '') ?? [];
  const port = /^\d{1,5}$/.exec(relayed('x-forwarded-port') ?? '')?.[0] ?? own;
  return name && port ? `${name}:${port}` : name;
}

/** Returns a parameter from the first element of `Forwarded`, which describes the original caller's request. */
function forwardedParameter(headers: readonly string[], name: 'host' | 'proto'): string | undefined {
  const [first = ''] = firstHeader(headers, 'forwarded')?.split(',') ?? [];
  return new RegExp(`(?:^|;) *${name}="?([^;" ]+)`, 'i').exec(first)?.[1];
}

/** Returns whether each name and value is valid in HTTP/1. A lenient parser accepts fields that are not. */
export function isWritable(raw: readonly string[]): boolean {
  return raw.every((text, at) => (at % 2 === 0 ? FIELD_NAME : FIELD_VALUE).test(text));
}

/** Returns the headers without those called `name`, which must be in lowercase. */
export function withoutHeader(headers: readonly string[], name: string): string[] {
  return headers.filter((_, at) => headers[at - (at % 2)]?.toLowerCase() !== name);
}

/** Converts a list of alternating names and values to pairs. */
export function pairsOf(raw: readonly string[]): [string, string][] {
  const pairs: [string, string][] = [];
  for (let at = 0; at < raw.length; at += 2) pairs.push([raw[at] as string, raw[at + 1] as string]);
  return pairs;
}
