/** Adds the pods of the agent's namespaces to its heartbeats. Without a namespace, it loads nothing of Kubernetes. */
import type { Clock } from '@rollcall/core/ports';
import type { TokenFileConfig } from '@rollcall/protocol';
import type { PodAddresses } from '../../kubernetes/pod-addresses.ts';
import type { ReportsPort } from '../../reports/reports.ts';
import { plainReport } from '../../reports/reports.ts';
import type { AgentState } from '../../state/agent-state.ts';

interface PodSettings {
  readonly tokenFiles: readonly TokenFileConfig[];
  readonly scanNamespaces?: readonly string[] | undefined;
  readonly adoptNamespaces?: readonly string[] | undefined;
}

/** An id that no directory has. The hub keeps the one that it has, and asks for a whole one. */
const NOT_LISTED = '';

export function createPodReports(
  clock: Clock,
  settings: () => PodSettings,
  state: () => Pick<AgentState, 'lastAnswer'>,
  signal: AbortSignal,
): ReportsPort {
  let watched: { readonly key: string; readonly stop: AbortController; addresses?: PodAddresses } | undefined;

  const watch = async (namespaces: readonly string[]): Promise<void> => {
    const own: typeof watched = { key: namespaces.join(), stop: new AbortController() };
    watched?.stop.abort();
    watched = own;
    if (namespaces.length === 0) return;
    const { watchPods } = await import('./watch-pods.ts');
    own.addresses = await watchPods(namespaces, clock, AbortSignal.any([signal, own.stop.signal]));
  };

  return {
    ...plainReport(() => {
      const namespaces = namespacesOf(settings());
      if (namespaces.join() !== watched?.key) void watch(namespaces);
      if (namespaces.length === 0) return {};
      return { pods: watched?.addresses?.report(state().lastAnswer?.sendPods === true) ?? NOT_LISTED };
    }),
    taken: ({ pods = NOT_LISTED }) => watched?.addresses?.reported(pods),
  };
}

function namespacesOf({ tokenFiles, scanNamespaces = [], adoptNamespaces = [] }: PodSettings): string[] {
  const stores = tokenFiles.flatMap(({ path }) => /^kubernetes:\/\/([^/]+)\//.exec(path)?.[1] ?? []);
  return [...new Set([...stores, ...scanNamespaces, ...adoptNamespaces])].sort();
}
