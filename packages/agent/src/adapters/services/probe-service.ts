/**
 * Sends probes to a service. A probe presents one token, in an HTTP request or to the operator's probe command, to find
 * out whether the service accepts it. Rotations rely on the results to verify which versions a service accepts.
 */
import { type IncomingMessage, request as plainRequest } from 'node:http';
import { type RequestOptions, request as tlsRequest } from 'node:https';
import { decodeUtf8 } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { judgeProbeStatus } from '@rollcall/core/rotation';
import { exchange, readStatus } from '@rollcall/platforms/internal/exchange';
import type { ServiceConfig } from '@rollcall/protocol';
import { describePlacement, placeToken } from '@rollcall/protocol/internal/network';
import type { Endpoint } from '../../kubernetes/endpoints.ts';
import { type PodResponse, reachPod } from '../../kubernetes/reach-pod.ts';
import { type ProbeOutcome, type ProbeResult, probeResultOf } from '../../listener/probe-plan.ts';
import { causeOf } from '../../state/files-on-disk.ts';
import type { RunOutcome } from '../../token-files/ports.ts';
import { SYSTEM_PATH } from '../../token-files/reload-program.ts';
import { systemFiles } from '../system/system-files.ts';
import { systemProcesses } from '../system/system-processes.ts';
import { connectToService } from './connect-to-service.ts';
import { hasSidecar } from './has-sidecar.ts';

/**
 * Probes a service with `token`, using its probe command, its Kubernetes endpoints or its probe URL, in that order of
 * preference. Never rejects: the outcome is `unknown` if the probe fails or its answer is inconclusive. `mark` is sent
 * as the user agent, to distinguish the probe from real callers.
 */
export async function probeService(service: ServiceConfig, mark: string, token: string): Promise<ProbeResult> {
  const { probeCommand, probeEndpoints } = service;
  if (probeCommand !== undefined) {
    const runOutcome = await systemProcesses.run(probeCommand, {
      input: `${token}\n`,
      environment: { PATH: SYSTEM_PATH, ROLLCALL_USER_AGENT: mark },
      timeoutMs: limits.probeTimeoutMs,
      signal: new AbortController().signal,
    });
    return { ...evaluateRun(service, runOutcome), sent: `on standard input to ${probeCommand[0]}` };
  }
  if (probeEndpoints === undefined) return probeAt(service, mark, token);
  const kubernetes = await import('./kubernetes-endpoints.ts');
  return probeResultOf(
    kubernetes.probeEndpoints(
      probeEndpoints,
      (endpoint) => probeAt(service, mark, token, endpoint),
      service.isConfined,
    ),
  );
}

/** Probes the service's URL with one token, or the pod at `endpoint` if that is given. See `probeService`. */
export async function probeAt(
  service: ServiceConfig,
  mark: string,
  token: string,
  endpoint?: Endpoint,
): Promise<ProbeResult> {
  const { probeMethod = 'GET', probeUrl } = service;
  const response =
    endpoint === undefined
      ? sendProbe(service, mark, token)
      : reachPod(endpoint, {
          send: (headers) => sendProbe(service, mark, token, { ...endpoint, headers }),
          isUsable: ({ status }) => evaluateResponse(service, status).outcome !== 'unknown',
          hasSidecar: () => hasSidecar(probeUrl),
        });
  const evaluated = response.then(({ status }) => evaluateResponse(service, status));
  return {
    ...(await probeResultOf(evaluated)),
    sent: `as ${describePlacement(service)} in ${probeMethod} ${probeUrl}`,
  };
}

function evaluateResponse(service: ServiceConfig, status: number): ProbeResult {
  const outcome = verdictOf(service, status, judgeProbeStatus(status));
  const got = `status ${status}`;
  return outcome === undefined ? { outcome: 'unknown', problem: 'verifier_answer_unusable', got } : { outcome, got };
}

/** Evaluates a run of the probe command. By default, exit status 0 means accepted and 1 means rejected. */
function evaluateRun(service: ServiceConfig, runOutcome: RunOutcome): ProbeResult {
  const unknown = { outcome: 'unknown', problem: 'probe_command_failed' } as const;
  if (runOutcome.kind === 'not_started') return { ...unknown, cause: runOutcome.cause };
  if (runOutcome.kind === 'timed_out') return { ...unknown, got: NO_ANSWER };
  if (runOutcome.kind !== 'exited') return { ...unknown, got: 'no exit status: a signal ended the command' };
  const outcome = verdictOf(service, runOutcome.status, (['accepted', 'refused'] as const)[runOutcome.status] ?? null);
  const got = `exit status ${runOutcome.status}`;
  return outcome === undefined ? { ...unknown, got } : { outcome, got };
}

/**
 * Returns the verdict for an HTTP status or exit status, or `undefined` if it is inconclusive. `usual` is the default
 * meaning of the status. A configured list replaces the default statuses of its own verdict, and takes precedence over
 * those of the other verdict.
 */
function verdictOf(
  { probeAccepted, probeRejected }: ServiceConfig,
  status: number,
  usual: ProbeOutcome | null,
): 'accepted' | 'rejected' | undefined {
  if (probeRejected?.includes(status)) return 'rejected';
  if (probeAccepted?.includes(status) ?? usual === 'accepted') return 'accepted';
  return probeRejected === undefined && usual === 'refused' ? 'rejected' : undefined;
}

const NO_ANSWER = `no answer within ${limits.probeTimeoutMs / 1_000}s`;

/**
 * Sends the probe request, and resolves to the status and headers. Rejects with `service_timeout`,
 * `service_unreachable`, or an error from `connectToService`. It follows no redirect, so the token goes only to the
 * configured URL.
 */
async function sendProbe(
  service: ServiceConfig,
  userAgent: string,
  token: string,
  endpoint?: Endpoint & { readonly headers: Readonly<Record<string, string>> },
): Promise<PodResponse> {
  const { probeUrl, probeIdentityPath, probeMethod: method } = service;
  const { url, headers } = placeToken(service, probeUrl, token);
  // Even for an endpoint, the Host header and the name that the certificate must match come from the configured URL.
  const { host } = url;
  if (endpoint !== undefined) {
    url.hostname = endpoint.address.includes(':') ? `[${endpoint.address}]` : endpoint.address;
    url.port = String(endpoint.port);
  }
  const isTls = url.protocol === 'https:';
  const request = isTls ? tlsRequest : plainRequest;
  const trust = probeIdentityPath === undefined ? {} : await trustOnly(probeIdentityPath);
  const signal = AbortSignal.timeout(limits.probeTimeoutMs);
  const failure = (error: unknown) => {
    const code = signal.aborted ? 'service_timeout' : 'service_unreachable';
    return new RollcallError(code, { cause: signal.aborted ? NO_ANSWER : causeOf(error) }, { cause: error });
  };
  // A new connection each time, because a load balancer may choose an instance for each connection.
  const socket = isTls
    ? undefined
    : await connectToService({ ...service, probeUrl: url.origin }, signal).catch((error: unknown) => {
        throw isRollcallError(error) ? error : failure(error);
      });
  const sent = request(url, {
    ...(socket === undefined ? { ...trust, agent: false } : { createConnection: () => socket, defaultPort: 80 }),
    method,
    headers: { Host: host, ...headers, ...endpoint?.headers, 'user-agent': userAgent },
  });
  const read = (response: IncomingMessage): PodResponse => ({
    status: readStatus(response),
    headers: response.headers,
  });
  return exchange(sent, { signal, read }).catch((error: unknown) => {
    throw failure(error);
  });
}

/**
 * Returns TLS options that trust only the service identity whose files are in `identityPath`. Every host has a
 * certificate under the same roots, so the SPIFFE ID must match too.
 */
async function trustOnly(identityPath: string): Promise<RequestOptions> {
  // The owner of these files can replace them with a pipe or a link, which must not make the agent hang.
  const read = async (name: string) =>
    decodeUtf8(await systemFiles.read(`${identityPath}/${name}`, limits.tokenFileMaxBytes)) ?? '';
  const [bundle, id] = await Promise.all([read('bundle.pem'), read('spiffe-id')]).catch((error: unknown) => {
    throw new RollcallError('service_unreachable', { cause: causeOf(error) }, { cause: error });
  });
  const mismatch = Object.assign(new Error('unexpected SPIFFE id'), { code: 'ERR_TLS_CERT_ALTNAME_INVALID' });
  return {
    // As a list, so that an empty file does not select Node's default roots.
    ca: [bundle],
    checkServerIdentity: (_host, { subjectaltname }) =>
      subjectaltname?.split(', ').includes(`URI:${id.trim()}`) ? undefined : mismatch,
  };
}
