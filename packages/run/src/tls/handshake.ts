/** Describes how a server has answered an offer, and decides whether a front can give a caller the same answer. */
import type { KeyObject, X509Certificate } from 'node:crypto';
import { HTTP_PROTOCOLS, type Offer, type Version } from './offer.ts';

/** What the server has chosen and presented. */
export interface Terms {
  readonly version: Version;
  readonly cipher: string;
  readonly group: string | undefined;
  readonly protocol: string | undefined;
  /** Its own certificate comes first. */
  readonly chain: readonly [X509Certificate, ...X509Certificate[]];
  /** The stapled OCSP response. */
  readonly staple: Buffer | undefined;
}

/**
 * `client_certificate`: the server has asked for one, whether or not it requires one.
 * `refused`: it has sent an alert, or something other than TLS. `silent`: it has closed the connection, or is too slow.
 */
export type Handshake =
  | { readonly kind: 'agreed'; readonly terms: Terms }
  | { readonly kind: 'client_certificate' | 'refused' | 'silent' };

/**
 * `terminate`: the front completes the caller's handshake with these terms. `unsupported`: only the server can serve
 * this caller. `challenge`: a certificate authority is validating the server's name, and sends no request (RFC 8737).
 */
export type Verdict =
  | { readonly kind: 'terminate'; readonly terms: Terms; readonly key: KeyObject }
  | { readonly kind: 'unsupported'; readonly reason: string }
  | { readonly kind: 'challenge' | 'refused' | 'silent' };

const ACME_PROTOCOL = 'acme-tls/1';

/** Returns what a front does with a caller whose offer the server has answered like this. */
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

/** Returns a text that is equal for two handshakes if one TLS context can serve both. */
export function describeTerms({ version, cipher, group, protocol, chain, staple }: Terms): string {
  const certificates = chain.map(({ fingerprint256 }) => fingerprint256);
  return JSON.stringify([version, cipher, group, protocol, certificates, staple?.toString('base64')]);
}
