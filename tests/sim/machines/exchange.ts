/** Requests to the hub and their outcomes as plain values, which the network can delay, duplicate and record. */
import type { TransportAnswer, TransportRequest } from '@rollcall/core/ports';

export interface Request {
  /** The name of the sending machine. The hub sees it as the remote address. */
  readonly from: string;
  /** The name of the replica that gets the request. By default, any replica may. */
  readonly to?: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  /** Shared tokens, one per header line. */
  readonly tokens: readonly string[];
  readonly body: Uint8Array;
  /** Contains the digest of the heartbeat's body. Remove this field if you change the body. */
  readonly report?: TransportRequest['report'];
  /** The client certificate in DER. The sender has its private key. */
  readonly certificate?: Uint8Array | undefined;
  /** Sends a wake-up back over the connection of this request. */
  readonly wake?: (() => void) | undefined;
}

export type Outcome =
  | { readonly kind: 'answered'; readonly answer: TransportAnswer }
  | { readonly kind: 'failed'; readonly code: 'hub_unreachable' | 'hub_untrusted' };

export function toRequest(
  from: string,
  { path, headers, tokens, body, report, certificate }: TransportRequest,
): Request {
  return {
    from,
    path,
    headers,
    tokens: tokens ?? [],
    body: body ?? new Uint8Array(),
    report,
    certificate: certificate?.chain[0],
  };
}

export function readJson(bytes: Uint8Array): unknown {
  return JSON.parse(Buffer.from(bytes).toString('utf8'));
}

/** A join or a key proof names its host in the body instead of a header. */
export function claimedHost(request: Request): string | undefined {
  if (request.path !== '/v1/join' && request.path !== '/v1/key-proof') return undefined;
  const { host } = readJson(request.body) as { host?: unknown };
  return typeof host === 'string' ? host : undefined;
}
