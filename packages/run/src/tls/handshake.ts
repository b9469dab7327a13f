/**
 * Describes how a server that terminates TLS has answered an "offer" (the content of a caller's ClientHello), and
 * decides whether the front (the proxy that receives the server's connections) can give the caller the same answer.
 */
import type { KeyObject, X509Certificate } from 'node:crypto';
import { HTTP_PROTOCOLS, type Offer, type Version } from './offer.ts';

/** The parameters that the server chose in a handshake, and the certificates that it presented. */
export interface Terms {
  readonly version: Version;
  readonly cipher: string;
  readonly group: string | undefined;
  readonly protocol: string | undefined;
  /** The certificate chain, beginning with the server's own certificate. */
  readonly chain: readonly [X509Certificate, ...X509Certificate[]];
  /** The stapled OCSP response. */
  readonly staple: Buffer | undefined;
}

/**
 * The result of a handshake with the server. `client_certificate`: the server asked for a client certificate, whether
 * or not it requires one. `refused`: it sent an alert, or something other than TLS. `silent`: it closed the connection,
 * or did not answer in time.
 */
export type Handshake =
  | { readonly kind: 'agreed'; readonly terms: Terms }
  | { readonly kind: 'client_certificate' | 'refused' | 'silent' };

/**
 * What the front does with a caller. `terminate`: it completes the caller's handshake with these terms. `unsupported`:
 * only the server can serve this caller. `challenge`: the caller is a certificate authority that validates the server's
 * name, and sends no request (RFC 8737). `refused` and `silent` are as in `Handshake`.
 */
export type Verdict =
  | { readonly kind: 'terminate'; readonly terms: Terms; readonly key: KeyObject }
  | { readonly kind: 'unsupported'; readonly reason: string }
  | { readonly kind: 'challenge' | 'refused' | 'silent' };

const ACME_PROTOCOL = 'acme-tls/1';

/**
 * Returns what the front does with a caller whose offer the server answered with `handshake`. The result is
 * `unsupported` if the server asks for a client certificate, chooses a protocol other than HTTP, or presents a
 * certificate for which `findKey` has no key. An ACME challenge is refused if its offer lists further protocols.
 */
export function evaluateHandshake(
  offer: Offer,
  handshake: Handshake,
  findKey: (certificate: X509Certificate) => KeyObject | undefined,
): Verdict {
  if (handshake.kind === 'client_certificate') return { kind: 'unsupported', reason: 'asks for a client certificate' };
  if (handshake.kind !== 'agreed') return { kind: handshake.kind };
  const { terms } = handshake;
  if (terms.protocol === ACME_PROTOCOL) return { kind: offer.protocols.length === 1 ? 'challenge' : 'refused' };
  if (terms.protocol !== undefined && !HTTP_PROTOCOLS.includes(terms.protocol))
    return { kind: 'unsupported', reason: 'chooses a protocol other than HTTP' };
  const key = findKey(terms.chain[0]);
  if (key === undefined) return { kind: 'unsupported', reason: 'has a certificate that does not belong to --tls-key' };
  return { kind: 'terminate', terms, key };
}

/** Returns a cache key that is equal for two handshakes if one TLS context can serve both. */
export function describeTerms({ version, cipher, group, protocol, chain, staple }: Terms): string {
  const certificates = chain.map(({ fingerprint256 }) => fingerprint256);
  return JSON.stringify([version, cipher, group, protocol, certificates, staple?.toString('base64')]);
}
