/** Tells a host which of its programs must restart with their present version before a cutover. They still wait for their slots. */
import type { Caches } from '../../hub.ts';
import { field, type Part, type RecordedHeartbeat } from '../hosts/received-heartbeat.ts';

export function orderTrials({ secrets }: Caches, { sender: { entry } }: RecordedHeartbeat): Part {
  const trials: { readonly program: string; readonly id: string }[] = [];
  for (const [secret, { step, rotation, trialId }] of secrets.cutovers()) {
    const newest = secrets.rotation(secret);
    if (step.name !== 'testing' || newest?.id !== rotation || !['switch', 'reverting'].includes(newest.phase)) continue;
    for (const { host, program } of step.trials) if (host === entry.id) trials.push({ program, id: trialId });
  }
  return field('trials', trials);
}
