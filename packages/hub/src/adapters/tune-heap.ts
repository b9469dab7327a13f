import { setFlagsFromString } from 'node:v8';

export function tuneHeap(): void {
  // Loading a large fleet convinces V8 that objects from some lines of code live long, and it then allocates them in the old
  // generation. Heartbeats run those lines too, and would leave 2 KB each for the expensive full collections.
  setFlagsFromString('--no-allocation-site-pretenuring');
  // About every 100 seconds, V8 shrinks the heap as if the process were idle. Heartbeats then make it grow again, which
  // takes several full collections. This flag delays the shrinking by an hour.
  // Two other flags do not work at run time: V8 ignores `--no-memory-reducer`, and `--memory-reducer-gc-count` can abort it.
  setFlagsFromString('--memory-reducer-delay-ms=3600000');
}
