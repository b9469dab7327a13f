/** Settings of V8 for a process that stands in front of a program. */
import { setFlagsFromString } from 'node:v8';

/** Applies to the whole process. Call it before the first request. */
export function tuneForForwarding(): void {
  // Otherwise V8 puts some parts of each request into the old generation, from where they keep the other parts alive.
  setFlagsFromString('--no-allocation-site-pretenuring');
}
