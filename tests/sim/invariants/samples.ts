/** Compares the sample that lets a rotation wait with the computation over all hosts. */
import { findGroupKeys } from '@rollcall/core/internal/samples';
import { findRunning, lookForWork } from '@rollcall/hub/internal/simulator';
import { type Hub, transact } from '@rollcall/hub/parts';
import { Violation } from '../engine/scheduler.ts';
import type { World } from '../world.ts';

/** A comparison costs more than the round that it follows. */
const COMPARED_SHARE = 0.25;

export function watchSamples(world: World, hub: Hub): void {
  const { samples } = hub;
  // Simulated fleets are small, so a larger sample would have all their hosts.
  samples.hostsPerGroup = 1;
  const settle = samples.settle.bind(samples);
  samples.settle = (rotation, sample, ...rest) => {
    settle(rotation, sample, ...rest);
    if (sample.hosts === undefined || !world.dice.chance(COMPARED_SHARE)) return;
    const machine = world.replicas.find((one) => one.hub === hub);
    machine?.act('compares a sample', () => compare(world, hub, rotation.secret).catch(ignoreInjected));
  };
}

function compare(world: World, hub: Hub, secret: string): Promise<void> {
  return transact(hub.db, async (tx) => {
    const rotation = await findRunning(tx, hub.vault, secret);
    if (rotation === undefined) return;
    const hasWork = async (): Promise<boolean> => (await lookForWork(hub, tx, rotation, undefined)).hasWork;
    const isDue = await hasWork();
    world.coverage.note('a sample was compared with all hosts');
    if (!isDue) return;
    const sample = hub.samples.choose(rotation);
    const sampled = await lookForWork(hub, tx, rotation, sample.hosts);
    const keys = findGroupKeys(sampled.view, (host) => hub.registry.get(host)?.pool);
    // After an unfaithful sample, the next round takes other hosts. Heartbeats may also have ended the work meanwhile.
    if (sampled.hasWork || !hub.samples.isFaithful(rotation, sample, keys) || !(await hasWork())) return;
    const hosts = [...(sample.hosts ?? [])].join(', ');
    world.fail(new Violation('sample', `${secret} has work in ${rotation.phase}, which ${hosts} do not show`));
  });
}

/** Ignores faults of the database, and forged rows. */
function ignoreInjected(error: unknown): void {
  const { code = '' } = error as { readonly code?: string };
  if (
    !/^(?:store_unreadable|unavailable|POSTGRES_(?:25P03|40001|ECONNRESET)|SQLITE_(?!ERROR|CONSTRAINT).*)$/.test(code)
  )
    throw error;
}
