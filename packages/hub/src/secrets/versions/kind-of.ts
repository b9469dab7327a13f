/** Decides which kind a credential has. The facts come from the cache, or from the database through `kinds/read-kind.ts`. */
import { isDisabling } from '@rollcall/core/auth-methods';
import type { IssuerState } from '@rollcall/core/internal/awaited-value';
import { chooseKind, type SecretKind } from '@rollcall/core/internal/secret-kinds';
import { AUTHORITY } from '@rollcall/core/rotation';
import type { StoredDeclaration } from '../policy/declarations.ts';
import type { LiveSecrets } from './live-secrets.ts';
import { MASTER, type VersionRecord } from './secrets.ts';
import { hasFields } from './value-text.ts';

/** Returns the kind of one of the hub's own credentials, which follows from its name, or `undefined` for any other name. */
export function findOwnKind(name: string): 'master_key' | 'authority' | 'auth_method' | undefined {
  if (name === MASTER) return 'master_key';
  if (name === AUTHORITY) return 'authority';
  return isDisabling(name) ? 'auth_method' : undefined;
}

/** Returns the kind of a stored secret. Until its first report, an issuer counts as one that creates versions. */
export function decideKind(
  issuer: Partial<Pick<IssuerState, 'evidence'>> | undefined,
  versions: readonly VersionRecord[],
  { use, expiries }: StoredDeclaration = {},
): SecretKind {
  const issuedBy = issuer && (issuer.evidence?.kind === 'manual' ? 'operator' : 'issuer');
  return chooseKind({ use, issuedBy, isFromVendor: expiries !== undefined || versions.some(hasFields) });
}

/**
 * Returns the kind of a secret from the cache, for requests. That leaves out the issuer's reports and the values, which show
 * whether an operator creates the versions. So take `name`, `source` and `unsupported` from `readCredentialKind` where that
 * matters. Programs for 0.3.0 pass a cache without these methods.
 */
export function kindOfSecret(
  secrets: Partial<Pick<LiveSecrets, 'declaration' | 'isIssued'>>,
  secret: string,
): SecretKind {
  const declaration = secrets.declaration?.(secret);
  if (!secrets.isIssued?.(secret)) return decideKind(undefined, [], declaration);
  if ((declaration?.use ?? 'sent') === 'sent') return decideKind({}, []);
  // Only a damaged or forged row gives another use an issuer. Either row may be the wrong one, so both protections apply.
  return { ...decideKind(undefined, [], declaration), isCheckedElsewhere: true };
}
