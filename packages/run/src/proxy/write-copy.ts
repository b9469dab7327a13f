/**
 * Copies bytes for a socket write that may complete later, so that the front (the proxy that forwards a program's
 * traffic) can reuse its read buffer. Large copies come from a pool, because allocating a buffer for each write would
 * cost more than the write itself.
 */

/** The sizes of pooled buffers are the powers of two from `SMALLEST_BYTES` to `LARGEST_BYTES`. */
const SMALLEST_BYTES = 16_384;
const LARGEST_BYTES = 262_144;
const MAX_SPARE_BYTES = 2_097_152;

const spares = new Map<number, Buffer[]>();
let spareBytes = 0;

/**
 * Calls `write` with a copy of `bytes`, and returns its result. For a pooled copy, `write` also receives `done`, which
 * it must call only when nothing reads the copy anymore. If it never does, the garbage collector frees the copy.
 */
export function writeCopy<Result>(bytes: Buffer, write: (copy: Buffer, done?: () => void) => Result): Result {
  if (bytes.length <= SMALLEST_BYTES / 2 || bytes.length > LARGEST_BYTES) return write(Buffer.from(bytes));
  const size = 2 ** (32 - Math.clz32(bytes.length - 1));
  const spare = spares.get(size)?.pop();
  if (spare !== undefined) spareBytes -= size;
  const buffer = spare ?? Buffer.allocUnsafeSlow(size);
  buffer.set(bytes);
  let isLent = true;
  return write(buffer.subarray(0, bytes.length), () => {
    // A second call must not give one buffer to two connections.
    if (isLent) returnToPool(buffer);
    isLent = false;
  });
}

function returnToPool(buffer: Buffer): void {
  // Empty a full pool, because buffers in the sizes of earlier traffic would otherwise occupy it forever.
  if (spareBytes + buffer.length > MAX_SPARE_BYTES) {
    spares.clear();
    spareBytes = 0;
  }
  spares.set(buffer.length, [...(spares.get(buffer.length) ?? []), buffer]);
  spareBytes += buffer.length;
}
