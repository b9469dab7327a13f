/**
 * Infers whether a pod may still use an earlier value of a Kubernetes Secret. The API shows neither the environment nor
 * the files of a container, so this compares times: when each key changed, and when the kubelet may have read it for
 * that container. Variables and `subPath` mounts are read when the container starts, while the kubelet updates other
 * mounts after a delay. In case of doubt, the pod counts as outdated.
 */
import { gaps, type KeyHistory, wasCurrent } from '../../key-history.ts';
import { type Condition, hasEnded, type Pod } from '../../kubernetes-objects.ts';
import { type SecretUse, usesOf } from '../../kubernetes-pods.ts';

/** A Secret that the agent has written, with the history of the values of each of the agent's keys. */
export interface WrittenSecret {
  readonly name: string;
  readonly keys: ReadonlyMap<string, KeyHistory>;
  readonly nowMs: number;
  /** How far the cluster's clock is ahead of the agent's. */
  readonly clockAheadMs: number;
  /** How long a kubelet may take to update a mount. */
  readonly mountDelayMs: number;
  /**
   * The key that contains the token to send, if no pod reads that key. Workloads in `restart_workloads` may then be
   * sending the first token of a list of accepted tokens instead.
   */
  readonly unreadKey?: string | undefined;
}

/**
 * How a workload has opted in to restarts: with the annotation `rollcall/restart` (`annotated`), or in the setting
 * `restart_workloads` (`listed`). Its pods are then assumed to read even a mount only when they start. A `listed`
 * workload may also read the Secret through the API, without referring to it in its manifest.
 */
export type OptIn = 'annotated' | 'listed' | undefined;

/** A key for which a pod may still have an earlier value. */
export interface Lag {
  readonly key: string;
  /** When the key last changed. */
  readonly changedAtMs: number;
  /**
   * What resolves the lag: a new container (`restart`), the kubelet's next update of the mount (`mount`), the next
   * update of the pod's status (`status`), or the return of the pod's unresponsive node (`node`).
   */
  readonly until: 'restart' | 'mount' | 'status' | 'node';
}

/** Kubernetes rounds its times down to seconds. */
const ROUNDING_MS = 1_000;
/** How long before the start of a container the kubelet may have read its variables. */
const CREATION_MS = 5_000;
/** How long a container may already be running before its status says so. */
const STATUS_MS = 10_000;

/** Returns the name of the template annotation that restarts a workload. Its value is the time of the change. */
export function restartAnnotation(secretName: string): string {
  return `${secretName.slice(0, 240).replace(/[.-]+$/, '')}.rollcall/changed-at`;
}

/** Returns the time of the change for which a pod or template was restarted, or 0 if it has no such annotation. */
export function restartedForMs(annotations: Readonly<Record<string, string>> | undefined, secretName: string): number {
  return Date.parse(annotations?.[restartAnnotation(secretName)] ?? '') || 0;
}

/**
 * Returns one entry for each use of a key for which the pod may have an earlier value. The list is empty if the pod is
 * up to date, has finished, or is not scheduled yet.
 */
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
    // A key without a history was not written by Rollcall.
    const history = secret.keys.get(use.key);
    const until = history && evaluateUse(pod, use, history, secret, optIn !== undefined);
    return until === undefined ? [] : { key: use.key, changedAtMs: history?.at(-1)?.fromMs ?? 0, until };
  });
}

/** Returns what must happen before this use of a key has the current value, or `undefined` if it already has. */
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

  // An init container usually copies the value into a file for the other containers, so mount updates do not help.
  const isSetup = spec.initContainers?.includes(container) === true && container.restartPolicy !== 'Always';
  const times = { ...secret, msOf, isCurrent };
  return way === 'mount' && !readsOnce && !isSetup
    ? evaluateMount(pod, times)
    : evaluateStart(pod, use, isSetup, times);
}

interface Times extends Pick<WrittenSecret, 'nowMs' | 'mountDelayMs'> {
  /** Converts a Kubernetes timestamp to the agent's clock, or to 0 if it is missing. */
  readonly msOf: (time: string | undefined) => number;
  /** Returns whether the pod has the current value, whenever in this period the kubelet read the key. */
  readonly isCurrent: (fromMs: number, untilMs?: number) => boolean;
}

/** Evaluates a mount that the kubelet keeps up to date. */
function evaluateMount(pod: Pod, { nowMs, mountDelayMs, msOf, isCurrent }: Times): Lag['until'] | undefined {
  const { metadata } = pod;
  const lost = findLossOfNode(pod);
  if (lost && !isCurrent(msOf(lost.lastTransitionTime) - 2 * mountDelayMs)) return 'node';
  // The kubelet no longer updates the mounts of a deleted pod.
  const deletedMs = msOf(metadata.deletionTimestamp) - (metadata.deletionGracePeriodSeconds ?? 0) * 1_000;
  if (metadata.deletionTimestamp !== undefined) return isCurrent(deletedMs - mountDelayMs) ? undefined : 'restart';
  return isCurrent(nowMs - mountDelayMs) ? undefined : 'mount';
}

/** Evaluates a value that is read only when the container starts. */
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
  // For a first start, the kubelet fills the volumes and then pulls the images, which can take any length of time.
  const ageOfMountMs = restartCount === 0 ? Number.POSITIVE_INFINITY : mountDelayMs;
  const readMs = msOf(startedAt) - (way === 'variable' ? CREATION_MS : ageOfMountMs);
  return isCurrent(readMs, msOf(startedAt) + ROUNDING_MS) ? undefined : 'restart';
}

/**
 * Returns the pod's `Ready` condition if it suggests that the node is unresponsive. When a kubelet stops reporting, the
 * node controller sets `Ready` to false, and leaves the other conditions unchanged.
 */
function findLossOfNode({ status }: Pod): Condition | undefined {
  const [ready, containers] = ['Ready', 'ContainersReady'].map((type) =>
    status?.conditions?.find((one) => one.type === type),
  );
  const isLost =
    ready?.status === 'False' && containers?.status === 'True' && ready.reason !== 'ReadinessGatesNotReady';
  return isLost ? ready : undefined;
}
