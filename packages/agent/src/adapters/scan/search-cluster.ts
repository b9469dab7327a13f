/**
 * The Kubernetes part of the scan, the agent's search for copies of secrets. It searches the Secrets, ConfigMaps, pods
 * and workload specifications of the configured namespaces, one page of each list at a time. A copy is reported as
 * `kubernetes://NAMESPACE/RESOURCE/NAME#PART`.
 */

import { visitLayers } from '@rollcall/core/search';
import { connectKubernetes, FIELD_MANAGER, type Kubernetes, pathOf } from '@rollcall/platforms/adapters/kubernetes';
import {
  hasWebhook,
  type Keeper,
  type ManagedSecret,
  managersOf,
  readRevision,
} from '@rollcall/platforms/internal/kept-keys';
import { hasEnded } from '@rollcall/platforms/internal/kubernetes-objects';
import { isPlatformError } from '@rollcall/platforms/secret-store';
import type { Findings } from '../../scan/findings.ts';
import type { SearchedCluster, SearchedToken } from '../../scan/search.ts';

interface SearchedObject {
  readonly metadata: ManagedSecret['metadata'];
  readonly data?: Readonly<Record<string, string | null>>;
  readonly binaryData?: Readonly<Record<string, string | null>>;
  readonly spec?: object;
  readonly status?: { readonly phase?: string; readonly completionTime?: string };
}

const HELM_REVISION = /^(sh\.helm\.release\.v1\..+)\.v\d+$/;
const resources = [
  'secrets',
  'configmaps',
  'pods',
  'deployments',
  'statefulsets',
  'daemonsets',
  'jobs',
  'cronjobs',
] as const;

/**
 * Searches the namespaces, and records the copies and the coverage in `findings`. A list request that fails or times
 * out does not throw. It is recorded as unreadable, which blocks a rotation.
 */
export async function searchCluster(
  { namespaces, ownSecrets }: SearchedCluster,
  findings: Findings,
  signal: AbortSignal,
  cluster: Kubernetes = connectKubernetes(process.env),
): Promise<void> {
  const { coverage } = findings;
  /** The tokens found at each location. All earlier revisions of a Helm release share one location. */
  const copies = new Map<string, Set<SearchedToken>>();
  const searchPart = (place: string, content: Buffer): void => {
    const found = copies.get(place) ?? new Set();
    if (visitLayers(content, (piece) => findings.match(piece, found)) === 'too_large')
      coverage.skip(place, 'too_large');
    if (found.size > 0) copies.set(place, found);
  };
  const keeper: Keeper = {
    keysOf: (namespace, name) => ownSecrets[`kubernetes://${namespace}/${name}`],
    hasWebhook: (namespace, name) => hasWebhook(cluster, pathOf(namespace, 'secrets', name), signal),
  };
  const searchObject = async (root: string, resource: string, object: SearchedObject): Promise<void> => {
    const { name } = object.metadata;
    const isSecret = resource === 'secrets';
    const release = HELM_REVISION.exec(name)?.[1];
    for (const [part, content] of partsOf(object, isSecret, isSecret ? ownSecrets[`${root}/${name}`] : undefined)) {
      const revision = release && (await readRevision(content, keeper));
      if (revision) searchPart(`${root}/${resource}/${release}#${revision.part}`, revision.manifests);
      else searchPart(`${root}/${resource}/${name}#${part}`, content);
    }
    coverage.count('files');
  };
  for (const namespace of namespaces) {
    const root = `kubernetes://${namespace}`;
    let isEmpty = true;
    coverage.addPath(root);
    for (const resource of resources) {
      try {
        for await (const object of cluster.list<SearchedObject>(pathOf(namespace, resource), signal)) {
          isEmpty = false;
          await searchObject(root, resource, object);
        }
      } catch (error) {
        if (!isPlatformError(error)) throw error;
        isEmpty = false;
        coverage.skip(`${root}/${resource} (${signal.aborted ? 'timed out' : error.kind})`, 'unreadable');
      }
    }
    // The API lists a misspelled namespace as empty. A real one has at least the ConfigMap with the cluster's CA.
    if (isEmpty) coverage.addGap('namespace_empty', root);
  }
  for (const [place, found] of copies) findings.note(found, { place });
}

/**
 * Yields the name and content of each part of an object to search: its data keys, its spec and its annotations. Yields
 * nothing for a finished pod or job. For a Secret that this agent writes, `ownKeys` is set. Those keys, and any others
 * that Rollcall has written, are skipped, but the remaining keys can still contain copies.
 */
function* partsOf(
  object: SearchedObject,
  isSecret: boolean,
  ownKeys: readonly string[] | undefined,
): Generator<readonly [string, Buffer], void> {
  const { metadata, data = {}, binaryData = {}, spec, status } = object;
  if (hasEnded(object) || status?.completionTime !== undefined) return;
  const isWrittenByAgent = (key: string): boolean => managersOf({ metadata }, key).includes(FIELD_MANAGER);
  for (const [key, text] of Object.entries({ ...data, ...binaryData })) {
    const isOwnKey = ownKeys !== undefined && (ownKeys.includes(key) || isWrittenByAgent(key));
    if (isOwnKey) continue;
    yield [key, Buffer.from(text ?? '', isSecret || Object.hasOwn(binaryData, key) ? 'base64' : 'utf8')];
  }
  if (spec !== undefined) yield ['spec', Buffer.from(JSON.stringify(spec))];
  // `kubectl apply` stores the manifest in an annotation, and applying it again would restore an old token.
  if (metadata.annotations) yield ['annotations', Buffer.from(Object.values(metadata.annotations).join('\n'))];
}
