/** Puts the agent's public key into the Secret that its pods mount. The key is no token, so it restarts no workload. */
import { limits } from '@rollcall/core/limits';
import type { Secret } from '@rollcall/platforms/internal/kubernetes-objects';
import { pathOf, viewOf } from '@rollcall/platforms/internal/kubernetes-view';
import { AGENT_KEYS, parseKeys } from '@rollcall/run/internal/pods';

/** Under the agent's usual name, this write would pass for the last change of the token. */
const FIELD_MANAGER = 'rollcall-pods';

/** `secret` is `NAMESPACE/NAME`. `pods` still lack the key. Rejects with a `PlatformError`. */
export async function publishKey(secret: string, key: string, pods: readonly string[]): Promise<void> {
  const [namespace = '', name] = secret.split('/');
  const { cluster } = viewOf(namespace, process.env);
  const path = pathOf(namespace, 'secrets', name);
  const signal = AbortSignal.timeout(limits.probeTimeoutMs);
  const { metadata, data } = await cluster.get<Secret>(path, signal);
  const text = atob(data?.[AGENT_KEYS] ?? '');
  if (parseKeys(text).includes(key)) return;
  const change = {
    metadata: { resourceVersion: metadata.resourceVersion },
    data: { [AGENT_KEYS]: btoa(parseKeys(`${text} ${key}`).join(' ')) },
  };
  const written = await cluster.patch<Secret>(path, 'merge', change, signal, FIELD_MANAGER);
  // A changed annotation makes the kubelet update the mounts at once. Without that permission, they follow later.
  const hurry = { metadata: { annotations: { 'agent.rollcall/key-added': written.metadata.resourceVersion } } };
  for (const pod of pods)
    await cluster.patch(pathOf(namespace, 'pods', pod), 'merge', hurry, signal).catch(() => undefined);
}
