/** Decides which workload restarts next, which mounts to refresh, and what a rotation waits for. */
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
  /** By `KIND/NAME`, like the other names here. It lacks those that the agent may not read. */
  readonly workloads: ReadonlyMap<string, Workload>;
  readonly jobs: readonly Job[];
  /** `restart_workloads`. */
  readonly listed: readonly string[];
  /** From the last plan. */
  readonly progress: ReadonlyMap<string, Progress>;
  /** The keys whose earlier values are no longer accepted. */
  readonly ended?: readonly string[] | undefined;
  /** The changes for which the agent has last patched each workload. */
  readonly restarts: ReadonlyMap<string, readonly number[]>;
  /** The hub itself waits until a probe shows that these pods have these keys. */
  readonly probed: { readonly pods: ReadonlySet<string>; readonly keys: readonly string[] };
}

export interface Change {
  readonly name: string;
  readonly changedAtMs: number;
}

export interface PodPlan {
  readonly restart: readonly Change[];
  /** Pods. */
  readonly refresh: readonly Change[];
  readonly progress: ReadonlyMap<string, Progress>;
  readonly finding: ReturnType<typeof describeHolds>;
}

type OptedIn = Omit<Restartable, 'checksFromMs'>;

interface Lagging {
  readonly pod: Pod;
  readonly lags: readonly Lag[];
}

export const OPT_IN = 'rollcall/restart';
export const RESTARTABLE: readonly string[] = ['deployment', 'statefulset', 'daemonset'];
/** After this, a new run of the agent no longer blames an unavailable pod on a restart, unless others are still due. */
const BLAME_MS = 86_400_000;
/** After the end of its grace period. */
const STUCK_MS = 300_000;

export function planPods(facts: PodFacts): PodPlan {
  const { secret, workloads, listed } = facts;
  const podsOf = Map.groupBy(facts.pods, (pod) => {
    const { kind, name } = workloadOf(pod, facts.jobs);
    return `${kind}/${name}`;
  });
  const [refresh, holds, optedIn]: [Change[], Hold[], OptedIn[]] = [[], [], []];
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
  const { restart, progress, waits } = takeTurns(optedIn, secret.nowMs);
  return { restart, refresh, progress, finding: describeHolds([...holds, ...waits], facts.namespace) };
}

/** One at a time, so that a value that breaks the first workload does not reach the others. */
function takeTurns(
  optedIn: readonly OptedIn[],
  nowMs: number,
): Pick<PodPlan, 'restart' | 'progress'> & { readonly waits: readonly Hold[] } {
  const checksFromMs = optedIn.some(({ outdated }) => outdated.size > 0) ? 0 : Math.max(0, nowMs - BLAME_MS);
  const judged = optedIn.map((one) => ({ ...one, checksFromMs })).map((one) => ({ ...one, ...evaluateRestart(one) }));
  const isStopped = judged.some(({ hold }) => isFailure(hold));
  const [restart, waits]: [Change[], Hold[]] = [[], []];
  let isTurn = true;
  for (const { name, hold, dueMs, isUrgent } of judged) {
    if (hold === undefined || (dueMs !== undefined && (!isTurn || (isStopped && !isUrgent)))) continue;
    if (dueMs !== undefined) restart.push({ name, changedAtMs: dueMs });
    waits.push(hold);
    if (hold.reason === 'rollout') isTurn = false;
  }
  return { restart, waits, progress: new Map(judged.map((one) => [one.name, one.hold ? 'open' : lastChangeMs(one)])) };
}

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

/** A rollout that is under way may bring the correction. */
function holdOfWrapping(name: string, pod: Pod, workload: Workload | undefined): Hold | undefined {
  const reason = missedWrapping(pod);
  if (reason === undefined || hasEnded(pod) || pod.metadata.deletionTimestamp !== undefined) return undefined;
  if (workload === undefined || isReplacingPods(workload)) return undefined;
  return { reason, name, ...(reason === 'declined' && { target: `pod/${pod.metadata.name}` }) };
}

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

/** For a pod that the agent does not restart. */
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
