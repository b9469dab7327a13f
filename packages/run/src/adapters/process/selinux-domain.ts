/** Keeps the program of `rollcall run` out of the SELinux domain that `deploy/selinux/rollcall.cil` gives to Rollcall. */
import { readFileSync } from 'node:fs';
import type { RunPlan } from '../../plan.ts';
import { attempt } from '../files/usable-files.ts';

/** The SELinux contexts of a process, such as `system_u:system_r:init_t:s0`. */
export interface Contexts {
  readonly current: string;
  /** The context in which the process has executed its program. */
  readonly previous: string;
}

/** Returns the contexts of this process. Without SELinux, they are empty or belong to another security module. */
export function readContexts(): Contexts {
  const read = (name: string): string =>
    attempt(() => readFileSync(`/proc/self/attr/${name}`, 'utf8').replace(/[\0\n]+$/, '')) ?? '';
  return { current: read('current'), previous: read('prev') };
}

/**
 * Returns a command that executes `command` from the domain of Rollcall's caller, so that the policy gives the program the
 * domain that it has without Rollcall. Returns `command` itself if Rollcall already runs in the caller's domain.
 */
export function inCallersDomain(command: RunPlan['command'], { current, previous }: Contexts): RunPlan['command'] {
  if (current.split(':')[2] !== 'rollcall_t' || previous === current) return command;
  // `runcon` alone would force the caller's domain on the program. `env` would take a name with `=` for a variable.
  const executor = command[0].includes('=') ? ['/usr/bin/nice', '-n0'] : ['/usr/bin/env'];
  return ['/usr/bin/runcon', previous, ...executor, '--', ...command];
}
