/** Runs the suite that `rollcall agent test-issuer` ships. */
import { type CaseResult, openSystemIssuer, runIssuerContract } from '@rollcall/agent/internal/providers';
import type { Issuer, OwnRefusals, ServerFiles } from '@rollcall/platforms/internal/issuers';
import type { IssuerConfig } from '@rollcall/protocol';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { systemRandom } from '@rollcall/protocol/adapters/random';

export { testIssuer } from '@rollcall/agent/internal/providers';

export function openIssuer(
  settings: Omit<IssuerConfig, 'secret'>,
  ownRefusals?: OwnRefusals,
  files?: ServerFiles,
): Promise<Issuer> {
  return openSystemIssuer(
    { secret: 'contract', ...settings },
    'contract',
    new AbortController().signal,
    ownRefusals,
    files,
  );
}

/** Returns the cases that failed, or that the issuer does not support. */
export async function issuerContract(open: () => Promise<Issuer>, current: string): Promise<readonly CaseResult[]> {
  const cases = await runIssuerContract({
    open,
    current,
    clock: createSystemClock(),
    random: systemRandom,
    settleMs: 0,
  });
  return cases.filter(({ result }) => result !== 'passed');
}

export const systemClock = createSystemClock();
