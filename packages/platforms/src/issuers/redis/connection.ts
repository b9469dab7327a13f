/** One short connection to Redis or Valkey. */
import { addAbortListener } from 'node:events';
import type { ConnectionOptions } from 'node:tls';
// The whole client has 1.5 MB of commands, and chooses by itself how to log in.
import { Decoder } from '@redis/client/dist/lib/RESP/decoder.js';
import type { Clock } from '@rollcall/core/ports';
import { findServerAddress } from '../../adapters/compose-server.ts';
import { connectDirectly } from '../../adapters/dial.ts';
import type { ServerAddress } from '../../database-settings.ts';

/** `ACL LOG` groups refusals by the command as it was spelled. So Rollcall's tests never hide a caller, or pass for one. */
export const OWN_AUTH = 'aUtH';

const MOST_BYTES = 64 * 1024 * 1024;

export interface Target extends ServerAddress {
  readonly user: string;
  readonly password: string;
  /** The Compose service that `host` stands for. */
  readonly container?: string | undefined;
  readonly tls?: ConnectionOptions | undefined;
}

export interface Bounds {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  readonly clock: Clock;
}

export interface Connection {
  readonly ip: string | undefined;
  send<Reply = string>(...words: string[]): Promise<Reply>;
  close(): void;
}

export function isRefusal(error: unknown): boolean {
  return error instanceof Error && error.message.startsWith('WRONGPASS');
}

/** Connects and logs in. A host that starts with `/` is a Unix socket. The timeout is for the whole connection. */
export async function logIn(
  { host, port, container, tls, user, password }: Target,
  { timeoutMs, signal, clock }: Bounds,
): Promise<Connection> {
  // Only containers can resolve the name of a service. A certificate must still have that name.
  const socket =
    container === undefined
      ? connectDirectly({ host, port }, tls)
      : connectDirectly({ host: await findServerAddress(container), port }, tls && { ...tls, servername: host });
  const waiting: { resolve(reply: never): void; reject(error: Error): void }[] = [];
  let failure: Error | undefined;
  const fail = (error: Error): void => {
    failure ??= error;
    cancelTimer();
    listener[Symbol.dispose]();
    socket.destroy();
    for (const { reject } of waiting.splice(0)) reject(failure);
  };
  const close = (): void => fail(new Error('the connection was closed'));
  const cancelTimer = clock.after(timeoutMs, () => fail(new Error(`no answer within ${timeoutMs} ms`)));
  const listener = addAbortListener(signal, close);
  const decoder = new Decoder({
    onReply: (reply) => waiting.shift()?.resolve(reply as never),
    // An error about an unknown command repeats the arguments, which can be a password.
    onErrorReply: ({ message }) => waiting.shift()?.reject(new Error(message.split(', with args')[0])),
    onPush: () => undefined,
    getTypeMapping: () => ({}),
  });
  socket.on('error', fail).on('close', close);
  socket.on('data', (chunk) => {
    try {
      if (socket.bytesRead > MOST_BYTES) fail(new Error('the response is too long'));
      else decoder.write(chunk);
    } catch {
      fail(new Error('the response is not a valid Redis reply'));
    }
  });

  const send = <Reply>(...words: string[]): Promise<Reply> =>
    new Promise((resolve, reject) => {
      if (failure !== undefined) throw failure;
      waiting.push({ resolve, reject });
      // Commands that are sent together share a packet, so the server runs them without a pause.
      socket.cork();
      queueMicrotask(() => socket.uncork());
      socket.write(`*${words.length}\r\n${words.map((word) => `$${Buffer.byteLength(word)}\r\n${word}\r\n`).join('')}`);
    });
  try {
    await send(OWN_AUTH, user, password);
  } catch (error) {
    close();
    throw error;
  }
  return { ip: socket.remoteAddress, send, close };
}
