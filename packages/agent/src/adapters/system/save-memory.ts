/**
 * V8's machine-code compilers and its spare heap add about 20 MB of resident memory, and only help a busy agent. The
 * single executable starts agents in the interpreter (scripts/package/loader.cjs,
 * docs/design/packaging.md#the-executable).
 */
import { isSea } from 'node:sea';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { fitHeapToLoad, shrinkHeap } from '@rollcall/protocol/internal/heap';

const SAMPLE_MS = 5_000;
/** A tenth of one core. */
const BUSY_CPU_MS = SAMPLE_MS / 10;
const GARBAGE_BYTES = 1_048_576;

/** Ends once the agent is busy. The compilers then stay on, because turning them off frees no memory. */
export function saveMemoryWhileIdle(): void {
  // Only the single executable starts without compilers.
  if (!isSea()) {
    fitHeapToLoad();
    return;
  }
  const collectGarbage = createCollector();
  let before = process.cpuUsage();
  let wasBusy = false;
  const timer = setInterval(() => {
    // Compilers cannot reduce time in the kernel, and slow page faults in a virtual machine can add much of it.
    const isBusy = process.cpuUsage(before).user / 1_000 >= BUSY_CPU_MS;
    // One busy sample can be the start or a delivery.
    if (isBusy && wasBusy) {
      clearInterval(timer);
      enableCompilers();
    }
    if (!isBusy) collectGarbage();
    wasBusy = isBusy;
    before = process.cpuUsage();
  }, SAMPLE_MS).unref();
}

export function enableCompilers(): void {
  if (isSea()) setFlagsFromString('--sparkplug --maglev --turbofan --no-optimize-for-size');
}

/** Collects if the heap has grown. By itself, V8 lets several megabytes of garbage build up. */
function createCollector(): () => void {
  let heapBytes = 0;
  let isDue = true;
  return () => {
    if (!isDue) {
      // The work that has grown the heap may still be running, so the pause comes one sample later.
      isDue = oldSpaceBytes() >= heapBytes + GARBAGE_BYTES;
      return;
    }
    isDue = false;
    shrinkHeap();
    heapBytes = oldSpaceBytes();
  };
}

/** Not the whole heap, because the young generation fills up between any two samples. */
function oldSpaceBytes(): number {
  return getHeapSpaceStatistics().find(({ space_name }) => space_name === 'old_space')?.space_used_size ?? 0;
}
