/** What overrides the restart budget: a deadline of the versions that a program has, or an exclusion of its host. */
import type { World } from '../world.ts';
import { type Instance, TIMEOUT_MS } from './services.ts';

export type Override = 'near a deadline' | 'past a deadline' | 'excluded';

/** Twice the longest restart that a wrapper can have measured: it drains, stops, and starts within its timeout. */
function marginMs({ knobs }: World, { service }: Instance): number {
  return 2 * knobs.heartbeatMs + 2 * Math.max(2 * TIMEOUT_MS, 2 * service.stopMs + 1.2 * service.bootMs);
}

export function findDeadline(world: World, instance: Instance): Override | undefined {
  const nowMs = world.hub.clock.now();
  const leftMs = instance.service.secrets.flatMap((secret, at) => {
    const rotation = world.snapshot.tokenRotations.get(secret);
    return (instance.wrapper?.processes ?? []).flatMap(({ versions }) => {
      const version = versions[at] ?? 0;
      if (world.snapshot.tokenVersions.get(`${secret} ${version}`)?.state === 'destroyed') return 0;
      return rotation?.deadline != null && version < rotation.to_version ? rotation.deadline - nowMs : [];
    });
  });
  const leastMs = Math.min(...leftMs);
  return leastMs <= 0 ? 'past a deadline' : leastMs <= marginMs(world, instance) ? 'near a deadline' : undefined;
}

export function isExcluded({ snapshot }: World, { service, host }: Instance): boolean {
  return service.secrets.some((secret) => {
    const rotation = snapshot.tokenRotations.get(secret);
    return rotation !== undefined && !hasEnded(rotation) && rotation.excluded.includes(host.name);
  });
}

export function hasEnded({ phase }: { readonly phase: string }): boolean {
  return phase === 'done' || phase === 'rolled_back';
}
