/** Sends one probe request to a service. Redirects are not followed, so the token goes only to the configured URL. */
import { request as plainRequest } from 'node:http';
import { type RequestOptions, request as tlsRequest } from 'node:https';
import { decodeUtf8 } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { judgeProbeStatus } from '@rollcall/core/rotation';
import type { ServiceConfig } from '@rollcall/protocol';
import { refuseUpgrade } from '@rollcall/protocol/adapters/refuse-upgrade';
import type { ProbeOutcome } from '../listener/probe-plan.ts';
import { causeOf } from '../state/files-on-disk.ts';
import { connectToService } from './connect-to-service.ts';
import { systemFiles } from './system-files.ts';

/** Rejects with `service_unreachable`, `service_timeout`, `service_user_untrusted` or `verifier_answer_unusable`. */
export async function probeService(service: ServiceConfig, userAgent: string, token: string): Promise<ProbeOutcome> {
  const { probeUrl, probeIdentityPath, header } = service;
  const credential = header.toLowerCase() === 'authorization' ? `Bearer ${token}` : token;
  const isTls = probeUrl.startsWith('https:');
  const request = isTls ? tlsRequest : plainRequest;
  const trust = probeIdentityPath === undefined ? {} : await trustOnly(probeIdentityPath);
  const signal = AbortSignal.timeout(limits.probeTimeoutMs);
  const failure = (error: unknown) => {
    const code = signal.aborted ? 'service_timeout' : 'service_unreachable';
    return new RollcallError(code, { cause: causeOf(error) }, { cause: error });
  };
  // A new connection each time, because a load balancer may choose an instance for each connection.
  const socket = isTls
    ? undefined
    : await connectToService(service, signal).catch((error: unknown) => {
        throw isRollcallError(error) ? error : failure(error);
      });
  return new Promise((resolve, reject) => {
    const sent = request(probeUrl, {
      ...(socket === undefined ? { ...trust, agent: false } : { createConnection: () => socket, defaultPort: 80 }),
      signal,
      headers: { [header]: credential, 'user-agent': userAgent },
    });
    sent.once('response', (answer) => {
      const { statusCode: status = 0 } = answer;
      const verdict = judgeProbeStatus(status);
      if (verdict === null) reject(new RollcallError('verifier_answer_unusable', { status }));
      else resolve(verdict);
      answer.on('error', () => undefined);
      sent.destroy();
    });
    refuseUpgrade(sent);
    sent.on('error', (error) => reject(failure(error)));
    sent.end();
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
