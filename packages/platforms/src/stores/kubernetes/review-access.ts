/** Asks the API server what the agent may do. A SelfSubjectAccessReview is never stored. */
import type { PermissionCheck } from '../../access-check.ts';
import { type connectKubernetes, pathOf, type Resource } from '../../adapters/kubernetes.ts';
import { isPlatformError } from '../../secret-store.ts';

export interface Access {
  readonly verb: 'get' | 'list' | 'create' | 'patch';
  readonly namespace: string;
  readonly resource: Resource;
  readonly name?: string | undefined;
}

const API_VERSION = 'authorization.k8s.io/v1';

export async function reviewAccess(
  cluster: Pick<ReturnType<typeof connectKubernetes>, 'create'>,
  access: Access,
  signal: AbortSignal,
): Promise<PermissionCheck> {
  const { verb, namespace, resource, name } = access;
  const permission = `${verb} on ${resource}${name === undefined ? '' : `/${name}`} in namespace ${namespace}`;
  const group = /^\/apis\/([^/]+)/.exec(pathOf(namespace, resource))?.[1] ?? '';
  const review = {
    apiVersion: API_VERSION,
    kind: 'SelfSubjectAccessReview',
    spec: { resourceAttributes: { ...access, group } },
  };
  try {
    type Reviewed = { readonly status?: { readonly allowed?: boolean } };
    const { status } = await cluster.create<Reviewed>(`/apis/${API_VERSION}/selfsubjectaccessreviews`, review, signal);
    return { permission, result: status?.allowed === true ? 'allowed' : 'denied' };
  } catch (error) {
    if (!isPlatformError(error) || error.type !== 'Forbidden') throw error;
    return { permission, result: 'unchecked', reason: 'the agent is not allowed to create a SelfSubjectAccessReview' };
  }
}
