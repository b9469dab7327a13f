/**
 * Evaluates one Kubernetes workload that has opted in to restarts after its Secret changes: whether it needs a restart,
 * whether a restart is safe now, and whether its pods are healthy afterward. `plan-pods.ts` calls this for each such
 * workload. A "change" of the Secret is identified by its time in milliseconds. A `Hold` is a reason why the rotation
 * must wait for the workload.
 */
import { gaps, type KeyHistory } from '../../key-history.ts';
import { hasEnded, type Pod, type Workload } from '../../kubernetes-objects.ts';
import { usesOf } from '../../kubernetes-pods.ts';
import { type Hold, isFailure } from './holds.ts';
import { restartedForMs, type WrittenSecret } from './outdated-pods.ts';
import { holdOfHealth, isReady, PROGRESS_DEADLINE_MS } from './pod-health.ts';
import { describeAvailability, describeRollout, hasFailed, isLeftToOperator } from './rollout.ts';

/** The change that a workload has finished rolling out, or `open` while the rotation is waiting for the workload. */
export type Progress = number | 'open';

export interface Restartable {
  readonly name: string;
  readonly workload: Workload;
  readonly secret: WrittenSecret;
  readonly pods: readonly Pod[];
  /** The pods that need a restart, each with the latest change that it lacks. Pods being deleted are left out. */
  readonly outdated: ReadonlyMap<Pod, number>;
  /** Whether a pod sends a token that is no longer accepted. */
  readonly isUrgent: boolean;
  readonly progress: Progress | undefined;
  /** The changes for which the agent most recently patched the workload, with one entry for each patch. */
  readonly restarts: readonly number[];
  /** A newly started agent does not verify the health of restarts for changes before this time. */
  readonly checksFromMs: number;
}

export interface Judgment {
  /** If set, the workload needs a restart for this change, once no other workload is restarting. */
  readonly dueMs?: number;
  /** Why the rotation must wait for this workload, or `undefined` if it need not. */
  readonly hold: Hold | undefined;
}

/** How often the agent patches a workload for one change. A Kubernetes operator may undo each patch. */
export const RESTART_ATTEMPTS = 3;

/**
 * Returns whether the workload is due for a restart, and what the rotation must wait for.
 *
 * A restart of a StatefulSet, or of a Deployment with the strategy `Recreate`, is postponed while `holdOfPods` reports
 * a pod, unless it is urgent. If a changed template does not replace the pods (`OnDelete` or a partition), or the patch
 * was undone `RESTART_ATTEMPTS` times, the hold asks an operator to delete the pods one at a time.
 */
export function evaluateRestart(one: Restartable): Judgment {
  const { name, workload, outdated } = one;
  const old = [...outdated].filter(([pod]) => !isLeftToOperator(workload, pod));
  const dueMs = Math.max(0, ...old.map(([, changedAtMs]) => changedAtMs));
  // The template's annotation records the change of the last restart, so that a change restarts a workload only once.
  const isDue = dueMs > restartedFor(one);
  if (workload.spec.paused === true)
    return { ...(isDue && { dueMs }), hold: old.length > 0 ? { reason: 'paused', name } : undefined };
  const isUndone = isDue && one.restarts.filter((ms) => ms === dueMs).length === RESTART_ATTEMPTS;
  if (isDue && !isUndone) {
    const hold = one.isUrgent || keepsHealthyPods(one) ? undefined : holdOfPods(one);
    return hold ? { hold } : { dueMs, hold: { reason: 'rollout', name: `${name} is restarting` } };
  }
  if (outdated.size === 0 && !needsProof(one)) return { hold: findLateCrash(one) };
  const ofPods = holdOfPods(one);
  if (isFailure(ofPods)) return { hold: ofPods };
  const isByHand = outdated.size > 0 && (old.length === 0 || isUndone);
  return { hold: isByHand ? (ofPods ?? holdOfDeletion(one)) : (holdOfRollout(one) ?? ofPods) };
}

/** Returns the time of the last change to a key that the workload uses, or 0. A key's first value is not a change. */
export function lastChangeMs({ pods, secret }: Restartable): number {
  const keys = [...secret.keys.keys()];
  const used = new Set(pods.flatMap(({ spec }) => usesOf(spec, secret.name, keys)).map(({ key }) => key));
  const hadValue = (history: KeyHistory): boolean =>
    history.slice(0, -1).some(({ digest }) => digest !== gaps.noKey && digest !== gaps.noSecret);
  const changed = [...secret.keys].filter(([key, history]) => (used.size === 0 || used.has(key)) && hadValue(history));
  return Math.max(0, ...changed.map(([, history]) => history.at(-1)?.fromMs ?? 0));
}

/**
 * Returns whether the rotation must still verify that the workload is healthy after the change. Once that has been
 * verified, later deployments of the workload do not concern the rotation.
 */
function needsProof(one: Restartable): boolean {
  const { progress, pods, secret, checksFromMs } = one;
  if (progress === 'open') return true;
  const changedMs = lastChangeMs(one);
  const forMs = restartedFor(one);
  if (progress === changedMs) return false;
  if (forMs > checksFromMs && isCurrentChange(forMs, secret)) return true;
  // Also verify new pods without the annotation: an operator replaced them, or a rollback of the workload removed it.
  return changedMs > checksFromMs && pods.some((pod) => createdMs(pod, secret) >= changedMs);
}

/**
 * Returns a hold if a restarted pod keeps crashing within 10 minutes of the change. A program may seem healthy at
 * first, and fail only when it first uses the token.
 */
function findLateCrash(one: Restartable): Hold | undefined {
  const { secret } = one;
  if (secret.nowMs - lastChangeMs(one) > PROGRESS_DEADLINE_MS) return undefined;
  const pods = one.pods.filter((pod) => isCurrentChange(restartedForMs(pod.metadata.annotations, secret.name), secret));
  const hold = holdOfPods({ ...one, pods });
  return hold?.reason === 'crashing' ? hold : undefined;
}

/**
 * Returns whether the workload's controller counts pods that are already down against `maxUnavailable`, so that a
 * restart is safe even while some pods are unhealthy.
 */
function keepsHealthyPods({ name, workload }: Restartable): boolean {
  return !name.startsWith('statefulset/') && workload.spec.strategy?.type !== 'Recreate';
}

/** Returns a hold for an unhealthy pod, preferring a failure. Outdated pods count only in a StatefulSet. */
function holdOfPods({ name, workload, secret, pods, outdated }: Restartable): Hold | undefined {
  const seconds = workload.spec.progressDeadlineSeconds;
  const holds = pods.filter(isLive).flatMap((pod): Hold | [] => {
    const hold = holdOfHealth(name, pod, secret.nowMs + secret.clockAheadMs, seconds && seconds * 1_000);
    if (!outdated.has(pod)) return hold ?? [];
    // Other controllers replace an outdated pod that is not ready. A StatefulSet waits for it, even after a rollback.
    if (isReady(pod) || !name.startsWith('statefulset/')) return [];
    return isFailure(hold) || hasReturned(secret)
      ? { reason: 'kept', name, target: `pod/${pod.metadata.name}` }
      : (hold ?? []);
  });
  return holds.find(isFailure) ?? holds[0];
}

/**
 * Returns the hold that asks an operator to delete one outdated pod. It chooses a pod that is not ready if there is
 * one, and suggests a healthy pod only while no other pod is down.
 */
function holdOfDeletion(one: Restartable): Hold {
  const { name, workload, pods, outdated } = one;
  const unready = [...outdated.keys()].find((pod) => !isReady(pod));
  const isStopping = pods.some((pod) => !isLive(pod) && !hasEnded(pod));
  const waiting = isStopping ? 'has a pod that is stopping' : describeAvailability(workload);
  if (unready === undefined && waiting !== undefined) return holdOfWait(one, waiting);
  return { reason: 'delete', name, target: `pod/${(unready ?? [...outdated.keys()].at(-1))?.metadata.name}` };
}

function holdOfRollout(one: Restartable): Hold | undefined {
  const { workload, outdated } = one;
  const describe = workload.spec.updateStrategy?.type === 'OnDelete' ? describeAvailability : describeRollout;
  const waiting = describe(workload) ?? (outdated.size > 0 ? 'still has old pods' : undefined);
  return waiting === undefined ? undefined : holdOfWait(one, waiting);
}

/**
 * Returns a hold that waits for the rollout, or reports it as failed. StatefulSets and DaemonSets have no progress
 * deadline of their own, so they count as failed after 10 minutes without progress.
 */
function holdOfWait(one: Restartable, waiting: string): Hold {
  const { name, workload, pods, secret } = one;
  const times = [restartedFor(one), lastChangeMs(one), ...pods.map((pod) => createdMs(pod, secret))];
  const isStalled =
    !name.startsWith('deployment/') &&
    pods.every(({ metadata }) => metadata.deletionTimestamp === undefined) &&
    times.every((ms) => secret.nowMs - ms > PROGRESS_DEADLINE_MS);
  return hasFailed(workload) || isStalled
    ? { reason: 'failed', name }
    : { reason: 'rollout', name: `${name} ${waiting}` };
}

function restartedFor({ workload, secret }: Restartable): number {
  return restartedForMs(workload.spec.template.metadata?.annotations, secret.name);
}

function isCurrentChange(ms: number, { keys }: WrittenSecret): boolean {
  return ms > 0 && [...keys.values()].some((history) => history.at(-1)?.fromMs === ms);
}

/**
 * Returns whether a key is back at its previous value, as after a rollback. There is then no reason to wait for a pod
 * that is starting with the abandoned value.
 */
function hasReturned({ keys }: WrittenSecret): boolean {
  return [...keys.values()].some((history) => history.length > 2 && history.at(-3)?.digest === history.at(-1)?.digest);
}

function isLive(pod: Pod): boolean {
  return pod.metadata.deletionTimestamp === undefined && !hasEnded(pod);
}

function createdMs({ metadata }: Pod, { clockAheadMs }: WrittenSecret): number {
  return Date.parse(metadata.creationTimestamp ?? '') - clockAheadMs || 0;
}
