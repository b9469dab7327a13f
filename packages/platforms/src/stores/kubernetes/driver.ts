/** A Kubernetes Secret as a store. Its version is the `resourceVersion`, and it keeps no earlier ones. */

import type { ChecksAccess } from '../../access-check.ts';
import type { Environment } from '../../adapters/call-api.ts';
import { connectKubernetes, FIELD_MANAGER, pathOf } from '../../adapters/kubernetes.ts';
import { isPlatformError, PlatformError, type SecretStore, type StoredSecret } from '../../secret-store.ts';
import { type ManagedSecret, managersOf } from './field-managers.ts';
import { keysOfAgents } from './kept-keys.ts';
import { type Access, reviewAccess } from './review-access.ts';

type Secret = ManagedSecret & { readonly metadata: { readonly resourceVersion: string } };

/** `address` is `NAMESPACE/NAME`. */
export function openKubernetesStore(address: string, environment: Environment): SecretStore & ChecksAccess {
  const [, namespace, name] = /^([a-z0-9-]+)\/([a-z0-9][a-z0-9.-]*)$/.exec(address) ?? [];
  if (namespace === undefined)
    throw new PlatformError('misconfigured', 'specify a Secret as kubernetes://NAMESPACE/NAME');
  const cluster = connectKubernetes(environment);
  const path = pathOf(namespace, 'secrets', name);
  return {
    site: () => cluster.identity?.(),
    checkAccess({ isEmpty }, signal) {
      const verbs: Access['verb'][] = isEmpty ? ['get', 'create', 'patch'] : ['get', 'patch'];
      return Promise.all(
        verbs.map((verb) => reviewAccess(cluster, { verb, namespace, resource: 'secrets', name }, signal)),
      );
    },
    async read(signal, version) {
      try {
        const secret = await cluster.get<Secret>(path, signal);
        const { metadata, data = {} } = secret;
        if (version !== undefined && version !== metadata.resourceVersion) return undefined;
        const entries = new Map(Object.entries(data).map(([key, text]) => [key, Buffer.from(text ?? '', 'base64')]));
        return { version: metadata.resourceVersion, entries, ...describeWriters(secret, cluster.clockAheadMs()) };
      } catch (error) {
        if (isPlatformError(error, 'not_found')) return undefined;
        throw error;
      }
    },
    async write(changes, over, signal) {
      const wanted = [...changes].filter(([, bytes]) => bytes !== null || over !== undefined);
      const data = Object.fromEntries(
        wanted.map(([key, bytes]) => [key, bytes && Buffer.from(bytes).toString('base64')]),
      );
      // RBAC can limit `apply` to one name, but not POST. It conflicts if another writer has just set one of these keys.
      const written = await (over === undefined
        ? cluster.patch<Secret>(path, 'apply', { apiVersion: 'v1', kind: 'Secret', metadata: { name }, data }, signal)
        : cluster.patch<Secret>(path, 'merge', { metadata: { resourceVersion: over.version }, data }, signal));
      return written.metadata.resourceVersion;
    },
  };
}

function describeWriters(secret: Secret, clockAheadMs: number): Pick<StoredSecret, 'byAgents' | 'otherWriters'> {
  const all = secret.metadata.managedFields;
  if (all === undefined) return {};
  const own = all.filter(({ manager }) => manager === FIELD_MANAGER);
  // A replaced Secret lacks the agent's entry, and then has a later one.
  const times = (own.length > 0 ? own : all).map(({ time = '' }) => Date.parse(time) - clockAheadMs || 0);
  const others = Object.keys(secret.data ?? {}).flatMap((key) =>
    managersOf(secret, key).flatMap((manager) => (manager === FIELD_MANAGER ? [] : [[key, manager] as const])),
  );
  return { byAgents: { keys: keysOfAgents(secret), atMs: Math.max(0, ...times) }, otherWriters: new Map(others) };
}
