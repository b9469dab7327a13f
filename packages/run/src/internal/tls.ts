/** What `service connect` needs to recognize a server that terminates TLS itself. */
export { tryHandshake } from '../adapters/system/try-handshake.ts';
