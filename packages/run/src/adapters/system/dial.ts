/** Opens a connection to the program. */
import { Socket, type SocketConstructorOpts } from 'node:net';
import type { Address } from '../../plan.ts';

/** The result emits `connect` or `error`. */
export function dial(to: Address, options: SocketConstructorOpts = {}): Socket {
  return dialWith(to, (given) => new Socket({ ...options, ...given }));
}

export function dialWith<Kind extends Socket>(to: Address, create: (options: SocketConstructorOpts) => Kind): Kind {
  return to.relay ? to.relay(create) : create({}).connect(to);
}
