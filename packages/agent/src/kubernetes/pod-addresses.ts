/**
 * Records which Kubernetes workload had which pod IP address at what time, and reports that in heartbeats. The hub uses
 * this directory to show a caller as a workload, such as `shop/cronjob/report`, instead of as an address that
 * Kubernetes reuses. Each change has a serial number, so that a heartbeat needs to carry only the changes since the
 * last report.
 */
import { hash } from 'node:crypto';
import {
  ENDED_PODS,
  keepEnded,
  POD_NAMESPACES,
  type PodAddress,
  RUNNING_PODS,
  SECRETS_PER_POD,
} from '@rollcall/core/internal/callers';
import { limits } from '@rollcall/core/limits';
import { hasEnded, type Job, type Pod, workloadOf } from '@rollcall/platforms/internal/kubernetes-objects';
import type { HeartbeatBody } from '@rollcall/protocol';

export type PodsReport = NonNullable<HeartbeatBody['pods']>;

export interface SeenPod {
  readonly namespace: string;
  readonly pod: Pod;
  /** Kubernetes has deleted the pod. */
  readonly isDeleted: boolean;
  /** The Job that owns it, if that is known. */
  readonly job: Pick<Job, 'metadata'> | undefined;
  readonly nowMs: number;
  /** How far the cluster's clock is ahead of the agent's. */
  readonly clockAheadMs: number;
}

const ID_CHARACTERS = 12;
const DAY_MS = 86_400_000;

/** The agent's in-memory directory of running and recently finished pods. */
export class PodAddresses {
  readonly #session: string;
  readonly #pods = new Map<string, { readonly pod: PodAddress; readonly serial: number }>();
  readonly #namespaces = new Set<string>();
  #serial = 0;
  /** The serial number up to which the hub has the directory. `undefined` if the next report must be complete. */
  #reported: number | undefined;

  /** `session` prefixes the ids of reports, and must differ from that of every earlier start of the agent. */
  constructor(session: string) {
    this.#session = session;
  }

  /** Marks a namespace as fully listed. Call it after every pod of the namespace has been passed to `see`. */
  complete(namespace: string): void {
    this.#namespaces.add(namespace);
    this.#serial += 1;
  }

  /** Records the addresses of a pod, and its end time once it has finished or is deleted. Ignores host-network pods. */
  see(seen: SeenPod): void {
    const { metadata, spec, status } = seen.pod;
    // The address of such a pod identifies nothing, because every program on the node shares it.
    if (spec.hostNetwork === true) return;
    // A pod has at most one IPv4 and one IPv6 address. A finished pod may no longer show them.
    for (const index of [0, 1]) {
      const id = hash('sha256', `${metadata.uid} ${index}`, 'base64url').slice(0, ID_CHARACTERS);
      const known = this.#pods.get(id)?.pod;
      const address = status?.podIPs?.[index]?.ip ?? known?.address;
      if (address === undefined || known?.untilMs !== undefined) continue;
      const life = lifeOf(seen);
      if (known?.address === address && life.untilMs === undefined) continue;
      this.#serial += 1;
      this.#pods.set(id, {
        serial: this.#serial,
        pod: { id, address, workload: known?.workload ?? nameOf(seen), ...life, ...readsOf(seen.pod) },
      });
      if (this.#serial % ENDED_PODS === 0) this.#prune();
    }
  }

  /**
   * Returns the changes since the last delivered report, or only the directory's id if there are none. Returns the
   * whole directory at first, and if `isLost` says that the hub's copy is not the one that it confirmed.
   */
  report(isLost: boolean): PodsReport {
    const id = this.#idOf(this.#serial);
    const after = isLost ? undefined : this.#reported;
    if (after === this.#serial) return id;
    const changed = [...this.#pods.values()].filter(({ serial }) => serial > (after ?? 0)).map(({ pod }) => pod);
    const running = changed.filter(({ untilMs }) => untilMs === undefined);
    const ended = keepEnded(changed);
    // Only a complete report may omit finished pods that exceed the limit.
    if (after !== undefined && running.length + ended.length < changed.length) return this.report(true);
    return {
      id,
      ...(after !== undefined && { base: this.#idOf(after) }),
      namespaces: running.length > RUNNING_PODS ? [] : [...this.#namespaces].slice(0, POD_NAMESPACES),
      pods: [...running.slice(0, RUNNING_PODS), ...ended],
    };
  }

  /** Records that the hub has received `report`, so that the next report contains only later changes. */
  reported(report: PodsReport): void {
    if (typeof report === 'string' || !report.id.startsWith(`${this.#session}.`)) return;
    // Above the limit, the hub has only some of the pods, and later changes cannot complete its directory. So stop
    // reporting any namespace as fully listed.
    const isTruncated = [...this.#pods.values()].filter(({ pod }) => pod.untilMs === undefined).length > RUNNING_PODS;
    this.#reported = Number(report.id.slice(this.#session.length + 1));
    if (isTruncated) this.#namespaces.clear();
  }

  #idOf(serial: number): string {
    return `${this.#session}.${serial}`;
  }

  /** Forgets the finished pods that exceed the limit. If one was never reported, the next report is complete. */
  #prune(): void {
    const kept = new Set(keepEnded([...this.#pods.values()].map(({ pod }) => pod)));
    for (const [id, { pod, serial }] of this.#pods) {
      if (pod.untilMs === undefined || kept.has(pod)) continue;
      this.#pods.delete(id);
      if (serial > (this.#reported ?? 0)) this.#reported = undefined;
    }
  }
}

/** Returns when the pod started and, unless it is still running, when it ended. Uses the agent's clock. */
function lifeOf({ pod, isDeleted, nowMs, clockAheadMs }: SeenPod): Pick<PodAddress, 'fromMs' | 'untilMs'> {
  const date = (text = ''): number =>
    Math.max(0, Math.round(Math.min(nowMs, Date.parse(text) - clockAheadMs || nowMs)));
  const fromMs = date(pod.status?.startTime ?? pod.metadata.creationTimestamp);
  if (!hasEnded(pod)) return isDeleted ? { fromMs, untilMs: date() } : { fromMs };
  const { containerStatuses = [], initContainerStatuses = [] } = pod.status ?? {};
  const ends = [...containerStatuses, ...initContainerStatuses].flatMap(
    ({ state }) => state?.terminated?.finishedAt ?? [],
  );
  return { fromMs, untilMs: date(ends.toSorted((a, b) => a.localeCompare(b)).at(-1)) };
}

/**
 * Lists the Secrets that a pod reads through variables or volumes. Only for pods that run to completion, as in a Job.
 */
function readsOf({ spec }: Pod): Pick<PodAddress, 'reads'> {
  if (spec.restartPolicy === 'Always') return {};
  const inVariables = [...spec.containers, ...(spec.initContainers ?? [])].flatMap(({ env = [], envFrom = [] }) => [
    ...env.flatMap(({ valueFrom }) => valueFrom?.secretKeyRef?.name ?? []),
    ...envFrom.flatMap(({ secretRef }) => secretRef?.name ?? []),
  ]);
  const mounted = (spec.volumes ?? []).flatMap(
    ({ secret, projected }) => secret?.secretName ?? projected?.sources?.flatMap((one) => one.secret?.name ?? []) ?? [],
  );
  const reads = [...new Set([...inVariables, ...mounted])]
    .filter((name) => name.length <= limits.placeCharacters)
    .slice(0, SECRETS_PER_POD);
  return reads.length === 0 ? {} : { reads };
}

/** Returns the pod's workload as `NAMESPACE/KIND/NAME`. */
function nameOf({ namespace, pod, job }: SeenPod): string {
  const { kind, name } = workloadOf(pod, job && [job]);
  // The agent may not be allowed to list Jobs. It then recognizes a CronJob's Job by its name, which ends with the
  // scheduled time in minutes since 1970.
  const [, cronJob, minute] = (kind === 'job' && job === undefined && /^(.+)-(\d{8})$/.exec(name)) || [];
  const isScheduled = Math.abs(Date.parse(pod.metadata.creationTimestamp ?? '') - Number(minute) * 60_000) < DAY_MS;
  return `${namespace}/${isScheduled ? `cronjob/${cronJob}` : `${kind}/${name}`}`.slice(0, limits.placeCharacters);
}
