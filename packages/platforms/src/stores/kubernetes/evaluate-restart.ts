/** For one workload that opts in to restarts: whether it needs one, whether that is safe, and whether it has come back. */
import { gaps, type KeyHistory } from '../../key-history.ts';
import { hasEnded, type Pod, type Workload } from '../../kubernetes-objects.ts';
import { usesOf } from '../../kubernetes-pods.ts';
import { type Hold, isFailure } from './holds.ts';
import { restartedForMs, type WrittenSecret } from './outdated-pods.ts';
import { holdOfHealth, isReady, PROGRESS_DEADLINE_MS } from './pod-health.ts';
import { describeAvailability, describeRollout, hasFailed, isLeftToOperator } from './rollout.ts';

/** The change that a workload has rolled out, or `open` from its first outdated pod until then. */
export type Progress = number | 'open';

export interface Restartable {
  readonly name: string;
  readonly workload: Workload;
  readonly secret: WrittenSecret;
  readonly pods: readonly Pod[];
  /** The latest change that each outdated pod lacks. Deleted pods are left out. */
  readonly outdated: ReadonlyMap<Pod, number>;
  /** A pod sends a token that is no longer accepted. */
  readonly isUrgent: boolean;
  readonly progress: Progress | undefined;
  /** The changes for which the agent has last patched it. */
  readonly restarts: readonly number[];
  /** A new run of the agent does not check the restarts for earlier changes. */
  readonly checksFromMs: number;
}

export interface Judgment {
  /** The change to restart it for, in its turn. */
  readonly dueMs?: number;
  readonly hold: Hold | undefined;
}

/** For one change. An operator that owns the workload may reset its template each time. */
export const RESTART_ATTEMPTS = 3;

export function evaluateRestart(one: Restartable): Judgment {
  const { name, workload, outdated } = one;
  const old = [...outdated].filter(([pod]) => !isLeftToOperator(workload, pod));
  const dueMs = Math.max(0, ...old.map(([, changedAtMs]) => changedAtMs));
  // The annotation makes sure that one change restarts a workload only once.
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

/** The last change of a key that the workload uses, or 0. The first value of a key is no change. */
export function lastChangeMs({ pods, secret }: Restartable): number {
  const keys = [...secret.keys.keys()];
  const used = new Set(pods.flatMap(({ spec }) => usesOf(spec, secret.name, keys)).map(({ key }) => key));
  const hadValue = (history: KeyHistory): boolean =>
    history.slice(0, -1).some(({ digest }) => digest !== gaps.noKey && digest !== gaps.noSecret);
  const changed = [...secret.keys].filter(([key, history]) => (used.size === 0 || used.has(key)) && hadValue(history));
  return Math.max(0, ...changed.map(([, history]) => history.at(-1)?.fromMs ?? 0));
}

/** Once it has come back, its later deployments are none of the rotation's concern. */
function needsProof(one: Restartable): boolean {
  const { progress, pods, secret, checksFromMs } = one;
  if (progress === 'open') return true;
  const changedMs = lastChangeMs(one);
  const forMs = restartedFor(one);
  if (progress === changedMs) return false;
  if (forMs > checksFromMs && isCurrentChange(forMs, secret)) return true;
  // A person has replaced the pods, or a rollback has removed the annotation.
  return changedMs > checksFromMs && pods.some((pod) => createdMs(pod, secret) >= changedMs);
}

/** A program may fail only when it first uses the token. */
function findLateCrash(one: Restartable): Hold | undefined {
  const { secret } = one;
  if (secret.nowMs - lastChangeMs(one) > PROGRESS_DEADLINE_MS) return undefined;
  const pods = one.pods.filter((pod) => isCurrentChange(restartedForMs(pod.metadata.annotations, secret.name), secret));
  const hold = holdOfPods({ ...one, pods });
  return hold?.reason === 'crashing' ? hold : undefined;
}

/** Whether its controller counts the pods that are down already against `maxUnavailable`. */
function keepsHealthyPods({ name, workload }: Restartable): boolean {
  return !name.startsWith('statefulset/') && workload.spec.strategy?.type !== 'Recreate';
}

function holdOfPods({ name, workload, secret, pods, outdated }: Restartable): Hold | undefined {
  const seconds = workload.spec.progressDeadlineSeconds;
  const holds = pods.filter(isLive).flatMap((pod): Hold | [] => {
    const hold = holdOfHealth(name, pod, secret.nowMs + secret.clockAheadMs, seconds && seconds * 1_000);
    if (!outdated.has(pod)) return hold ?? [];
    // Other controllers replace an unready pod. A StatefulSet waits for it, even after a rollback.
    if (isReady(pod) || !name.startsWith('statefulset/')) return [];
    return isFailure(hold) || hasReturned(secret)
      ? { reason: 'kept', name, target: `pod/${pod.metadata.name}` }
      : (hold ?? []);
  });
  return holds.find(isFailure) ?? holds[0];
}

/** Names a healthy pod only while no other is down. */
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

/** After a rollback, there is no reason to wait for a pod that is starting with the abandoned value. */
function hasReturned({ keys }: WrittenSecret): boolean {
  return [...keys.values()].some((history) => history.length > 2 && history.at(-3)?.digest === history.at(-1)?.digest);
}

function isLive(pod: Pod): boolean {
  return pod.metadata.deletionTimestamp === undefined && !hasEnded(pod);
}

function createdMs({ metadata }: Pod, { clockAheadMs }: WrittenSecret): number {
  return Date.parse(metadata.creationTimestamp ?? '') - clockAheadMs || 0;
}
