/** A client for the Kubernetes API. Every method rejects with a `PlatformError`. */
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
  /** `apply` also creates the object. */
  patch<T>(path: string, how: keyof typeof patchTypes, body: object, signal: AbortSignal, manager?: string): Promise<T>;
  /** Holds one page in memory. */
  list<T>(path: string, signal: AbortSignal, labelSelector?: string): AsyncGenerator<T, void>;
  /** How far the API server's clock is at least ahead of ours; negative if it is behind. */
  clockAheadMs(): number;
  /** After a call: the cluster's CA if it has its own, because pods of different clusters use the same address. */
  identity?(): string | undefined;
}

interface Client extends Kubernetes {
  create<T>(path: string, body: object, signal: AbortSignal): Promise<T>;
  /** Visits every object, and returns the version from which a watch continues. */
  visit<T>(path: string, fieldSelector: string, onObject: (object: T) => void, signal: AbortSignal): Promise<string>;
  /** Resolves when the server ends the watch, after some minutes. */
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

/** Names Rollcall in `managedFields`. */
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
/** Longer than a plugin may take, whose own error says more. */
const CREDENTIALS_TIMEOUT_MS = PLUGIN_TIMEOUT_MS + 5_000;
/** Not all of `metadata`, because an annotation may have a copy of the Secret. */
const publicFields = ['apiVersion', 'kind', 'metadata.name', 'metadata.namespace', 'metadata.resourceVersion'];

const sessionOf = sharedSessions((environment) =>
  createClusterSession({
    findCluster: (run) => findCluster(environment, run),
    runPlugin: (plugin) => runPlugin(plugin, environment),
    monotonic: () => performance.now(),
  }),
);

export function pathOf(namespace: string, resource: Resource, name?: string): string {
  const list = `/${groups[resource]}/namespaces/${encodeURIComponent(namespace)}/${resource}`;
  return name === undefined ? list : `${list}/${encodeURIComponent(name)}`;
}

/** Clients with the same environment share their credentials. */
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
        // The header has whole seconds, and was written at some time during the call.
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

/** A request that got a 401 had no effect, so it is sent once more if there are other credentials by now. */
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
    // The file may be corrected before the next call.
    session.recordRefusal(renewed);
    throw error;
  }
}

function explain(status: number, { reason = '', message = '' }: Status): Explanation {
  const [, verb, resource] = / cannot (\w+) resource "([\w/]+)"/.exec(message) ?? [];
  const namespace = / in the namespace "([\w-]+)"/.exec(message)?.[1];
  const permission = verb && `${verb} on ${resource}${namespace ? ` in namespace ${namespace}` : ''}`;
  return { kind: kindOfStatus(status), type: status === 401 ? 'Unauthorized' : reason, text: message, permission };
}

async function* readPages<T>(
  read: (query: Record<string, string>, onFailure: (status: Status) => void) => Promise<Page<T>>,
): AsyncGenerator<T, void> {
  let limit = PAGE_ITEMS;
  let position = '';
  // Once etcd has compacted the list's snapshot, the error says where the list continues in the current one.
  const resume = ({ reason, metadata }: Status): void => {
    if (reason === 'Expired') position = metadata?.continue ?? position;
  };
  for (;;) {
    const asked = position;
    const page = await read({ limit: String(limit), continue: position }, resume).catch((error: unknown): undefined => {
      // One object can have a megabyte, and a response has a size limit.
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
