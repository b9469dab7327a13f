/**
 * A view of the Kubernetes objects in one namespace, shared by everything in the process so that callers do not each
 * send their own requests. It offers two ways to read:
 * - `follow` reports changes from a watch. A watch can fall behind unnoticed, so it serves only as a notification.
 * - `list` returns the result of a list request, whose age is known. Decisions about a rotation rely on lists.
 */
import { addAbortListener } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { CronJob, EndpointSlice, Job, Metadata, Pod, Secret, Workload } from '../kubernetes-objects.ts';
import { isPlatformError, PlatformError } from '../secret-store.ts';
import { sharedSessions } from '../shared-sessions.ts';
import type { Environment } from './call-api.ts';
import { connectKubernetes, pathOf } from './kubernetes.ts';

type Client = ReturnType<typeof connectKubernetes>;
type Named = { readonly metadata: Metadata };

/** The type of object for each resource that a view can read. */
export interface ViewedObjects {
  /** Excludes the Secrets in which Helm stores its releases, because they are large. */
  readonly secrets: Secret;
  readonly pods: Pod;
  readonly deployments: Workload;
  readonly statefulsets: Workload;
  readonly daemonsets: Workload;
  readonly jobs: Job;
  readonly cronjobs: CronJob;
  readonly endpointslices: EndpointSlice & Named;
}

type Viewed = keyof ViewedObjects;

export interface ObjectChange<T> {
  readonly object: T;
  readonly isDeleted: boolean;
  /** True if a watch has just reported the change. False if it comes from a list, so that its time is unknown. */
  readonly isLive: boolean;
}

export interface NamespaceView {
  readonly cluster: Client;
  /** Reads the monotonic clock by which the age of lists is measured, in milliseconds. */
  monotonic(): number;
  /**
   * Returns the objects from a list request that started at most `maxAgeMs` ago. With the default of 0, the request
   * starts after this call. Throws a `PlatformError` if that request failed or `signal` aborts.
   */
  list<R extends Viewed>(resource: R, signal: AbortSignal, maxAgeMs?: number): Promise<readonly ViewedObjects[R][]>;
  /**
   * Calls `onChange` for every existing object and then for every change, until `signal` aborts. `onChange` must not
   * throw.
   */
  follow<R extends Viewed>(
    resource: R,
    onChange: (change: ObjectChange<ViewedObjects[R]>) => void,
    signal: AbortSignal,
  ): void;
  /** Returns whether a watch on the resource is currently open for `follow`. */
  isWatched(resource: Viewed): boolean;
}

interface Snapshot {
  readonly objects: readonly Named[];
  readonly resourceVersion: string;
}

interface Source {
  list(signal: AbortSignal, maxAgeMs: number): Promise<Snapshot>;
  watch(
    resourceVersion: string,
    onChange: (object: Named, isDeleted: boolean) => void,
    signal: AbortSignal,
  ): Promise<void>;
}

interface Followers {
  add(onChange: (change: ObjectChange<Named>) => void, signal: AbortSignal): void;
  isWatched(): boolean;
}

/** The minimum time between two list requests for one resource, however many callers there are. */
const LIST_GAP_MS = 500;
/** The first and the longest pause before a watch is reopened, and the pause after a list was denied. */
const RETRY_MS = { first: 500, last: 10_000, denied: 30_000 } as const;
/** The `kind` to add to workloads, because the items of a list response do not include that field. */
const kinds: Partial<Record<Viewed, string>> = {
  deployments: 'Deployment',
  statefulsets: 'StatefulSet',
  daemonsets: 'DaemonSet',
};

const views = sharedSessions((environment, namespace) => createView(namespace, connectKubernetes(environment)));

/** Returns the view of `namespace` that all callers with the same environment object share. */
export function viewOf(namespace: string, environment: Environment): NamespaceView {
  return views(environment, namespace);
}

/** Creates a view that is not shared. It sends no request until a resource is listed or followed. */
export function createView(namespace: string, cluster: Client): NamespaceView {
  const shared = new Map<Viewed, Source & Followers>();
  const of = (resource: Viewed): Source & Followers => {
    let found = shared.get(resource);
    if (found === undefined) {
      const source = sourceOf(cluster, namespace, resource);
      found = { ...source, ...shareWatch(source) };
      shared.set(resource, found);
    }
    return found;
  };
  return {
    cluster,
    monotonic: () => performance.now(),
    list: async (resource, signal, maxAgeMs = 0) => (await of(resource).list(signal, maxAgeMs)).objects as never,
    follow: (resource, onChange, signal) => of(resource).add(onChange as never, signal),
    isWatched: (resource) => of(resource).isWatched(),
  };
}

function sourceOf(cluster: Client, namespace: string, resource: Viewed): Source {
  const path = pathOf(namespace, resource);
  const fieldSelector = resource === 'secrets' ? 'type!=helm.sh/release.v1' : '';
  // Drop `managedFields` to save memory: it makes up about half of an object.
  const normalize = (object: Named): Named =>
    ({ kind: kinds[resource], ...object, metadata: { ...object.metadata, managedFields: undefined } }) as Named;
  return {
    list: shareList(async (signal) => {
      const objects: Named[] = [];
      const resourceVersion = await cluster.visit<Named>(
        path,
        fieldSelector,
        (one) => objects.push(normalize(one)),
        signal,
      );
      return { objects, resourceVersion };
    }),
    watch: (resourceVersion, onChange, signal) =>
      cluster.watch<Named>(
        path,
        { fieldSelector, resourceVersion },
        (one, isDeleted) => onChange(normalize(one), isDeleted),
        signal,
      ),
  };
}

/** One list request, which several callers can share. */
interface Listing {
  /** When the request was sent. It is infinite until then, so that every caller who arrives earlier shares it. */
  beganMs: number;
  /** The number of callers that are waiting for the result. */
  callers: number;
  hasFailed: boolean;
  /** Cancels the request when the last waiting caller has aborted. */
  readonly unwanted: AbortController;
  readonly result: Promise<Snapshot>;
}

/**
 * Wraps `read` so that callers share the latest request if it is recent enough. Requests run one at a time, at least
 * `LIST_GAP_MS` apart. A failure is shared too, but only for `RETRY_MS.last` from the start of its request.
 */
function shareList(read: (signal: AbortSignal) => Promise<Snapshot>): Source['list'] {
  let latest: Listing | undefined;

  const queueAfter = (previous: Listing | undefined): Listing => {
    const run = async (): Promise<Snapshot> => {
      await previous?.result.catch(() => undefined);
      const pauseMs = previous === undefined ? 0 : previous.beganMs + LIST_GAP_MS - performance.now();
      if (pauseMs > 0) await sleep(pauseMs);
      listing.beganMs = performance.now();
      return read(listing.unwanted.signal).catch((error: unknown) => {
        listing.hasFailed = true;
        throw error;
      });
    };
    const listing: Listing = {
      beganMs: Number.POSITIVE_INFINITY,
      callers: 0,
      hasFailed: false,
      unwanted: new AbortController(),
      result: run(),
    };
    return listing;
  };

  return async (signal, maxAgeMs) => {
    const oldestMs = performance.now() - (latest?.hasFailed ? Math.min(maxAgeMs, RETRY_MS.last) : maxAgeMs);
    if (latest === undefined || latest.beganMs <= oldestMs || latest.unwanted.signal.aborted)
      latest = queueAfter(latest);
    const listing = latest;
    const canceled = Promise.withResolvers<never>();
    const listener = addAbortListener(signal, () =>
      canceled.reject(new PlatformError('unreachable', 'Kubernetes did not answer in time', 'ECANCELED')),
    );
    listing.callers += 1;
    try {
      return await Promise.race([listing.result, canceled.promise]);
    } finally {
      listener[Symbol.dispose]();
      listing.callers -= 1;
      if (signal.aborted && listing.callers === 0) listing.unwanted.abort();
    }
  };
}

/** Runs one watch for all followers of a resource. It starts with the first follower, and stops after the last. */
function shareWatch(source: Source): Followers {
  const followers = new Set<{ readonly onChange: (change: ObjectChange<Named>) => void }>();
  const known = new Map<string, Named>();
  let running: AbortController | undefined;
  let watches = 0;
  const idOf = ({ metadata }: Named): string => metadata.uid ?? metadata.name;

  function announce(object: Named, isDeleted: boolean, isLive: boolean): void {
    if (isDeleted) known.delete(idOf(object));
    else known.set(idOf(object), object);
    for (const { onChange } of Array.from(followers)) onChange({ object, isDeleted, isLive });
  }

  /**
   * Reports what has changed according to a new list, and then watches until the watch closes. Starting from a list
   * ensures that a change made during an outage is never reported as live.
   */
  async function listAndWatch(signal: AbortSignal): Promise<void> {
    const { objects, resourceVersion } = await source.list(signal, 0);
    const present = new Set(objects.map(idOf));
    for (const [id, object] of known) if (!present.has(id)) announce(object, true, false);
    for (const object of objects)
      if (known.get(idOf(object))?.metadata.resourceVersion !== object.metadata.resourceVersion)
        announce(object, false, false);
    watches += 1;
    // Ignore a failed watch. Without the permission to watch, followers still learn of changes from the repeated lists.
    await source
      .watch(resourceVersion, (object, isDeleted) => announce(object, isDeleted, true), signal)
      .catch(() => undefined);
    watches -= 1;
  }

  async function run(signal: AbortSignal): Promise<void> {
    let pauseMs = 0;
    while (!signal.aborted) {
      const beganMs = performance.now();
      const failure = await listAndWatch(signal).catch((error: unknown) => error);
      const hasLasted = performance.now() - beganMs > RETRY_MS.last;
      pauseMs = hasLasted ? 0 : Math.min(RETRY_MS.last, pauseMs * 2 + RETRY_MS.first);
      await sleep(isPlatformError(failure, 'denied') ? RETRY_MS.denied : pauseMs, undefined, { signal }).catch(
        () => undefined,
      );
    }
  }

  return {
    isWatched: () => watches > 0,
    add(onChange, signal) {
      if (signal.aborted) return;
      const follower = { onChange };
      followers.add(follower);
      addAbortListener(signal, () => {
        followers.delete(follower);
        if (followers.size > 0) return;
        running?.abort();
        running = undefined;
        known.clear();
      });
      for (const object of known.values()) onChange({ object, isDeleted: false, isLive: false });
      if (running !== undefined) return;
      running = new AbortController();
      void run(running.signal);
    },
  };
}
