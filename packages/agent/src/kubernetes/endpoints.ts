/** Probes every pod of a Service. Through the Service's own address, a probe could miss the one pod with old tokens. */

import { type EndpointSlice, missedWrapping, type Pod } from '@rollcall/platforms/internal/kubernetes-objects';
import type { ProbeResult } from '../listener/probe-plan.ts';

export interface Endpoint {
  /** The pod, or else the address. */
  readonly name: string;
  readonly address: string;
  /** `undefined`: the setting does not select one port. */
  readonly port: number | undefined;
  readonly isReady: boolean;
}

const PARALLEL_PROBES = 16;

export function endpointsOf(slices: readonly EndpointSlice[], portName: string | undefined): readonly Endpoint[] {
  // A dual-stack pod is listed twice. The last entry wins, which is the one for IPv4.
  const all = slices
    .toSorted((a, b) => b.addressType.localeCompare(a.addressType))
    .flatMap(({ ports, endpoints }) => {
      const matching = (ports ?? []).filter(({ name }) => portName === undefined || name === portName);
      const port = matching.length === 1 ? matching[0]?.port : undefined;
      return (endpoints ?? []).map(({ addresses: [address = ''], conditions, targetRef }) => ({
        name: targetRef?.name ?? `${address}:${port}`,
        address,
        port,
        isReady: conditions?.ready !== false,
      }));
    });
  return [...new Map(all.map((endpoint) => [endpoint.name, endpoint])).values()];
}

/** Whoever writes an EndpointSlice can give it any address. A pod on the host's network has the address of its node. */
export function isOwnPod({ address }: Pick<Endpoint, 'address'>, pods: readonly Pod[]): boolean {
  return pods.some(
    ({ spec, status }) =>
      !spec.hostNetwork && status?.phase === 'Running' && status.podIPs?.some(({ ip }) => ip === address),
  );
}

/** Explains a failed probe. */
export function whyUnwrapped(pod: Pod): string | undefined {
  const missed = missedWrapping(pod);
  if (missed === undefined) return undefined;
  return missed === 'declined'
    ? 'not wrapped: see its annotation rollcall/not-wrapped'
    : 'not wrapped: recreate the pod while the webhook is running';
}

/** A pod that is not ready need not answer. If it does, the answer counts, because it can get traffic at any time. */
export async function probeEach(
  endpoints: readonly Endpoint[],
  probe: (endpoint: Endpoint) => Promise<ProbeResult>,
): Promise<ProbeResult> {
  const unknown = { outcome: 'unknown', problem: 'service_unreachable' } as const;
  if (endpoints.some(({ port }) => port === undefined))
    return { ...unknown, cause: 'specify one port of the Service in probe_endpoints, as NAMESPACE/SERVICE:PORT_NAME' };
  const instances: ProbeResult[] = [];
  const waiting = endpoints.values();
  const work = async (): Promise<void> => {
    for (const endpoint of waiting) {
      const result = await probe(endpoint);
      if (endpoint.isReady || result.outcome !== 'unknown')
        instances.push({ ...result, sent: `to ${endpoint.name} ${result.sent ?? ''}`.trim() });
    }
  };
  await Promise.all(Array.from({ length: PARALLEL_PROBES }, work));
  const first = instances.find(({ outcome }) => outcome === 'unknown') ?? instances[0];
  return first === undefined ? { ...unknown, cause: 'the Service has no ready endpoint' } : { ...first, instances };
}
