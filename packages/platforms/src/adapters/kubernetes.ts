/**
 * A small client for the Kubernetes API, which reads, lists, watches, creates and patches objects. It takes the cluster
 * and credentials from `kubeconfig.ts`. Every request reports its failure as a `PlatformError`.
 */
import { isDeepStrictEqual } from 'node:util';
import { isPlatformError, PlatformError } from '../secret-store.ts';
import { sharedSessions } from '../shared-sessions.ts';
import {
  type Api,
  callApi,
  type Environment,
  type Explanation,
  kindOfStatus,
  unreachable,
  withDeadline,
} from './call-api.ts';
import { type ClusterAccess, findCluster } from './kubeconfig.ts';
import { PLUGIN_TIMEOUT_MS, runPlugin } from './kubernetes-plugin.ts';
import { type ClusterSession, createClusterSession } from './kubernetes-session.ts';

export interface Kubernetes {
  get<T>(path: string, signal: AbortSignal): Promise<T>;
  /** Patches the object and returns the result. `apply` is server-side apply, which also creates a missing object. */
  patch<T>(path: string, how: keyof typeof patchTypes, body: object, signal: AbortSignal, manager?: string): Promise<T>;
  /** Yields all objects at `path`, keeping only one page of them in memory. */
  list<T>(path: string, signal: AbortSignal, labelSelector?: string): AsyncGenerator<T, void>;
  /**
   * Returns a conservative estimate of how far the API server's clock is ahead of the local clock, from the latest
   * response. It is negative if the server is behind, and 0 if no difference is certain.
   */
  clockAheadMs(): number;
  /**
   * Returns a text that identifies the cluster, or `undefined` before the first request. It is the cluster's CA if one
   * is configured, because pods of different clusters use the same server address. Otherwise it is the server's URL.
   */
  identity?(): string | undefined;
}

interface Client extends Kubernetes {
  create<T>(path: string, body: object, signal: AbortSignal): Promise<T>;
  /** Calls `onObject` for every matching object, and returns the `resourceVersion` from which a watch can continue. */
  visit<T>(path: string, fieldSelector: string, onObject: (object: T) => void, signal: AbortSignal): Promise<string>;
  /** Calls `onChange` for each change. Resolves when the server closes the watch, normally after 5 minutes. */
  watch<T>(
    path: string,
    from: { readonly fieldSelector: string; readonly resourceVersion: string },
    onChange: (object: T, isDeleted: boolean) => void,
    signal: AbortSignal,
  ): Promise<void>;
}

interface Page<T> {
  readonly items?: readonly T[];
  readonly metadata?: { readonly continue?: string; readonly resourceVersion?: string };
}

/** The name under which Rollcall's writes appear in an object's `managedFields`. */
export const FIELD_MANAGER = 'rollcall';

const groups = {
  secrets: 'api/v1',
  configmaps: 'api/v1',
  pods: 'api/v1',
  services: 'api/v1',
  ingresses: 'apis/networking.k8s.io/v1',
  networkpolicies: 'apis/networking.k8s.io/v1',
  deployments: 'apis/apps/v1',
  statefulsets: 'apis/apps/v1',
  daemonsets: 'apis/apps/v1',
  jobs: 'apis/batch/v1',
  cronjobs: 'apis/batch/v1',
  endpointslices: 'apis/discovery.k8s.io/v1',
} as const;

export type Resource = keyof typeof groups;

const patchTypes = { merge: 'application/merge-patch+json', apply: 'application/apply-patch+yaml' } as const;
const PAGE_ITEMS = 200;
const WATCH_SECONDS = 300;
/** Longer than the timeout of a credential plugin, so that the plugin's more specific error is reported. */
const CREDENTIALS_TIMEOUT_MS = PLUGIN_TIMEOUT_MS + 5_000;
/**
 * The request fields that are not secret and may appear in an error. This is not all of `metadata`, because an
 * annotation can contain a copy of the Secret.
 */
const publicFields = ['apiVersion', 'kind', 'metadata.name', 'metadata.namespace', 'metadata.resourceVersion'];

const sessionOf = sharedSessions((environment) =>
  createClusterSession({
    findCluster: (run) => findCluster(environment, run),
    runPlugin: (plugin) => runPlugin(plugin, environment),
    monotonic: () => performance.now(),
  }),
);

/** Returns the API path of the object `name`, or of the whole collection if `name` is omitted. */
export function pathOf(namespace: string, resource: Resource, name?: string): string {
  const list = `/${groups[resource]}/namespaces/${encodeURIComponent(namespace)}/${resource}`;
  return name === undefined ? list : `${list}/${encodeURIComponent(name)}`;
}

/** Returns a client, without sending a request yet. Clients with the same environment share their credentials. */
export function connectKubernetes(environment: Environment): Client {
  const session = sessionOf(environment, environment['KUBECONFIG']);
  let clockAheadMs = 0;

  const call = <T>(path: string, signal: AbortSignal, details: CallDetails = {}): Promise<T> =>
    withAccess(session, signal, (access) => send<T>(access, path, signal, details));

  const send = <T>(
    { server, token, tls }: ClusterAccess,
    path: string,
    signal: AbortSignal,
    { method, type, body, stream, onFailure }: CallDetails,
  ): Promise<T> => {
    const sentAtMs = Date.now();
    const api: Api<Status> = {
      name: 'Kubernetes',
      publicFields,
      explain: (status, failure) => {
        onFailure?.(failure);
        return explain(status, failure);
      },
    };
    const request = {
      method: method ?? 'GET',
      stream,
      url: server + path,
      body,
      tls,
      headers: async () => ({
        ...(token && { authorization: `Bearer ${token}` }),
        ...(type && { 'content-type': type }),
      }),
      onResponse: ({ headers }: Response) => {
        if (stream !== undefined) return;
        // The `Date` header is rounded down to whole seconds, and was written at an unknown moment during the request.
        // Count only the part of the difference that these two effects cannot explain.
        const serverMs = Date.parse(headers.get('date') ?? '');
        clockAheadMs = Math.max(0, serverMs - Date.now()) + Math.min(0, serverMs + 1_000 - sentAtMs) || 0;
      },
    };
    return callApi<T, Status>(api, request, { signal, ...(stream && { timeoutMs: stream.timeoutMs }) });
  };

  return {
    identity: () => session.latest()?.tls.ca?.replaceAll(/\s/g, '') ?? session.latest()?.server,
    get: (path, signal) => call(path, signal),
    patch: (path, how, body, signal, manager = FIELD_MANAGER) =>
      call(`${path}${path.includes('?') ? '&' : '?'}fieldManager=${manager}`, signal, {
        method: 'PATCH',
        type: patchTypes[how],
        body,
      }),
    create: (path, body, signal) => call(path, signal, { method: 'POST', type: 'application/json', body }),
    async visit(path, fieldSelector, onObject, signal) {
      let version: string | undefined;
      const objects = readPages(async (query, onFailure) => {
        const page = await call<Page<never>>(`${path}?${new URLSearchParams({ ...query, fieldSelector })}`, signal, {
          onFailure,
        });
        version ??= page.metadata?.resourceVersion;
        return page;
      });
      for await (const object of objects) onObject(object);
      return version ?? '';
    },
    async watch(path, from, onChange, signal) {
      const query = new URLSearchParams({ ...from, watch: 'true', timeoutSeconds: String(WATCH_SECONDS) });
      const onLine = (line: string): void => {
        const { type, object } = JSON.parse(line) as { type: string; object: never };
        if (type === 'ERROR') throw new PlatformError('refused', 'Kubernetes ended the watch');
        onChange(object, type === 'DELETED');
      };
      await call(`${path}?${query}`, signal, { stream: { onLine, timeoutMs: (WATCH_SECONDS + 10) * 1_000 } });
    },
    list: (path, signal, labelSelector = '') =>
      readPages((query, onFailure) =>
        call(`${path}?${new URLSearchParams({ ...query, labelSelector })}`, signal, { onFailure }),
      ),
    clockAheadMs: () => clockAheadMs,
  };
}

interface Status extends Page<never> {
  readonly reason?: string;
  readonly message?: string;
}

interface CallDetails {
  readonly method?: 'PATCH' | 'POST';
  readonly stream?: { readonly onLine: (line: string) => void; readonly timeoutMs: number };
  readonly type?: string;
  readonly body?: object;
  readonly onFailure?: (status: Status) => void;
}

/**
 * Calls `send` with the current credentials. After a 401, reloads the credentials and, if they have changed, calls
 * `send` once more. This is safe even for a write, because a request that was rejected with 401 had no effect.
 */
async function withAccess<T>(
  session: ClusterSession,
  signal: AbortSignal,
  send: (access: ClusterAccess) => Promise<T>,
): Promise<T> {
  const find = (): Promise<ClusterAccess> =>
    withDeadline(() => session.access(), { signal, timeoutMs: CREDENTIALS_TIMEOUT_MS }).catch((error: unknown) => {
      throw unreachable('the source of the Kubernetes credentials', error);
    });
  const used = await find();
  try {
    return await send(used);
  } catch (error) {
    if (!isPlatformError(error) || error.type !== 'Unauthorized') throw error;
    session.recordRefusal(used);
    const renewed = await find();
    if (!isDeepStrictEqual(renewed, used)) return send(renewed);
    // Make the next call reload the credentials too, because the file may have been corrected by then.
    session.recordRefusal(renewed);
    throw error;
  }
}

/** Classifies an error response, and extracts the missing RBAC permission from its message if there is one. */
function explain(status: number, { reason = '', message = '' }: Status): Explanation {
  const [, verb, resource] = / cannot (\w+) resource "([\w/]+)"/.exec(message) ?? [];
  const namespace = / in the namespace "([\w-]+)"/.exec(message)?.[1];
  const permission = verb && `${verb} on ${resource}${namespace ? ` in namespace ${namespace}` : ''}`;
  return { kind: kindOfStatus(status), type: status === 401 ? 'Unauthorized' : reason, text: message, permission };
}

/** Yields the items of a paginated list. It reduces the page size after a response that is too large. */
async function* readPages<T>(
  read: (query: Record<string, string>, onFailure: (status: Status) => void) => Promise<Page<T>>,
): AsyncGenerator<T, void> {
  let limit = PAGE_ITEMS;
  let position = '';
  // If etcd has compacted the snapshot that is being listed, the `Expired` error contains a token with which the list
  // continues in the current data.
  const resume = ({ reason, metadata }: Status): void => {
    if (reason === 'Expired') position = metadata?.continue ?? position;
  };
  for (;;) {
    const asked = position;
    const page = await read({ limit: String(limit), continue: position }, resume).catch((error: unknown): undefined => {
      // A single object can be a megabyte in size, so a full page can exceed the size limit for responses.
      if (isPlatformError(error) && error.type === 'EFBIG' && limit > 1) limit = Math.ceil(limit / 8);
      else if (position === asked) throw error;
    });
    if (page === undefined) continue;
    if (!Array.isArray(page.items)) throw new PlatformError('refused', 'Kubernetes did not answer with a list');
    yield* page.items;
    position = page.metadata?.continue ?? '';
    if (position === '') return;
    limit = Math.min(PAGE_ITEMS, Math.ceil(limit * 1.25));
  }
}
