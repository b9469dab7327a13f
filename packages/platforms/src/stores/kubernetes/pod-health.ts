/** Whether a pod has come back and stayed up. Kubernetes counts a pod as available from the moment that it is ready. */
import type { Condition, ContainerStatus, Pod } from '../../kubernetes-objects.ts';
import type { Hold } from './holds.ts';

/** The default of a Deployment. Other workloads have no deadline of their own. */
export const PROGRESS_DEADLINE_MS = 600_000;
const STAY_UP_MS = { usual: 5_000, afterExit: 30_000 } as const;
/** One exit is common, as when a sidecar is not ready yet. */
const EXITS_OF_FAILURE = 2;
const CANNOT_START = /^(?:ImagePullBackOff|ErrImageNeverPull|InvalidImageName|CreateContainer(?:Config)?Error)$/;

export function isReady(pod: Pod): boolean {
  return readinessOf(pod)?.status === 'True';
}

/** `undefined` if it has stayed up. `name` is its workload, and `nowMs` is on the cluster's clock. */
export function holdOfHealth(
  name: string,
  pod: Pod,
  nowMs: number,
  deadlineMs: number = PROGRESS_DEADLINE_MS,
): Hold | undefined {
  const { metadata, status } = pod;
  const ageOf = (time: string | undefined): number => nowMs - Date.parse(time ?? '');
  const containers = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  const exited = containers.filter(({ lastState }) => ageOf(lastState?.terminated?.finishedAt) < PROGRESS_DEADLINE_MS);
  const forMs = ageOf(readinessOf(pod)?.lastTransitionTime ?? metadata.creationTimestamp);
  // Without a readiness probe, a pod can stay ready across the restart of a container.
  const upMs = Math.min(forMs, ...exited.map(({ lastState }) => ageOf(lastState?.terminated?.finishedAt)));
  if (isReady(pod) && upMs >= STAY_UP_MS[exited.length > 0 ? 'afterExit' : 'usual']) return undefined;

  const target = `pod/${metadata.name}`;
  const crashing = exited.find(isCrashing);
  if (crashing !== undefined) {
    const { exitCode, reason } = crashing.lastState?.terminated ?? {};
    const how = reason === 'OOMKilled' ? 'runs out of memory' : `exits with status ${exitCode}`;
    return { reason: 'crashing', name: `${name} ${how}`, target: `${target} -c ${crashing.name}` };
  }
  const obstacle = containers.map(({ state }) => state?.waiting?.reason ?? '').find((one) => CANNOT_START.test(one));
  if (obstacle !== undefined) return { reason: 'unready', name: `${name} has a pod in ${obstacle}`, target };
  if (isReady(pod)) return { reason: 'rollout', name: `${name} has a pod that has not been ready for long enough yet` };
  return { reason: forMs > deadlineMs ? 'unready' : 'rollout', name: `${name} has a pod that is not ready`, target };
}

/** An init container may have succeeded in the end. */
function isCrashing({ restartCount = 0, ready, state }: ContainerStatus): boolean {
  return restartCount >= EXITS_OF_FAILURE && !(ready && state?.terminated);
}

function readinessOf({ status }: Pod): Condition | undefined {
  return status?.conditions?.find(({ type }) => type === 'Ready');
}
