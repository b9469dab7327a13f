/** Decides when a front returns the memory of a busy period. V8 alone can keep over 60 MB of it for minutes. */

export interface HeapWatch {
  readonly quietSamples: number;
  /** The size of the heap after it last shrank. */
  readonly shrunkBytes: number;
}

export const SAMPLE_MS = 5_000;
export const NEW_WATCH: HeapWatch = { quietSamples: 0, shrunkBytes: 0 };
/** A twentieth of one core. Shrinking pauses the process, so it waits until few requests would notice. */
const QUIET_CPU_MS = SAMPLE_MS / 20;
const QUIET_SAMPLES = 3;
const SPARE_BYTES = 4 * 1_048_576;

/** `cpuMs` is the processor time since the last sample. */
export function recordSample(watch: HeapWatch, cpuMs: number): HeapWatch {
  return { ...watch, quietSamples: cpuMs < QUIET_CPU_MS ? watch.quietSamples + 1 : 0 };
}

export function hasSpareHeap({ quietSamples, shrunkBytes }: HeapWatch, heapBytes: number): boolean {
  return quietSamples >= QUIET_SAMPLES && heapBytes >= shrunkBytes + SPARE_BYTES;
}
