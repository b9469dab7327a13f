/** Decides when a cluster's kubeconfig is read again, and when its plugin runs again. Concurrent calls share both. */
import { isDeepStrictEqual } from 'node:util';
import type { ClusterAccess } from './kubeconfig.ts';
import type { Credential, Plugin } from './kubernetes-plugin.ts';

export interface ClusterSession {
  access(): Promise<ClusterAccess>;
  /** The server has answered 401 to these credentials. */
  recordRefusal(refused: ClusterAccess): void;
  latest(): ClusterAccess | undefined;
}

export interface SessionPorts {
  readonly findCluster: (run: SessionPorts['runPlugin']) => Promise<ClusterAccess>;
  readonly runPlugin: (plugin: Plugin) => Promise<Credential>;
  readonly monotonic: () => number;
}

interface PluginRun {
  readonly plugin: Plugin;
  readonly result: Promise<Credential>;
  readonly endedMs: number;
  untilMs: number;
}

/** The kubelet replaces a token at least two minutes before it expires. */
const FILES_MS = 60_000;
/** A plugin logs in somewhere, so failing calls must not each run it. */
const PLUGIN_PAUSE_MS = 10_000;
/** Nothing announces a change of the plugin's own configuration, such as another role. */
const PLUGIN_MAX_MS = 900_000; // 15 min

export function createClusterSession({ findCluster, runPlugin, monotonic }: SessionPorts): ClusterSession {
  let latest: ClusterAccess | undefined;
  let untilMs = 0;
  let pending: Promise<ClusterAccess> | undefined;
  let run: PluginRun | undefined;

  async function runIfDue(plugin: Plugin): Promise<PluginRun> {
    if (run !== undefined && monotonic() < run.untilMs && isDeepStrictEqual(run.plugin, plugin)) return run;
    const result = runPlugin(plugin);
    const { validForMs = PLUGIN_MAX_MS } = await result.catch(() => ({ validForMs: 0 }));
    const keptMs = validForMs > 0 ? Math.min(validForMs, PLUGIN_MAX_MS) : PLUGIN_PAUSE_MS;
    return { plugin, result, endedMs: monotonic(), untilMs: monotonic() + keptMs };
  }

  async function read(): Promise<ClusterAccess> {
    let expiryMs = Number.POSITIVE_INFINITY;
    latest = await findCluster(async (plugin) => {
      run = await runIfDue(plugin);
      expiryMs = run.untilMs;
      return run.result;
    });
    untilMs = Math.min(expiryMs, monotonic() + FILES_MS);
    return latest;
  }

  return {
    latest: () => latest,
    async access() {
      if (latest !== undefined && monotonic() < untilMs) return latest;
      pending ??= read().finally(() => (pending = undefined));
      return pending;
    },
    recordRefusal(refused) {
      // A slow call may report credentials that have already been replaced.
      if (!isDeepStrictEqual(refused, latest)) return;
      untilMs = 0;
      if (run !== undefined) run.untilMs = Math.min(run.untilMs, run.endedMs + PLUGIN_PAUSE_MS);
    },
  };
}
