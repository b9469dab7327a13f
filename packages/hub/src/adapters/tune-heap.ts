import { setFlagsFromString } from 'node:v8';

/**
 * Loading a large fleet convinces V8 that objects from some lines of code live long, and it then allocates them in the old
 * generation. Heartbeats run those lines too, and would leave 2 KB each for the expensive full collections.
 */
export function tuneHeap(): void {
  setFlagsFromString('--no-allocation-site-pretenuring');
}
