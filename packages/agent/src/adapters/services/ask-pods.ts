/** Lists the pods of a Service, and asks the wrapper or relay in each for its callers. */
import { type IncomingMessage, request as plainRequest } from 'node:http';
import { request as tlsRequest } from 'node:https';
import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { exchange, readAnswer } from '@rollcall/platforms/internal/exchange';
import type { Pod } from '@rollcall/platforms/internal/kubernetes-objects';
import type { NamespaceView } from '@rollcall/platforms/internal/kubernetes-view';
import type { ServiceConfig } from '@rollcall/protocol';
import { type PodQuestion, parseAnswer, USES_HEADER } from '@rollcall/run/internal/pods';
import { type Endpoint, endpointsOf, isOwnPod } from '../../kubernetes/endpoints.ts';
import type { ServicePods } from '../../services/wrapped-pods.ts';

/** Unless the watch has announced a change. */
const LIST_AGE_MS = 30_000;
const ASK_MS = 2_000;
const ANSWER_BYTES = 2_097_152;
const SERVICE_LABEL = 'kubernetes.io/service-name';
const RELAY_PORT = 'rollcall-relay';

export function openServicePods(service: ServiceConfig): ServicePods | undefined {
  if (service.probeEndpoints === undefined) return undefined;
  const [namespace = '', name, portName] = service.probeEndpoints.split(/[/:]/);
  const closed = new AbortController();
  let view: NamespaceView | undefined;
  let changedAtMs = 0;
  let pods: readonly Pod[] = [];
  let relays: readonly Endpoint[] = [];
  return {
    async list() {
      if (view === undefined) {
        view = (await import('@rollcall/platforms/internal/kubernetes-view')).viewOf(namespace, process.env);
        view.follow(
          'endpointslices',
          ({ object }) => {
            if (object.metadata.labels?.[SERVICE_LABEL] === name) changedAtMs = performance.now();
          },
          closed.signal,
        );
      }
      const maxAgeMs = Math.min(LIST_AGE_MS, performance.now() - changedAtMs);
      const signal = AbortSignal.timeout(limits.probeTimeoutMs);
      const slices = await view.list('endpointslices', signal, maxAgeMs);
      if (service.isConfined) pods = await view.list('pods', signal, maxAgeMs);
      const own = slices.filter(({ metadata }) => metadata.labels?.[SERVICE_LABEL] === name);
      relays = endpointsOf(own, RELAY_PORT).filter(({ port }) => port !== undefined);
      return endpointsOf(own, portName).filter(({ port }) => port !== undefined);
    },
    async ask(endpoint, question) {
      if (service.isConfined && !isOwnPod(endpoint, pods)) throw new RollcallError('service_unreachable');
      const relay = relays.find(({ address }) => address === endpoint.address);
      if (relay !== undefined) return askPod({ probeUrl: `http://${name}.${namespace}.svc/` }, relay, question);
      return askPod(service, endpoint, question);
    },
    close: () => closed.abort(),
  };
}

/** To any other program, the request is a probe without a token. */
async function askPod(
  { probeUrl, probeMethod }: Pick<ServiceConfig, 'probeUrl' | 'probeMethod'>,
  { address, port }: Pick<Endpoint, 'address' | 'port'>,
  question: PodQuestion,
): ReturnType<ServicePods['ask']> {
  const url = new URL(probeUrl);
  const sent = (url.protocol === 'https:' ? tlsRequest : plainRequest)(url, {
    hostname: address,
    port,
    method: probeMethod === 'HEAD' ? 'GET' : probeMethod,
    agent: false,
    headers: { Host: url.host, 'user-agent': 'rollcall-probe/uses', [USES_HEADER]: JSON.stringify(question) },
  });
  const read = async (response: IncomingMessage): ReturnType<ServicePods['ask']> => {
    if ((response.statusCode ?? 0) < 502 && response.headers[USES_HEADER] === undefined) return 'unwrapped';
    if (response.statusCode !== 200) throw new RollcallError('verifier_answer_unusable');
    return parseAnswer((await readAnswer(response, ANSWER_BYTES)).body);
  };
  return exchange(sent, { signal: AbortSignal.timeout(ASK_MS), read }).finally(() => sent.destroy());
}
