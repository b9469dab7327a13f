/** Turns an offer into the settings of a TLS client, and a server's answer into those of a TLS server. */
import type { KeyObject } from 'node:crypto';
import { createSecureContext, createServer, type SecureContext, type Server } from 'node:tls';
import type { Terms } from '../../tls/handshake.ts';
import type { Offer, Version } from '../../tls/offer.ts';

const HANDSHAKE_MS = 60_000;
const contexts = new WeakMap<Offer, SecureContext>();

/** Returns the context of a client that makes this offer. Throws if OpenSSL cannot make it. */
export function clientContextOf(offer: Offer): SecureContext {
  const { minVersion, maxVersion, ciphers, groups, signatures } = offer;
  const context =
    contexts.get(offer) ??
    createSecureContext({
      // The server is authenticated by its key, so no authority is loaded.
      ca: [],
      minVersion: isObsolete(minVersion) && !isObsolete(maxVersion) ? 'TLSv1.2' : minVersion,
      maxVersion,
      ciphers: ciphers && joinCiphers(ciphers, maxVersion),
      ecdhCurve: groups?.join(':'),
      sigalgs: signatures?.join(':'),
    });
  contexts.set(offer, context);
  return context;
}

/** Returns a server that agrees only to these terms. It does not listen. Throws if OpenSSL rejects the certificate. */
export function createServerWith(terms: Terms, key: KeyObject): Server {
  const { version, cipher, group, protocol, chain, staple } = terms;
  const server = createServer({
    key: key.export({ type: 'pkcs8', format: 'pem' }),
    cert: chain.join(''),
    minVersion: version,
    maxVersion: version,
    ciphers: joinCiphers([cipher], version),
    ecdhCurve: group,
    dhparam: 'auto',
    ALPNProtocols: protocol === undefined ? undefined : [protocol],
    handshakeTimeout: HANDSHAKE_MS,
  });
  if (staple !== undefined) server.on('OCSPRequest', (_certificate, _issuer, respond) => respond(null, staple));
  return server.on('tlsClientError', (_error, socket) => socket.destroy());
}

function isObsolete(version: Version | undefined): boolean {
  return version === 'TLSv1' || version === 'TLSv1.1';
}

/** OpenSSL allows the obsolete versions only at its lowest security level. The server decides whether a caller gets one. */
function joinCiphers(ciphers: readonly string[], version: Version | undefined): string {
  return [...ciphers, ...(isObsolete(version) ? ['@SECLEVEL=0'] : [])].join(':');
}
