/** What `service connect` needs to find out whether a port can be diverted, and to start a front. */
export { type ListenerOptions, readListenerOptions } from '../adapters/divert/sockets.ts';
export { type DiversionFailure, tryDiversion } from '../adapters/divert/try-diversion.ts';
export { frontCommand } from '../adapters/launch.ts';
