import type { RefusedCallerRow, SecretRow } from '@rollcall/protocol';

/** The refused callers of a secret, except those whose version is accepted again. */
export function stillRefused({ versions, refusedCallers = [] }: SecretRow): RefusedCallerRow[] {
  const enabled = versions.filter(({ state }) => state === 'enabled').map(({ version }) => version);
  return refusedCallers.filter(({ version }) => !enabled.includes(version));
}
