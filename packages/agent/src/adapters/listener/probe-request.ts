/** Sends one probe request to the agent's own listener, over TLS like any other caller. */
import { once } from 'node:events';
import { request } from 'node:http';
import { connect } from 'node:tls';
import { equalBytes } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { exchange, readAnswer } from '@rollcall/platforms/internal/exchange';
import { agentRoutes, type ListenAddress, unauthenticatedBody } from '@rollcall/protocol';
import type { ProbeOutcome } from '../../listener/probe-plan.ts';

export interface ProbeTarget {
  readonly address: ListenAddress;
  /** The listener's certificate in DER. The token is sent only to a peer with exactly this certificate. */
  readonly leaf: Uint8Array;
  readonly nonce: string;
}

/** Rejects if there is no response, or if the response is neither 200 nor the uniform 401. */
export async function askOwnListener({ address, leaf, nonce }: ProbeTarget, token: string): Promise<ProbeOutcome> {
  const signal = AbortSignal.timeout(limits.probeTimeoutMs);
  // The certificate's names are meant for the hub, so its bytes are compared instead.
  const socket = connect({
    host: address.host,
    port: address.port,
    minVersion: 'TLSv1.3',
    rejectUnauthorized: false,
  }).on('error', () => undefined);
  try {
    await once(socket, 'secureConnect', { signal });
    const served = socket.getPeerCertificate().raw;
    if (served === undefined || !equalBytes(Uint8Array.from(served), leaf))
      throw new RollcallError('listener_untrusted', { reason: 'other_key' });
    const headers = { host: 'localhost', 'x-node-token': token, 'x-rollcall-probe': nonce, connection: 'close' };
    const { status, body } = await exchange(
      request({ createConnection: () => socket, path: agentRoutes.echo.path, headers }),
      {
        signal,
        read: (response) => readAnswer(response, limits.heartbeatBodyBytes),
      },
    );
    if (status === 200) return 'accepted';
    if (status === 401 && Buffer.from(body).toString() === unauthenticatedBody) return 'refused';
    throw new RollcallError('listener_answer_unusable', { status });
  } catch (error) {
    if (isRollcallError(error)) throw error;
    if (signal.aborted) throw new RollcallError('listener_timeout');
    const cause = (error as { readonly code?: string }).code ?? 'unknown';
    if (cause === 'EFBIG') throw new RollcallError('listener_answer_unusable', { reason: 'too_large' });
    // A refused or reset connection means that the listener has closed or is at its connection limit.
    throw new RollcallError('listener_unreachable', { cause }, { cause: error });
  } finally {
    socket.destroy();
  }
}
