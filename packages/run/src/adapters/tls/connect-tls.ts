/**
 * Opens TLS connections from a front (the proxy that receives a server's connections) to a server that terminates TLS
 * itself: to learn how the server answers an offer, or to send it requests. An "offer" is what a client proposes in its
 * ClientHello: the server name, protocols, TLS versions, ciphers and groups.
 */
import type { X509Certificate } from 'node:crypto';
import { Socket } from 'node:net';
import { type ConnectionOptions, connect, type EphemeralKeyInfo, type TLSSocket } from 'node:tls';
import type { Address } from '../../plan.ts';
import type { Handshake, Terms } from '../../tls/handshake.ts';
import { GROUPS, type Offer, type Version } from '../../tls/offer.ts';
import { clientContextOf } from './contexts.ts';

const MAX_CHAIN = 16;

/**
 * Performs a handshake with this offer, closes the connection without sending data, and resolves to the server's
 * response. Resolves to `silent` after `timeoutMs`, and never rejects. It does not verify the certificate.
 */
export function askHandshake(to: Address, offer: Offer, timeoutMs: number): Promise<Handshake> {
  const { promise, resolve } = Promise.withResolvers<Handshake>();
  let socket: TLSSocket;
  try {
    socket = open(to, offer, { requestOCSP: true });
  } catch {
    return Promise.resolve({ kind: 'refused' });
  }
  const timer = setTimeout(() => socket.destroy(), timeoutMs).unref();
  let staple: Buffer | undefined;
  // Detects a request for a client certificate: a client has shared signature algorithms only after a
  // CertificateRequest. With TLS 1.2, a server that requires a certificate fails the handshake, so the last chance to
  // detect the request is when the keys are derived (the `keylog` event).
  const checkForRequest = (): void => {
    if (!socket.destroyed && socket.getSharedSigalgs().length > 0) resolve({ kind: 'client_certificate' });
  };
  socket
    .on('keylog', checkForRequest)
    .on('OCSPResponse', (response: Buffer | null) => {
      staple = response ?? undefined;
    })
    .once('secureConnect', () => {
      checkForRequest();
      const terms = readTerms(socket, staple);
      resolve(terms === undefined ? { kind: 'refused' } : { kind: 'agreed', terms });
      socket.resume().end();
    })
    .on('error', ({ code = '' }: NodeJS.ErrnoException) => resolve({ kind: isRefusal(code) ? 'refused' : 'silent' }))
    .once('close', () => {
      clearTimeout(timer);
      resolve({ kind: 'silent' });
    });
  return promise;
}

/**
 * Returns a connection that emits `secureConnect` only if `isTrusted` accepts the server's certificate. Otherwise it
 * fails with `ERR_SERVER_KEY` before any application data is sent. `protocol` is the only ALPN protocol that it offers.
 */
export function connectTrusted(
  to: Address,
  offer: Offer,
  protocol: string | undefined,
  isTrusted: (certificate: X509Certificate) => boolean,
): TLSSocket {
  const socket = open(to, offer, { ALPNProtocols: protocol === undefined ? [] : [protocol] });
  const emit = socket.emit.bind(socket) as (event: string, ...args: unknown[]) => boolean;
  // Intercept `emit`, because `checkServerIdentity` runs only for a chain with a trusted root, and an event listener
  // could not prevent the other listeners from running.
  socket.emit = (event: string, ...args: unknown[]): boolean => {
    if (event !== 'secureConnect') return emit(event, ...args);
    const certificate = socket.getPeerX509Certificate();
    if (certificate !== undefined && isTrusted(certificate)) return emit(event, ...args);
    socket.destroy(Object.assign(new Error('the server uses a different TLS key'), { code: 'ERR_SERVER_KEY' }));
    return false;
  };
  return socket;
}

function open(to: Address, offer: Offer, extra: ConnectionOptions): TLSSocket {
  const options = {
    secureContext: clientContextOf(offer),
    ALPNProtocols: [...offer.protocols],
    rejectUnauthorized: false,
    ...extra,
  };
  const { host, port, relay } = to;
  const named = { ...options, servername: offer.name };
  return relay ? relay((given) => connect({ ...named, socket: new Socket(given) })) : connect({ ...named, host, port });
}

function isRefusal(code: string): boolean {
  return code === 'EPROTO' || (code.startsWith('ERR_SSL_') && !code.includes('EOF'));
}

/** Returns what the server chose and presented in the handshake, or `undefined` if it presented no certificate. */
function readTerms(socket: TLSSocket, staple: Buffer | undefined): Terms | undefined {
  const own = socket.getPeerX509Certificate();
  if (own === undefined) return undefined;
  const chain: [X509Certificate, ...X509Certificate[]] = [own];
  for (let next = own.issuerCertificate; next && chain.length < MAX_CHAIN; next = next.issuerCertificate)
    chain.push(next);
  const { name } = (socket.getEphemeralKeyInfo() ?? {}) as Partial<EphemeralKeyInfo>;
  return {
    version: socket.getProtocol() as Version,
    cipher: socket.getCipher().name,
    group: [...GROUPS.values()].find((one) => one.toLowerCase() === name?.toLowerCase()),
    protocol: socket.alpnProtocol || undefined,
    chain,
    staple,
  };
}
