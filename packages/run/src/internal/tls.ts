/** What `service connect` needs to examine a server that terminates TLS itself. */
export { tryHandshake } from '../adapters/system/try-handshake.ts';
export { askHandshake } from '../adapters/tls/connect-tls.ts';
export type { Handshake } from '../tls/handshake.ts';
export type { Offer } from '../tls/offer.ts';
export { parseKey } from '../tls/server-keys.ts';
