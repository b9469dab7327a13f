/**
 * Plans what to do about the pods that use a Kubernetes Secret after the agent has changed it: which workload to
 * restart next, which pods' mounts to refresh, and what the rotation must wait for. It does no I/O, and `consumers.ts`
 * carries out the plan. Only workloads that have opted in are restarted, one at a time. For other outdated pods, the
 * plan contains a "hold", which blocks the rotation and usually tells an operator which command to run.
 */
import { hasEnded, type Job, type Pod, type Workload } from '../../kubernetes-objects.ts';
import { missedWrapping, workloadOf } from '../../kubernetes-pods.ts';
import { evaluateRestart, lastChangeMs, type Progress, type Restartable } from './evaluate-restart.ts';
import { describeHolds, type Hold, isFailure } from './holds.ts';
import { type Lag, lagsOf, type OptIn, type WrittenSecret } from './outdated-pods.ts';
import { hasFailed, isLeftToOperator, isReplacingPods } from './rollout.ts';

export interface PodFacts {
  readonly namespace: string;
  readonly secret: WrittenSecret;
  readonly pods: readonly Pod[];
  /** The workloads by `KIND/NAME`, as in the other fields. Those that the agent may not read are missing. */
  readonly workloads: ReadonlyMap<string, Workload>;
  readonly jobs: readonly Job[];
  /** The workloads in the setting `restart_workloads`. */
  readonly listed: readonly string[];
  /** The `progress` of the previous plan. */
  readonly progress: ReadonlyMap<string, Progress>;
  /** The keys whose earlier values are no longer accepted. */
  readonly ended?: readonly string[] | undefined;
  /** For each workload, the changes for which the agent most recently patched it. */
  readonly restarts: ReadonlyMap<string, readonly number[]>;
  /** The pods and keys that probes test. The hub waits for those probes, so the plan need not wait for their mounts. */
  readonly probed: { readonly pods: ReadonlySet<string>; readonly keys: readonly string[] };
}

/** A workload or pod, and the time of the change to the Secret that it must receive. */
export interface Change {
  readonly name: string;
  readonly changedAtMs: number;
}

export interface PodPlan {
  /** The workloads to restart now. */
  readonly restart: readonly Change[];
  /** The pods whose mounts the kubelet should refresh. */
  readonly refresh: readonly Change[];
  /** The state to pass to the next plan. */
  readonly progress: ReadonlyMap<string, Progress>;
  /** The most urgent reason why the rotation must wait, or `undefined` if there is none. */
  readonly finding: ReturnType<typeof describeHolds>;
}

type OptedIn = Omit<Restartable, 'checksFromMs'>;

interface Lagging {
  readonly pod: Pod;
  readonly lags: readonly Lag[];
}

/** The annotation that, with the value `true`, allows the agent to restart a workload. */
export const OPT_IN = 'rollcall/restart';
export const RESTARTABLE: readonly string[] = ['deployment', 'statefulset', 'daemonset'];
/**
 * For how long after a change a newly started agent still attributes an unavailable pod to the restart. The limit does
 * not apply while any workload that opted in has outdated pods.
 */
const BLAME_MS = 86_400_000;
/** How long after its grace period has expired a deleted pod counts as stuck. */
const STUCK_MS = 300_000;

/** Returns the plan for the current state of the namespace. It restarts at most one workload that is not paused. */
export function planPods(facts: PodFacts): PodPlan {
  const { secret, workloads, listed } = facts;
  const podsOf = Map.groupBy(facts.pods, (pod) => {
    const { kind, name } = workloadOf(pod, facts.jobs);
    return `${kind}/${name}`;
  });
  const refresh: Change[] = [];
  const holds: Hold[] = [];
  const optedIn: OptedIn[] = [];
  for (const name of new Set([...listed, ...[...podsOf.keys(), ...workloads.keys()].sort()])) {
    const workload = workloads.get(name);
    const optIn = listed.includes(name) ? 'listed' : optInOf(workload);
    const all = (podsOf.get(name) ?? []).map((pod) => ({ pod, lags: lagsOf(pod, secret, optIn) }));
    const outdated = lagging(all, 'restart').filter(({ pod }) => pod.metadata.deletionTimestamp === undefined);
    refresh.push(...lagging(all, 'mount').map((one) => ({ name: one.pod.metadata.name, changedAtMs: latest([one]) })));
    holds.push(
      ...all.flatMap((one) => holdOfWrapping(name, one.pod, workload) ?? holdOfKubelet(name, one, facts) ?? []),
    );
    if (optIn === undefined || workload === undefined)
      holds.push(...outdated.map(({ pod }) => holdOfOutdated(name, pod, workload)));
    else
      optedIn.push({
        name,
        workload,
        secret,
        pods: all.map(({ pod }) => pod),
        outdated: new Map(outdated.map((one) => [one.pod, latest([one])])),
        isUrgent: outdated.some(({ lags }) => lags.some(({ key }) => facts.ended?.includes(key))),
        progress: facts.progress.get(name),
        restarts: facts.restarts.get(name) ?? [],
      });
  }
  const { restart, progress, waits } = scheduleRestarts(optedIn, secret.nowMs);
  return { restart, refresh, progress, finding: describeHolds([...holds, ...waits], facts.namespace) };
}

/**
 * Chooses the workloads to restart now. They restart one at a time, so that a value that breaks the first workload does
 * not reach the others. After a failure, only a workload that sends a token that is no longer accepted restarts.
 */
function scheduleRestarts(
  optedIn: readonly OptedIn[],
  nowMs: number,
): Pick<PodPlan, 'restart' | 'progress'> & { readonly waits: readonly Hold[] } {
  const checksFromMs = optedIn.some(({ outdated }) => outdated.size > 0) ? 0 : Math.max(0, nowMs - BLAME_MS);
  const evaluated = optedIn
    .map((one) => ({ ...one, checksFromMs }))
    .map((one) => ({ ...one, ...evaluateRestart(one) }));
  const isStopped = evaluated.some(({ hold }) => isFailure(hold));
  const restart: Change[] = [];
  const waits: Hold[] = [];
  let mayStartRestart = true;
  for (const { name, hold, dueMs, isUrgent } of evaluated) {
    if (hold === undefined) continue;
    const isBlockedByFailure = isStopped && !isUrgent;
    const mustPostponeRestart: boolean = dueMs !== undefined && (!mayStartRestart || isBlockedByFailure);
    if (mustPostponeRestart) continue;
    if (dueMs !== undefined) restart.push({ name, changedAtMs: dueMs });
    waits.push(hold);
    if (hold.reason === 'rollout') mayStartRestart = false;
  }
  return {
    restart,
    waits,
    progress: new Map(evaluated.map((one) => [one.name, one.hold ? 'open' : lastChangeMs(one)])),
  };
}

/** Returns `annotated` if the workload has the annotation `rollcall/restart: "true"`, and otherwise `undefined`. */
export function optInOf(workload: Workload | undefined): OptIn {
  return workload?.metadata.annotations?.[OPT_IN]?.toLowerCase() === 'true' ? 'annotated' : undefined;
}

function lagging(all: readonly Lagging[], until: Lag['until']): readonly Lagging[] {
  return all
    .map(({ pod, lags }) => ({ pod, lags: lags.filter((lag) => lag.until === until) }))
    .filter(({ lags }) => lags.length > 0);
}

function latest(all: readonly Lagging[]): number {
  return all.flatMap(({ lags }) => lags).reduce((ms, { changedAtMs }) => Math.max(ms, changedAtMs), 0);
}

/**
 * Returns a hold for a running pod that asked for the `rollcall run` wrapper but started without it. There is none
 * while the workload is replacing its pods, because that rollout may correct the problem.
 */
function holdOfWrapping(name: string, pod: Pod, workload: Workload | undefined): Hold | undefined {
  const reason = missedWrapping(pod);
  if (reason === undefined || hasEnded(pod) || pod.metadata.deletionTimestamp !== undefined) return undefined;
  if (workload === undefined || isReplacingPods(workload)) return undefined;
  return { reason, name, ...(reason === 'declined' && { target: `pod/${pod.metadata.name}` }) };
}

/** Returns a hold for an outdated pod that Kubernetes itself must update, start or stop. */
function holdOfKubelet(name: string, { pod, lags }: Lagging, { secret, probed }: PodFacts): Hold | undefined {
  const { name: podName, deletionTimestamp } = pod.metadata;
  const open = lags.filter(
    ({ key, until }) => !(until === 'mount' && probed.pods.has(podName) && probed.keys.includes(key)),
  );
  if (open.length === 0) return undefined;
  const isStuck = secret.nowMs + secret.clockAheadMs - Date.parse(deletionTimestamp ?? '') > STUCK_MS;
  if (isStuck || open.some(({ until }) => until === 'node')) return { reason: 'stuck', name, target: `pod/${podName}` };
  if (deletionTimestamp !== undefined) return { reason: 'stopping', name };
  if (open.some(({ until }) => until === 'mount')) return { reason: 'mount', name };
  return open.some(({ until }) => until === 'status') ? { reason: 'starting', name } : undefined;
}

/** Returns the hold for a pod that needs a restart, but whose workload the agent does not restart. */
function holdOfOutdated(name: string, pod: Pod, workload: Workload | undefined): Hold {
  const [kind = ''] = name.split('/');
  if ((pod.spec.restartPolicy ?? 'Always') !== 'Always') return { reason: 'job', name };
  if (kind === 'pod') return { reason: 'bare', name };
  if (!RESTARTABLE.includes(kind) || (workload && isLeftToOperator(workload, pod)))
    return { reason: 'delete', name, target: `pod/${pod.metadata.name}` };
  if (workload?.spec.paused === true) return { reason: 'paused', name };
  if (workload === undefined || !isReplacingPods(workload)) return { reason: 'restart', name };
  return hasFailed(workload) ? { reason: 'failed', name } : { reason: 'rollout', name: `${name} is restarting` };
}
