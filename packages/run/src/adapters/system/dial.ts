/** Opens a connection to the program. */
import { Socket, type SocketConstructorOpts } from 'node:net';
import type { Address } from '../../plan.ts';

const READ_BYTES = 262_144;
/** All sockets of `dialReading` read into this. */
let readBuffer: Buffer | undefined;

/** The result emits `connect` or `error`. */
export function dial(to: Address, options: SocketConstructorOpts = {}): Socket {
  const create = (given: SocketConstructorOpts): Socket => new Socket({ ...options, ...given });
  return to.relay ? to.relay(create) : create({}).connect(to);
}

/**
 * Opens a connection that calls `read` in place of emitting `data`, which saves an allocation for each read.
 * The bytes are valid only during that call. `pause` takes effect at once.
 */
export function dialReading(to: Address, read: (bytes: Buffer) => void, options: SocketConstructorOpts = {}): Socket {
  readBuffer ??= Buffer.allocUnsafeSlow(READ_BYTES);
  const buffer = readBuffer;
  const callback = (count: number): boolean => {
    read(buffer.subarray(0, count));
    return true;
  };
  return dial(to, { ...options, onread: { buffer, callback } });
}

/** Opens a connection for requests, with TLS if the program terminates it. That one also emits `secureConnect`. */
export function dialHttp(to: Address, protocol: 'http/1.1' | 'h2'): Socket {
  return to.tls?.connect(protocol) ?? dial(to);
}
