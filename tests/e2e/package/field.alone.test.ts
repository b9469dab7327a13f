/**
 * Runs the members of the field suite that are not in CI's sample. Without the full sweep, it runs only `django` and
 * `stock`. No other test may run beside this file, because on a busy machine, a held request can exceed its caller's timeout.
 */
import { vi } from 'vitest';
import { members, unaidedMembers } from '../../field/members.ts';
import { releasedMembers, releasedSample } from '../../field/released/members.ts';
import { sweepsAll } from '../harness/sweep.ts';
import { testMembers } from './field-tests.ts';

// Most members need about a fifth of a core, so three of them run together.
vi.setConfig({ maxConcurrency: 3 });

const allNames = [...members.keys(), ...unaidedMembers.keys(), ...releasedMembers.keys()];
const names = sweepsAll ? allNames.filter((name) => !releasedSample.includes(name)) : ['django', 'stock'];
const canShareMachine = names.filter((name) => !needsIdleMachine(name));

testMembers(canShareMachine, { concurrent: true });
testMembers(names.filter(needsIdleMachine), { concurrent: false });

/** Returns whether even another member beside this one can make it miss a requirement. */
function needsIdleMachine(name: string): boolean {
  // `stock` counts the signals that a slow reload or stop adds, and `protocols` measures interruptions in seconds.
  const dependsOnTiming = name === 'stock' || name === 'protocols';
  // With less than a core, these exceed the time limit of a rotation.
  const needsWholeCore = /django|compose/.test(name);
  return dependsOnTiming || needsWholeCore;
}
