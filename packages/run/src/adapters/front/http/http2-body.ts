/** The body that arrives on a stream of HTTP/2. Node emits `end` also after a reset, so this tells the two apart. */
import type { Http2Stream } from 'node:http2';

export class Http2Body {
  /** The sender has ended it, although a part may still be unread. */
  isWhole: boolean;
  readonly #stream: Http2Stream;
  #isPassing = false;

  constructor(stream: Http2Stream, isWhole: boolean) {
    this.#stream = stream;
    this.isWhole = isWhole;
    const push = stream.push.bind(stream);
    stream.push = (chunk: Buffer | null) => {
      // After a reset, Node closes the stream first.
      if (chunk === null && !stream.closed) {
        this.isWhole = true;
        // The unread part would be lost with the sender's connection. It fits into one window.
        if (this.#isPassing) stream.resume();
      }
      return push(chunk);
    };
  }

  /** `write` returns false if the next chunk should wait for the receiver's `drain`. */
  passTo(receiver: Http2Stream, write: (chunk: Buffer) => boolean, onWhole: () => void): void {
    const stream = this.#stream;
    this.#isPassing = true;
    receiver.on('drain', () => stream.resume());
    stream.on('data', (chunk: Buffer) => write(chunk) || this.isWhole || stream.pause()).resume();
    // An empty body ends without being read.
    if (stream.readableEnded && this.isWhole) onWhole();
    else stream.on('end', () => this.isWhole && onWhole());
  }
}
