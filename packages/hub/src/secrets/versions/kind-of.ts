/**
 * Decides the kind of a credential, such as a token that programs send, a signing key or a database login. The kind
 * determines the rules for its rotation. The facts come from the cache, or from the database through
 * `kinds/read-kind.ts`.
 */
import { isDisabling } from '@rollcall/core/auth-methods';
import type { IssuerState } from '@rollcall/core/internal/awaited-value';
import { chooseKind, type SecretKind } from '@rollcall/core/internal/secret-kinds';
import { AUTHORITY } from '@rollcall/core/rotation';
import type { StoredDeclaration } from '../policy/declarations.ts';
import type { LiveSecrets } from './live-secrets.ts';
import { MASTER, type VersionRecord } from './secrets.ts';
import { hasFields } from './value-text.ts';

/**
 * Returns the kind of one of the hub's own credentials, which follows from its name, or `undefined` for any other name.
 */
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
 * Returns the kind of a secret using only the cache, which is fast enough for handling requests. It ignores the
 * issuer's reports and the secret's values, which show whether an operator creates the versions. Where that matters,
 * take `name`, `source` and `unsupported` from `readCredentialKind` instead.
 *
 * The methods of `secrets` are optional, because programs written for Rollcall 0.3.0 pass a cache without them.
 */
export function kindOfSecret(
  secrets: Partial<Pick<LiveSecrets, 'declaration' | 'isIssued'>>,
  secret: string,
): SecretKind {
  const declaration = secrets.declaration?.(secret);
  if (!secrets.isIssued?.(secret)) return decideKind(undefined, [], declaration);
  if ((declaration?.use ?? 'sent') === 'sent') return decideKind({}, []);
  // Only a secret that is sent can have an issuer, so either the declaration or the issuer record is damaged or forged.
  // It is unknown which, so apply the protections of both.
  return { ...decideKind(undefined, [], declaration), isCheckedElsewhere: true };
}
