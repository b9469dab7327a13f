/** A key that an operator creates and revokes. The agent only tests it. */
import { secretOf } from '@rollcall/core/issuers';
import { outboundFetch } from '../../adapters/outbound.ts';
import type { Issuer } from '../../issuer.ts';
import type { IssuerContext } from '../../issuer-provider.ts';

export function openManualIssuer(testUrl: string, header: string, { timeoutMs, signal }: IssuerContext): Issuer {
  return {
    kind: 'manual',
    usage: async () => ({ delayMs: 0, gaps: [{ code: 'usage_unsupported' }] }),
    async test(value) {
      const headers = { [header]: `${header.toLowerCase() === 'authorization' ? 'Bearer ' : ''}${secretOf(value)}` };
      const { ok, status } = await outboundFetch(testUrl, { headers, timeoutMs, signal });
      if (!ok && status !== 401 && status !== 403) throw new Error(`test_url returned HTTP status ${status}`);
      return ok;
    },
  };
}
