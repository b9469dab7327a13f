import { type ConfigKind, MAX_NAMES, namesOf } from '../../settings.ts';
import type { StoreProvider } from '../../store-provider.ts';

const WORKLOAD = /^(?:deployment|statefulset|daemonset)\/[a-z0-9][a-z0-9.-]{0,252}$/;

const settings = {
  workloads: {
    key: 'restart_workloads',
    kind: {
      parse: (value) => namesOf(value, WORKLOAD),
      accepts: `must be a list of at most ${MAX_NAMES} workloads, each as deployment/NAME, statefulset/NAME or daemonset/NAME`,
    } as ConfigKind<readonly string[]>,
    about:
      'If the store is a Kubernetes Secret: the workloads in its namespace that read the Secret only when they start. The agent restarts them in the listed order, and waits for each rollout to finish.',
    example: '[deployment/web]',
    isAlternative: true,
  },
} as const;

export const kubernetes: StoreProvider<'kubernetes', typeof settings> = {
  kind: 'kubernetes',
  title: 'a Kubernetes Secret',
  address: { form: 'NAMESPACE/NAME', pattern: /^[a-z0-9][a-z0-9-]*\/[a-z0-9][a-z0-9.-]*$/ },
  capabilities: {
    wholeValue: false,
    servesVerifiers: true,
    conditionalWrite: true,
    earlierVersions: 'none',
    exactValues: true,
  },
  settings,
  variables: /^(?:KUBECONFIG|KUBERNETES_SERVICE_\w+)$/,
  isScanned: ({ name }, namespaces) => namespaces.some((one) => name.startsWith(`${one}/`)),
  watchConsumers: async (tokenFile, environment) =>
    (await import('./consumers.ts')).watchConsumers(tokenFile, environment),
  open: async ({ name }, { environment }) => (await import('./driver.ts')).openKubernetesStore(name, environment),
};
