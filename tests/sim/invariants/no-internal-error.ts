/** No hub or agent logs a programming error, which a retry would otherwise hide. */
import { Violation } from '../engine/scheduler.ts';
import type { Check } from './invariant.ts';

export const noInternalError: Check = {
  onLog: (_world, line) => {
    if (/"(Type|Range|Reference|Syntax)Error\b/.test(line)) throw new Violation('task', line);
  },
};
