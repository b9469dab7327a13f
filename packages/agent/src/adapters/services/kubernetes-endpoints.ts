/** Probes the pods that the API server lists for a Service. */
import { limits } from '@rollcall/core/limits';
import { viewOf } from '@rollcall/platforms/internal/kubernetes-view';
import { isPlatformError } from '@rollcall/platforms/secret-store';
import { type Endpoint, endpointsOf, isOwnPod, probeEach, whyUnwrapped } from '../../kubernetes/endpoints.ts';
import type { ProbeResult } from '../../listener/probe-plan.ts';

/** Enough for the probes of one round to share a list. Later, another pod can have the address of a deleted one. */
const LIST_AGE_MS = 500;
const unknown = { outcome: 'unknown', problem: 'service_unreachable' } as const;

/** `service` is `NAMESPACE/SERVICE[:PORT_NAME]`. With `isConfined`, only pods of that namespace get a probe. */
export async function probeEndpoints(
  service: string,
  probe: (endpoint: Endpoint) => Promise<ProbeResult>,
  isConfined = false,
): Promise<ProbeResult> {
  const [namespace = '', name, portName] = service.split(/[/:]/);
  const view = viewOf(namespace, process.env);
  const signal = AbortSignal.timeout(limits.probeTimeoutMs);
  try {
    const slices = await view.list('endpointslices', signal, LIST_AGE_MS);
    const own = slices.filter(({ metadata }) => metadata.labels?.['kubernetes.io/service-name'] === name);
    const pods = isConfined ? await view.list('pods', signal, LIST_AGE_MS) : undefined;
    return await probeEach(endpointsOf(own, portName), async (endpoint) => {
      if (pods !== undefined && !isOwnPod(endpoint, pods))
        return { ...unknown, cause: `no running pod in ${namespace} has ${endpoint.address} as its own address` };
      const result = await probe(endpoint);
      const pod = pods?.find(({ metadata }) => metadata.name === endpoint.name);
      const why = pod && whyUnwrapped(pod);
      return why === undefined ? result : { ...result, sent: `(${why}) ${result.sent}` };
    });
  } catch (error) {
    if (!isPlatformError(error)) throw error;
    return { ...unknown, cause: error.message };
  }
}
