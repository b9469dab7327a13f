/** Copies bytes for a write that may finish later. Allocating a large buffer for each write would cost more than the write. */

/** The sizes of reused buffers are powers of two between these. */
const SMALLEST_BYTES = 16_384;
const LARGEST_BYTES = 262_144;
const MAX_SPARE_BYTES = 2_097_152;

const spares = new Map<number, Buffer[]>();
let spareBytes = 0;

/**
 * Calls `write` with a copy of `bytes`, and returns its result. `write` must call `done` only when nothing reads the
 * copy any more. If it never does, the garbage collector frees the copy.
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
    if (isLent) keep(buffer);
    isLent = false;
  });
}

function keep(buffer: Buffer): void {
  // Otherwise the sizes of earlier traffic would occupy the room forever.
  if (spareBytes + buffer.length > MAX_SPARE_BYTES) {
    spares.clear();
    spareBytes = 0;
  }
  spares.set(buffer.length, [...(spares.get(buffer.length) ?? []), buffer]);
  spareBytes += buffer.length;
}
