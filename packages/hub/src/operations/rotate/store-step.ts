/** One round of one rotation. A sample of its hosts shows whether work may be due, and only the view of all hosts decides. */
import { findGroupKeys, restMs } from '@rollcall/core/internal/samples';
import type { Clock } from '@rollcall/core/ports';
import type { Rotation } from '@rollcall/core/rotation';
import type { Fence } from '../../continuity/replicas/replicas.ts';
import type { Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import type { HostEntry, Registry } from '../../fleet/registry/registry.ts';
import type { Using } from '../../hub.ts';
import { findRunning } from '../../secrets/rotation/rotations.ts';
import type { ObservedRotation } from '../../secrets/rotation/rotator.ts';
import type { Sample } from '../../secrets/rotation/samples.ts';
import { inSlices } from '../../transactions/in-slices.ts';
import { waitsAfterRestore } from './after-restore.ts';
import { findStep } from './find-step.ts';
import { rotatorOf } from './rotator-of.ts';

type Deps = Using<'evidence' | 'replicas' | 'wakeups'>;

/**
 * Returns whether anything changed. Asks for a test of the trust record only when the step is due, because a phase can
 * last for days.
 */
export function storeStep(
  hub: Deps,
  secret: string,
  fence: Fence | undefined,
  isRecordTested: boolean,
): Promise<boolean | 'needs_record'> {
  return transact(hub.db, async (tx) => {
    const rotation = await findRunning(tx, hub.vault, secret);
    if (rotation === undefined) return false;
    await fence?.(tx);
    const sample = hub.samples.choose(rotation);
    if (sample.hosts !== undefined && sample.hosts.size < hub.registry.size) {
      const { view, hasWork } = await lookForWork(hub, tx, rotation, sample.hosts);
      if (!hasWork) return keepWaiting(hub, sample, view);
    }
    const rotator = rotatorOf(secret);
    const view = await rotator.view(hub, tx, rotation);
    hub.waitTimes.record(view, hub.clock.now());
    const step = await findStep(hub, tx, rotator, view);
    const mayReissue = step === undefined ? !waitsAfterRestore(view) : step.followsReissue;
    if (mayReissue && (await rotator.reissue(hub, tx, view))) return true;
    if (step === undefined) return keepWaiting(hub, { ...sample, hosts: undefined }, view);
    if (step.needsRecord && !isRecordTested) return 'needs_record';
    await step.take();
    return true;
  });
}

/** Whether a step or a new assignment would be due if the fleet had only these hosts. Writes nothing. */
export async function lookForWork(
  hub: Deps,
  tx: Tx,
  rotation: Rotation,
  hosts: Sample['hosts'],
): Promise<{ readonly view: ObservedRotation; readonly hasWork: boolean }> {
  const rotator = rotatorOf(rotation.secret);
  const narrowed = hosts === undefined ? hub : { ...hub, registry: narrowRegistry(hub, hosts) };
  const view = await rotator.view(narrowed, tx, rotation);
  const hasWork =
    (await findStep(narrowed, tx, rotator, view)) !== undefined ||
    (!waitsAfterRestore(view) && (await rotator.reissue(narrowed, tx, view, { isDryRun: true })));
  return { view, hasWork };
}

function keepWaiting({ samples, registry, clock, settings }: Deps, sample: Sample, view: ObservedRotation): false {
  const keys = findGroupKeys(view, (host) => registry.get(host)?.pool);
  samples.settle(view.rotation, sample, keys, restMs(view, clock.now(), settings.heartbeatMs));
  return false;
}

/** A registry whose passes visit only these hosts. No step may follow from such a pass (the whole registry guarantee). */
function narrowRegistry(
  { registry, clock }: { readonly registry: Registry; readonly clock: Pick<Clock, 'monotonic' | 'sleep'> },
  hosts: Iterable<string>,
): Registry {
  const only = [...hosts].sort();
  const entries = (): readonly HostEntry[] => only.flatMap((id) => registry.get(id) ?? []);
  return {
    ...registry,
    only,
    entries,
    cached: entries,
    async visitAll(db, visit) {
      await (db.isTransaction ? registry.catchUpIn(db) : registry.catchUp());
      await inSlices(clock, entries(), visit);
    },
  };
}
