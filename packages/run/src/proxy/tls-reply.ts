/** Recognizes TLS in the first bytes with which a server answers a ClientHello. */

/** `silent`: the server has sent too little in time, or nothing listens. `other`: it has closed, or sent something else. */
export type HandshakeResult = 'tls' | 'other' | 'silent';

const ALERT = 21;
const HANDSHAKE = 22;
const SERVER_HELLO = 2;
const ALERT_BYTES = 2;
/** The header of a record, and the first byte of its content. */
const NEEDED_BYTES = 6;

/**
 * Returns whether the bytes begin with a ServerHello or a TLS alert, or `undefined` if more bytes are needed.
 * A server sends an alert if it requires a server name, another TLS version or another cipher.
 */
export function isTlsReply(bytes: Buffer): boolean | undefined {
  const [type, major, minor = 0] = bytes;
  if (type !== undefined && type !== ALERT && type !== HANDSHAKE) return false;
  if (bytes.length < NEEDED_BYTES) return undefined;
  if (major !== 3 || minor > 4) return false;
  return type === ALERT ? bytes.readUInt16BE(3) === ALERT_BYTES : bytes[5] === SERVER_HELLO;
}
