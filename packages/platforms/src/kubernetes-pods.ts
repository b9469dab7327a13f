/**
 * Analyzes a pod's manifest: which workload the pod belongs to, and how its containers read a Secret. The agent uses
 * this to tell which pods need a restart after a Secret has changed.
 */
import type { Container, Job, Metadata, Pod } from './kubernetes-objects.ts';

export interface WorkloadName {
  /** The kind in lower case, as kubectl accepts it. It is `pod` for a pod without a controller. */
  readonly kind: string;
  readonly name: string;
}

/** One way in which a container reads one key of a Secret. */
export interface SecretUse {
  readonly container: Container;
  readonly key: string;
  /** How the container receives the key. The kubelet updates only a `mount` while the container runs. */
  readonly way: 'variable' | 'subPath' | 'mount';
  readonly variable?: string | undefined;
  /**
   * Whether the reference is optional. If not, the kubelet does not start the container while the Secret is missing.
   */
  readonly isOptional?: boolean | undefined;
  /** Whether the pod refers to this key by name. A required reference then also waits while the key is missing. */
  readonly namesKey?: boolean;
}

/**
 * Returns the workload that controls the pod, resolving a ReplicaSet to its Deployment. The pod of a CronJob is
 * attributed to the CronJob if `jobs` contains its Job, and otherwise to the Job. A static pod is its own workload.
 */
export function workloadOf(
  { metadata }: Pick<Pod, 'metadata'>,
  jobs: readonly Pick<Job, 'metadata'>[] = [],
): WorkloadName {
  const owner = controllerOf(metadata);
  if (owner === undefined || owner.kind === 'node') return { kind: 'pod', name: metadata.name };
  const suffix = `-${metadata.labels?.['pod-template-hash']}`;
  if (owner.kind === 'replicaset' && owner.name.endsWith(suffix))
    return { kind: 'deployment', name: owner.name.slice(0, -suffix.length) };
  const job = owner.kind === 'job' ? jobs.find((one) => one.metadata.name === owner.name) : undefined;
  const parent = job && controllerOf(job.metadata);
  return parent?.kind === 'cronjob' ? parent : owner;
}

function controllerOf({ ownerReferences }: Metadata): WorkloadName | undefined {
  const owner = ownerReferences?.find(({ controller }) => controller);
  return owner && { kind: owner.kind.toLowerCase(), name: owner.name };
}

/**
 * Returns every way in which the pod's containers and init containers read the Secret called `secret`. A reference to
 * the whole Secret yields one entry for each of `keys`. Keys that the pod refers to by name are included even if they
 * are not in `keys`.
 */
export function usesOf(spec: Pod['spec'], secret: string, keys: readonly string[]): readonly SecretUse[] {
  return [...spec.containers, ...(spec.initContainers ?? [])].flatMap((container) => [
    ...variablesOf(container, secret, keys),
    ...mountsOf(spec, container, secret, keys),
  ]);
}

function variablesOf(container: Container, secret: string, keys: readonly string[]): readonly SecretUse[] {
  const { env = [], envFrom = [] } = container;
  // A variable in `env` overrides one from `envFrom`.
  const implied = envFrom.flatMap(({ secretRef, prefix = '' }) =>
    keys
      .filter((key) => secretRef?.name === secret && !env.some(({ name }) => name === prefix + key))
      .map(
        (key): SecretUse => ({
          container,
          key,
          way: 'variable',
          variable: prefix + key,
          isOptional: secretRef?.optional,
        }),
      ),
  );
  const named = env.flatMap(({ name: variable, valueFrom }): SecretUse | [] => {
    const from = valueFrom?.secretKeyRef;
    return from?.name === secret
      ? { container, key: from.key, way: 'variable', variable, isOptional: from.optional, namesKey: true }
      : [];
  });
  return [...implied, ...named];
}

function mountsOf(
  spec: Pod['spec'],
  container: Container,
  secret: string,
  keys: readonly string[],
): readonly SecretUse[] {
  return (container.volumeMounts ?? []).flatMap(({ name, subPath, subPathExpr }) => {
    const volume = spec.volumes?.find((one) => one.name === name);
    return [volume?.secret, ...(volume?.projected?.sources ?? []).map((source) => source.secret)]
      .filter((source) => (source?.secretName ?? source?.name) === secret)
      .flatMap((source) =>
        (source?.items ?? keys.map((key) => ({ key, path: key }))).map((item) => ({ ...item, source })),
      )
      .filter(({ path }) => !subPath || `${path}/`.startsWith(`${subPath.replaceAll(/^\.\/|\/$/g, '')}/`))
      .map(
        ({ key, source }): SecretUse => ({
          container,
          key,
          way: subPath || subPathExpr ? 'subPath' : 'mount',
          isOptional: source?.optional,
          namesKey: source?.items !== undefined,
        }),
      );
  });
}

/**
 * Returns why a pod with the annotation `rollcall/run` started without the `rollcall run` wrapper, or `undefined` if it
 * has the wrapper or did not ask for it. `declined` means that the admission webhook could not add the wrapper, and let
 * the pod start anyway. `unreviewed` means that the API server admitted the pod without the webhook, which was down.
 */
export function missedWrapping({ metadata: { annotations = {} }, spec }: Pod): 'declined' | 'unreviewed' | undefined {
  const isWanted = !/^false$/i.test(annotations['rollcall/run'] ?? 'false');
  if (!isWanted || spec.initContainers?.some(({ name }) => name === 'rollcall')) return undefined;
  return 'rollcall/not-wrapped' in annotations ? 'declined' : 'unreviewed';
}
