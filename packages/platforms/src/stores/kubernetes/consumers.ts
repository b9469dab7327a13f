/**
 * Brings pods up to date after the agent has written a Kubernetes Secret, and reports those that may still use an
 * earlier value, so that the rotation waits for them. Each call of `check`:
 * 1. Reads the Secret, and the pods and workloads of its namespace.
 * 2. Asks `planPods` what to do.
 * 3. Annotates pods so that the kubelet refreshes their mounts, and restarts workloads by patching their templates.
 *
 * A workload is restarted only if it opts in, with the annotation `rollcall/restart` or the setting
 * `restart_workloads`.
 */

import type { PermissionCheck } from '../../access-check.ts';
import { pathOf } from '../../adapters/kubernetes.ts';
import { type ViewedObjects, viewOf } from '../../adapters/kubernetes-view.ts';
import type { Pod, Secret, Workload } from '../../kubernetes-objects.ts';
import { usesOf, workloadOf } from '../../kubernetes-pods.ts';
import type { Environment } from '../../proxy-choice.ts';
import { ignoreNotFound, isPlatformError } from '../../secret-store.ts';
import type { ConsumedStore, Consumers, WrittenKeys } from '../../store-provider.ts';
import { type Progress, RESTART_ATTEMPTS } from './evaluate-restart.ts';
import { markKeys } from './kept-keys.ts';
import { restartAnnotation } from './outdated-pods.ts';
import { type Change, optInOf, planPods, RESTARTABLE } from './plan-pods.ts';
import { type Access, reviewAccess } from './review-access.ts';
import { LAST_APPLIED, lastAppliedWithout, mountDelayOf } from './secret-annotations.ts';

export interface WatchedSecret extends ConsumedStore {
  /** The setting `restart_workloads`, with each workload as `KIND/NAME`. */
  readonly workloads?: readonly string[] | undefined;
}

type List = <R extends keyof ViewedObjects>(resource: R) => Promise<readonly ViewedObjects[R][]>;

/**
 * The maximum age of a cached list while the rotation waits for pods, and once all pods are up to date. In either case,
 * the list must be newer than the agent's last change.
 */
const LIST_AGE_MS = { waiting: 900, settled: 30_000 } as const;
/** How many pods one check annotates. The rest follow later, so that a repair of the Secret never waits long. */
const REFRESHES_AT_ONCE = 20;

/**
 * Returns the `Consumers` of the Secret at `path`. Its `check` returns the most urgent reason why some pods are not up
 * to date, or `undefined` if all are, and throws a `PlatformError` if a required API call fails.
 */
export function watchConsumers(
  { path, workloads: listed = [], service, isAdopted }: WatchedSecret,
  environment: Environment,
): Consumers {
  const [namespace = '', name = ''] = path.split('/').slice(-2);
  const view = viewOf(namespace, environment);
  const { cluster } = view;
  const refreshAnnotation = restartAnnotation(name).replace(/changed-at$/, 'refreshed-for');
  const pathOfWorkload = (named: string): string => {
    const [kind = '', workload] = named.split('/');
    return pathOf(namespace, resourceOf(kind), workload);
  };
  let known: { readonly version: string; readonly secret: Secret } | undefined;
  /** When the agent last saw a new version of the Secret or restarted a workload, on the monotonic clock. */
  let changedMs = 0;
  let isSettled = false;
  let mayRefresh = true;
  let progress: ReadonlyMap<string, Progress> = new Map();
  const restarts = new Map<string, readonly number[]>();
  /** The kinds of workload that have used the Secret. Only those kinds are listed. */
  const kinds = new Set<string>();
  /** The workloads that use the Secret and have the annotation `rollcall/restart`, as of the last check. */
  let annotated: readonly string[] = [];

  /**
   * Returns the Secret, reading it once for each version. It also removes the agent's keys from kubectl's last-applied
   * annotation and, if the Secret is adopted, marks those keys as the agent's.
   */
  async function readSecret({ version, keys }: WrittenKeys, signal: AbortSignal): Promise<Secret> {
    if (known?.version === version) return known.secret;
    [changedMs, mayRefresh] = [view.monotonic(), true];
    const at = pathOf(namespace, 'secrets', name);
    const secret = await cluster.get<Secret>(at, signal);
    const manifest = lastAppliedWithout(secret, [...keys.keys()]);
    const mark = isAdopted ? markKeys(secret, [...keys.keys()]) : undefined;
    if (manifest !== undefined || mark !== undefined) {
      const annotations = { ...mark?.annotations, [LAST_APPLIED]: manifest };
      const metadata = { ...mark, annotations, resourceVersion: version };
      await cluster.patch(at, 'merge', { metadata }, signal).catch((error: unknown) => {
        if (!isPlatformError(error, 'conflict')) throw error;
      });
    }
    known = { version, secret };
    return secret;
  }

  /**
   * Returns the workloads by `KIND/NAME`. RBAC may allow access only to those in `restart_workloads`. The outdated pods
   * of other workloads are then reported, but not restarted.
   */
  async function readWorkloads(list: List, signal: AbortSignal): Promise<ReadonlyMap<string, Workload>> {
    const found = new Map<string, Workload>();
    for (const kind of RESTARTABLE.filter((one) => kinds.has(one)))
      for (const one of await list(resourceOf(kind)).catch(noneIfDenied))
        found.set(`${kind}/${one.metadata.name}`, one);
    for (const named of listed)
      if (!found.has(named)) found.set(named, await cluster.get(pathOfWorkload(named), signal));
    return found;
  }

  /** Returns the names of the pods that probes test, which are the ready endpoints of the probed Service. */
  async function findProbed(list: List): Promise<ReadonlySet<string>> {
    const [serviceNamespace, serviceName] = service?.probeEndpoints?.split(/[/:]/) ?? [];
    const slices = serviceNamespace === namespace ? await list('endpointslices').catch(noneIfDenied) : [];
    return new Set(
      slices
        .filter(({ metadata }) => metadata.labels?.['kubernetes.io/service-name'] === serviceName)
        .flatMap(({ endpoints }) => endpoints ?? [])
        .flatMap(({ conditions, targetRef }) => (conditions?.ready === false ? [] : (targetRef?.name ?? []))),
    );
  }

  /**
   * Changes an annotation on each pod, which makes the kubelet update the pod's mounts immediately. The kubelet gives
   * no confirmation, so this never shortens the time that a rotation waits, and failures are ignored.
   */
  async function refresh(changes: readonly Change[], pods: readonly Pod[], signal: AbortSignal): Promise<void> {
    const done = new Map(pods.map(({ metadata }) => [metadata.name, metadata.annotations?.[refreshAnnotation]]));
    const due = changes.filter((one) => mayRefresh && done.get(one.name) !== timeOf(one)).slice(0, REFRESHES_AT_ONCE);
    await Promise.all(
      due.map((one) =>
        cluster
          .patch(
            pathOf(namespace, 'pods', one.name),
            'merge',
            { metadata: { annotations: { [refreshAnnotation]: timeOf(one) } } },
            signal,
          )
          .catch((error: unknown) => {
            if (isPlatformError(error, 'denied')) mayRefresh = false;
          }),
      ),
    );
  }

  /** Checks the RBAC permissions that the agent needs, without the optional ones that only make it faster. */
  async function checkAccess(signal: AbortSignal): Promise<PermissionCheck[]> {
    const review = (access: Access): Promise<PermissionCheck> => reviewAccess(cluster, access, signal);
    const checks = [await review({ verb: 'list', namespace, resource: 'pods' })];
    for (const named of new Set([...listed, ...annotated])) {
      const [kind = '', workload] = named.split('/');
      const all = { namespace, resource: resourceOf(kind) };
      const isListed = kinds.has(kind) && (await review({ ...all, verb: 'list' })).result === 'allowed';
      if (!isListed) checks.push(await review({ ...all, verb: 'get', name: workload }));
      checks.push(await review({ ...all, verb: 'patch', name: workload }));
    }
    const probed = service?.probeEndpoints?.split('/')[0];
    if (probed !== undefined)
      checks.push(await review({ verb: 'list', namespace: probed, resource: 'endpointslices' }));
    return checks;
  }

  return {
    checkAccess: (_needs, signal) => checkAccess(signal),
    isWatched: () => view.isWatched('secrets'),
    follow: (onChange, signal) =>
      view.follow(
        'secrets',
        ({ object, isLive }) => {
          if (object.metadata.name === name) onChange(isLive);
        },
        signal,
      ),
    async check(written, signal) {
      const { keys, lists, nowMs } = written;
      const mountDelayMs = mountDelayOf(await readSecret(written, signal));
      const ageMs = isSettled ? LIST_AGE_MS.settled : LIST_AGE_MS.waiting;
      isSettled = false;
      const list: List = (resource) => view.list(resource, signal, Math.min(ageMs, view.monotonic() - changedMs));
      const pods = await list('pods');
      const users = pods.filter(({ spec }) => usesOf(spec, name, [...keys.keys()]).length > 0);
      for (const pod of users) kinds.add(workloadOf(pod).kind);
      const [workloads, jobs, probedPods] = await Promise.all([
        readWorkloads(list, signal),
        kinds.has('job') ? list('jobs').catch(noneIfDenied) : [],
        findProbed(list),
      ]);
      annotated = users
        .map((pod) => workloadOf(pod))
        .map((one) => `${one.kind}/${one.name}`)
        .filter((one) => optInOf(workloads.get(one)) !== undefined);
      const sent = [...keys.keys()].filter((key) => !lists.includes(key));
      const isRead = users.some(({ spec }) => usesOf(spec, name, sent).some(({ key }) => sent.includes(key)));
      const secret = {
        name,
        keys,
        unreadKey: isRead ? undefined : sent[0],
        nowMs,
        mountDelayMs,
        clockAheadMs: cluster.clockAheadMs(),
      };
      const probed = { pods: probedPods, keys: lists };
      const plan = planPods({
        namespace,
        secret,
        pods: listed.length > 0 ? pods : users,
        workloads,
        jobs,
        listed,
        progress,
        ended: written.ended,
        restarts,
        probed,
      });
      progress = plan.progress;
      await refresh(plan.refresh, users, signal);
      for (const one of plan.restart) {
        const template = { metadata: { annotations: { [restartAnnotation(name)]: timeOf(one) } } };
        await cluster.patch(pathOfWorkload(one.name), 'merge', { spec: { template } }, signal).catch(ignoreNotFound);
        restarts.set(one.name, [...(restarts.get(one.name) ?? []), one.changedAtMs].slice(-RESTART_ATTEMPTS));
        changedMs = view.monotonic();
      }
      isSettled = plan.finding === undefined;
      return plan.finding;
    },
  };
}

function resourceOf(kind: string): 'deployments' | 'statefulsets' | 'daemonsets' {
  return `${kind as 'deployment' | 'statefulset' | 'daemonset'}s`;
}

function timeOf({ changedAtMs }: Change): string {
  return new Date(changedAtMs).toISOString();
}

function noneIfDenied(error: unknown): readonly never[] {
  if (!isPlatformError(error, 'denied')) throw error;
  return [];
}
