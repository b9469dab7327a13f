/** The API shows neither the environment nor the files of a container. So the value that it has follows from times. */
import { gaps, type KeyHistory, wasCurrent } from '../../key-history.ts';
import { type Condition, hasEnded, type Pod } from '../../kubernetes-objects.ts';
import { type SecretUse, usesOf } from '../../kubernetes-pods.ts';

export interface WrittenSecret {
  readonly name: string;
  readonly keys: ReadonlyMap<string, KeyHistory>;
  readonly nowMs: number;
  /** How far the cluster's clock is ahead of the agent's. */
  readonly clockAheadMs: number;
  /** How long a kubelet may take to update a mount. */
  readonly mountDelayMs: number;
  /** The key with the token to send, if no pod reads it. Listed workloads may then send the first token of a list. */
  readonly unreadKey?: string | undefined;
}

/** Both `annotated` and `listed` pods read a mount only at their start. A `listed` one may also read through the API. */
export type OptIn = 'annotated' | 'listed' | undefined;

/** A key of which a pod may have an earlier value. */
export interface Lag {
  readonly key: string;
  readonly changedAtMs: number;
  /** What ends it: a new container, the kubelet's next update of the mount, its next status, or its return. */
  readonly until: 'restart' | 'mount' | 'status' | 'node';
}

/** Kubernetes rounds its times down to seconds. */
const ROUNDING_MS = 1_000;
/** The kubelet reads a container's variables some time before it starts the container. */
const CREATION_MS = 5_000;
/** A container can run for a while before its status says so. */
const STATUS_MS = 10_000;

/** The annotation with which the agent restarts a workload. Its value is the time of the change. */
export function restartAnnotation(secretName: string): string {
  return `${secretName.slice(0, 240).replace(/[.-]+$/, '')}.rollcall/changed-at`;
}

/** The change for which a pod or template was restarted, or 0. */
export function restartedForMs(annotations: Readonly<Record<string, string>> | undefined, secretName: string): number {
  return Date.parse(annotations?.[restartAnnotation(secretName)] ?? '') || 0;
}

export function lagsOf(pod: Pod, secret: WrittenSecret, optIn: OptIn): readonly Lag[] {
  if (hasEnded(pod)) return [];
  const keys = [...secret.keys.keys()];
  let uses = usesOf(pod.spec, secret.name, keys);
  if (optIn === 'listed' && uses.length === 0)
    uses = pod.spec.containers.flatMap((container) =>
      keys.map((key): SecretUse => ({ container, key, way: 'variable' })),
    );
  const { unreadKey } = secret;
  if (optIn === 'listed' && unreadKey !== undefined)
    uses = uses.flatMap((use) => (secret.keys.has(use.key) ? [use, { ...use, key: unreadKey }] : []));
  return uses.flatMap((use) => {
    // A key without a history is not Rollcall's.
    const history = secret.keys.get(use.key);
    const until = history && evaluateUse(pod, use, history, secret, optIn !== undefined);
    return until === undefined ? [] : { key: use.key, changedAtMs: history?.at(-1)?.fromMs ?? 0, until };
  });
}

function evaluateUse(
  pod: Pod,
  use: SecretUse,
  history: KeyHistory,
  secret: WrittenSecret,
  readsOnce: boolean,
): Lag['until'] | undefined {
  const { metadata, spec, status } = pod;
  const { container, way } = use;
  const msOf = (time: string | undefined): number => Date.parse(time ?? '') - secret.clockAheadMs || 0;
  // A pod with the annotation was created after that change, whatever the clocks say.
  const createdMs = Math.max(msOf(metadata.creationTimestamp), restartedForMs(metadata.annotations, secret.name));
  const unreadable = use.isOptional ? [] : [gaps.noSecret, ...(use.namesKey ? [gaps.noKey] : [])];
  const isCurrent = (fromMs: number, untilMs = Number.POSITIVE_INFINITY): boolean =>
    wasCurrent(history, Math.max(createdMs, fromMs), untilMs, unreadable);
  if (status?.phase === 'Pending' && spec.nodeName === undefined) return undefined;

  // An init container has usually copied the value into a file for the others.
  const isSetup = spec.initContainers?.includes(container) === true && container.restartPolicy !== 'Always';
  const times = { ...secret, msOf, isCurrent };
  return way === 'mount' && !readsOnce && !isSetup
    ? evaluateMount(pod, times)
    : evaluateStart(pod, use, isSetup, times);
}

interface Times extends Pick<WrittenSecret, 'nowMs' | 'mountDelayMs'> {
  /** Converts to the agent's clock. */
  readonly msOf: (time: string | undefined) => number;
  /** Whether the pod has the current value if the kubelet read it in this period. */
  readonly isCurrent: (fromMs: number, untilMs?: number) => boolean;
}

function evaluateMount(pod: Pod, { nowMs, mountDelayMs, msOf, isCurrent }: Times): Lag['until'] | undefined {
  const { metadata } = pod;
  const lost = findLossOfNode(pod);
  if (lost && !isCurrent(msOf(lost.lastTransitionTime) - 2 * mountDelayMs)) return 'node';
  // The kubelet no longer updates the mounts of a deleted pod.
  const deletedMs = msOf(metadata.deletionTimestamp) - (metadata.deletionGracePeriodSeconds ?? 0) * 1_000;
  if (metadata.deletionTimestamp !== undefined) return isCurrent(deletedMs - mountDelayMs) ? undefined : 'restart';
  return isCurrent(nowMs - mountDelayMs) ? undefined : 'mount';
}

function evaluateStart(
  { status }: Pod,
  { container, way }: SecretUse,
  isSetup: boolean,
  { nowMs, mountDelayMs, msOf, isCurrent }: Times,
): Lag['until'] | undefined {
  const statuses = [...(status?.containerStatuses ?? []), ...(status?.initContainerStatuses ?? [])];
  const { state, restartCount = 0 } = statuses.find(({ name }) => name === container.name) ?? {};
  const isStopped = state === undefined ? status?.phase === 'Pending' : state.waiting || (state.terminated && !isSetup);
  if (isStopped) return isCurrent(nowMs - (way === 'variable' ? STATUS_MS : mountDelayMs)) ? undefined : 'status';
  const startedAt = (state?.running ?? state?.terminated)?.startedAt;
  if (startedAt === undefined) return isCurrent(0) ? undefined : 'restart';
  // The kubelet fills the volumes first, and then pulls the images, for any length of time.
  const ageOfMountMs = restartCount === 0 ? Number.POSITIVE_INFINITY : mountDelayMs;
  const readMs = msOf(startedAt) - (way === 'variable' ? CREATION_MS : ageOfMountMs);
  return isCurrent(readMs, msOf(startedAt) + ROUNDING_MS) ? undefined : 'restart';
}

/** When a kubelet is silent, the node controller clears `Ready`, and leaves the other conditions. */
function findLossOfNode({ status }: Pod): Condition | undefined {
  const [ready, containers] = ['Ready', 'ContainersReady'].map((type) =>
    status?.conditions?.find((one) => one.type === type),
  );
  const isLost =
    ready?.status === 'False' && containers?.status === 'True' && ready.reason !== 'ReadinessGatesNotReady';
  return isLost ? ready : undefined;
}
