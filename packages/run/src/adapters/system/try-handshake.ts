/** Tests whether a server speaks TLS. */
import { Duplex } from 'node:stream';
import { connect } from 'node:tls';
import type { Address } from '../../plan.ts';
import { type HandshakeResult, isTlsReply } from '../../proxy/tls-reply.ts';
import { dial } from './dial.ts';

const HANDSHAKE_MS = 3_000;

/**
 * Sends a ClientHello, and classifies the server's first bytes. Never rejects.
 * The handshake stops there, so the result does not depend on the certificates of either side.
 */
export function tryHandshake(to: Address, timeoutMs: number = HANDSHAKE_MS): Promise<HandshakeResult> {
  const { promise, resolve } = Promise.withResolvers<HandshakeResult>();
  const timer = setTimeout(() => resolve('silent'), timeoutMs);
  const socket = dial(to);
  // The TLS client only writes. Its errors would not reliably tell an alert from another protocol.
  const outgoing = new Duplex({
    read: () => undefined,
    write: (chunk: Buffer, _encoding, done) => void socket.write(chunk, () => done()),
  });
  const client = connect({ socket: outgoing }).on('error', () => undefined);
  let received = Buffer.alloc(0);
  let hasConnected = false;
  socket
    .on('error', () => undefined)
    .once('connect', () => {
      hasConnected = true;
    })
    .on('data', (chunk: Buffer) => {
      received = Buffer.concat([received, chunk]);
      const isTls = isTlsReply(received);
      if (isTls !== undefined) resolve(isTls ? 'tls' : 'other');
    })
    .once('close', () => resolve(hasConnected ? 'other' : 'silent'));
  return promise.finally(() => {
    clearTimeout(timer);
    client.destroy();
    socket.destroy();
  });
}
