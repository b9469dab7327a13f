/** Presents one token to a service, with a request or a command. */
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

/** Never rejects. `mark` tells the probe from real callers. */
export async function probeService(service: ServiceConfig, mark: string, token: string): Promise<ProbeResult> {
  const { probeCommand, probeEndpoints } = service;
  if (probeCommand !== undefined) {
    const ran = await systemProcesses.run(probeCommand, {
      input: `${token}\n`,
      environment: { PATH: SYSTEM_PATH, ROLLCALL_USER_AGENT: mark },
      timeoutMs: limits.probeTimeoutMs,
      signal: new AbortController().signal,
    });
    return { ...evaluateRun(service, ran), sent: `on standard input to ${probeCommand[0]}` };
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
  const judged = response.then(({ status }) => evaluateResponse(service, status));
  return { ...(await probeResultOf(judged)), sent: `as ${describePlacement(service)} in ${probeMethod} ${probeUrl}` };
}

function evaluateResponse(service: ServiceConfig, status: number): ProbeResult {
  const outcome = verdictOf(service, status, judgeProbeStatus(status));
  const got = `status ${status}`;
  return outcome === undefined ? { outcome: 'unknown', problem: 'verifier_answer_unusable', got } : { outcome, got };
}

function evaluateRun(service: ServiceConfig, ran: RunOutcome): ProbeResult {
  const unknown = { outcome: 'unknown', problem: 'probe_command_failed' } as const;
  if (ran.kind === 'not_started') return { ...unknown, cause: ran.cause };
  if (ran.kind === 'timed_out') return { ...unknown, got: NO_ANSWER };
  if (ran.kind !== 'exited') return { ...unknown, got: 'no exit status: a signal ended the command' };
  const outcome = verdictOf(service, ran.status, (['accepted', 'refused'] as const)[ran.status] ?? null);
  const got = `exit status ${ran.status}`;
  return outcome === undefined ? { ...unknown, got } : { outcome, got };
}

/** A configured list replaces the usual statuses of its verdict, and overrides those of the other. */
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

/** Follows no redirect, so the token goes only to the configured URL. */
async function sendProbe(
  service: ServiceConfig,
  userAgent: string,
  token: string,
  endpoint?: Endpoint & { readonly headers: Readonly<Record<string, string>> },
): Promise<PodResponse> {
  const { probeUrl, probeIdentityPath, probeMethod: method } = service;
  const { url, headers } = placeToken(service, probeUrl, token);
  // The Host header, and the name that a certificate must have, stay those of the configured URL.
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

/** Every host has a certificate under the same roots, so the SPIFFE id must match too. */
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
