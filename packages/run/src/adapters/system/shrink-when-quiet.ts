/** Does what `hasSpareHeap` decides, for the whole process. */
import { getHeapStatistics } from 'node:v8';
import { shrinkHeap } from '@rollcall/protocol/internal/heap';
import { hasSpareHeap, NEW_WATCH, recordSample, SAMPLE_MS } from '../../proxy/spare-heap.ts';

export function shrinkWhenQuiet(): void {
  let watch = NEW_WATCH;
  let before = process.cpuUsage();
  setInterval(() => {
    watch = recordSample(watch, process.cpuUsage(before).user / 1_000);
    if (hasSpareHeap(watch, getHeapStatistics().total_heap_size)) {
      shrinkHeap();
      watch = { ...NEW_WATCH, shrunkBytes: getHeapStatistics().total_heap_size };
    }
    before = process.cpuUsage();
  }, SAMPLE_MS).unref();
}
