/**
 * Lets the proxy receive a response that the program sends before it has read the whole request, such as 401 or 413 for
 * an upload. Such a program usually closes the connection too, so the proxy's next write fails. Node would then destroy
 * the socket, although the response still waits in the kernel.
 */
import { Socket } from 'node:net';

type OnWritten = (error?: Error | null) => void;

const { _write: write, _writev: writeAll } = Socket.prototype;

const writers: Pick<Socket, '_write' | '_writev'> = {
  _write(this: Socket, chunk, encoding, onWritten) {
    write.call(this, chunk, encoding, delayReset(this, onWritten));
  },
  _writev(this: Socket, chunks, onWritten) {
    writeAll?.call(this, chunks, delayReset(this, onWritten));
  },
};

/** Makes `socket` report a write to a closed connection only after all received data has been read, and returns it. */
export function readBeforeFailing(socket: Socket): Socket {
  return Object.assign(socket, writers);
}

/**
 * Returns whether the program has reset the connection. Check this when the input ends. The kernel reports a reset only
 * once, so after a write has failed, the input seems to end normally.
 */
export function wasReset(socket: Socket | undefined): boolean {
  return (socket?.errored as NodeJS.ErrnoException | null | undefined)?.code === 'ECONNRESET';
}

function delayReset(socket: Socket, onWritten: OnWritten): OnWritten {
  return (error?: NodeJS.ErrnoException | null) => {
    const isClosedByPeer = error?.code === 'EPIPE' || error?.code === 'ECONNRESET';
    if (isClosedByPeer && socket.readable) socket.prependOnceListener('end', () => onWritten(error));
    else onWritten(error);
  };
}
