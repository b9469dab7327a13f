/**
 * Runs one round of the rotation job for one rotation, in one transaction. Evaluating every host is expensive in a
 * large fleet, so the round first evaluates a sample of hosts (see `secrets/rotation/samples.ts`). It evaluates all
 * hosts only if the sample shows that work may be due. A step is always decided from all hosts, never from the sample.
 */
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
 * Performs the next due step of the secret's running rotation, or reissues outdated assignments. Returns whether
 * anything changed.
 *
 * Returns `'needs_record'` without a change if the due step requires a writable trust record and `isRecordTested` is
 * false. The caller must then test the record and call again. The test is requested only when the step is due, because
 * a phase can last for days.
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

/**
 * Returns the view that the rotation would have if the fleet consisted only of `hosts` (`undefined` means all hosts),
 * and whether a step or a new assignment would then be due. Writes nothing.
 */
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

/** Records that the round found nothing to do, with the hosts' groups and how long the rotation may rest. */
function keepWaiting({ samples, registry, clock, settings }: Deps, sample: Sample, view: ObservedRotation): false {
  const keys = findGroupKeys(view, (host) => registry.get(host)?.pool);
  samples.settle(view.rotation, sample, keys, restMs(view, clock.now(), settings.heartbeatMs));
  return false;
}

/**
 * Returns a registry that iterates over only these hosts. No step may be performed on the basis of it (the whole
 * registry guarantee).
 */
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
