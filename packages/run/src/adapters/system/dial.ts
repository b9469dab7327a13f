/** Opens a connection to the program. */
import { Socket, type SocketConstructorOpts } from 'node:net';
import type { Address } from '../../plan.ts';

/** The result emits `connect` or `error`. */
export function dial(to: Address, options: SocketConstructorOpts = {}): Socket {
  const create = (given: SocketConstructorOpts): Socket => new Socket({ ...options, ...given });
  return to.relay ? to.relay(create) : create({}).connect(to);
}

/** Opens a connection for requests, with TLS if the program terminates it. That one also emits `secureConnect`. */
export function dialHttp(to: Address, protocol: 'http/1.1' | 'h2'): Socket {
  return to.tls?.connect(protocol) ?? dial(to);
}
