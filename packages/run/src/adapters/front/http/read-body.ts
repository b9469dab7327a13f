/** Reads the bodies in which the secret may be. Their senders have proven nothing yet, so size and time are limited. */
import type { Readable } from 'node:stream';

export const BODY_BYTES = 4_194_304;
const ALL_BYTES = 32 * BODY_BYTES;
/** No larger than a head, so that large uploads cannot lock ordinary requests out. */
const SMALL_BYTES = 65_536;
/** Each costs memory, however short it is. */
const MOST_CHUNKS = 16_384;
const BODY_MS = 60_000;

export class BodyReader {
  #allBytes = 0;

  /**
   * Beyond a limit, `done` gets `undefined`, and the stream keeps its whole body. Call the result once the request has
   * ended, because its bytes count until then. `isFull`: other bodies have taken the room.
   */
  read(stream: Readable, done: (body: string | undefined, isFull?: boolean) => void): () => void {
    const chunks: Buffer[] = [];
    let bytes = 0;
    const stop = (): void => {
      clearTimeout(timer);
      stream.off('data', onData).off('end', onEnd);
    };
    const giveUp = (isFull = false): void => {
      stop();
      stream.pause().unshift(Buffer.concat(chunks.splice(0)));
      done(undefined, isFull);
    };
    const onData = (chunk: Buffer): void => {
      chunks.push(chunk);
      bytes += chunk.length;
      this.#allBytes += chunk.length;
      if (bytes > BODY_BYTES || chunks.length > MOST_CHUNKS) giveUp();
      else if (bytes > SMALL_BYTES && this.#allBytes > ALL_BYTES) giveUp(true);
    };
    const onEnd = (): void => {
      stop();
      done(Buffer.concat(chunks.splice(0)).toString('latin1'));
    };
    const timer = setTimeout(giveUp, BODY_MS);
    stream.on('data', onData).on('end', onEnd);
    return () => {
      stop();
      this.#allBytes -= bytes;
      bytes = 0;
    };
  }
}
