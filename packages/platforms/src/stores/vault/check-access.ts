/** Asks Vault what the token may do, and changes nothing. */
import type { PermissionCheck } from '../../access-check.ts';
import type { VaultClient } from '../../adapters/vault-client.ts';
import { ignoreNotFound, isPlatformError } from '../../secret-store.ts';

export type Need = readonly [capability: 'read' | 'create' | 'update', path: string];

const CANNOT_ASK = 'the token lacks the update capability on sys/capabilities-self, which the default policy grants';

export async function checkCapabilities(
  vault: VaultClient,
  needs: readonly Need[],
  signal: AbortSignal,
): Promise<readonly PermissionCheck[]> {
  const paths = [...new Set(needs.map(([, path]) => path))];
  const granted = await vault
    .call<{ data: Record<string, string[]> }>('POST', 'sys/capabilities-self', { paths }, { signal, isHarmless: true })
    .then(
      ({ data }) => data,
      (error: unknown) => void deniedOrThrow(error),
    );
  async function check([capability, path]: Need): Promise<PermissionCheck> {
    const permission = `${capability} on ${path}`;
    if (granted !== undefined) {
      const isAllowed = granted[path]?.some((one) => one === capability || one === 'root');
      return { permission, result: isAllowed ? 'allowed' : 'denied' };
    }
    if (capability !== 'read') return { permission, result: 'unchecked', reason: CANNOT_ASK };
    const read = vault.call('GET', path, undefined, { signal }).catch(ignoreNotFound);
    return read.then((): PermissionCheck => ({ permission, result: 'allowed' }), deniedOrThrow);
  }
  return Promise.all(needs.map(check));
}

/** A failed login names no permission. */
export function deniedOrThrow(error: unknown): PermissionCheck {
  if (!isPlatformError(error, 'denied') || error.permission === undefined) throw error;
  return { permission: error.permission, result: 'denied' };
}
