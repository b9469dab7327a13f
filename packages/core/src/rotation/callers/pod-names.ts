/**
 * Replaces the IP address of a calling pod with the name of its Kubernetes workload, such as `shop/cronjob/report`,
 * because pod addresses change. Agents report "directories", which list which pod had which address, and when.
 *
 * A call can be reported before its pod, so the hub applies the names both when it records callers and when it reads
 * them. Applying them twice changes nothing.
 */
import type { Caller } from '../evidence/callers.ts';
import { type History, lastCallOf } from './history.ts';
import type { PodAddress, PodDirectory } from './pod-directory.ts';

export interface ReportedDirectory {
  readonly directory: PodDirectory;
  /** The agent has been silent since this time, so the pods that were running may since have lost their addresses. */
  readonly untilMs: number;
  /** The URIs of the stores to which the agent writes the secret. */
  readonly stores?: readonly string[];
}

/** Returns how much later than the actual call this verifier may record its time. */
export function datingLagMs(verifier: string): number {
  return verifier.startsWith('issuer:') ? 120_000 : 10_000;
}

/**
 * Returns whether the address is the name of a Kubernetes workload that outlives its pods: a Deployment, StatefulSet,
 * DaemonSet or CronJob. Jobs and bare pods get a new name each time.
 */
export function isLastingName(address: string): boolean {
  return /^[a-z0-9-]+\/(?:deployment|statefulset|daemonset|cronjob)\//.test(address);
}

/** How long before a pod's start a call may seem to be. Kubernetes rounds times down, and node clocks differ. */
const EARLY_MS = 2_000;

const indexes = new WeakMap<PodDirectory, ReadonlyMap<string, readonly PodAddress[]>>();

/** Looks up pods and workloads in the directories of all agents. */
export class PodNames {
  readonly #sources: readonly ReportedDirectory[];

  constructor(sources: readonly ReportedDirectory[]) {
    this.#sources = sources;
  }

  /** A string that changes whenever a directory changes. It is empty if there are no directories. */
  get stamp(): string {
    return this.#sources.map(({ directory }) => `${directory.id};`).join('');
  }

  /**
   * Returns the name of the workload whose pod had the address at `atMs`. Returns the address unchanged if no workload
   * had it, or if several may have, as in two clusters with the same pod network.
   */
  of(address: string, atMs: number, verifier: string): string {
    const near = this.#sources
      .flatMap(({ directory, untilMs }) => podsAt(directory, address).map((pod) => ({ untilMs, ...pod })))
      .filter(({ fromMs, untilMs }) => fromMs - EARLY_MS <= atMs && atMs <= untilMs + datingLagMs(verifier));
    const names = new Set(near.map(({ workload }) => workload));
    return (names.size === 1 ? near[0]?.workload : undefined) ?? address;
  }

  /** Returns the call with its workload's name as its address, if that name is known. */
  caller<Use extends Pick<Caller, 'address' | 'atMs' | 'verifier' | 'pod'>>(use: Use): Use {
    return withName(use, this.of(use.address, use.atMs, use.verifier));
  }

  /** Returns the histories with the runs of each address split among the workloads that had the address. */
  histories(all: readonly History[]): readonly History[] {
    if (this.#sources.length === 0) return all;
    return all.flatMap((history) => {
      const nameAt = (atMs: number): string => this.of(history.address, atMs, history.verifier);
      return [...Map.groupBy(history.runs, ({ untilMs }) => nameAt(untilMs))].map(([name, runs]) => {
        const { verifier, version, atMs } = lastCallOf({ ...history, runs });
        const reports = history.reports.map((one) => (nameAt(one.atMs) === name ? one : { verifier, version, atMs }));
        return withName({ ...history, runs, reports }, name);
      });
    });
  }

  /**
   * Returns whether every pod that can have made this call started by `switchedMs`, and reads a Secret that Rollcall
   * updates. Returns `false` if no such pod is known. The call's address must already be a workload's name.
   */
  isEarlierJob({ address, atMs, verifier }: Caller, switchedMs: number): boolean {
    if (!address.includes('/')) return false;
    const uriOf = (name: string): string => `kubernetes://${address.split('/', 1)[0]}/${name}`;
    const verdicts = this.#sources.flatMap(({ directory, stores }) =>
      directory.pods
        .filter(
          ({ workload, fromMs, untilMs = Infinity }) =>
            workload === address && fromMs - EARLY_MS <= atMs && atMs <= untilMs + datingLagMs(verifier),
        )
        .map(({ fromMs, reads }) => fromMs <= switchedMs && reads?.some((name) => stores?.includes(uriOf(name)))),
    );
    return verdicts.length > 0 && verdicts.every(Boolean);
  }

  /**
   * Returns when the last pod that can have made this call terminated. Returns `undefined` if such a pod is still
   * running, or if no directory covers the namespace. The call's address must already be a workload's name.
   */
  endOf({ address, pod, atMs }: Caller): number | undefined {
    const namespace = address.slice(0, Math.max(0, address.indexOf('/')));
    if (!this.#sources.some(({ directory }) => directory.namespaces.includes(namespace))) return undefined;
    const ends = this.#sources
      .flatMap(({ directory }) => (pod === undefined ? directory.pods : podsAt(directory, pod)))
      .filter(({ workload, fromMs }) => workload === address && fromMs - EARLY_MS <= atMs)
      .map(({ untilMs = Infinity }) => untilMs);
    return ends.includes(Infinity) ? undefined : Math.max(atMs, ...ends);
  }
}

/**
 * Replaces the address with a workload's name, and keeps the IP address in `pod`, because each pod can have a different
 * version. The runs of a CronJob count as one program, so they get no `pod`.
 */
function withName<Use extends Pick<Caller, 'address' | 'pod'>>(use: Use, address: string): Use {
  if (address === use.address) return use;
  return { ...use, address, ...(!address.includes('/cronjob/') && { pod: use.address }) };
}

function podsAt(directory: PodDirectory, address: string): readonly PodAddress[] {
  const index = indexes.get(directory) ?? Map.groupBy(directory.pods, (pod) => pod.address);
  indexes.set(directory, index);
  return index.get(address.replace(/^::ffff:(?=\d+\.)/, '')) ?? [];
}
