import { setFlagsFromString } from 'node:v8';

export function tuneHeap(): void {
  // Loading a large fleet convinces V8 that objects from some lines of code live long, and it then allocates them in the old
  // generation. Heartbeats run those lines too, and would leave 2 KB each for the expensive full collections.
  setFlagsFromString('--no-allocation-site-pretenuring');
  // About every 100 seconds, V8 shrinks the heap as if the process were idle. Heartbeats then make it grow again, which
  // takes several full collections. So wait for an hour without one. `--no-memory-reducer` has no effect once the
  // process runs, and lowering `--memory-reducer-gc-count` aborts the process if V8 is shrinking the heap at that moment.
  setFlagsFromString('--memory-reducer-delay-ms=3600000');
}
