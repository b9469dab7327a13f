/** Sends one HTTP request to the hub on a new connection, over a Unix socket or over TLS with a pinned key. */
import { createHash, timingSafeEqual, X509Certificate } from 'node:crypto';
import { request as httpRequest } from 'node:http';
import type { TLSSocket } from 'node:tls';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { exchange, readAnswer } from '@rollcall/platforms/internal/exchange';
import { describeHopFailure } from '@rollcall/protocol';
import { HandshakeAborted } from '../hub/connect-failure.ts';
import type { HubAddress, SendRequest, SocketAnswer, SocketRequest } from '../ports.ts';

export const sendToHub: SendRequest = async (request) => {
  const { to } = request;
  if (to.kind === 'socket') return send(request, { socketPath: to.path, agent: false });
  const socket = await connectToHub(to, request.signal);
  return send(request, { createConnection: () => socket }).finally(() => socket.destroy());
};

async function send(
  { method, path, headers, body, maxBytes, signal }: SocketRequest,
  // Node ignores `createConnection` whenever `agent` is set, even to `false`.
  transport: { readonly socketPath: string; readonly agent: false } | { readonly createConnection: () => TLSSocket },
): Promise<SocketAnswer> {
  const own = { ...headers, host: 'rollcall', connection: 'close' };
  const request = httpRequest({ ...transport, method, path, headers: own, maxHeaderSize: limits.headerBytes });
  const answer = await exchange(request, {
    signal,
    send: () => request.end(body),
    read: (response) => readAnswer(response, maxBytes),
  });
  return { status: answer.status, contentType: answer.headers['content-type'] ?? '', body: answer.body };
}

/**
 * Opens a TLS connection and verifies the peer's key before any request is written, so the token never goes to an
 * impostor. Certificate authorities are ignored. Sessions are never resumed, because a resumed session has no
 * certificate.
 */
async function connectToHub(
  { host, port, spki }: Extract<HubAddress, { kind: 'tls' }>,
  signal: AbortSignal,
): Promise<TLSSocket> {
  const { dialHub, HopError } = await import('@rollcall/protocol/adapters/dial-hub');
  try {
    return await dialHub(
      { host, port },
      { verify: spki === 'anyone' ? spki : (socket) => assertHub(socket, spki), signal },
    );
  } catch (error) {
    if (error instanceof HopError) throw describeHopFailure(error);
    throw (error as NodeJS.ErrnoException).code === 'ECONNRESET'
      ? new HandshakeAborted('closed during the TLS handshake')
      : error;
  }
}

function assertHub(socket: TLSSocket, known: readonly Uint8Array[]): void {
  const { raw } = socket.getPeerCertificate();
  if (raw === undefined) throw new RollcallError('hub_untrusted', { reason: 'no certificate' });
  const spki = new X509Certificate(raw).publicKey.export({ format: 'der', type: 'spki' });
  const shown = createHash('sha256').update(spki).digest();
  const isKnown = known.some((hash) => hash.length === shown.length && timingSafeEqual(hash, shown));
  if (!isKnown) {
    throw new RollcallError('hub_untrusted', {
      reason: 'its key does not match',
      hint: 'The request was not sent. Compare your hub-root file with the output of `rollcall hub status` on the hub’s machine.',
    });
  }
}
