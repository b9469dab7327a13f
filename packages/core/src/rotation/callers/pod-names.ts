/**
 * Replaces the address of a pod with the name of its workload. A call can be reported before its pod, so the hub names
 * callers both when it notes them and when it reads them. A second naming changes nothing.
 */
import type { Caller } from '../evidence/callers.ts';
import { type History, lastCallOf } from './history.ts';
import type { PodAddress, PodDirectory } from './pod-directory.ts';

export interface ReportedDirectory {
  readonly directory: PodDirectory;
  /** After this time, its agent was silent, and the running pods may have lost their addresses. */
  readonly untilMs: number;
  /** The URIs of the stores in which its agent keeps the secret. */
  readonly stores?: readonly string[];
}

/** How much later than a call its verifier may date it. */
export function datingLagMs(verifier: string): number {
  return verifier.startsWith('issuer:') ? 120_000 : 10_000;
}

/** Whether the address is the name of a Kubernetes workload that outlives its pods. Jobs and bare pods get new names. */
export function isLastingName(address: string): boolean {
  return /^[a-z0-9-]+\/(?:deployment|statefulset|daemonset|cronjob)\//.test(address);
}

/** Kubernetes rounds its times down to seconds, and the clocks of nodes differ. */
const EARLY_MS = 2_000;

const indexes = new WeakMap<PodDirectory, ReadonlyMap<string, readonly PodAddress[]>>();

export class PodNames {
  readonly #sources: readonly ReportedDirectory[];

  constructor(sources: readonly ReportedDirectory[]) {
    this.#sources = sources;
  }

  /** Changes with the directories. Empty without any. */
  get stamp(): string {
    return this.#sources.map(({ directory }) => `${directory.id};`).join('');
  }

  /** The address stays if no workload had it then, or if several may have, as in two clusters with one network. */
  of(address: string, atMs: number, verifier: string): string {
    const near = this.#sources
      .flatMap(({ directory, untilMs }) => podsAt(directory, address).map((pod) => ({ untilMs, ...pod })))
      .filter(({ fromMs, untilMs }) => fromMs - EARLY_MS <= atMs && atMs <= untilMs + datingLagMs(verifier));
    const names = new Set(near.map(({ workload }) => workload));
    return (names.size === 1 ? near[0]?.workload : undefined) ?? address;
  }

  caller<Use extends Pick<Caller, 'address' | 'atMs' | 'verifier' | 'pod'>>(use: Use): Use {
    return withName(use, this.of(use.address, use.atMs, use.verifier));
  }

  /** Splits the runs of each address among the workloads that had it. */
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

  /** Whether this named call came from a job that started before `switchedMs`, and reads a Secret that Rollcall keeps. */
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

  /** When the last pod ended that can have made this named call. `undefined` if one runs, or if that is unknown. */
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

/** The pods of a workload stay apart, because each can have another version. The runs of a CronJob are one program. */
function withName<Use extends Pick<Caller, 'address' | 'pod'>>(use: Use, address: string): Use {
  if (address === use.address) return use;
  return { ...use, address, ...(!address.includes('/cronjob/') && { pod: use.address }) };
}

function podsAt(directory: PodDirectory, address: string): readonly PodAddress[] {
  const index = indexes.get(directory) ?? Map.groupBy(directory.pods, (pod) => pod.address);
  indexes.set(directory, index);
  return index.get(address.replace(/^::ffff:(?=\d+\.)/, '')) ?? [];
}
