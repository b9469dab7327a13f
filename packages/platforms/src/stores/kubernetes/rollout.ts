/** Reads the state of a Deployment, StatefulSet or DaemonSet. */
import type { Pod, Workload } from '../../kubernetes-objects.ts';

/** What the rollout waits for, or `undefined` if it has finished. */
export function describeRollout(workload: Workload): string | undefined {
  const { metadata, spec, status = {} } = workload;
  if ((status.observedGeneration ?? 0) < (metadata.generation ?? 1)) return 'is waiting for its controller';
  const { wanted, updated } = countPods(workload);
  if (updated < wanted - (spec.updateStrategy?.rollingUpdate?.partition ?? 0)) {
    if (spec.paused === true) return 'is paused';
    return spec.updateStrategy?.type === 'OnDelete'
      ? 'is waiting for you to delete its pods'
      : `has ${updated} of ${wanted} new pods`;
  }
  return (status.replicas ?? 0) > Math.max(updated, wanted) ? 'still has old pods' : describeAvailability(workload);
}

/** `undefined` if no pod is missing. */
export function describeAvailability(workload: Workload): string | undefined {
  const { wanted, available } = countPods(workload);
  return available < wanted ? `has ${available} of ${wanted} pods available` : undefined;
}

function countPods({ kind, spec, status = {} }: Workload): Record<'wanted' | 'updated' | 'available', number> {
  const [wanted = 0, updated = 0, available = 0] =
    kind === 'DaemonSet'
      ? [status.desiredNumberScheduled, status.updatedNumberScheduled, status.numberAvailable]
      : [spec.replicas ?? 1, status.updatedReplicas, status.availableReplicas];
  return { wanted, updated, available };
}

/** Whether its controller is about to remove pods of an earlier template. */
export function isReplacingPods({ metadata, status = {} }: Workload): boolean {
  if ((status.observedGeneration ?? 0) < (metadata.generation ?? 1)) return true;
  return (
    (status.replicas ?? status.desiredNumberScheduled ?? 0) >
    (status.updatedReplicas ?? status.updatedNumberScheduled ?? 0)
  );
}

export function hasFailed({ metadata, status = {} }: Workload): boolean {
  return (
    status.observedGeneration === metadata.generation &&
    (status.conditions ?? []).some(({ reason }) => reason === 'ProgressDeadlineExceeded')
  );
}

/** Whether a changed template leaves this pod running. */
export function isLeftToOperator({ spec: { updateStrategy } }: Workload, { metadata }: Pod): boolean {
  const ordinal = Number(metadata.name.split('-').at(-1));
  return updateStrategy?.type === 'OnDelete' || ordinal < (updateStrategy?.rollingUpdate?.partition ?? 0);
}
