/**
 * Types for the parts of Kubernetes objects that the admission webhook reads when it adds the wrapper, `rollcall run`,
 * to a pod. The API server has already filled in the defaults of these fields.
 */
import type { Metadata, Secret } from '@rollcall/platforms/internal/kubernetes-objects';

export type Labels = Readonly<Record<string, string>>;
export type PortReference = number | string;

export interface Named {
  readonly name: string;
}

export interface Probe extends Partial<Record<'httpGet' | 'tcpSocket' | 'grpc', Action>> {
  readonly timeoutSeconds?: number;
  readonly periodSeconds?: number;
  readonly failureThreshold?: number;
}

export interface Action {
  readonly port: PortReference;
  readonly scheme?: string;
  readonly path?: string;
  readonly httpHeaders?: readonly Named[];
}

export interface Variable extends Named {
  readonly value?: string;
  readonly valueFrom?: { readonly secretKeyRef?: Named & { readonly key: string } };
}

export type Probes = Readonly<Partial<Record<`${'startup' | 'readiness' | 'liveness'}Probe`, Probe | undefined>>>;

export interface Container extends Named, Probes {
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  readonly env?: readonly Variable[];
  readonly envFrom?: readonly { readonly prefix?: string; readonly secretRef?: Named }[];
  readonly ports?: readonly { readonly name?: string; readonly containerPort: number; readonly protocol?: string }[];
  readonly volumeMounts?: readonly (Named & { readonly mountPath: string })[];
  readonly resources?: { readonly limits?: Labels } | undefined;
  readonly securityContext?: object | undefined;
  readonly lifecycle?: Partial<Record<'postStart' | 'preStop', { readonly httpGet?: Action }>>;
}

export interface PodSpec {
  readonly containers: readonly Container[];
  readonly initContainers?: readonly Container[];
  readonly volumes?: readonly Named[];
  readonly imagePullSecrets?: readonly Named[];
  readonly hostNetwork?: boolean;
  readonly terminationGracePeriodSeconds?: number;
}

/** A pod, or the pod template of a workload. */
export interface Pod {
  readonly metadata: Partial<Metadata> & { readonly ownerReferences?: readonly object[] };
  readonly spec: PodSpec;
}

export interface Service {
  readonly metadata: Named;
  readonly spec: {
    readonly clusterIP?: string;
    readonly selector?: Labels;
    readonly ports?: readonly { readonly name?: string; readonly targetPort: PortReference }[];
  };
}

export interface Selector {
  readonly matchLabels?: Labels;
  readonly matchExpressions?: readonly { key: string; operator: string; values?: readonly string[] }[];
}

export interface NetworkPolicy {
  readonly metadata: Named;
  readonly spec: {
    readonly podSelector: Selector;
    readonly ingress?: readonly { readonly ports?: readonly { port?: PortReference; endPort?: number }[] }[];
  };
}

interface Backend {
  readonly service?: Named;
}

export interface Ingress {
  readonly metadata: Named;
  readonly spec: {
    readonly defaultBackend?: Backend;
    readonly rules?: readonly { readonly http?: { readonly paths: readonly { readonly backend: Backend }[] } }[];
  };
}

/** The objects in a pod's namespace that determine whether and how the pod can be wrapped. */
export interface Surroundings {
  /** The Secrets that the pod or its wrapper needs, limited to those that the webhook may read. */
  readonly secrets: readonly Secret[];
  readonly services: readonly Service[];
  readonly policies: readonly NetworkPolicy[];
  readonly ingresses: readonly Ingress[];
}

/** Returns whether a Kubernetes label selector matches these labels. An empty selector matches everything. */
export function selects({ matchLabels = {}, matchExpressions = [] }: Selector, labels: Labels = {}): boolean {
  return (
    Object.entries(matchLabels).every(([key, value]) => labels[key] === value) &&
    matchExpressions.every(({ key, operator, values }) => {
      const isMet = values?.some((value) => labels[key] === value) ?? Object.hasOwn(labels, key);
      return isMet === (operator === 'In' || operator === 'Exists');
    })
  );
}
