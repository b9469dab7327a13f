/** Decides whether a deadline lets an instance restart without its slot. */
import type { World } from '../world.ts';
import type { Instance } from './instance.ts';

export type Deadline = 'near a deadline' | 'past a deadline';

/** What the hub assumes for a program whose restart it has not measured. */
const USUAL_RESTART_MS = 30_000;

/**
 * Returns how close the deadline of one of these versions is, or `undefined` if none is close. The margin is two heartbeats,
 * and twice the longest restart that the agent can have measured.
 */
export function findDeadline(
  { hub, snapshot, knobs }: World,
  { host }: Instance,
  versions: ReadonlyMap<string, number>,
): Deadline | undefined {
  const leftMs = [...versions].flatMap(([secret, version]) => {
    const rotation = snapshot.tokenRotations.get(secret);
    if (snapshot.tokenVersions.get(`${secret} ${version}`)?.state === 'destroyed') return 0;
    return rotation?.deadline != null && version < rotation.to_version ? rotation.deadline - hub.clock.now() : [];
  });
  const groupMs = host.instances.reduce((sum, { unit: { file } }) => sum + 1.2 * (file.stopMs + file.bootMs), 5_000);
  const marginMs = 2 * knobs.heartbeatMs + 2 * Math.max(USUAL_RESTART_MS, groupMs);
  const leastMs = Math.min(...leftMs);
  return leastMs <= 0 ? 'past a deadline' : leastMs <= marginMs ? 'near a deadline' : undefined;
}
