/** Sends a token to a verifier without an agent. */
import { request } from 'node:https';
import { RollcallError } from '@rollcall/core/errors';
import { parseVerifierUrl } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { judgeProbeStatus } from '@rollcall/core/rotation';
import { exchange, readStatus } from '@rollcall/platforms/internal/exchange';
import { endpointOf, type VerifierRow } from '@rollcall/protocol';
import { dialTls } from '@rollcall/protocol/adapters/outbound';

/** Verifies the certificate and follows no redirect, so the token goes only to the declared URL. */
export async function askUrl(
  target: Pick<VerifierRow, 'url' | 'header'>,
  token: string,
): Promise<'accepted' | 'refused'> {
  const url = parseVerifierUrl(target.url);
  const value = target.header.toLowerCase() === 'authorization' ? `Bearer ${token}` : token;
  const headers = { [target.header]: value, 'user-agent': 'rollcall-probe' };
  const signal = AbortSignal.timeout(limits.probeTimeoutMs);
  const status = await dialTls(endpointOf(new URL(url)), {}, signal)
    .then((socket) =>
      exchange(request(url, { headers, createConnection: () => socket, defaultPort: 443 }), {
        signal,
        read: readStatus,
      }),
    )
    .catch((cause: unknown) => {
      throw new RollcallError('verifier_unreachable', {}, { cause });
    });
  const verdict = judgeProbeStatus(status);
  if (verdict === null) throw new RollcallError('verifier_answer_unusable', { status });
  return verdict;
}
