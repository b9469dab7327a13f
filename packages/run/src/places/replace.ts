/** Gives a request the version that the program has. */
import { type Finding, headerValues, type RequestText, type Spot } from './place.ts';
import { TokenEcho } from './token-echo.ts';

export interface Replaced extends RequestText {
  /** Set if anything was replaced. */
  readonly echo?: TokenEcho;
}

export interface Replacement {
  readonly token: string;
  /** It may be newer than the caller's version, so the caller must not learn it. */
  readonly isNewer: boolean;
}

/** The echo cannot read what these let the program compress. */
const COMPRESSION = /^(?:accept-encoding|grpc-accept-encoding|sec-websocket-extensions)$/i;

export function replaceSecret(
  request: RequestText,
  findings: readonly Finding[],
  versionFor: (version: number) => Replacement,
): Replaced {
  const edits = [];
  for (const { spot, proof } of findings) {
    const { token, isNewer } = versionFor(proof.version);
    const sent = proof.withToken(token);
    if (sent !== proof.presented) edits.push({ spot, sent, presented: proof.presented, token, isNewer });
  }
  if (edits.length === 0) return request;

  const original = (part: Spot['part']): string =>
    (typeof part === 'number' ? request.headers[part] : request[part]) ?? '';
  const written = new Map<Spot['part'], { text: string; end: number }>();
  const swaps = new Map<string, string>();
  for (const { spot, sent, presented, token, isNewer } of edits.sort((a, b) => a.spot.start - b.spot.start)) {
    const { text, end } = written.get(spot.part) ?? { text: '', end: 0 };
    // Two places can name the same spot.
    if (spot.start < end) continue;
    const stretch = spot.encode(spot.text.slice(0, -presented.length) + sent);
    written.set(spot.part, { text: text + original(spot.part).slice(end, spot.start) + stretch, end: spot.end });
    swaps.set(sent, presented);
    // The bearer of a signature may have no key at all, so it gets none back.
    if (isNewer && sent !== token) swaps.set(token, 'x'.repeat(token.length));
    if (!stretch.includes(sent)) swaps.set(stretch, spot.encode(spot.text));
  }
  const edited = (part: Spot['part']): string => {
    const done = written.get(part);
    return done === undefined ? original(part) : done.text + original(part).slice(done.end);
  };
  const body = request.body && edited('body');
  const headers = request.headers.map((_, at) => edited(at));
  if (body) for (const [, at] of headerValues(headers, 'content-length')) headers[at] = String(body.length);
  // A caller follows links. But one who saves a changed document would store its newer version for others to read.
  const filtersBody = edits.some(({ spot, isNewer }) => isNewer || spot.part === 'url');
  return {
    url: edited('url'),
    headers: filtersBody ? withoutCompression(headers) : headers,
    body,
    echo: new TokenEcho(swaps, filtersBody),
  };
}

function withoutCompression(headers: readonly string[]): string[] {
  const kept: string[] = [];
  for (let at = 0; at < headers.length; at += 2) {
    const name = headers[at] as string;
    if (!COMPRESSION.test(name)) kept.push(name, headers[at + 1] as string);
    else if (/encoding$/i.test(name)) kept.push(name, 'identity');
  }
  return kept;
}
