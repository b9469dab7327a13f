import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { storeContract } from '../../../../../tests/contracts/store.ts';
import { type Cluster, hasKubernetes, startCluster } from '../../../../../tests/e2e/harness/kubernetes.ts';
import { kubernetes } from './provider.ts';

// Skipped where kube-apiserver is not installed.
describe.skipIf(!hasKubernetes)('with kube-apiserver', () => {
  let server: Cluster;
  beforeAll(async () => {
    server = await startCluster();
  }, 180_000);
  afterAll(() => server?.close());

  const open = (name: string, KUBECONFIG = server.kubeconfig) =>
    kubernetes.open({ name: `default/${name}` }, { environment: { KUBECONFIG } });
  storeContract(kubernetes, { open, openFailing: () => open('any', server.kubeconfigWith('wrong')) });

  it('names the permissions that a role lacks', async () => {
    const metadata = { name: 'agent' };
    const rbac = '/apis/rbac.authorization.k8s.io/v1/namespaces/default';
    await server.api('POST', '/api/v1/namespaces/default/serviceaccounts', { metadata });
    const rules = [
      { apiGroups: [''], resources: ['secrets'], resourceNames: ['token'], verbs: ['get', 'create'] },
      { apiGroups: ['apps'], resources: ['deployments'], resourceNames: ['web'], verbs: ['get'] },
    ];
    await server.api('POST', `${rbac}/roles`, { metadata, rules });
    const subjects = [{ kind: 'ServiceAccount', namespace: 'default', ...metadata }];
    await server.api('POST', `${rbac}/rolebindings`, { metadata, subjects, roleRef: { kind: 'Role', ...metadata } });
    const KUBECONFIG = server.kubeconfigWith(await server.tokenOf('default', 'agent'));
    const tokenFile = { path: 'kubernetes://default/token', workloads: ['deployment/web'] };
    const parts = [await open('token', KUBECONFIG), await kubernetes.watchConsumers?.(tokenFile, { KUBECONFIG })];
    const check = async () => {
      const needs = { isEmpty: true, retiresVersions: false };
      const checks = await Promise.all(
        parts.map(async (one) => one?.checkAccess?.(needs, new AbortController().signal)),
      );
      return checks.flat().map((one) => `${one?.result}: ${one?.permission}`);
    };
    await expect
      .poll(check, { timeout: 30_000 })
      .toEqual([
        'allowed: get on secrets/token in namespace default',
        'allowed: create on secrets/token in namespace default',
        'denied: patch on secrets/token in namespace default',
        'denied: list on pods in namespace default',
        'allowed: get on deployments/web in namespace default',
        'denied: patch on deployments/web in namespace default',
      ]);
  });
});
