/** Tells a host what a cutover needs of its programs, apart from their restart slots. */
import { startsExitedPrograms } from '@rollcall/core/internal/cutover';
import type { Caches } from '../../hub.ts';
import { assignmentOf } from '../../secrets/assignments/assignment-entries.ts';
import { field, type Part, type RecordedHeartbeat } from '../hosts/received-heartbeat.ts';

/** Lists the programs that must restart with their present version, and the secrets whose programs must start again if they have exited. */
export function announceCutovers({ secrets }: Caches, { sender: { entry } }: RecordedHeartbeat): Part {
  const trials: { readonly program: string; readonly id: string }[] = [];
  const cutovers: string[] = [];
  for (const [secret, cutover] of secrets.cutovers()) {
    const { step, trialId } = cutover;
    const rotation = secrets.rotation(secret);
    if (rotation?.id !== cutover.rotation || !['switch', 'reverting'].includes(rotation.phase)) continue;
    const wanted = assignmentOf(entry, secret)?.wanted;
    if (wanted && startsExitedPrograms(rotation, cutover, wanted.send)) cutovers.push(secret);
    if (step.name !== 'testing') continue;
    for (const { host, program } of step.trials) if (host === entry.id) trials.push({ program, id: trialId });
  }
  return field('trials', trials) + field('cutovers', cutovers);
}
