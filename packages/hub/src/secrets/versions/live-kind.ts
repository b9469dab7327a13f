import { chooseKind, type SecretKind } from '@rollcall/core/internal/secret-kinds';
import type { LiveSecrets } from './live-secrets.ts';

/**
 * The kind of a secret, from the cache. The cache does not know whether a person creates the versions of an issuer, or
 * whether a value has fields. So take `name`, `source` and `unsupported` from `readCredentialKind` where that matters.
 * Programs for 0.3.0 pass a cache without these methods.
 */
export function kindOfSecret(
  secrets: Partial<Pick<LiveSecrets, 'declaration' | 'isIssued'>>,
  secret: string,
): SecretKind {
  const { use, expiries } = secrets.declaration?.(secret) ?? {};
  if (!secrets.isIssued?.(secret)) return chooseKind({ use, isFromVendor: expiries !== undefined });
  if ((use ?? 'sent') === 'sent') return chooseKind({ issuedBy: 'issuer' });
  // Only a damaged or forged row gives another use an issuer. Either row may be the wrong one, so both protections apply.
  return { ...chooseKind({ use }), isCheckedElsewhere: true };
}
